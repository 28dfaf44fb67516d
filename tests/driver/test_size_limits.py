"""Size limits of all request fields, derived from csi.proto independently of the driver.

CSI spec, "Size Limits": 128 bytes for a string and 4 KiB for a map, unless a field overrides it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, cast

import pytest
from google.protobuf.descriptor import Descriptor, FieldDescriptor

from tests.driver.small_driver import request_class
from tests.driver.small_node import SmallNode
from tests.driver.test_field_checks import complete_request
from tests.driver.test_layers import ALL_RPCS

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


def call_with_size(field_case: LimitedField, size: int, directory: Path) -> tuple[str, str]:
    request = complete_request(field_case.rpc)
    field_case.fill(request, size)
    result = SmallNode(directory).call(field_case.rpc, request)
    return result.code, result.message


@pytest.mark.parametrize("field_case", LIMITED_FIELDS, ids=str)
def test_field_at_its_size_limit_passes_the_size_check(
    field_case: LimitedField, tmp_path: Path
) -> None:
    code, message = call_with_size(field_case, field_case.limit, tmp_path)
    assert "but the limit is" not in message
    assert code not in {"UNKNOWN", "INTERNAL"}


@pytest.mark.parametrize("field_case", LIMITED_FIELDS, ids=str)
def test_field_one_byte_over_its_limit_is_named_in_the_error(
    field_case: LimitedField, tmp_path: Path
) -> None:
    code, message = call_with_size(field_case, field_case.limit + 1, tmp_path)
    assert code == "INVALID_ARGUMENT"
    assert message.startswith(f"{field_case.path}: has {field_case.limit + 1} bytes")
    assert f"the limit is {field_case.limit}" in message
    assert len(message) < 500


def test_generated_size_limit_cases_include_the_limits_in_the_csi_spec() -> None:
    found = {str(field_case): field_case.limit for field_case in LIMITED_FIELDS}
    assert found["CreateVolume-name"] == 128
    assert found["CreateVolume-volume_capabilities[0].mount.mount_flags"] == 4096
    assert found["CreateVolume-accessibility_requirements.preferred[0].segments"] == 4096
    assert found["CreateVolume-volume_content_source.snapshot.snapshot_id"] == 128
    assert found["ControllerPublishVolume-node_id"] == 256
    assert found["NodeStageVolume-secrets"] == 4096
    assert found["NodePublishVolume-target_path"] == 4096
    assert found["NodeGetVolumeStats-staging_target_path"] == 4096
    assert found["ListVolumes-starting_token"] == 128
    assert len(found) > 60
