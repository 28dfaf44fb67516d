"""The scenarios that come with the program, by name: the file's name without .yaml."""

from __future__ import annotations

from pathlib import Path

import mockdriver
from mockdriver.scenario.document.reader import read_document
from mockdriver.scenario.document.source import STDIN, read_text
from mockdriver.validation.mistakes import refusal, unknown_name

DEFAULT = "kep-6011-example"
"""The scenario of a server that is told none."""


def folder() -> Path:
    package = Path(mockdriver.__file__).parent
    inside = package / "scenarios"
    return inside if inside.is_dir() else package.parent / "scenarios"


def names() -> list[str]:
    return sorted(path.stem for path in folder().glob("*.yaml"))


def shipped() -> dict[str, str]:
    """Return what each shipped scenario says about itself, by its name."""
    return {
        name: read_document(read_text(path, file), file).data.get("about", "")
        for name in names()
        for path, file in [shipped_file(name)]
    }


def shipped_file(name: str) -> tuple[str, str]:
    """Return the path of a shipped scenario that there is, and its name for messages."""
    return str(folder() / f"{name}.yaml"), f"scenarios/{name}.yaml"


def resolve(file_or_name: str) -> tuple[str, str]:
    """Return the path of the file that is meant, and its name for messages.

    What is there as a file, or looks like one (a slash, .yaml, .yml, .json), is a file. Raises
    ScenarioMistakes if it is neither that nor the name of a shipped scenario.
    """
    if file_or_name == STDIN:
        return STDIN, "<stdin>"
    try:
        is_file = file_or_name != "" and Path(file_or_name).exists()
    except (OSError, ValueError):  # too long, or with a NUL byte: no name of a file
        is_file = False
    if is_file or "/" in file_or_name or file_or_name.endswith((".yaml", ".yml", ".json")):
        return file_or_name, file_or_name
    known = names()
    if file_or_name in known:
        return shipped_file(file_or_name)
    problem = unknown_name("shipped scenario", file_or_name, known)
    raise refusal(file_or_name, f"there is no such file, and {problem}")
