"""Check what the tests need from the system: `python -m tools.prerequisites [MARKER...]`.

This runs before any download or build. As root with apt-get, it installs the missing packages.
Tests that still lack something are skipped, unless REQUIRE_ALL=1 makes that an error.

Standard library only.
"""

from __future__ import annotations

import argparse
import os
import shutil
import subprocess
import sys
from collections.abc import Callable
from typing import NamedTuple

from tools import apt, chromium, eslint, real_mounts
from tools.bootstrap import ROOT

REQUIRE_ALL = "REQUIRE_ALL"
_REQUIRED_PROGRAMS = ("bash", "git")
_OLDEST_TESTED_COMMIT = "fbde1f3"


class Prerequisite(NamedTuple):
    unavailable_reason: Callable[[], str | None]
    """Returns what a test needs and how to get it, or None if the test can run."""
    missing_packages: Callable[[], list[str]] = list


def _without_history() -> str | None:
    command = ["git", "cat-file", "-e", _OLDEST_TESTED_COMMIT]
    if subprocess.run(command, cwd=ROOT, capture_output=True, check=False).returncode == 0:
        return None
    return "needs the git history; run it in a full clone, or after `git fetch --unshallow`"


def _without_micromamba() -> str | None:
    return None if shutil.which("micromamba") else "needs micromamba; install it on PATH"


def _missing_docker_packages() -> list[str]:
    packages = {"dockerd": "docker.io", "mmdebstrap": "mmdebstrap"}
    return [package for program, package in packages.items() if not shutil.which(program)]


def _without_docker() -> str | None:
    if not real_mounts.can_mount():
        return "needs root on Linux, to start its own Docker daemon"
    if packages := _missing_docker_packages():
        return f"needs more packages (Debian: apt-get install {' '.join(packages)})"
    return None


BY_MARKER = {
    "browser": Prerequisite(chromium.unavailable_reason, chromium.missing_packages),
    "docker": Prerequisite(_without_docker, _missing_docker_packages),
    "history": Prerequisite(_without_history),
    "micromamba": Prerequisite(_without_micromamba),
    "mounts": Prerequisite(real_mounts.unavailable_reason, real_mounts.missing_packages),
    "nodejs": Prerequisite(eslint.unavailable_reason, eslint.missing_packages),
}
"""What the tests with each pytest marker need."""


def all_are_required() -> bool:
    return os.environ.get(REQUIRE_ALL, "") not in ("", "0")


def main(arguments: list[str]) -> int:
    """Prepare for the selected tests, and return the exit code."""
    parser = argparse.ArgumentParser(prog="python -m tools.prerequisites")
    parser.add_argument("markers", nargs="*", default=list(BY_MARKER), metavar="MARKER")
    parser.add_argument("--without", type=str.split, default=[], help="markers to leave out")
    options = parser.parse_args(arguments)
    if unknown := [name for name in options.markers + options.without if name not in BY_MARKER]:
        parser.error(f"unknown marker {unknown[0]!r}; it must be one of {', '.join(BY_MARKER)}")
    if missing := [name for name in _REQUIRED_PROGRAMS if not shutil.which(name)]:
        sys.exit(f"prerequisites: the tests need {' and '.join(missing)} on PATH")
    selected = {name: BY_MARKER[name] for name in options.markers if name not in options.without}
    apt.install_if_possible(
        [package for item in selected.values() for package in item.missing_packages()]
    )
    status = 0
    for marker, item in selected.items():
        if reason := item.unavailable_reason():
            effect = "cannot run any" if all_are_required() else "skipping each"
            print(f"prerequisites: {effect} {marker} test, which {reason}", file=sys.stderr)
            status = int(all_are_required())
    return status


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
