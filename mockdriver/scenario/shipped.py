"""The built-in scenarios, named after their files."""

from __future__ import annotations

import os
from pathlib import Path

import mockdriver
from mockdriver.scenario.document.reader import read_document
from mockdriver.scenario.document.source import STDIN, is_path, read_text
from mockdriver.validation.errors import fatal_error, unknown_name

DEFAULT = "kep-6011-example"
"""The scenario that a server uses by default."""

EMPTY_NODES = "empty-nodes"
"""The default with --attach-limit."""


def directory() -> Path:
    package = Path(mockdriver.__file__).parent
    installed = package / "scenarios"
    return installed if installed.is_dir() else package.parent / "scenarios"


def names() -> list[str]:
    return sorted(path.stem for path in directory().glob("*.yaml"))


def shipped() -> dict[str, str]:
    """Return the description of each built-in scenario, by name."""
    return {
        name: read_document(read_text(path, file), file).data.get("about", "")
        for name in names()
        for path, file in [shipped_file(name)]
    }


def shipped_file(name: str) -> tuple[str, str]:
    """Return a built-in scenario's path, and the file name to show in messages."""
    return str(directory() / f"{name}.yaml"), f"scenarios/{name}.yaml"


def resolve(file_or_name: str) -> tuple[str, str]:
    """Return the path for a command-line argument, and the file name to show in messages.

    Raises ScenarioErrors if the argument is neither a path nor a built-in scenario.
    """
    if file_or_name == STDIN:
        return STDIN, "<stdin>"
    known = names()
    if file_or_name in known and not is_path(file_or_name):
        return shipped_file(file_or_name)
    if is_path(file_or_name) or os.path.exists(file_or_name):  # noqa: PTH110 - Path raises for long names
        return file_or_name, file_or_name
    problem = unknown_name("built-in scenario", file_or_name, known)
    raise fatal_error(file_or_name, f"no such file; {problem}")
