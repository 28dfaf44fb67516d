"""Validation errors and their messages. `ctl` imports this module, so it must not need pydantic."""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass
from enum import Enum
from itertools import islice
from typing import Any, NamedTuple

from mockdriver.deprecated import forward_names
from mockdriver.message_text import COMPARED_NAMES, SHOWN_CHARACTERS, nearest, printable, quoted
from mockdriver.validation.scalars import Unquoted
from mockdriver.validation.status_codes import STATUS_CODES

forward_names(globals())

MAX_ERRORS = 100
"""Validation stops after this many errors."""

SHOWN_NAMES = 8
"""How many names a message lists, if all of them would exceed _MAX_LIST_CHARACTERS."""
_MAX_LIST_CHARACTERS = 400

_SYNONYMS = {"nodes": "instances", "volumes": "disks"} | dict.fromkeys(
    ("eni", "enis", "nic", "nics"), "network_interfaces"
)
_ATTACH_REQUIRED = (
    "attachRequired is a field of the CSIDriver object. If it is false, set "
    "driver.attach_on_stage: true, as in docs/deploy.md#deploy-without-attach-calls"
)

Path = tuple[str | int, ...]
"""A location in the input: mapping keys and zero-based list indexes."""

Position = tuple[int, int]
"""A one-based line and column."""

_BARE_KEY = re.compile(r"[A-Za-z0-9_-]+")


@dataclass(frozen=True, slots=True)
class UnknownName:
    """An error message about an unknown name. The suggestion is computed only when it is shown."""

    text: str
    name: str
    known: tuple[str, ...]
    hint: str = ""
    """Advice for a name that resembles no known one."""

    def __str__(self) -> str:
        if re.fullmatch("attach[-_]?required", self.name, re.IGNORECASE):
            return f"{self.text}; {_ATTACH_REQUIRED}"
        synonym = _SYNONYMS.get(self.name.lower())
        suggestion = synonym if synonym in self.known else nearest(self.name, self.known)
        if suggestion is not None:
            return f"{self.text}, did you mean {quoted(suggestion)}?"
        shown = ", ".join(map(printable, self.known[:_MAX_LIST_CHARACTERS]))
        if len(shown) > _MAX_LIST_CHARACTERS and len(self.known) > SHOWN_NAMES:
            shown = ", ".join(map(printable, self.known[:SHOWN_NAMES])) + " …"
        choices = f"expected one of: {shown}" if shown else ""
        return "; ".join(filter(None, (self.text, choices, self.hint)))


class Severity(Enum):
    """Each check chooses a severity by these rules. No interface changes it afterward."""

    WARNING = "warning"
    """The input has no effect, or another effect than it says. This fails a strict test."""
    NOTICE = "notice"
    """The input works as documented, or the check has to guess. This fails no test."""


WARNING, NOTICE = Severity.WARNING, Severity.NOTICE


class Message(NamedTuple):
    """A comment on valid input. `key` names the field, or is empty for the whole input."""

    key: str
    text: str | UnknownName
    severity: Severity

    def __str__(self) -> str:
        return f"{self.key}: {self.text}" if self.key else str(self.text)

    def add_to(self, response: Any) -> None:
        """Add this message to a response of the control API."""
        messages = response.warnings if self.severity is WARNING else response.notices
        messages.append(str(self))


Problem = tuple[Path, str | UnknownName]
"""A location and its error message."""


class InvalidInput(ValueError):
    """One or more validation errors, each with its location in the input."""

    def __init__(self, path: Path, message: str | UnknownName, *more: Problem) -> None:
        self.problems = ((path, message), *more)
        super().__init__(*self.problems)

    def __str__(self) -> str:
        lines = [
            f"{format_path(path)}: {message}" if path else str(message)
            for path, message in self.problems[:_SHOWN_PROBLEMS]
        ]
        more = len(self.problems) - _SHOWN_PROBLEMS
        return "; ".join(lines) + (f"; and {more} more" if more > 0 else "")

    def inside(self, *prefix: str | int) -> InvalidInput:
        """Return the same errors with `prefix` prepended to their paths."""
        first, *others = [((*prefix, *path), message) for path, message in self.problems]
        return InvalidInput(*first, *others)


_SHOWN_PROBLEMS = 5


def raise_if_any(problems: Iterable[Problem], *prefix: str | int) -> None:
    """Raise InvalidInput if there are any problems, with `prefix` prepended to their paths."""
    errors = list(problems)
    if errors:
        raise InvalidInput(*errors[0], *errors[1:]).inside(*prefix)


class Diagnostic(NamedTuple):
    """An error or warning at a position in a file."""

    file: str
    position: Position
    path: str
    text: str | UnknownName

    def __str__(self) -> str:
        line, column = self.position
        return f"{self.file}:{line}:{column}: {self.path}: {self.text}"


class ScenarioErrors(Exception):
    """The errors in one file, sorted by position and printed one per line."""

    def __init__(self, diagnostics: Iterable[Diagnostic]) -> None:
        unique = dict.fromkeys(diagnostics)
        self.errors = tuple(sorted(unique, key=lambda item: item.position))
        super().__init__(self.errors)

    def __str__(self) -> str:
        lines = [str(error) for error in self.errors]
        if len(lines) >= MAX_ERRORS:
            lines.append(f"{self.errors[0].file}: too many errors; validation stopped")
        return "\n".join(lines)


def fatal_error(
    file: str, text: str, position: Position = (1, 1), path: Path = ()
) -> ScenarioErrors:
    """Return ScenarioErrors with one error, for a file that cannot be read any further."""
    return ScenarioErrors([Diagnostic(printable(file), position, format_path(path), text)])


def format_path(path: Path) -> str:
    """Format a path as `cloud.instances[0].id`. The empty path is `file`."""
    text = ""
    for element in path:
        if isinstance(element, int):
            text += f"[{element}]"
        elif _BARE_KEY.fullmatch(element) and len(element) <= SHOWN_CHARACTERS:
            text += f".{element}" if text else element
        else:
            text += f"[{quoted(element)}]"
    return text or "file"


def describe_value(value: object) -> str:
    """Describe an input value for an error message."""
    match value:
        case None:
            return "null"
        case bool():
            return "true" if value else "false"
        case Unquoted() | int() | float():
            return str(value)
        case str():
            return quoted(value)
        case list() | tuple():
            return "a list"
        case _:
            return "a mapping"


def not_allowed(value: object, allowed: str) -> str:
    return f"{describe_value(value)} is not allowed; expected {allowed}"


def unknown_name_error(kind: str, name: str, known: Iterable[str]) -> UnknownName:
    return UnknownName(f"unknown {kind} {quoted(name)}", name, tuple(islice(known, COMPARED_NAMES)))


def unknown_name(kind: str, name: str, known: Iterable[str]) -> str:
    """Return the message of `unknown_name_error` as a string."""
    return str(unknown_name_error(kind, name, known))


def unknown_code(value: object, *others: str) -> UnknownName:
    """Return the error for an invalid status code. `others` are additional valid names."""
    return UnknownName(
        f"{describe_value(value)} is not a status code", str(value), (*STATUS_CODES, *others)
    )
