"""Finds the scenario files below a directory."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator
from pathlib import Path

from mockdriver.scenario.document.source import SUFFIXES


def has_scenario_suffix(name: str) -> bool:
    return name.lower().endswith(SUFFIXES)


def search(directory: str) -> tuple[list[str], list[str]]:
    """Return the sorted paths of the scenario files, and of the hidden entries that were skipped.

    Symbolic links are followed. Each directory is searched once, so a loop of links is harmless.
    """
    files: list[str] = []
    hidden: list[str] = []
    searched: set[str] = set()
    # An unreadable directory is listed like a file, so that loading it reports the error.
    tree = os.walk(directory, onerror=lambda error: files.append(error.filename), followlinks=True)
    for parent, directories, names in tree:
        if (real_path := os.path.realpath(parent)) in searched:
            directories.clear()
            continue
        searched.add(real_path)
        for name in filter(has_scenario_suffix, names):
            (hidden if name.startswith(".") else files).append(str(Path(parent, name)))
        hidden += [str(Path(parent, name)) for name in directories if name.startswith(".")]
        directories[:] = sorted(name for name in directories if not name.startswith("."))
    return sorted(files), sorted(hidden)


def with_unplayed_files(hidden: Iterable[str], played: Iterable[str]) -> Iterator[str]:
    """Yield the hidden entries that are or contain a scenario file that is not in `played`.

    Files are compared by real path. In a ConfigMap mount, each visible file is a link into the
    hidden `..data` directory, which must not be reported as skipped.
    """
    real_paths = set(map(os.path.realpath, played))
    for entry in hidden:
        if any(os.path.realpath(file) not in real_paths for file in _all_files(entry, set())):
            yield entry


def _all_files(path: str, searched: set[str]) -> Iterator[str]:
    """Yield a file, or all scenario files below a directory, including hidden files."""
    if not os.path.isdir(path):  # noqa: PTH112 - Path raises for long names
        yield path
    elif (real_path := os.path.realpath(path)) not in searched:
        searched.add(real_path)
        files, hidden = search(path)
        yield from files
        for entry in hidden:
            yield from _all_files(entry, searched)
