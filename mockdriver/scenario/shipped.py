"""The built-in scenarios, named after their files."""

from __future__ import annotations

from pathlib import Path

import mockdriver
from mockdriver.scenario.document.reader import read_document
from mockdriver.scenario.document.source import STDIN, read_text
from mockdriver.validation.errors import fatal_error, unknown_name

DEFAULT = "kep-6011-example"
"""The scenario that a server uses by default."""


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
    """Return a built-in scenario's path and its name in messages."""
    return str(directory() / f"{name}.yaml"), f"scenarios/{name}.yaml"


def resolve(file_or_name: str) -> tuple[str, str]:
    """Return the path for a command-line argument, and its name in messages.

    The argument is a path if it exists or looks like one. Otherwise it must name a built-in
    scenario, or this raises ScenarioErrors.
    """
    if file_or_name == STDIN:
        return STDIN, "<stdin>"
    try:
        is_file = file_or_name != "" and Path(file_or_name).exists()
    except (OSError, ValueError):  # too long, or with a NUL byte
        is_file = False
    if is_file or "/" in file_or_name or file_or_name.endswith((".yaml", ".yml", ".json")):
        return file_or_name, file_or_name
    known = names()
    if file_or_name in known:
        return shipped_file(file_or_name)
    problem = unknown_name("built-in scenario", file_or_name, known)
    raise fatal_error(file_or_name, f"no such file; {problem}")
