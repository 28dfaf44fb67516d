"""Reads the file of `conformance --secrets`, a YAML or JSON map of strings.

Messages never include the file's contents, not even a key, which may be part of a misread secret.
They omit its name too, in case the user passed a secret instead of a path.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any

import yaml

from mockdriver.scenario.document.source import decode
from mockdriver.validation.errors import ScenarioErrors

_MAX_BYTES = 65536
_STRING_TAG = "tag:yaml.org,2002:str"
_COMMENT = re.compile(r"[ \t]+#")
_REPEATED_KEY = "a key is repeated, and only its last value is used"
_ADVICE = "put the value on one line in single quotes"


def is_utf8(text: object) -> bool:
    return isinstance(text, str) and text.encode(errors="ignore").decode() == text


def read_secrets(path: str) -> tuple[dict[str, str], list[str]]:
    """Return the secrets, and warnings about those that may be misread. Raises ValueError."""
    try:
        with Path(path).open("rb") as file:
            data = file.read(_MAX_BYTES + 1)
    except OSError as error:
        raise ValueError(f"cannot read the file: {error.strerror}") from None
    if len(data) > _MAX_BYTES:
        raise ValueError(f"the file must have at most {_MAX_BYTES} bytes")
    secrets, yaml_text = None, None
    try:
        # Try JSON first, because the YAML parser rejects JSON that is indented with tabs.
        secrets = json.loads(data)
    except (ValueError, RecursionError):
        with suppress(ScenarioErrors, yaml.YAMLError, ValueError, OverflowError, RecursionError):
            yaml_text = decode(data, "")
            secrets = yaml.load(yaml_text, yaml.BaseLoader)  # noqa: S506 - every scalar is a string
    if not (isinstance(secrets, dict) and all(map(is_utf8, (*secrets, *secrets.values())))):
        raise ValueError(
            "the file must be a YAML or JSON map of strings, such as `password: example`"
        )
    if yaml_text is None:
        pairs, warnings = json.loads(data, object_pairs_hook=list), []
    else:
        root: Any = yaml.compose(yaml_text, yaml.BaseLoader)
        pairs, warnings = root.value, list(_yaml_warnings(yaml_text))
    return secrets, [*warnings, _REPEATED_KEY] if len(pairs) > len(secrets) else warnings


def _yaml_warnings(text: str) -> Iterator[str]:
    """Yield a warning for each scalar that YAML changes. Raises ValueError for a tag."""
    events: list[Any] = list(yaml.parse(text, yaml.BaseLoader))
    aliases = {event.anchor for event in events if isinstance(event, yaml.AliasEvent)}
    scalars: list[Any] = [event for event in events if isinstance(event, yaml.ScalarEvent)]
    for event in scalars:
        line = f"line {event.start_mark.line + 1}"
        if event.tag not in {None, _STRING_TAG}:
            raise ValueError(f'{line}: YAML reads a leading "!" as a tag; {_ADVICE}')
        if event.anchor and event.anchor not in aliases:
            yield f'{line}: YAML reads a leading "&" as an anchor; {_ADVICE}'
        elif problem := _scalar_problem(event, text):
            yield f"{line}: {problem}; {_ADVICE}"


def _scalar_problem(event: Any, text: str) -> str | None:
    source = text[event.start_mark.index : event.end_mark.index]
    if event.style is None and _COMMENT.match(text, event.end_mark.index):
        return 'YAML drops " #" and the rest of the line'
    if not event.value and event.style not in {"'", '"'}:
        return "the value is empty"
    if event.style != "|" and event.end_mark.line > event.start_mark.line:
        return "YAML joins several lines into one value"
    if event.style == '"' and "\\" in source:
        return "YAML reads a backslash in double quotes as an escape"
    return None
