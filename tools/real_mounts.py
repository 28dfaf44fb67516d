"""Prepare this machine for the tests that make real mounts: `python -m tools.real_mounts`.

If the machine allows mounts, this installs the mkfs programs. Otherwise, it prints a suffix for
pytest's `-m` expression that deselects those tests. Standard library only.
"""

from __future__ import annotations

import shutil
import subprocess
import sys

from tools import apt
from tools.file_lock import file_lock

PACKAGES = {"mkfs.ext4": "e2fsprogs", "mkfs.xfs": "xfsprogs"}
"""The Debian package of each required program."""


def can_mount() -> bool:
    """Return whether this process can create a mount namespace and loop devices."""
    if shutil.which("unshare") is None:
        return False
    command = ["unshare", "--mount", "test", "-w", "/dev/loop-control"]
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def main() -> None:
    """Install missing packages, or print the expression that deselects the mount tests."""
    if not can_mount():
        print("real_mounts: skipping the mount tests, which need Linux and root", file=sys.stderr)
        print("and not mounts")
        return
    with file_lock("real-mounts"):
        packages = [PACKAGES[name] for name in PACKAGES if shutil.which(name) is None]
        if packages and not (apt.can_install() and apt.install(packages)):
            sys.exit(f"real_mounts: install {' '.join(packages)} (Debian package names)")


if __name__ == "__main__":
    main()
