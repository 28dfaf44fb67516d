"""Builds plain data with source positions from parser events.

PyYAML's own loader guesses scalar types, accepts duplicate keys and enforces no limits. Here every
scalar except null stays a string (see `validation.scalars`), and limits apply while parsing.
"""

from __future__ import annotations

import sys
from typing import Any, NamedTuple

import yaml

from mockdriver.message_text import quoted
from mockdriver.scenario.document import pitfalls, syntax
from mockdriver.scenario.document.limits import check_size, check_text
from mockdriver.scenario.document.tags import NULLS, apply_tag
from mockdriver.validation.errors import MAX_ERRORS, InvalidInput, Path, Position, fatal_error
from mockdriver.validation.keys import by_fold, fold
from mockdriver.validation.scalars import JSON_LITERAL, Unquoted

_PROSE = ["about"]
"""The path of the free-text description, which may contain typographic characters."""

_BARE_PLACEHOLDERS = ({"n": None}, {"node": None})
"""The mappings that YAML parses an unquoted `{n}` or `{node}` into."""


class _Mapping(dict[str, Any]):
    __slots__ = ("positions",)

    def __init__(self) -> None:
        self.positions: dict[str, Position] = {}


class _Sequence(list[Any]):
    __slots__ = ("positions",)

    def __init__(self) -> None:
        self.positions: list[Position] = []


class Document(NamedTuple):
    """The data of a scenario file, and warnings about YAML that may be misread."""

    data: Any
    warnings: tuple[tuple[Path, Position, str], ...] = ()

    def section(self, name: str) -> Any:
        """Return the value of a top-level key, or None. Matching ignores case, `_` and `-`."""
        key = _written_key(self.data, name)
        return None if key is None else self.data[key]

    def locate(self, path: Path) -> tuple[Path, Position]:
        """Return a path with its keys spelled as in the file, and the path's position.

        A missing key gets the position of its parent. Path elements that the file omits are
        skipped, such as the index 0 when `instances` is written as one mapping instead of a list.
        """
        data, written, position = self.data, list[str | int](), (1, 1)
        for depth, part in enumerate(path, 1):
            key = _written_key(data, part)
            if key is not None:
                written.append(key)
                position, data = data.positions[key], data[key]
            elif depth == len(path) and part != 0:
                written.append(part)
        return tuple(written), position


def _written_key(data: object, part: str | int) -> str | int | None:
    if isinstance(data, _Mapping) and isinstance(part, str):
        return part if part in data else by_fold(data).get(fold(part))
    if isinstance(data, _Sequence) and isinstance(part, int) and part < len(data):
        return part
    return None


def read_document(text: str, file: str) -> Document:
    """Read the only non-empty document in `text`. Raises ScenarioErrors at the first error."""
    reader = _Reader(text, file)
    try:
        check_text(text)
        return Document(reader.read(), tuple(reader.warnings))
    except InvalidInput as error:
        raise fatal_error(file, str(error), reader.position, tuple(reader.path)) from None


class _Anchor(NamedTuple):
    """A value with a YAML anchor (`&name`).

    Each alias of it adds `values`, `size` and `height` (nesting levels) toward the document limits.
    """

    value: Any
    values: int
    size: int
    height: int


