"""Install the Debian packages that tests need. Standard library only."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Sequence

_NONINTERACTIVE = {"DEBIAN_FRONTEND": "noninteractive"}


def can_install() -> bool:
    """Return whether this process is root and apt-get is available."""
    return shutil.which("apt-get") is not None and os.geteuid() == 0


def install(packages: Sequence[str]) -> bool:
    """Install packages, and return whether that succeeded."""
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
