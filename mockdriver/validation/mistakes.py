"""What is wrong with input, and how it is said: one line a mistake, with its position."""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass
from itertools import islice
from typing import NamedTuple

from mockdriver.validation.status_codes import STATUS_CODES

MAX_MISTAKES = 100
"""Nobody goes on looking for mistakes in a file that has so many."""

SHOWN_CHARACTERS = 100
SHOWN_NAMES = 8
COMPARED_NAMES = 200
COMPARED_CHARACTERS = 48
"""Comparing takes quadratic time, and nobody misspells what he cannot survey."""

Path = tuple[str | int, ...]
"""Where in a file something is: keys of mappings, and indexes of lists from 0."""

Position = tuple[int, int]
"""Line and column, both from 1."""

_PLAIN_KEY = re.compile(r"[A-Za-z0-9_-]+")


@dataclass(frozen=True, slots=True)
class UnknownName:
    """The text of a mistake about a name that is not one of those `known`.

    As a str it tells the nearest of them, or else what there is. Finding that takes time, so it
    waits until then.
    """

    text: str
    name: str
    known: tuple[str, ...]

    def __str__(self) -> str:
        near = nearest(self.name, self.known)
        if near is not None:
            return f"{self.text}, did you mean {quoted(near)}?"
        more = " …" if len(self.known) > SHOWN_NAMES else ""
        shown = ", ".join(printable(item) for item in self.known[:SHOWN_NAMES])
        return f"{self.text}, allowed: {shown or 'none'}{more}"


Problem = tuple[Path, str | UnknownName]
"""Where something is wrong, and what."""


class InvalidInput(ValueError):
    """Input that is not allowed: all that is wrong with it, each with its place in it."""

    def __init__(self, path: Path, message: str | UnknownName, *more: Problem) -> None:
        self.problems = ((path, message), *more)
        super().__init__(*self.problems)

    def __str__(self) -> str:
        """Tell the first ones."""
        lines = [
            f"{path_text(path)}: {message}" if path else str(message)
            for path, message in self.problems[:_SHOWN_PROBLEMS]
        ]
        more = len(self.problems) - _SHOWN_PROBLEMS
        return "; ".join(lines) + (f"; and {more} more" if more > 0 else "")

    def inside(self, *place: str | int) -> InvalidInput:
        """Return the same for input that has this one at a place in it."""
        first, *others = [((*place, *path), message) for path, message in self.problems]
        return InvalidInput(*first, *others)


_SHOWN_PROBLEMS = 5


def refuse(problems: Iterable[Problem], *place: str | int) -> None:
    """Raise InvalidInput if there are problems; they are in what stands at a place."""
    found = list(problems)
    if found:
        raise InvalidInput(*found[0], *found[1:]).inside(*place)


class Mistake(NamedTuple):
    """One mistake of a file."""

    file: str
    position: Position
    path: str
    text: str | UnknownName

    def __str__(self) -> str:
        line, column = self.position
        return f"{self.file}:{line}:{column}: {self.path}: {self.text}"


class ScenarioMistakes(Exception):
    """All mistakes of one file, in the order of their positions. As text: one line each."""

    def __init__(self, mistakes: Iterable[Mistake]) -> None:
        found = dict.fromkeys(mistakes)
        self.mistakes = tuple(sorted(found, key=lambda item: item.position))
        super().__init__(self.mistakes)

    def __str__(self) -> str:
        more = len(self.mistakes) >= MAX_MISTAKES
        lines = [*self.mistakes, *[f"{self.mistakes[0].file}: and perhaps more"][:more]]
        return "\n".join(map(str, lines))


def refusal(file: str, text: str, position: Position = (1, 1), path: Path = ()) -> ScenarioMistakes:
    """Return the one mistake of a file that is read no further."""
    return ScenarioMistakes([Mistake(printable(file), position, path_text(path), text)])


def path_text(path: Path) -> str:
    """Return a path as people write it: `cloud.instances[0].id`; that of the whole is `file`."""
    text = ""
    for element in path:
        if isinstance(element, int):
            text += f"[{element}]"
        elif _PLAIN_KEY.fullmatch(element) and len(element) <= SHOWN_CHARACTERS:
            text += f".{element}" if text else element
        else:
            text += f"[{quoted(element)}]"
    return text or "file"


def printable(text: str) -> str:
    """Return `text` on one line: what cannot be printed, or would break the line, is escaped."""
    return "".join(
        character if character.isprintable() else _escaped(character) for character in text
    )


def _escaped(character: str) -> str:
    code = ord(character)
    return f"\\x{code:02x}" if code < 256 else character.encode("unicode_escape").decode()


def quoted(text: str) -> str:
    """Return `text` in quotes, on one line, cut after 100 characters."""
    shown = text[:SHOWN_CHARACTERS].replace("\\", "\\\\").replace('"', '\\"')
    rest = "" if len(text) <= SHOWN_CHARACTERS else f"… ({len(text)} characters)"
    return f'"{printable(shown)}"{rest}'


def shown(value: object) -> str:
    """Return any value out of a YAML file in the words of a message."""
    match value:
        case None:
            return "nothing"
        case bool():
            return "true" if value else "false"
        case str():
            return quoted(value)
        case int() | float():
            return str(value)
        case list() | tuple():
            return "a list"
        case _:
            return "a mapping"


def not_allowed(value: object, allowed: str) -> str:
    return f"{shown(value)} is not allowed, allowed: {allowed}"


def not_among(kind: str, name: str, known: Iterable[str]) -> UnknownName:
    return UnknownName(f"unknown {kind} {quoted(name)}", name, tuple(islice(known, COMPARED_NAMES)))


def unknown_name(kind: str, name: str, known: Iterable[str]) -> str:
    """Say the same as `not_among`, at once."""
    return str(not_among(kind, name, known))


def unknown_code(value: object, *others: str) -> UnknownName:
    """Say that a value is no status code; `others` are allowed besides."""
    return UnknownName(f"{shown(value)} is no status code", str(value), (*STATUS_CODES, *others))


def nearest(name: str, known: Iterable[str]) -> str | None:
    """Return the known name that is most like `name`, if one is like it at all.

    Upper and lower case, and `-` for `_`, count as the same.
    """
    if len(name) > COMPARED_CHARACTERS:
        return None
    compared = {
        _folded(item): item
        for item in islice(known, COMPARED_NAMES)
        if len(item) <= COMPARED_CHARACTERS
    }
    from difflib import get_close_matches  # noqa: PLC0415 - most input has no mistake

    found = get_close_matches(_folded(name), compared, n=1)
    return compared[found[0]] if found else None


def _folded(name: str) -> str:
    return name.casefold().replace("-", "_")
