"""Saves the evidence of runs in the --findings directory, and removes outdated evidence.

Several commands can share that directory, and people take notes in it. A run's directory is
therefore replaced only when the same command repeats that run, and only if nobody has changed it.
"""

from __future__ import annotations

import hashlib
import os
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from itertools import count
from pathlib import Path

from mockdriver.deprecated import forward_names
from mockdriver.explore.kinds import Injection, run_name

forward_names(globals())

RunFiles = Mapping[str, bytes]
"""The content of each file to save for a run, by its relative path."""

_MANIFEST = ".sha256sums"
"""A line that identifies the command and the run, and then the checksum of each saved file."""


class SavedRuns:
    """The saved runs of one command, which `owner` tells apart from others."""

    def __init__(self, findings: Path, owner: str) -> None:
        self._findings = findings
        self._owner = owner
        self._earlier = set(_run_directories(findings))

    def earlier(self) -> list[Path]:
        """Return the directories of earlier explorations that still exist."""
        return sorted(self._earlier)

    def save(self, injection: Injection | None, evidence: RunFiles) -> Path:
        """Save a run in a new directory, and return that."""
        self.remove_earlier(injection)
        directory = self._create(_directory_name(injection))
        for name, content in evidence.items():
            (directory / name).parent.mkdir(parents=True, exist_ok=True)
            (directory / name).write_bytes(content)
        (directory / _MANIFEST).write_bytes(self._heading(injection) + _checksums(directory))
        return directory

    def remove_earlier(self, injection: Injection | None) -> None:
        """Remove what earlier explorations of this command saved for a run."""
        name = _directory_name(injection)
        for directory in [path for path in self._earlier if path.name.startswith(name)]:
            self.remove(directory, injection)

    def remove(self, directory: Path, injection: Injection | None) -> None:
        """Remove a directory if it is exactly as `save` left it for this command and run."""
        heading = self._heading(injection)
        with suppress(OSError):  # Another exploration may be removing it too.
            manifest = (directory / _MANIFEST).read_bytes()
            if manifest.startswith(heading) and manifest == heading + _checksums(directory):
                for path in sorted(directory.rglob("*"), reverse=True):
                    (path.rmdir if path.is_dir() else path.unlink)()
                directory.rmdir()
                self._earlier.discard(directory)

    def _create(self, name: str) -> Path:
        self._findings.mkdir(parents=True, exist_ok=True)
        directory, numbers = self._findings / name, count(2)
        while True:
            with suppress(FileExistsError):
                directory.mkdir()
                return directory
            directory = self._findings / f"{name}.{next(numbers)}"

    def _heading(self, injection: Injection | None) -> bytes:
        digest = hashlib.sha256(ascii((self._owner, run_name(injection))).encode()).hexdigest()
        return f"# run {digest}\n".encode()


def replaceable_files(findings: Path) -> Iterator[Path]:
    """Yield the existing files that an exploration can remove."""
    root = Path(os.path.realpath(findings))
    for parent in (root, *root.glob("*/")):  # Each of several tests has a subdirectory.
        for directory in _run_directories(parent):
            yield from (path for path in directory.rglob("*") if path.is_file())


def _run_directories(findings: Path) -> Iterator[Path]:
    for manifest in findings.glob(f"*/{_MANIFEST}"):
        if not manifest.parent.is_symlink():
            yield manifest.parent


def _directory_name(injection: Injection | None) -> str:
    return re.sub(r"[: /]", "-", run_name(injection))


def _checksums(directory: Path) -> bytes:
    """Describe everything in a directory. Anything but a plain file or directory is a change."""
    lines = []
    for path in sorted(directory.rglob("*")):
        name = os.fsencode(path.relative_to(directory))
        if path.is_symlink() or os.path.ismount(path) or not (path.is_file() or path.is_dir()):
            lines.append(b"# other " + name)
        elif path.is_file() and path != directory / _MANIFEST:
            lines.append(hashlib.sha256(path.read_bytes()).hexdigest().encode() + b"  " + name)
    return b"".join(line + b"\n" for line in lines)
