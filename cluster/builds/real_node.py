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
from pathlib import Path

from tools import apt
from tools.file_lock import file_lock

PACKAGES = {
    "buildah": "buildah",
    "containerd": "containerd",
    "ip": "iproute2",
    "mkfs.ext4": "e2fsprogs",
    "mkfs.xfs": "xfsprogs",
    "mmdebstrap": "mmdebstrap",
    "runc": "runc",
}
"""The Debian package of each required program."""

DEBIAN_KEYRING = Path("/usr/share/keyrings/debian-archive-keyring.gpg")
"""Verifies the packages of the node image, which is Debian on every host."""

_CNI_DIRECTORIES = (Path("/usr/lib/cni"), Path("/usr/libexec/cni"), Path("/opt/cni/bin"))
_CGROUPS = Path("/sys/fs/cgroup")
_NAMESPACES = ("--mount", "--net", "--pid", "--uts", "--ipc", "--fork")

# Tries what a node needs from the kernel. The last line of the trace names a step that fails.
_KERNEL_PROBE = """
mount -t proc proc /proc
mount -t tmpfs tmpfs /run
mkdir /run/upper /run/work /run/root
mount -t overlay -o lowerdir=/,upperdir=/run/upper,workdir=/run/work overlay /run/root
ip link add type bridge
ip link add type veth
test -w /dev/loop-control
"""


def unavailable_reason() -> str | None:
    """Return the reason why this machine cannot run real nodes, or None if it can."""
    if not sys.platform.startswith("linux") or os.geteuid() != 0:
        return "it needs root on Linux; see docs/kubernetes/local-cluster.md#use-sudo"
    if packages := _missing_packages():
        return f"packages are missing; on Debian or Ubuntu: apt-get install {' '.join(packages)}"
    command = ["unshare", *_NAMESPACES, "sh", "-exc", _KERNEL_PROBE]
    probe = subprocess.run(command, capture_output=True, text=True, check=False)
    if probe.returncode != 0:
        failure = probe.stderr.rpartition("+ ")[2].splitlines()
        return f"the kernel does not allow what a node needs: {': '.join(failure)}"
    return _cgroup_problem()


def _cgroup_problem() -> str | None:
    # With cgroup v1, the directory that holds the hierarchies may be read-only.
    if not any(os.access(path, os.W_OK) for path in (_CGROUPS, _CGROUPS / "memory")):
        return f"{_CGROUPS} is not writable"
    # Only the host's root cgroup, which has no cgroup.type, can have both processes and children
    # with controllers.
    if (_CGROUPS / "cgroup.type").exists() and (_CGROUPS / "cgroup.procs").read_text():
        return f"{_CGROUPS} is a container's cgroup; start the container with --cgroupns=host"
    return None


def cni_directory() -> Path | None:
    """Return the directory of the CNI plugins, which differs between distributions."""
    return next((path for path in _CNI_DIRECTORIES if (path / "bridge").exists()), None)


def _missing_packages() -> list[str]:
    packages = [package for name, package in PACKAGES.items() if shutil.which(name) is None]
    if cni_directory() is None:
        packages.append("containernetworking-plugins")
    if not DEBIAN_KEYRING.exists():
        packages.append("debian-archive-keyring")
    return packages


def install_packages() -> None:
    """Install the missing Debian packages, if this user and this machine can."""
    with file_lock("real-node"):
        apt.install_if_possible(_missing_packages())


def main() -> int:
    """Install missing packages if possible, and return the exit code."""
    install_packages()
    missing = unavailable_reason()
    if missing is not None:
        print(f"real_node: cannot run containers on this machine: {missing}", file=sys.stderr)
        return 1
    return 0
