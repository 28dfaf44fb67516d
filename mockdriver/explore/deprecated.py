"""Classes and functions of release 0.3.0 that `explore` no longer uses.

`mockdriver.deprecated.NAMES` forwards their former paths here. Prefer `saved_runs.SavedRuns`.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from mockdriver.explore.kinds import Injection, run_name
from mockdriver.explore.run import ExploreError


class UsesFixtures(ExploreError):
    """The command did not call the driver in CSI_ENDPOINT, and these tests started their own."""

    def __init__(self, tests: Sequence[str]) -> None:
        super().__init__("the command starts its own drivers")
        self.tests = tests


class Evidence(NamedTuple):
    """The text of each file that is saved for a run. None omits the file."""

    calls: str
    timeline: str
    output: str
    action: str | None
    check: str | None
    scenario: str | None


_FILE_NAMES = [name + (".yaml" if name == "scenario" else ".txt") for name in Evidence._fields]
_CHECKSUMS = ".sha256sums"


def run_directory(findings: Path, injection: Injection | None) -> Path:
    return findings / run_name(injection).replace(":", "-").replace(" ", "-")


def existing_directories(findings: Path) -> list[Path]:
    """Return the directories whose names `run_directory` can produce."""
    patterns = (f"{run_directory(Path(), None)}*", "[A-Z]*-[0-9]*-*")
    return sorted(path for name in patterns for path in findings.glob(name) if path.is_dir())


def save(directory: Path, evidence: Evidence) -> None:
    remove([directory])
    directory.mkdir(parents=True, exist_ok=True)
    checksums = []
    for name, text in zip(_FILE_NAMES, evidence, strict=True):
        if text is not None:
            (directory / name).write_text(text, encoding="utf-8")
            checksums.append(_checksum_line(directory / name))
    (directory / _CHECKSUMS).write_bytes(b"".join(checksums))


def remove(directories: Iterable[Path]) -> None:
    """Remove the unchanged files that `save` wrote, and each directory that is then empty."""
    for directory in directories:
        if directory.is_symlink() or not (directory / _CHECKSUMS).is_file():
            continue
        checksums = (directory / _CHECKSUMS).read_bytes().splitlines(keepends=True)
        for path in (directory / name for name in _FILE_NAMES):
            if path.is_file() and not path.is_symlink() and _checksum_line(path) in checksums:
                path.unlink()
        (directory / _CHECKSUMS).unlink()
        with suppress(OSError):
            directory.rmdir()


def _checksum_line(path: Path) -> bytes:
    return f"{hashlib.sha256(path.read_bytes()).hexdigest()}  {path.name}\n".encode()
