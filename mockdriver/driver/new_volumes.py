"""What CreateVolume asks for: a size, the parameters, and what is on it first.

The driver understands one of the parameters and remembers all.
"""

from __future__ import annotations

import json
from collections.abc import Mapping

from csi_spec import csi_pb2
from mockdriver.cloud import Disk
from mockdriver.cloud.errors import quoted
from mockdriver.cloud.resources import GIB, Gib, size_text, to_gib
from mockdriver.driver.errors import CapacityOutOfRange, InvalidField
from mockdriver.journal.violations import Rule

DEFAULT_SIZE_GIB = 10

MAX_ATTACHMENTS = "max_attachments"
"""How many nodes the volume can be attached to at once, as the key of a disk in a scenario."""

MANY_ATTACHMENTS = 16
"""What a volume for several nodes gets unless it says otherwise: as many as an EBS volume has."""

_MOST_ATTACHMENTS = 1_000_000

KUBERNETES_PREFIX = "csi.storage.k8s.io/"
"""Keys with this prefix are metadata that the kubelet and the sidecars add to requests."""

NAME_TAG = "csi-volume-name"
PARAMETERS_TAG = "csi-parameters"
"""Tags of a disk: name, and parameters as JSON, that CreateVolume was called with."""

MUTABLE_TAG = "csi-mutable-parameter/"
"""What stands before the name of each mutable parameter in the tag with its present value."""

SOURCE_SNAPSHOT_TAG = "csi-source-snapshot"
SOURCE_VOLUME_TAG = "csi-source-volume"
"""Tags of a disk: what it was made of."""


def tags_of(request: csi_pb2.CreateVolumeRequest) -> dict[str, str]:
    """Return what is remembered of a request on the disk that it creates."""
    source = request.volume_content_source
    return {
        NAME_TAG: request.name,
        PARAMETERS_TAG: text_of(request.parameters),
        **mutable_tags(request.mutable_parameters),
        **({SOURCE_SNAPSHOT_TAG: id} if (id := source.snapshot.snapshot_id) else {}),
        **({SOURCE_VOLUME_TAG: id} if (id := source.volume.volume_id) else {}),
    }


def text_of(parameters: Mapping[str, str]) -> str:
    return json.dumps(dict(parameters), sort_keys=True, ensure_ascii=False)


def parameters_of(disk: Disk) -> object:
    """Return the parameters that a disk was created with; something else for a broken tag."""
    try:
        return json.loads(disk.tags.get(PARAMETERS_TAG, "{}"))
    except (ValueError, RecursionError):  # what nests too deep
        return None


def mutable_tags(mutable_parameters: Mapping[str, str]) -> dict[str, str]:
    return {
        f"{MUTABLE_TAG}{key}": value
        for key, value in mutable_parameters.items()
        if not key.startswith(KUBERNETES_PREFIX)
    }


def has_mutable(disk: Disk, mutable_parameters: Mapping[str, str]) -> bool:
    return mutable_tags(mutable_parameters).items() <= disk.tags.items()


def source_of(disk: Disk) -> csi_pb2.VolumeContentSource:
    """Return what a disk was made of; an empty message for an empty disk."""
    source = csi_pb2.VolumeContentSource()
    if id := disk.tags.get(SOURCE_SNAPSHOT_TAG):
        source.snapshot.snapshot_id = id
    elif id := disk.tags.get(SOURCE_VOLUME_TAG):
        source.volume.volume_id = id
    return source


def choose_size_gib(
    wanted: csi_pb2.CapacityRange, default_gib: Gib = DEFAULT_SIZE_GIB, unit_bytes: int = GIB
) -> Gib:
    """Return the smallest multiple of the unit that holds `required_bytes`, or else the default.

    The result is within `limit_bytes` (CSI spec, CapacityRange). Raises InvalidField, and
    CapacityOutOfRange if no multiple fits.
    """
    check_range(wanted)
    required, limit = wanted.required_bytes, wanted.limit_bytes
    size_bytes = required or int(default_gib * GIB)
    size_bytes += -size_bytes % unit_bytes
    if 0 < limit < size_bytes:
        if required or limit < unit_bytes:
            raise CapacityOutOfRange(
                f"capacity_range: no multiple of {size_text(to_gib(unit_bytes))} is between "
                f"{required} and {limit} bytes; set driver.size_unit_bytes or "
                "--size-unit-bytes to 1 to allow any size"
            )
        size_bytes = limit - limit % unit_bytes
    return to_gib(size_bytes)


def holds(size_gib: Gib, wanted: csi_pb2.CapacityRange) -> bool:
    """Tell whether a disk of this size lies in the capacity range; raises InvalidField."""
    check_range(wanted)
    size_bytes = size_gib * GIB
    return wanted.required_bytes <= size_bytes and not 0 < wanted.limit_bytes < size_bytes


def expanded_gib(size_gib: Gib, wanted: csi_pb2.CapacityRange, unit_bytes: int = GIB) -> Gib:
    """Return the size that a disk has to have then: its own if that is in the range.

    Raises InvalidField, and CapacityOutOfRange, also where it would have to shrink.
    """
    if holds(size_gib, wanted):
        return size_gib
    if wanted.required_bytes <= size_gib * GIB:
        raise CapacityOutOfRange(
            f"capacity_range.limit_bytes: the volume cannot shrink from {size_text(size_gib)}"
        )
    return choose_size_gib(wanted, unit_bytes=unit_bytes)


def check_range(wanted: csi_pb2.CapacityRange) -> None:
    """Raise InvalidField for a range that no size can satisfy."""
    for field, value in (
        ("required_bytes", wanted.required_bytes),
        ("limit_bytes", wanted.limit_bytes),
    ):
        if value < 0:
            raise InvalidField(
                f"capacity_range.{field}", f"must not be negative, got {value}", Rule.FIELD_VALUE
            )
    if 0 < wanted.limit_bytes < wanted.required_bytes:
        raise InvalidField(
            "capacity_range.limit_bytes",
            f"is {wanted.limit_bytes}, less than required_bytes, {wanted.required_bytes}",
        )


def read_max_attachments(parameters: Mapping[str, str], many_nodes: bool) -> int:
    """Return how many nodes a new volume can be attached to at once; raises InvalidField."""
    max_attachments = MANY_ATTACHMENTS if many_nodes else 1
    given = parameters.get(MAX_ATTACHMENTS)
    if given is not None:
        field = f"parameters[{MAX_ATTACHMENTS}]"
        lowest = 2 if many_nodes else 1
        if not (given.isascii() and given.isdecimal() and len(given) <= 7):
            raise InvalidField(field, f"must be an integer, got {quoted(given)}")
        max_attachments = int(given)
        if not lowest <= max_attachments <= _MOST_ATTACHMENTS:
            raise InvalidField(
                field,
                f"must be {lowest} to {_MOST_ATTACHMENTS} for these volume_capabilities, "
                f"got {given}",
            )
    return max_attachments
