"""Scenario files as YAML: from bytes to plain data with the place of each part, and back to text.

What cannot be a scenario file is refused before anything looks into it. Values, depth and what
aliases stand for are counted while composing and have caps, so that no file can take long or grow.
Only plain data comes out: no tag is known.
"""

from __future__ import annotations

import os
import re
import stat
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, NamedTuple

import yaml
from yaml.events import (
    AliasEvent,
    CollectionEndEvent,
    DocumentStartEvent,
    MappingStartEvent,
    ScalarEvent,
)

from mockdriver.validation.mistakes import (
    InvalidInput,
    Path,
    Position,
    ScenarioMistakes,
    printable,
    quoted,
    refusal,
)

MAX_BYTES = 1024 * 1024

_TOO_LARGE = f"has more than {MAX_BYTES} bytes, which is all that is allowed"


def read_text(path: str, name: str) -> str:
    """Return the text of a file; raises ScenarioMistakes with the one reason why it cannot.

    `name` is the file's in messages.
    """
    try:
        # opening a pipe, or a terminal, must not wait for somebody at the other end
        with os.fdopen(os.open(path, os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY), "rb") as file:
            status = os.fstat(file.fileno())
            if not stat.S_ISREG(status.st_mode):
                raise refusal(name, "is not a regular file, a YAML file is needed")
            if status.st_size > MAX_BYTES:
                raise refusal(name, _TOO_LARGE)
            # files in /proc, and files that grow meanwhile, hold more than their size says
            return decode(file.read(MAX_BYTES + 1), name)
    except FileNotFoundError:
        raise refusal(name, "there is no such file") from None
    except OSError as error:
        raise refusal(name, f"cannot be read: {error.strerror}") from None
    except ValueError:  # what os.open raises for it
        raise refusal(name, "cannot be read: a NUL byte in its name") from None


def decode(content: bytes, file: str) -> str:
    """Return the text in `content`, which must be UTF-8 and not too large."""
    if len(content) > MAX_BYTES:
        raise refusal(file, _TOO_LARGE)
    try:
        return content.decode("utf-8-sig")
    except UnicodeDecodeError as error:
        lines = content[: error.start].decode("utf-8-sig").split("\n")
        text = f"is not UTF-8 text: byte 0x{content[error.start]:02x}"
        raise refusal(file, text, (len(lines), len(lines[-1]) + 1)) from None


MAX_NODES = 20_000
MAX_DEPTH = 40

_LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
"""In C a mebibyte takes less than 0.1 s, whatever is in it; some platforms have Python's only."""


class Composed(NamedTuple):
    """The plain data of a file, and where its parts stand: a value of a mapping at its key."""

    data: Any
    positions: dict[Path, Position]

    def position(self, path: Path) -> Position:
        """Return where `path` stands; of what is not there, or behind an alias, what holds it."""
        while path not in self.positions:
            path = path[:-1]
        return self.positions[path]


def compose(text: str, file: str) -> Composed:
    """Compose a text with one YAML document; `file` is its name for messages.

    Raises ScenarioMistakes with the first thing that is no YAML, or none that is allowed here.
    """
    return _Composer(file, text).composed()


class _Composer:
    def __init__(self, file: str, text: str) -> None:
        self._file = file
        self._anchors: dict[str, Any] = {}
        self._taken = 0
        self._position: Position = (1, 1)
        self._positions: dict[Path, Position] = {(): (1, 1)}
        self._events = self._parsed(text)

    def composed(self) -> Composed:
        documents = [
            self._value(next(self._events), ())
            for event in self._events
            if isinstance(event, DocumentStartEvent)
        ]
        return Composed(documents[0] if documents else None, self._positions)

    def _parsed(self, text: str) -> Iterator[Any]:
        """Yield the events of a text, and know where the last one stands."""
        events: Iterator[Any] = yaml.parse(text, _LOADER)
        try:
            for event in events:
                self._position = event.start_mark.line + 1, event.start_mark.column + 1
                yield event
        except (yaml.YAMLError, UnicodeEncodeError) as error:
            problem = str(getattr(error, "problem", None) or getattr(error, "reason", ""))
            mark: Any = getattr(error, "problem_mark", None)
            if mark is not None:
                self._position = mark.line + 1, mark.column + 1
                if text.startswith("\t", mark.index):
                    problem = "a tab where YAML allows spaces only"
            raise self._refusal(f"not readable as YAML: {printable(problem)}") from None

    def _refusal(self, text: str, path: Path = ()) -> ScenarioMistakes:
        return refusal(self._file, text, self._position, path)

    def _value(self, event: Any, path: Path) -> Any:
        if path == () and self._taken:
            raise self._refusal("a second document, allowed: one in a file")
        self._positions.setdefault(path, self._position)
        self._take(1, path)
        if isinstance(event, AliasEvent):
            if event.anchor not in self._anchors:
                text = f"the alias {quoted(f'*{event.anchor}')} has no anchor before it"
                raise self._refusal(text, path)
            self._take_all(self._anchors[event.anchor], path)
            return self._anchors[event.anchor]
        if isinstance(event, ScalarEvent):
            value = self._checked(_scalar, event, path)
        else:
            self._checked(_check_tag, event, path)
            is_mapping = isinstance(event, MappingStartEvent)
            value = self._mapping(path) if is_mapping else self._list(path)
        if event.anchor is not None:
            self._anchors[event.anchor] = value
        return value

    def _list(self, path: Path) -> list[Any]:
        items: list[Any] = []
        while not isinstance(event := next(self._events), CollectionEndEvent):
            items.append(self._value(event, (*path, len(items))))
        return items

    def _mapping(self, path: Path) -> dict[str, Any]:
        """Read a mapping to its end. Keys are text as it is written: `25:` is the key "25"."""
        found: dict[str, Any] = {}
        while not isinstance(event := next(self._events), CollectionEndEvent):
            key = self._checked(_key, event, path)
            place = (*path, key)
            if key in found:
                line, column = self._positions[place]
                text = f"this key is there already, at {line}:{column}; once is allowed"
                raise self._refusal(text, place)
            self._take(1, path)
            self._positions[place] = self._position
            found[key] = self._value(next(self._events), place)
        return found

    def _checked(self, check: Callable[[Any], Any], event: Any, path: Path) -> Any:
        try:
            return check(event)
        except InvalidInput as invalid:
            raise self._refusal(str(invalid), path) from None

    def _take_all(self, value: Any, path: Path) -> None:
        """Count what an alias stands for."""
        if isinstance(value, dict | list):
            self._take(len(value) * (1 + isinstance(value, dict)), path)
            for item in value.values() if isinstance(value, dict) else value:
                self._take_all(item, (*path, 0))

    def _take(self, values: int, path: Path) -> None:
        self._taken += values
        if self._taken > MAX_NODES:
            text = f"too many values, allowed: at most {MAX_NODES}, aliases as what they stand for"
            raise self._refusal(text, path)
        if len(path) > MAX_DEPTH:
            raise self._refusal(f"nested too deep, allowed: at most {MAX_DEPTH} levels", path)


