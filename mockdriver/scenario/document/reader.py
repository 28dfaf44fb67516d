"""Builds plain data with source positions from parser events.

PyYAML's own loader guesses scalar types, accepts duplicate keys and enforces no limits. Here every
scalar except null stays a string (see `validation.scalars`), and limits apply while parsing.
"""

from __future__ import annotations

import sys
from typing import Any, NamedTuple

from yaml import (
    AliasEvent,
    CollectionStartEvent,
    DocumentStartEvent,
    MappingEndEvent,
    MappingStartEvent,
    Mark,
    ScalarEvent,
    SequenceEndEvent,
)

from mockdriver.message_text import nearest, quoted
from mockdriver.scenario.document import limits, pitfalls, syntax
from mockdriver.scenario.document.tags import NULLS, apply_tag
from mockdriver.validation.errors import (
    MAX_ERRORS,
    InvalidInput,
    Message,
    Path,
    Position,
    fatal_error,
)
from mockdriver.validation.keys import by_fold, fold
from mockdriver.validation.scalars import JSON_LITERAL, Unquoted

_PROSE = ["about"]
"""The path of the free-text description, which may contain typographic characters."""

_BARE_PLACEHOLDERS = ({"n": None}, {"node": None})
"""The mappings that YAML parses an unquoted `{n}` or `{node}` into."""

_NOT_A_KEY = "a key must be a string"


class _Mapping(dict[str, Any]):
    """A mapping, with the place in the text at which each key starts."""

    __slots__ = ("marks",)
    marks: dict[str, Mark]


class _Sequence(list[Any]):
    """A list, with the place in the text at which each item starts."""

    __slots__ = ("marks",)
    marks: list[Mark]


def _position(mark: Mark | None) -> Position:
    return (1, 1) if mark is None else (mark.line + 1, mark.column + 1)


_KUBERNETES_KEYS = {"apiVersion", "kind"}
_NOT_A_SCENARIO = "this is a Kubernetes object, not a scenario; see `mockdriver scenarios`"


class Document(NamedTuple):
    """The data of a scenario file, and messages about YAML that may be misread."""

    data: Any
    warnings: tuple[tuple[Path, Position, Message], ...] = ()

    def section(self, name: str) -> Any:
        """Return the value of a top-level key, or None. Matching ignores case, `_` and `-`."""
        key = _written_key(self.data, name)
        return None if key is None else self.data[key]

    def locate(self, path: Path) -> tuple[Path, Position]:
        """Return a path with its keys spelled as in the file, and the path's position.

        A missing key gets the position of its parent. Path elements that the file omits are
        skipped, such as the index 0 when `instances` is written as one mapping instead of a list.
        """
        data, written, mark = self.data, list[str | int](), None
        for depth, part in enumerate(path, 1):
            key = _written_key(data, part)
            if key is not None:
                written.append(key)
                if hasattr(data, "marks"):  # Plain data has no positions.
                    mark = data.marks[key]
                data = data[key]
            elif depth == len(path) and part != 0:
                written.append(part)
        return tuple(written), _position(mark)


def _written_key(data: object, part: str | int) -> str | int | None:
    if isinstance(data, dict) and isinstance(part, str):
        return part if part in data else by_fold(data).get(fold(part))
    if isinstance(data, list | tuple) and isinstance(part, int) and part < len(data):
        return part
    return None


