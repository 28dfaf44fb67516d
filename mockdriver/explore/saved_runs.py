"""Saves the evidence of a run in the --findings directory, and removes outdated evidence."""

from __future__ import annotations

import hashlib
import os
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from mockdriver.explore.kinds import Injection, run_name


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
"""Lists the files that were saved, so that no file that the user added or edited is removed."""


def run_directory(findings: Path, injection: Injection | None) -> Path:
    return findings / run_name(injection).replace(":", "-").replace(" ", "-")


def existing_directories(findings: Path) -> list[Path]:
    """Return the directories whose names `run_directory` can produce."""
    patterns = (f"{run_directory(Path(), None)}*", "[A-Z]*-[0-9]*-*")
    return sorted(path for name in patterns for path in findings.glob(name) if path.is_dir())


def replaceable_files(findings: Path) -> Iterator[Path]:
    """Yield the existing files that an exploration can overwrite or remove."""
    root = Path(os.path.realpath(findings))
    for parent in (root, *root.glob("*/")):  # Each of several tests has a subdirectory.
        for directory in existing_directories(parent):
            yield from (path for name in _FILE_NAMES if (path := directory / name).exists())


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
