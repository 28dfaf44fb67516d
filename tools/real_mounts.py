"""Prepare this machine for the tests that make real mounts: `python -m tools.real_mounts`.

If the machine allows mounts, this installs the mkfs programs. Otherwise, it says what is missing.
Standard library only.
"""

from __future__ import annotations

import shutil
import subprocess
import sys

from tools import apt

PACKAGES = {"mkfs.ext4": "e2fsprogs", "mkfs.xfs": "xfsprogs"}
"""The Debian package of each required program."""


def can_mount() -> bool:
    """Return whether this process can create a mount namespace and loop devices."""
    if shutil.which("unshare") is None:
        return False
    command = ["unshare", "--mount", "test", "-w", "/dev/loop-control"]
    return subprocess.run(command, capture_output=True, check=False).returncode == 0


def missing_packages() -> list[str]:
    """Return the packages to install. A user who cannot mount needs none."""
    return [PACKAGES[name] for name in PACKAGES if not shutil.which(name)] if can_mount() else []


def unavailable_reason() -> str | None:
    """Return what the tests with real mounts lack on this machine, or None."""
    if not can_mount():
        return "needs root on Linux, for real mounts; run `sudo make test-root`"
    if packages := missing_packages():
        return f"needs mkfs programs; install them (Debian: apt-get install {' '.join(packages)})"
    return None


def main() -> None:
    apt.install_if_possible(missing_packages())
    if reason := unavailable_reason():
        print(f"real_mounts: each mount test {reason}", file=sys.stderr)


if __name__ == "__main__":
    main()