def read_document(text: str, file: str) -> Document:
    """Read the only non-empty document in `text`. Raises ScenarioErrors at the first error."""
    reader = _Reader(text, file)
    try:
        limits.check_text(text)
        return Document(reader.read(), tuple(reader.warnings))
    except InvalidInput as error:
        raise fatal_error(file, str(error), _position(reader.mark), tuple(reader.path)) from None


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

    If reading raises InvalidInput, `mark` and `path` say where the error is.
    """

    def __init__(self, text: str, file: str) -> None:
        self.mark: Mark | None = None
        self.path: list[str | int] = []
        self.warnings: list[tuple[Path, Position, Message]] = []
        self._events = syntax.parse(text, file)
        self._anchors: dict[str, _Anchor | None] = {}
        """The anchors by name. An anchor is None while its first value is being read."""
        self._values = self._size = self._deepest = 0

    def read(self) -> Any:
        data = None
        for event in self._events:
            if not isinstance(event, DocumentStartEvent):
                continue
            root = next(self._events)
            if (value := self._node(root)) not in (None, {}):
                if isinstance(value, dict) and value.keys() >= _KUBERNETES_KEYS:
                    self.mark = root.start_mark
                    raise InvalidInput((), _NOT_A_SCENARIO)
                if data is not None:
                    raise InvalidInput((), "found a second document; a file holds one scenario")
                data = value
        return data

    def _node(self, event: Any, *, is_key: bool = False) -> Any:
        """Return the value that starts with `event`."""
        self.mark = event.start_mark
        if event.anchor is None:
            is_untagged_scalar = type(event) is ScalarEvent and event.tag is None
            if is_untagged_scalar and pitfalls.ORDINARY_WORD.fullmatch(event.value):
                self._count(1, len(event.value))
                return event.value
            return self._value(event, is_key=is_key)
        if isinstance(event, AliasEvent):
            return self._alias(event.anchor)
        values, size, deepest = self._values, self._size, self._deepest
        self._deepest = 0
        self._anchors.setdefault(event.anchor, None)
        value = self._value(event, is_key=is_key)
        self._anchors[event.anchor] = _Anchor(
            value, self._values - values, self._size - size, self._deepest - len(self.path)
        )
        self._deepest = max(deepest, self._deepest)
        return value

    def _alias(self, name: str) -> Any:
        if (anchor := self._anchors.get(name)) is None:
            raise InvalidInput((), self._alias_error(name))
        self._count(anchor.values, anchor.size, anchor.height)
        return anchor.value

    def _alias_error(self, name: str) -> str:
        alias = quoted(f"*{name}")
        if name in self._anchors:
            return f"the alias {alias} is inside the value that it refers to"
        if similar := nearest(name, self._anchors):
            return f"undefined alias {alias}, did you mean {quoted(f'*{similar}')}?"
        return f"undefined alias {alias}; define its anchor earlier, or quote it if it is a string"

    def _value(self, event: Any, *, is_key: bool) -> Any:
        value: Any
        if isinstance(event, ScalarEvent):
            self._count(1, len(event.value))
            is_plain = event.implicit[0] and event.tag is None
            value = self._plain_scalar(event.value) if is_plain else event.value
            if not is_key and (is_plain or (event.tag == "!" and not event.style)):
                self._warn(pitfalls.scalar_warning(event, self.path))
            elif event.style == ">" and not value:
                self._warn(pitfalls.EMPTY_BLOCK)
        else:
            self._count(1, 0)
            is_mapping = isinstance(event, MappingStartEvent)
            warnings = len(self.warnings)
            value = self._mapping() if is_mapping else self._sequence()
            self.mark = event.start_mark
            if event.tag == "tag:yaml.org,2002:set":
                del self.warnings[warnings:]  # the values of a set are always blank
            elif value in _BARE_PLACEHOLDERS and pitfalls.is_id(self.path):
                raise InvalidInput((), syntax.placeholder_error(f"{{{next(iter(value))}}}"))
        return value if event.tag is None else apply_tag(event.tag, value)

    def _warn(self, message: Message | None) -> None:
        if message is not None and len(self.warnings) < MAX_ERRORS:
            self.warnings.append((tuple(self.path), _position(self.mark), message))

    def _plain_scalar(self, text: str) -> str | None:
        if text in NULLS:
            return None
        if (problem := syntax.lookalike_problem(text)) and self.path != _PROSE:
            raise InvalidInput((), problem)
        return Unquoted(text) if JSON_LITERAL.fullmatch(text) else text

    def _sequence(self) -> _Sequence:
        items = _Sequence()
        items.marks = []
        for event in self._events:
            if type(event) is SequenceEndEvent:
                break
            items.marks.append(event.start_mark)
            self.path.append(len(items))
            items.append(self._node(event))
            self.path.pop()
        return items

    def _mapping(self) -> _Mapping:
        mapping = _Mapping()
        mapping.marks = {}
        merged: list[_Mapping] = []
        for event in self._events:
            if type(event) is MappingEndEvent:
                break
            key = self._key(event)
            self.path.append(key)
            if key == "<<" and _is_merge_key(event):
                merged += self._merge_sources()
            elif key in mapping:
                line, column = _position(mapping.marks[key])
                raise InvalidInput((), f"duplicate key, first set at {line}:{column}")
            else:
                mapping.marks[key] = event.start_mark
                mapping[key] = self._node(next(self._events))
            self.path.pop()
        for source in merged:
            for key, value in source.items():
                if key not in mapping:
                    mapping[key], mapping.marks[key] = value, source.marks[key]
        return mapping

    def _key(self, event: Any) -> str:
        self.mark = event.start_mark
        if isinstance(event, CollectionStartEvent):
            if isinstance(event, MappingStartEvent) and event.flow_style:
                raise InvalidInput((), syntax.UNRENDERED_TEMPLATE)
            raise InvalidInput((), _NOT_A_KEY)
        key = self._node(event, is_key=True)
        if key is None and isinstance(event, ScalarEvent):
            key = event.value  # `null` is an ordinary key
        if not isinstance(key, str):
            raise InvalidInput((), _NOT_A_KEY)
        return sys.intern(str(key))

    def _merge_sources(self) -> list[_Mapping]:
        value = self._node(next(self._events))
        sources = value if isinstance(value, list) else [value]
        if not all(isinstance(source, _Mapping) for source in sources):
            raise InvalidInput((), "a merge key requires a mapping or a list of mappings")
        return sources

    def _count(self, values: int, size: int, height: int = 0) -> None:
        self._values += values
        self._size += size
        depth = len(self.path) + height
        if depth > self._deepest:
            self._deepest = depth
            limits.check_size(depth=depth)
        if self._values > limits.MAX_VALUES or self._size > limits.MAX_BYTES:
            limits.check_size(values=self._values, size=self._size)


def _is_merge_key(event: Any) -> bool:
    """Distinguish `<<` and `!!merge <<` from the string "<<"."""
    return isinstance(event, ScalarEvent) and (
        event.implicit[0] or event.tag == "tag:yaml.org,2002:merge"
    )
