"""Truncates responses that would exceed the gRPC message size limit."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, TypeVar

from google.protobuf.message import Message

from mockdriver.control.v1 import state_pb2
from mockdriver.descriptors import is_repeated

MAX_RESPONSE_BYTES = 3 * 1024 * 1024
"""Stays below the 4 MiB that gRPC clients accept by default."""

FRAME_BYTES = 8
"""An upper bound on the tag and length that precede each item of a repeated field."""

_Message = TypeVar("_Message", bound=Message)


def truncate_to_fit(message: _Message) -> _Message:
    """Truncate a message's largest fields until it fits into a response."""
    if message.DESCRIPTOR is state_pb2.Scenario.DESCRIPTOR:
        # Never truncate a scenario: it might still load, with resources silently missing.
        return message
    while message.ByteSize() > MAX_RESPONSE_BYTES:
        _halve(message)
    return message


def while_fitting(messages: Iterable[_Message], max_bytes: int) -> list[_Message]:
    """Take messages until their size reaches `max_bytes`. The first is always included."""
    taken: list[_Message] = []
    size_bytes = 0
    for message in messages:
        size_bytes += message.ByteSize() + FRAME_BYTES
        if taken and size_bytes > max_bytes:
            break
        taken.append(message)
    return taken


def _halve(message: Any) -> None:
    field, value = max(message.ListFields(), key=lambda item: _size(item[1]))
    if field.message_type is not None and not is_repeated(field):
        _halve(value)
    elif not is_repeated(field):
        setattr(message, field.name, value[: len(value) // 2])
    else:
        keys = sorted(value) if hasattr(value, "items") else range(len(value))
        largest = max(keys, key=lambda key: _size(value[key]))
        if 2 * _size(value[largest]) < _size(value):
            for key in reversed(keys[len(keys) // 2 :]):
                del value[key]
        elif hasattr(value[largest], "ListFields"):
            _halve(value[largest])
        else:
            del value[largest]


def _size(value: Any) -> int:
    if hasattr(value, "ByteSize"):
        return int(value.ByteSize())
    if isinstance(value, str | bytes):
        return len(value)
    if hasattr(value, "items"):
        return sum(_size(key) + _size(item) for key, item in value.items())
    return sum(map(_size, value)) if hasattr(value, "__len__") else 8
