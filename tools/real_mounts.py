"""What tests with real mounts need of this machine: `python -m tools.real_mounts`.

Installs the programs that make file systems where that is possible. Prints the options that make
pytest leave these tests out where nobody can mount anything. Standard library only.
"""

from __future__ import annotations

import shutil
import subprocess
import sys

from tools import apt
from tools.file_lock import file_lock

PACKAGES = {"mkfs.ext4": "e2fsprogs", "mkfs.xfs": "xfsprogs"}
"""The programs, and Debian's packages that have them."""


def can_mount() -> bool:
    """Tell whether a process may have mounts of its own, and loop devices."""
    if shutil.which("unshare") is None:
        return False
    command = ["unshare", "--mount", "test", "-w", "/dev/loop-control"]
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def main() -> None:
    """Install what is missing, and print the options."""
    if not can_mount():
        print("real_mounts: skipping the mount tests, which need Linux and root", file=sys.stderr)
        print("-m not(mounts)")
        return
    with file_lock("real-mounts"):
        packages = [PACKAGES[name] for name in PACKAGES if shutil.which(name) is None]
        if packages and not (apt.can_install() and apt.install(packages)):
            sys.exit(f"real_mounts: install {' '.join(packages)} (Debian package names)")


if __name__ == "__main__":
    main()
