"""Builds CSI requests and lists their fields, for tests that cover every RPC."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, cast

from google.protobuf.descriptor import Descriptor, FieldDescriptor
from google.protobuf.message import Message

from csi_spec import csi_pb2
from mockdriver.driver.rpcs import RPCS
from mockdriver.faults.secret_fields import SERVICE_ACCOUNT_TOKENS
from tests.driver.small_driver import capability, request_class


def complete_request(rpc: str) -> Any:
    """Return a request for `rpc` in which every field that could be required is set."""
    request: Any = request_class(rpc)()
    names = request.DESCRIPTOR.fields_by_name
    for name, field in names.items():
        if field.type == field.TYPE_STRING and not field.is_repeated:
            setattr(request, name, "given")
    for name in ("source_volume_ids", "snapshot_ids"):
        if name in names:
            getattr(request, name).append("given")
    if "capacity_range" in names:
        request.capacity_range.required_bytes = 1
    if "volume_capability" in names:
        request.volume_capability.CopyFrom(capability())
    if "volume_capabilities" in names:
        request.volume_capabilities.append(capability())
    return request


ALL_RPCS = [rpc.name for rpc in RPCS]

SECRET = "hunter2"
KEY = "visible-key"


def can_hold_secrets(field: Any) -> bool:
    """Return whether a field is marked as secret or can hold service account tokens."""
    marked = bool(field.GetOptions().Extensions[csi_pb2.csi_secret])
    return marked or field.name == "volume_context"


def fill_secrets(message: Message) -> int:
    """Recursively fill every field that can hold secrets. Return the number of fields filled."""
    planted = 0
    for field in message.DESCRIPTOR.fields:
        value: Any = getattr(message, field.name)
        if field.name == "volume_context":
            value.update({SERVICE_ACCOUNT_TOKENS: json.dumps({"": {"token": SECRET}}), KEY: "x"})
            planted += 1
        elif can_hold_secrets(field):
            value.update({KEY: SECRET, "password": SECRET * 3})
            planted += 1
        elif field.message_type is not None and not field.message_type.GetOptions().map_entry:
            inner = getattr(csi_pb2, field.message_type.name, None)
            if inner is not None and (count := fill_secrets(filled := inner())):
                (value.append if field.is_repeated else value.MergeFrom)(filled)
                planted += count
    return planted


PATHS = {"staging_target_path", "target_path", "volume_path", "volume_publish_path"}
EURO = "€"
"""A character that takes three bytes in UTF-8, to check that limits count bytes."""


@dataclass(frozen=True)
class LimitedField:
    """A size-limited request field, possibly nested. `fill` sets it to a given number of bytes."""

    rpc: str
    path: str
    limit: int
    fill: Callable[[Any, int], None]

    def __str__(self) -> str:
        return f"{self.rpc}-{self.path}"


def string_of_size(size: int) -> str:
    """Return a string of `size` UTF-8 bytes, made mostly of three-byte characters."""
    count, rest = divmod(size, len(EURO.encode()))
    return EURO * count + "x" * rest


def limit_of(field: FieldDescriptor) -> int:
    # Maps, which protobuf represents as messages, and mount_flags are limited to 4 KiB in total.
    if field.name == "mount_flags" or field.message_type is not None:
        return 4096
    return 4096 if field.name in PATHS else 256 if field.name == "node_id" else 128


def fill_string(field: FieldDescriptor) -> Callable[[Any, int], None]:
    def fill(message: Any, size: int) -> None:
        if field.name == "mount_flags":
            # The limit applies to the total size of all flags.
            getattr(message, field.name)[:] = [string_of_size(size - 100), "x" * 100]
        elif field.is_repeated:
            getattr(message, field.name)[:] = [string_of_size(size)]
        else:
            setattr(message, field.name, string_of_size(size))

    return fill


def fill_map(field: FieldDescriptor) -> Callable[[Any, int], None]:
    def fill(message: Any, size: int) -> None:
        entries = getattr(message, field.name)
        entries.clear()
        entries.update({"a": string_of_size(size - 100), "b" * 99: ""})

    return fill


def fill_inside(
    field: FieldDescriptor, inner: Callable[[Any, int], None]
) -> Callable[[Any, int], None]:
    def fill(message: Any, size: int) -> None:
        value = getattr(message, field.name)
        if field.is_repeated:
            value = value[0] if len(value) else value.add()
        else:
            value.SetInParent()
        inner(value, size)

    return fill


def limited_fields(
    message: Descriptor, path: str = ""
) -> Iterator[tuple[str, int, Callable[[Any, int], None]]]:
    """Yield the path, limit and fill function of each size-limited field."""
    for field in message.fields:
        name, inner = path + field.name, field.message_type
        if inner is not None and inner.GetOptions().map_entry:
            yield name, limit_of(field), fill_map(field)
        elif inner is not None:
            step = f"{name}[0]." if field.is_repeated else f"{name}."
            for inner_path, limit, fill in limited_fields(inner, step):
                yield inner_path, limit, fill_inside(field, fill)
        elif field.type == FieldDescriptor.TYPE_STRING:
            name += "[0]" if field.is_repeated and field.name != "mount_flags" else ""
            yield name, limit_of(field), fill_string(field)


LIMITED_FIELDS = [
    LimitedField(rpc, *field_case)
    for rpc in ALL_RPCS
    for field_case in limited_fields(cast(Descriptor, request_class(rpc).DESCRIPTOR))
]