# ----------------------------------------------------------------------------------------- scalars

_WORDS = {
    spelling: value
    for word, value in (("", None), ("~", None), ("null", None), ("true", True), ("false", False))
    for spelling in (word, word.title(), word.upper())
}
_NUMBER = re.compile(r"[-+]?(\.[0-9]+|[0-9]+(\.[0-9]*)?)([eE][-+]?[0-9]+)?")


def plain_value(text: str) -> str | int | float | bool | None:
    """Return what an unquoted scalar means: null, a flag, a decimal number, or else text.

    Timestamps, `yes`, and numbers with underscores or of another base are text. Raises InvalidInput
    for numbers that cannot be used.
    """
    if text in _WORDS:
        return _WORDS[text]
    if not _NUMBER.fullmatch(text):
        return text
    is_whole = text.lstrip("+-").isdecimal() and len(text) < 100  # more takes quadratic time
    number = int(text) if is_whole else float(text)
    if not -(2**63) <= number < 2**63:
        raise InvalidInput((), "a number of more than 64 bits, allowed: less, or text in quotes")
    return number


def _scalar(event: ScalarEvent) -> Any:
    _check_tag(event)
    return plain_value(event.value) if event.implicit[0] else event.value


def _key(event: Any) -> str:
    _check_tag(event)
    if not isinstance(event, ScalarEvent):
        raise InvalidInput((), "a key that is no text, allowed: text")
    if event.value in ("", "<<") and event.implicit[0]:
        raise InvalidInput((), "an empty key or a merge key (<<), allowed: keys written out")
    return str(event.value)


def _check_tag(event: Any) -> None:
    if getattr(event, "tag", None) is not None:
        raise InvalidInput((), f"the tag {quoted(str(event.tag))} is not allowed, allowed: none")


def file_text(data: Mapping[str, Any], comments: Iterable[str] = ()) -> str:
    """Return the text of a file that says `data`, below lines of comment."""
    lines = [f"# {printable(comment)}".rstrip() + "\n" for comment in comments]
    text: str = yaml.dump(
        data,
        Dumper=_Dumper,
        sort_keys=False,
        allow_unicode=True,
        width=2**30,
    )
    return "".join(lines) + text


_SafeDumper: Any = getattr(yaml, "CSafeDumper", yaml.SafeDumper)
"""In C it is ten times faster; some platforms have Python's only."""


class _Dumper(_SafeDumper):  # type: ignore[misc]
    def ignore_aliases(self, data: Any) -> bool:
        return True


def _text(dumper: yaml.SafeDumper, text: str) -> yaml.ScalarNode:
    """Write text in quotes where this reader, or YAML 1.1, takes it for something else."""
    try:
        style = None if plain_value(text) == text else '"'
    except InvalidInput:
        style = '"'
    return dumper.represent_scalar("tag:yaml.org,2002:str", text, style)


def _mapping(dumper: yaml.SafeDumper, data: dict[str, Any]) -> yaml.MappingNode:
    """Write what holds no other mapping on one line."""
    items = [
        item for value in data.values() for item in (value if isinstance(value, list) else [value])
    ]
    return dumper.represent_mapping(
        "tag:yaml.org,2002:map", data, flow_style=not any(isinstance(item, dict) for item in items)
    )


_Dumper.add_representer(str, _text)
_Dumper.add_representer(dict, _mapping)
