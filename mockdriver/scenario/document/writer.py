"""Writes plain data as YAML.

Events are streamed to the emitter, because `yaml.dump` first builds a node for every value.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

import yaml

from mockdriver.message_text import printable
from mockdriver.scenario.document.limits import check_size
from mockdriver.scenario.document.pitfalls import is_misread
from mockdriver.scenario.document.syntax import lookalike_problem

_DUMPER = getattr(yaml, "CSafeDumper", yaml.SafeDumper)  # some platforms lack libyaml
_RESOLVER: Any = yaml.resolver.Resolver()
_YAML_1_2_NUMBER = re.compile(r"[-+]?[0-9.]+([eE][-+]?[0-9]+)?|0o[0-7]+")


def format_yaml(data: Mapping[str, Any], comments: Iterable[str] = ()) -> str:
    """Return `data` as YAML, with `comments` as a header. Raises InvalidInput if too large."""
    header = "".join(f"# {printable(comment)}".rstrip() + "\n" for comment in comments)
    body: str = yaml.emit(_stream(data), Dumper=_DUMPER, allow_unicode=True, width=2**30)
    return header + body


def _stream(data: Mapping[str, Any]) -> Iterator[yaml.Event]:
    yield from (yaml.StreamStartEvent(), yaml.DocumentStartEvent())
    values = size = 0
    for event in _events(data):
        values += isinstance(event, yaml.NodeEvent)
        size += len(getattr(event, "value", ""))
        check_size(values=values, size=size)
        yield event
    yield from (yaml.DocumentEndEvent(), yaml.StreamEndEvent())


def _events(value: Any, *, in_list: bool = False) -> Iterator[yaml.Event]:
    if isinstance(value, str):
        is_plain = not (_needs_quotes(value) or is_misread(value, in_list=in_list))
        yield yaml.ScalarEvent(None, None, (is_plain, True), str(value))
    elif isinstance(value, Mapping):
        one_line = not any(map(_has_mapping, value.values()))
        yield yaml.MappingStartEvent(None, None, True, flow_style=one_line)
        for key, item in value.items():
            yield from _events(key)
            yield from _events(item)
        yield yaml.MappingEndEvent()
    elif isinstance(value, list | tuple):
        yield yaml.SequenceStartEvent(None, None, True)
        for item in value:
            yield from _events(item, in_list=True)
        yield yaml.SequenceEndEvent()
    else:
        yield yaml.ScalarEvent(None, None, (True, False), json.dumps(value))


def _has_mapping(value: object) -> bool:
    if isinstance(value, list | tuple):
        return any(map(_has_mapping, value))
    return isinstance(value, Mapping)


def _needs_quotes(text: str) -> bool:
    """Return whether a YAML parser could misread or reject `text` without quotes."""
    tag = _RESOLVER.resolve(yaml.ScalarNode, text, (True, False))
    return bool(
        tag != _RESOLVER.DEFAULT_SCALAR_TAG
        or _YAML_1_2_NUMBER.fullmatch(text)
        or lookalike_problem(text)
    )
