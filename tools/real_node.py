"""What a node on which containers run needs of this machine: `python -m tools.real_node`.

Installs Debian's packages where we are root and there is apt-get, and says what is missing
elsewhere; the exit code tells. Standard library only.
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
"""The programs that must be there, and Debian's packages that have them."""

_NAMESPACES = ("--mount", "--net", "--pid", "--uts", "--ipc", "--fork")


def what_is_missing() -> str | None:
    """Return why there can be no real node here, or None if there can be."""
    if not sys.platform.startswith("linux") or os.geteuid() != 0:
        return "it needs root on Linux"
    programs = [name for name in PACKAGES if shutil.which(name) is None]
    if programs:
        packages = " ".join(PACKAGES[name] for name in programs)
        return f"missing {', '.join(programs)}; on Debian: apt-get install {packages}"
    tried = subprocess.run(
        ["unshare", *_NAMESPACES, "mount", "-t", "proc", "proc", "/proc"],
        capture_output=True,
        text=True,
        check=False,
    )
    if tried.returncode != 0:
        return f"namespaces and mounts are not allowed: {tried.stderr.strip()}"
    if not os.access("/sys/fs/cgroup", os.W_OK):
        return "/sys/fs/cgroup is not writable"
    return None


def main() -> int:
    """Install what can be installed; return the exit code of the program."""
    with file_lock("real-node"):
        packages = [PACKAGES[name] for name in PACKAGES if shutil.which(name) is None]
        if packages and apt.can_install():
            print(f"real_node: installing {' '.join(packages)}", flush=True)
            apt.install(packages)
    missing = what_is_missing()
    if missing is not None:
        print(f"real_node: cannot run containers on this machine: {missing}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
