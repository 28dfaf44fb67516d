"""Finds valid YAML that probably does not mean what its author intended."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

from mockdriver.message_text import quoted
from mockdriver.scenario.document.tags import NULLS
from mockdriver.validation.errors import NOTICE, WARNING, Message
from mockdriver.validation.id_fields import ID_FIELDS, ID_LISTS
from mockdriver.validation.keys import by_fold, fold

_ID_KEYS = by_fold(
    (
        *("id", "name", "type", "zone", "region", "default_zone", "default_disk_type"),
        *ID_FIELDS,
        *("hold", "barrier", "fault", "note", "message", "as", "step"),
    )
)
_ID_LISTS = by_fold((*ID_LISTS, "network_interfaces", "zones", "replica_zones", "disks"))
_USER_MAPS = by_fold(("tags", "parameters", "mutable_parameters", "topology", "volume_context"))

_BOOLEANS = frozenset({"true", "false", "yes", "no", "on", "off"})
_KEYWORDS = _BOOLEANS | {"none", "nil", "undefined"}
_SEPARATOR = re.compile(r"[\s,;]")
_VARIABLE = re.compile(r"\$\{\w+\}|\$\(\w+\)|^\$[A-Z_]+$")

EMPTY_BLOCK = Message(
    "", 'YAML reads this as an empty string; quote a comparison, as in ">5"', WARNING
)

ORDINARY_WORD = re.compile(rf"(?!(?i:null|{'|'.join(_KEYWORDS)})$)[A-Za-z][\w./-]*", re.ASCII)
"""Matches text that is the same string with or without quotes, and never causes a warning.

Most keys and IDs match, so the reader and the writer test for it before their other checks.
"""


def scalar_warning(event: Any, path: Sequence[str | int]) -> Message | None:
    """Return a message about the unquoted scalar at `path`, or None."""
    if event.tag == "!":
        advice = f"to negate, write {quoted('!' + event.value)} in quotes"
        return Message("", f'YAML ignores "!" before a space; {advice}', WARNING)
    if event.tag is not None or len(path) < 2:
        return None
    if not event.value and _is_condition(path):
        return Message("", "is blank, so the condition is ignored", WARNING)
    guess = _possible_misreading(event, path)
    return Message("", guess, NOTICE) if guess else None


def _possible_misreading(event: Any, path: Sequence[str | int]) -> str | None:
    text = event.value
    if not text:
        is_expected = _is_verb(path) or fold(str(path[-1])) in _ID_LISTS
        return None if is_expected else "the value is blank; set one, or write null"
    is_multiline = event.end_mark is not None and event.end_mark.line > event.start_mark.line
    if is_multiline and path[-1] not in ("message", "name"):
        return f"several lines are read as one value, {quoted(text)}; check the indentation"
    return _id_warning(text, path)


def _id_warning(text: str, path: Sequence[str | int]) -> str | None:
    if text in NULLS:
        return "null selects the default ID; quote it to use it" if path[-1] == "id" else None
    if not is_misread(text, in_list=isinstance(path[-1], int)) or not is_id(path):
        return None
    if fold(str(path[-1])) == "bootdisk" and text.lower() in _BOOLEANS:
        return None
    return f"this is read as the single string {quoted(text)}; quote it if that is intended"


def is_misread(text: str, *, in_list: bool) -> bool:
    """Return whether unquoted text was probably not meant as one literal ID.

    Examples are a keyword (`none`), an unexpanded variable (`${ZONE}`), and two list items that
    lack a comma (`a b`).
    """
    return bool(
        text.lower() in _KEYWORDS
        or ("$" in text and _VARIABLE.search(text))
        or (in_list and _SEPARATOR.search(text))
    )


def is_id(path: Sequence[str | int]) -> bool:
    """Return whether the value at `path` is a name or an ID."""
    if len(path) < 2:
        return False
    parent, key = fold(str(path[-2])), path[-1]
    if isinstance(key, int):
        return parent in _ID_LISTS
    return fold(key) in _ID_KEYS and parent not in _USER_MAPS


def _is_condition(path: Sequence[str | int]) -> bool:
    """Return whether the key selects calls, or states what a step expects."""
    return (
        path[-1] in ("node_id", "calls", "expect")
        and path[0] in ("faults", "story")
        and not _is_verb(path)
    )


def _is_verb(path: Sequence[str | int]) -> bool:
    """Return whether the key is a step's verb, which needs no value, as in `- release:`."""
    return len(path) == 3 and fold(str(path[0])) == "story" and path[2] not in ("expect", "name")
