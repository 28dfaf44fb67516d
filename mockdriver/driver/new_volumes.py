"""Interprets the size, parameters and content source of a CreateVolume request.

The request is stored in the disk's tags, so that a repeated call can be compared with it.
"""

from __future__ import annotations

import json
from collections.abc import Mapping

from csi_spec import csi_pb2
from mockdriver.cloud import Disk
from mockdriver.cloud.resources import (
    GIB,
    SOURCE_SNAPSHOT_TAG,
    SOURCE_VOLUME_TAG,
    Gib,
    format_size,
    to_gib,
)
from mockdriver.journal.violations import Rule
from mockdriver.message_text import single_quoted
from mockdriver.request_errors import CapacityOutOfRange, InvalidField
from mockdriver.scenario.parameter_rules import ParameterRules

DEFAULT_SIZE_GIB = 10

MAX_ATTACHMENTS = "max_attachments"
"""The volume parameter that limits how many nodes a volume can be attached to.

A disk in a scenario file has a key with the same name.
"""

MANY_ATTACHMENTS = 16
"""The default `max_attachments` of a multi-node volume. It is the limit of EBS Multi-Attach."""

_ATTACHMENTS_UPPER_BOUND = 1_000_000
_ENABLED = ("true", "enabled")

KUBERNETES_PREFIX = "csi.storage.k8s.io/"
"""Keys with this prefix are metadata that the kubelet and the sidecars add to requests."""

NAME_TAG = "csi-volume-name"
PARAMETERS_TAG = "csi-parameters"
"""Disk tags that hold the name and the JSON-encoded parameters of the CreateVolume request."""

MUTABLE_TAG = "csi-mutable-parameter/"
"""The prefix of the disk tags that hold the current values of mutable parameters."""


_ENCODER = json.JSONEncoder(sort_keys=True, ensure_ascii=False)


def tags_of(request: csi_pb2.CreateVolumeRequest) -> dict[str, str]:
    """Return the tags that record a request on the disk that it creates."""
    source = request.volume_content_source
    return {
        NAME_TAG: request.name,
        PARAMETERS_TAG: parameters_json(request.parameters),
        **mutable_tags(request.mutable_parameters),
        **({SOURCE_SNAPSHOT_TAG: id} if (id := source.snapshot.snapshot_id) else {}),
        **({SOURCE_VOLUME_TAG: id} if (id := source.volume.volume_id) else {}),
    }


def lowercase_keys(parameters: Mapping[str, str]) -> dict[str, str]:
    return {key.lower(): parameters[key] for key in parameters}


def parameters_json(parameters: Mapping[str, str]) -> str:
    return _ENCODER.encode(dict(parameters))


def parameters_of(disk: Disk) -> object:
    """Return a disk's creation parameters. A corrupt tag can yield None or any JSON value."""
    try:
        return json.loads(disk.tags.get(PARAMETERS_TAG, "{}"))
    except (ValueError, RecursionError):  # RecursionError: the JSON is nested too deeply.
        return None


def mutable_tags(mutable_parameters: Mapping[str, str]) -> dict[str, str]:
    return {
        f"{MUTABLE_TAG}{key}": value
        for key, value in mutable_parameters.items()
        if not key.startswith(KUBERNETES_PREFIX)
    }


def has_mutable_parameters(disk: Disk, mutable_parameters: Mapping[str, str]) -> bool:
    return mutable_tags(mutable_parameters).items() <= disk.tags.items()


def source_of(disk: Disk) -> csi_pb2.VolumeContentSource:
    """Return a disk's content source, which is an empty message if it has none."""
    source = csi_pb2.VolumeContentSource()
    if id := disk.tags.get(SOURCE_SNAPSHOT_TAG):
        source.snapshot.snapshot_id = id
    elif id := disk.tags.get(SOURCE_VOLUME_TAG):
        source.volume.volume_id = id
    return source


