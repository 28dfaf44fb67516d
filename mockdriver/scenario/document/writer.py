"""Writes plain data as YAML.

Events are streamed to the emitter, because `yaml.dump` first builds a node for every value.
"""

from __future__ import annotations

import io
import json
import re
from collections.abc import Iterable
from typing import Any

import yaml

from mockdriver.message_text import printable
from mockdriver.scenario.document import limits
from mockdriver.scenario.document.pitfalls import ORDINARY_WORD, is_misread
from mockdriver.scenario.document.syntax import lookalike_problem

_DUMPER = getattr(yaml, "CSafeDumper", yaml.SafeDumper)  # some platforms lack libyaml
_RESOLVER: Any = yaml.resolver.Resolver()
_YAML_1_2_NUMBER = re.compile(r"[-+]?[0-9.]+([eE][-+]?[0-9]+)?|0o[0-7]+")
_LISTS = (list, tuple)


def format_yaml(data: dict[str, Any], comments: Iterable[str] = ()) -> str:
    """Return `data` as YAML, with `comments` as a header. Raises InvalidInput if too large."""
    output = io.StringIO()
    output.writelines(f"# {printable(comment)}".rstrip() + "\n" for comment in comments)
    _Writer(output).document(data)
    return output.getvalue()


class _Writer:
    def __init__(self, output: io.StringIO) -> None:
        self._emit = _DUMPER(output, allow_unicode=True, width=2**30).emit
        self._values = self._size = 0

    def document(self, data: dict[str, Any]) -> None:
        self._emit(yaml.StreamStartEvent())
        self._emit(yaml.DocumentStartEvent())
        self._node(data)
        self._emit(yaml.DocumentEndEvent())
        self._emit(yaml.StreamEndEvent())

    def _node(self, value: Any, *, in_list: bool = False) -> None:
        self._values += 1
        if isinstance(value, str):
            is_plain = bool(ORDINARY_WORD.fullmatch(value)) or not (
                _needs_quotes(value) or is_misread(value, in_list=in_list)
            )
            self._size += len(value)
            self._emit(yaml.ScalarEvent(None, None, (is_plain, True), str(value)))
        elif isinstance(value, _LISTS):
            self._emit(yaml.SequenceStartEvent(None, None, True))
            for item in value:
                self._node(item, in_list=True)
            self._emit(yaml.SequenceEndEvent())
        elif isinstance(value, dict):
            one_line = not _has_mapping(value.values())
            self._emit(yaml.MappingStartEvent(None, None, True, flow_style=one_line))
            for key, item in value.items():
                self._node(key)
                self._node(item)
            self._emit(yaml.MappingEndEvent())
        else:
            text = json.dumps(value)
            self._size += len(text)
            self._emit(yaml.ScalarEvent(None, None, (True, False), text))
        if self._values > limits.MAX_VALUES or self._size > limits.MAX_BYTES:
            limits.check_size(values=self._values, size=self._size)


def _has_mapping(values: Iterable[object]) -> bool:
    for value in values:
        if isinstance(value, dict) or (isinstance(value, _LISTS) and _has_mapping(value)):
            return True
    return False


def _needs_quotes(text: str) -> bool:
    """Return whether a YAML parser could misread or reject `text` without quotes."""
    tag = _RESOLVER.resolve(yaml.ScalarNode, text, (True, False))
    return bool(
        tag != _RESOLVER.DEFAULT_SCALAR_TAG
        or _YAML_1_2_NUMBER.fullmatch(text)
        or lookalike_problem(text)
    )
