"""Formats counts and user-supplied text for messages, and suggests corrections."""

from __future__ import annotations

from collections.abc import Iterable
from difflib import get_close_matches
from itertools import islice

SHOWN_CHARACTERS = 100
COMPARED_NAMES = 200
COMPARED_CHARACTERS = 48
"""Limits on the number and length of the names that `nearest` compares.

The time of one comparison grows quadratically with the length of the names.
"""


def printable(text: str) -> str:
    """Escape line breaks and other unprintable characters."""
    return "".join(
        character if character.isprintable() else _escaped(character) for character in text
    )


def _escaped(character: str) -> str:
    return character.encode("unicode_escape").decode()


def quoted(text: str, mark: str = '"') -> str:
    """Return `text` in quotes, on one line, truncated to 100 characters."""
    shown = text[:SHOWN_CHARACTERS].replace("\\", "\\\\").replace(mark, "\\" + mark)
    rest = "" if len(text) <= SHOWN_CHARACTERS else f"… ({len(text)} characters)"
    return f"{mark}{printable(shown)}{mark}{rest}"


def single_quoted(text: str) -> str:
    """Quote a value in a cloud or driver error. Single quotes need no escaping in JSON output."""
    return quoted(text, mark="'")


def truncated(text: str, limit: int, ending: str = "…") -> str:
    """Cut `text` after `limit` characters. In `ending`, `{}` stands for the full length."""
    return text if len(text) <= limit else text[:limit] + ending.format(len(text))


def nearest(name: str, known: Iterable[str]) -> str | None:
    """Return the most similar known name, if any, ignoring case and `-` versus `_`."""
    if len(name) > COMPARED_CHARACTERS:
        return None
    compared = {
        _folded(item): item
        for item in islice(known, COMPARED_NAMES)
        if len(item) <= COMPARED_CHARACTERS
    }
    matches = get_close_matches(_folded(name), compared, n=1)
    return compared[matches[0]] if matches else None


def _folded(name: str) -> str:
    return name.casefold().replace("-", "_")


def plural(count: int, noun: str) -> str:
    """Return "1 step" or "2 steps"."""
    return f"{count} {noun}{'' if count == 1 else 's'}"