def choose_size_gib(
    capacity_range: csi_pb2.CapacityRange,
    default_gib: Gib = DEFAULT_SIZE_GIB,
    unit_bytes: int = GIB,
) -> Gib:
    """Return the size of a new volume, which is a multiple of `unit_bytes`.

    The size is `required_bytes` rounded up. If that is unset, it is `default_gib` rounded up, and
    reduced if necessary to fit `limit_bytes` (CSI spec, CapacityRange). Raises InvalidField for an
    invalid range, and CapacityOutOfRange if no multiple is in the range.
    """
    check_range(capacity_range)
    required, limit = capacity_range.required_bytes, capacity_range.limit_bytes
    size_bytes = required or int(default_gib * GIB)
    size_bytes += -size_bytes % unit_bytes
    if 0 < limit < size_bytes:
        if required or limit < unit_bytes:
            raise CapacityOutOfRange(
                f"capacity_range: no multiple of {format_size(to_gib(unit_bytes))} is between "
                f"{required} and {limit} bytes; set driver.size_unit_bytes or "
                "--size-unit-bytes to 1 to allow any size"
            )
        size_bytes = limit - limit % unit_bytes
    return to_gib(size_bytes)


def is_in_range(size_gib: Gib, capacity_range: csi_pb2.CapacityRange) -> bool:
    """Return whether a size is within the capacity range. Raises InvalidField."""
    check_range(capacity_range)
    size_bytes = size_gib * GIB
    return (
        capacity_range.required_bytes <= size_bytes
        and not 0 < capacity_range.limit_bytes < size_bytes
    )


def expanded_gib(
    size_gib: Gib, capacity_range: csi_pb2.CapacityRange, unit_bytes: int = GIB
) -> Gib:
    """Return a disk's size after expansion, which is unchanged if it is already in the range.

    Raises InvalidField, and CapacityOutOfRange if no size fits or the disk would have to shrink.
    """
    if is_in_range(size_gib, capacity_range):
        return size_gib
    if capacity_range.required_bytes <= size_gib * GIB:
        raise CapacityOutOfRange(
            f"capacity_range.limit_bytes: the volume cannot shrink from {format_size(size_gib)}"
        )
    return choose_size_gib(capacity_range, unit_bytes=unit_bytes)


def check_range(capacity_range: csi_pb2.CapacityRange) -> None:
    """Raise InvalidField if a bound is negative, or if the limit is below the required size."""
    for field, value in (
        ("required_bytes", capacity_range.required_bytes),
        ("limit_bytes", capacity_range.limit_bytes),
    ):
        if value < 0:
            raise InvalidField(
                f"capacity_range.{field}", f"must not be negative, got {value}", Rule.FIELD_VALUE
            )
    if 0 < capacity_range.limit_bytes < capacity_range.required_bytes:
        raise InvalidField(
            "capacity_range.limit_bytes",
            f"is {capacity_range.limit_bytes}, less than required_bytes, "
            f"{capacity_range.required_bytes}",
        )


def read_max_attachments(
    parameters: Mapping[str, str], many_nodes: bool, rules: ParameterRules
) -> int:
    """Return how many nodes a new volume can be attached to. Raises InvalidField."""
    values = lowercase_keys(parameters)
    is_shared = rules.multi_attach and values.get(rules.multi_attach, "").lower() in _ENABLED
    max_attachments = MANY_ATTACHMENTS if many_nodes or is_shared else 1
    key, value = MAX_ATTACHMENTS, parameters.get(MAX_ATTACHMENTS)
    if value is None and rules.max_attachments is not None:
        key, value = rules.max_attachments, values.get(rules.max_attachments)
    if value is not None:
        field = f"parameters[{key}]"
        minimum = 2 if many_nodes else 1
        if not (value.isascii() and value.isdecimal() and len(value) <= 7):
            raise InvalidField(field, f"must be an integer, got {single_quoted(value)}")
        max_attachments = int(value)
        if not minimum <= max_attachments <= _ATTACHMENTS_UPPER_BOUND:
            raise InvalidField(
                field,
                f"must be {minimum} to {_ATTACHMENTS_UPPER_BOUND} for these volume_capabilities, "
                f"got {value}",
            )
    return max_attachments
