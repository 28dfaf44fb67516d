"""Install the Debian packages that tests need. Standard library only."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from collections.abc import Sequence

_NONINTERACTIVE = {"DEBIAN_FRONTEND": "noninteractive"}


def can_install() -> bool:
    """Return whether this process is root and apt-get is available."""
    return shutil.which("apt-get") is not None and os.geteuid() == 0


def install_if_possible(packages: Sequence[str]) -> None:
    """Install packages if this user can. The caller checks what is still missing."""
    if packages and can_install():
        install(packages)


def install(packages: Sequence[str]) -> bool:
    """Announce and install packages, and return whether that succeeded."""
    print(f"apt: installing system packages: {' '.join(packages)}", file=sys.stderr, flush=True)
    command = ["install", "--yes", "--quiet", "--no-install-recommends"]
    command += ["--option=DPkg::Lock::Timeout=600", *packages]  # wait for a concurrent apt-get
    if _apt_get(command):
        return True
    _apt_get(["update", "--quiet"])  # the package lists may be missing or stale
    return _apt_get(command)


def _apt_get(arguments: Sequence[str]) -> bool:
    result = subprocess.run(
        ["apt-get", *arguments],
        env={**os.environ, **_NONINTERACTIVE},
        stdout=subprocess.DEVNULL,
        check=False,
    )
    return result.returncode == 0
