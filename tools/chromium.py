"""The browser of the page's tests: `python -m tools.chromium` finds one, or installs Debian's.

Playwright's own browsers are not taken: they come from a place that is no package registry, and
Debian's security updates its chromium. Standard library only.
"""

from __future__ import annotations

import os
import shutil
import sys
from pathlib import Path

from tools import apt
from tools.file_lock import file_lock

VARIABLE = "MOCKDRIVER_CHROMIUM"
"""Names the program, for a machine where it lies elsewhere."""

NAMES = ("chromium", "chromium-browser", "google-chrome", "google-chrome-stable")
OF_MACOS = (
    Path("/Applications/Chromium.app/Contents/MacOS/Chromium"),
    Path("/Applications/Google Chrome.app/Contents/MacOS/Google Chrome"),
)


def program() -> Path:
    """Return the browser, installed first if there is none and that is possible.

    Ends the program with what to do where it is not.
    """
    found = find()
    if found is not None:
        return found
    with file_lock("chromium"):
        return find() or _install()


def find() -> Path | None:
    """Return a browser that is there, or None."""
    named = os.environ.get(VARIABLE)
    if named:
        path = shutil.which(named)
        if path is None:
            sys.exit(f"chromium: {VARIABLE}={named!r} is not an executable")
        return Path(path)
    on_path = (shutil.which(name) for name in NAMES)
    return next((Path(path) for path in on_path if path), None) or next(
        (path for path in OF_MACOS if path.exists()), None
    )


def flags() -> list[str]:
    """Return the flags for tests: nothing that talks to the world, and what this machine needs."""
    quiet = [
        "--disable-background-networking",
        "--disable-component-update",
        "--disable-gpu",
        "--disable-quic",
        "--disable-sync",
        "--no-first-run",
    ]
    # Its sandbox refuses to run as root, which is what CI and containers are.
    return [*quiet, "--no-sandbox"] if os.geteuid() == 0 else quiet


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