class _Reader:
    """Builds data from parser events.

    If reading raises InvalidInput, `position` and `path` say where the error is.
    """

    def __init__(self, text: str, file: str) -> None:
        self.position: Position = (1, 1)
        self.path: list[str | int] = []
        self.warnings: list[tuple[Path, Position, str]] = []
        self._events = syntax.parse(text, file)
        self._anchors: dict[str, _Anchor] = {}
        self._values = self._size = self._deepest = 0

    def read(self) -> Any:
        data = None
        for event in self._events:
            if not isinstance(event, yaml.DocumentStartEvent):
                continue
            if (value := self._node(self._next())) not in (None, {}):
                if data is not None:
                    raise InvalidInput((), "found a second document; a file holds one scenario")
                data = value
        return data

    def _next(self) -> Any:
        """Return the next event, or None at the end of a collection."""
        event = next(self._events)
        if isinstance(event, yaml.CollectionEndEvent):
            return None
        self.position = event.start_mark.line + 1, event.start_mark.column + 1
        return event

    def _node(self, event: Any, *, is_key: bool = False) -> Any:
        if event.anchor is None:
            return self._value(event, is_key=is_key)
        if isinstance(event, yaml.AliasEvent):
            return self._alias(event.anchor)
        values, size, deepest = self._values, self._size, self._deepest
        self._deepest = 0
        value = self._value(event, is_key=is_key)
        self._anchors[event.anchor] = _Anchor(
            value, self._values - values, self._size - size, self._deepest - len(self.path)
        )
        self._deepest = max(deepest, self._deepest)
        return value

    def _alias(self, name: str) -> Any:
        if name not in self._anchors:
            text = f'undefined alias {quoted(f"*{name}")}; quote values that start with "*"'
            raise InvalidInput((), text)
        anchor = self._anchors[name]
        self._count(anchor.values, anchor.size, anchor.height)
        return anchor.value

    def _value(self, event: Any, *, is_key: bool) -> Any:
        value: Any
        if isinstance(event, yaml.ScalarEvent):
            self._count(1, len(event.value))
            is_plain = event.implicit[0] and event.tag is None
            value = self._plain_scalar(event.value) if is_plain else event.value
            if not is_key and (is_plain or (event.tag == "!" and not event.style)):
                self._warn(pitfalls.scalar_warning(event, self.path))
        else:
            self._count(1, 0)
            start, is_mapping = self.position, isinstance(event, yaml.MappingStartEvent)
            warnings = len(self.warnings)
            value = self._mapping() if is_mapping else self._sequence()
            self.position = start
            if event.tag == "tag:yaml.org,2002:set":
                del self.warnings[warnings:]  # the values of a set are always blank
            elif value in _BARE_PLACEHOLDERS and pitfalls.is_id(self.path):
                raise InvalidInput((), syntax.placeholder_error(f"{{{next(iter(value))}}}"))
        return value if event.tag is None else apply_tag(event.tag, value)

    def _warn(self, text: str | None) -> None:
        if text is not None and len(self.warnings) < MAX_ERRORS:
            self.warnings.append((tuple(self.path), self.position, text))

    def _plain_scalar(self, text: str) -> str | None:
        if text in NULLS:
            return None
        if (problem := syntax.lookalike_problem(text)) and self.path != _PROSE:
            raise InvalidInput((), problem)
        return Unquoted(text) if JSON_LITERAL.fullmatch(text) else text

    def _sequence(self) -> _Sequence:
        items = _Sequence()
        while event := self._next():
            items.positions.append(self.position)
            self.path.append(len(items))
            items.append(self._node(event))
            self.path.pop()
        return items

    def _mapping(self) -> _Mapping:
        mapping, merged = _Mapping(), list[_Mapping]()
        while event := self._next():
            key = self._key(event)
            self.path.append(key)
            if key == "<<" and _is_merge_key(event):
                merged += self._merge_sources()
            elif key in mapping:
                line, column = mapping.positions[key]
                raise InvalidInput((), f"duplicate key, first set at {line}:{column}")
            else:
                mapping.positions[key] = self.position
                mapping[key] = self._node(self._next())
            self.path.pop()
        for source in merged:
            for key, value in source.items():
                mapping.setdefault(key, value)
                mapping.positions.setdefault(key, source.positions[key])
        return mapping

    def _key(self, event: Any) -> str:
        if isinstance(event, yaml.MappingStartEvent) and event.flow_style:
            raise InvalidInput((), syntax.UNRENDERED_TEMPLATE)
        is_collection = isinstance(event, yaml.CollectionStartEvent)
        key = None if is_collection else self._node(event, is_key=True)
        if key is None and isinstance(event, yaml.ScalarEvent):
            key = event.value  # `null` is an ordinary key
        if not isinstance(key, str):
            raise InvalidInput((), "a key must be a string")
        return sys.intern(str(key))

    def _merge_sources(self) -> list[_Mapping]:
        value = self._node(self._next())
        sources = value if isinstance(value, list) else [value]
        if not all(isinstance(source, _Mapping) for source in sources):
            raise InvalidInput((), "a merge key requires a mapping or a list of mappings")
        return sources

    def _count(self, values: int, size: int, height: int = 0) -> None:
        self._values += values
        self._size += size
        self._deepest = max(self._deepest, len(self.path) + height)
        check_size(values=self._values, size=self._size, depth=self._deepest)


def _is_merge_key(event: Any) -> bool:
    """Distinguish `<<` and `!!merge <<` from the string "<<"."""
    return isinstance(event, yaml.ScalarEvent) and (
        event.implicit[0] or event.tag == "tag:yaml.org,2002:merge"
    )
