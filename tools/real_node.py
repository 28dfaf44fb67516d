"""Prepare this machine for e2e nodes that run real containers: `python -m tools.real_node`.

When run as root on a machine with apt-get, this installs the required Debian packages. If a
requirement is still not met, it prints the requirement and exits with code 1. Standard library
only.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys

from tools import apt
from tools.file_lock import file_lock

PACKAGES = {
    "buildah": "buildah",
    "containerd": "containerd",
    "ip": "iproute2",
    "mmdebstrap": "mmdebstrap",
    "runc": "runc",
    "/usr/lib/cni/bridge": "containernetworking-plugins",
}
"""The Debian package of each required program."""

_NAMESPACES = ("--mount", "--net", "--pid", "--uts", "--ipc", "--fork")


def unavailable_reason() -> str | None:
    """Return the reason why this machine cannot run real nodes, or None if it can."""
    if not sys.platform.startswith("linux") or os.geteuid() != 0:
        return "it needs root on Linux"
    programs = [name for name in PACKAGES if shutil.which(name) is None]
    if programs:
        packages = " ".join(PACKAGES[name] for name in programs)
        return f"missing {', '.join(programs)}; on Debian: apt-get install {packages}"
    probe = subprocess.run(
        ["unshare", *_NAMESPACES, "mount", "-t", "proc", "proc", "/proc"],
        capture_output=True,
        text=True,
        check=False,
    )
    if probe.returncode != 0:
        return f"namespaces and mounts are not allowed: {probe.stderr.strip()}"
    if not os.access("/sys/fs/cgroup", os.W_OK):
        return "/sys/fs/cgroup is not writable"
    return None


def install_packages() -> None:
    """Install the missing Debian packages, if this user and this machine can."""
    with file_lock("real-node"):
        packages = [PACKAGES[name] for name in PACKAGES if shutil.which(name) is None]
        if packages and apt.can_install():
            print(f"real_node: installing {' '.join(packages)}", flush=True)
            apt.install(packages)


def main() -> int:
    """Install missing packages if possible, and return the exit code."""
    install_packages()
    missing = unavailable_reason()
    if missing is not None:
        print(f"real_node: cannot run containers on this machine: {missing}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
