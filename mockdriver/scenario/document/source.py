"""Reads scenario text from a file, a pipe or standard input."""

from __future__ import annotations

import codecs
import os
from pathlib import Path

from mockdriver.scenario.document.limits import MAX_BYTES, check_size
from mockdriver.validation.errors import InvalidInput, Position, ScenarioErrors, fatal_error

STDIN = "-"
SUFFIXES = (".yaml", ".yml", ".json")

# UTF-32 comes first, because its little-endian mark starts with the UTF-16 mark.
_BYTE_ORDER_MARKS = {
    "UTF-32": (codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE),
    "UTF-16": (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE),
}


def is_path(argument: str) -> bool:
    """Return whether a command-line argument is a path, and not a built-in scenario's name.

    An argument without a slash or a scenario suffix is a path only if a file with that name exists
    and is neither a directory nor a program.
    """
    if argument == STDIN or "/" in argument or argument.endswith(SUFFIXES):
        return True
    path = Path(argument)
    try:
        return not _is_program(argument) if path.is_file() else path.exists() and not path.is_dir()
    except (OSError, ValueError):  # The name is too long or contains a NUL byte.
        return False


def _is_program(path: str) -> bool:
    try:
        text = read_text(path, path)
    except ScenarioErrors:
        with Path(path).open("rb") as file:
            return b"\0" in file.read(1024)
    # Some filesystems mark every file as executable, so the content must also look like a script.
    is_script = os.access(path, os.X_OK) and (text.startswith("#!") or "scenario" not in text)
    return is_script or "\0" in text


def read_text(path: str, name: str) -> str:
    """Return the text at `path`. Raises ScenarioErrors, with `name` as the file name."""
    try:
        with open(0 if path == STDIN else path, "rb", closefd=path != STDIN) as file:
            content = file.read(MAX_BYTES + 1)
    except OSError as error:
        raise fatal_error(name, f"cannot read the file: {error.strerror}") from None
    except ValueError:
        raise fatal_error(name, "cannot read the file: its name contains a NUL byte") from None
    return decode(content, name)


def decode(content: bytes, name: str) -> str:
    """Decode UTF-8, or the encoding that a byte order mark selects. Raises ScenarioErrors."""
    marked = (codec for codec, marks in _BYTE_ORDER_MARKS.items() if content.startswith(marks))
    encoding = next(marked, "UTF-8")
    try:
        check_size(size=len(content))
        return content.decode(encoding).removeprefix("\ufeff")
    except InvalidInput as error:
        raise fatal_error(name, str(error)) from None
    except UnicodeDecodeError as error:
        before = content[: error.start].decode(encoding, "replace")
        text = f"byte 0x{content[error.start]:02x} is not valid {encoding}; save the file as UTF-8"
        raise fatal_error(name, text, position_at(before, len(before))) from None


def position_at(text: str, index: int) -> Position:
    return text.count("\n", 0, index) + 1, index - text.rfind("\n", 0, index)
