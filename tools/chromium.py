"""Find or install Chromium for the dashboard tests: `python -m tools.chromium`.

This installs Debian's package, which gets security updates. Playwright's bundled browsers are not
used, because they do not come from a package registry. Standard library only.
"""

from __future__ import annotations

import os
import shutil
import sys
from pathlib import Path

from tools import apt
from tools.file_lock import file_lock

VARIABLE = "MOCKDRIVER_CHROMIUM"
"""Overrides the browser executable, for a machine that has it in a nonstandard location."""

NAMES = ("chromium", "chromium-browser", "google-chrome", "google-chrome-stable")
MACOS_PATHS = (
    Path("/Applications/Chromium.app/Contents/MacOS/Chromium"),
    Path("/Applications/Google Chrome.app/Contents/MacOS/Google Chrome"),
)


def program() -> Path:
    """Return the browser's path, and install it first if necessary.

    Exits with instructions if it cannot be installed.
    """
    found = find()
    if found is not None:
        return found
    with file_lock("chromium"):
        return find() or _install()


def find() -> Path | None:
    """Return the path of an installed browser, or None."""
    configured = os.environ.get(VARIABLE)
    if configured:
        path = shutil.which(configured)
        if path is None:
            sys.exit(f"chromium: {VARIABLE}={configured!r} is not an executable")
        return Path(path)
    on_path = (shutil.which(name) for name in NAMES)
    return next((Path(path) for path in on_path if path), None) or next(
        (path for path in MACOS_PATHS if path.exists()), None
    )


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


def _install() -> Path:
    hint = (
        f"install one ({', '.join(NAMES)}), or set {VARIABLE} to its path; "
        "on Debian: apt-get install chromium"
    )
    if not apt.can_install():
        sys.exit(f"chromium: the dashboard tests need Chromium, which was not found; {hint}")
    print("chromium: installing the Debian package", flush=True)
    if not apt.install(["chromium"]):
        sys.exit(f"chromium: apt-get could not install it: {hint}")
    found = find()
    if found is None:
        sys.exit(f"chromium: no executable found after installing the package; {hint}")
    return found


if __name__ == "__main__":
    print(program())
