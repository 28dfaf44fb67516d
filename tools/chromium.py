"""Find or install Chromium for the dashboard tests: `python -m tools.chromium`.

This installs Debian's package, which gets security updates. Playwright's bundled browsers are not
used, because they do not come from a package registry. Standard library only.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path

from tools import apt

VARIABLE = "MOCKDRIVER_CHROMIUM"
"""Overrides the browser executable, for a machine that has it in a nonstandard location."""

PACKAGE = "chromium-headless-shell"
"""It opens a page with less than half the CPU time of the full browser."""

NAMES = (PACKAGE, "chromium", "chromium-browser", "google-chrome", "google-chrome-stable")
MACOS_PATHS = (
    Path("/Applications/Chromium.app/Contents/MacOS/Chromium"),
    Path("/Applications/Google Chrome.app/Contents/MacOS/Google Chrome"),
)

_MISSING = f"needs Chromium; install it (Debian: apt-get install {PACKAGE}), or set {VARIABLE}"


def program() -> Path:
    """Return the browser's path. Exits with instructions if there is none."""
    return find() or sys.exit(f"chromium: this {_MISSING}")


def unavailable_reason() -> str | None:
    """Return what the browser tests lack on this machine, or None."""
    return None if find() else _MISSING


def missing_packages() -> list[str]:
    return [] if find() else [PACKAGE]


def find() -> Path | None:
    """Return the path of an installed browser, or None."""
    configured = os.environ.get(VARIABLE)
    if configured:
        path = shutil.which(configured)
        if path is None:
            sys.exit(f"chromium: {VARIABLE}={configured!r} is not an executable")
        return Path(path)
    candidates = (shutil.which(name) for name in (*NAMES, *map(str, MACOS_PATHS)))
    return next((Path(path) for path in candidates if path and _starts(path)), None)


def _starts(path: str) -> bool:
    """Without snapd, Ubuntu's chromium-browser is a script that only prints an error."""
    return subprocess.run([path, "--version"], capture_output=True, check=False).returncode == 0


def flags() -> list[str]:
    """Return the browser flags for tests. They disable the GPU and background network traffic."""
    common = [
        "--disable-background-networking",
        "--disable-component-update",
        "--disable-gpu",
        "--disable-quic",
        "--disable-sync",
        "--no-first-run",
    ]
    # Chromium's sandbox does not work for root, which is the usual user in CI and containers.
    return [*common, "--no-sandbox"] if os.geteuid() == 0 else common


if __name__ == "__main__":
    apt.install_if_possible(missing_packages())
    print(find() or f"chromium: each browser test {_MISSING}")
