"""The cloud's typed errors. They are independent of CSI and gRPC."""

from __future__ import annotations

from collections.abc import Sequence
from inspect import get_annotations
from string import Formatter
from typing import Any, Self, dataclass_transform

from mockdriver.cloud.resources import Attachment, Gib, format_size
from mockdriver.deprecated import forward_names
from mockdriver.message_text import single_quoted

SHOWN_NAMES = 6


class _MessageFormatter(Formatter):
    """Fills in the `text` template of a CloudError.

    Strings are quoted, unless the format spec is `:s`. The spec `:size` formats a size in GiB.
    Lists are truncated after SHOWN_NAMES items.
    """

    def format_field(self, value: Any, spec: str) -> str:
        if spec == "size":
            return format_size(value)
        if isinstance(value, tuple):
            truncated = [self.format_field(item, spec) for item in value[:SHOWN_NAMES]]
            return ", ".join([*truncated, "…"] if len(value) > SHOWN_NAMES else truncated)
        return single_quoted(value) if type(value) is str and not spec else format(value, spec)


@dataclass_transform(eq_default=False)
class CloudError(Exception):
    """Base class of cloud errors. `text` is a message template that uses the error's fields."""

    text = ""
    is_injected = False
    """Whether a fault raised this error instead of the cloud."""
    _fields: tuple[str, ...] = ()

    def __init_subclass__(cls) -> None:
        cls._fields = (*cls._fields, *get_annotations(cls))

    def __init__(self, *values: object) -> None:
        for name, value in zip(self._fields, values, strict=True):
            setattr(self, name, tuple(value) if isinstance(value, list) else value)
        super().__init__(*values)

    @classmethod
    def with_message(cls, message: str) -> Self:
        """Return an error that has a custom message and no fields."""
        return cls.__new__(cls, message)

    def __str__(self) -> str:
        if vars(self).keys().isdisjoint(self._fields):
            return super().__str__()
        return _MessageFormatter().vformat(self.text, (), vars(self))


class InstanceNotFound(CloudError):
    """One or more ids are unknown. A single unknown id fails the whole batch."""

    ids: Sequence[str]
    text = "instance {ids} does not exist"


class DiskNotFound(CloudError):
    ids: Sequence[str]
    text = "disk {ids} does not exist"


class DiskSnapshotNotFound(CloudError):
    id: str
    text = "snapshot {id} does not exist"


class InstanceTypeNotFound(CloudError):
    name: str
    text = "instance type {name} does not exist"


class DiskTypeNotFound(CloudError):
    name: str
    text = "disk type {name} does not exist"


class NetworkInterfaceNotFound(CloudError):
    """The instance lacks the interfaces to remove. `wanted` is an interface id or a count."""

    instance: str
    wanted: int | str
    present: int
    text = "cannot remove {wanted} from the {present} network interfaces of instance {instance}"


class ZoneNotFound(CloudError):
    zone: str
    zones: Sequence[str]
    text = "zone {zone} does not exist; the zones are {zones:s}"


class AlreadyExists(CloudError):
    kind: str
    id: str
    text = "{kind:s} {id} already exists"


class NotAttached(CloudError):
    disk: str
    instance: str
    text = "disk {disk} is not attached to instance {instance}"


class AlreadyAttached(CloudError):
    """The disk is already attached to the requested instance."""

    attachment: Attachment
    text = "disk {attachment.disk} is already attached to instance {attachment.instance}"


class TransitionUnderWay(CloudError):
    """The requested change must wait until the attachment leaves its current state."""

    attachment: Attachment
    text = "disk {attachment.disk} is {attachment.state} on instance {attachment.instance}"


class InstanceBusy(CloudError):
    """The instance allows one attach or detach at a time, and `disk` has one in progress."""

    instance: str
    disk: str
    text = "instance {instance} is busy with an attach or detach of disk {disk}"


class AttachedElsewhere(CloudError):
    """The request needs exclusive access, but the disk is attached to another instance."""

    disk: str
    instances: Sequence[str]
    text = (
        "disk {disk} is attached to instance {instances}; sharing a disk requires "
        "max_attachments above 1 and access modes that allow it"
    )


class TooManyAttachments(CloudError):
    disk: str
    max_attachments: int
    instances: Sequence[str]
    text = (
        "disk {disk} has reached max_attachments ({max_attachments}); it is attached to {instances}"
    )


class ZoneMismatch(CloudError):
    disk: str
    disk_zone: str
    instance: str
    instance_zone: str
    text = "disk {disk} is in zone {disk_zone}, but instance {instance} is in zone {instance_zone}"


class SlotsExhausted(CloudError):
    instance: str
    slots: int
    users: int
    text = "instance {instance} has no free slot ({users} of {slots} in use)"


class DiskTypeNotSupported(CloudError):
    instance: str
    disk_type: str
    supported: str
    text = "instance {instance} does not support disk type {disk_type}; it supports {supported}"


class DiskTypeLimitExceeded(CloudError):
    instance: str
    disk_type: str
    limit: int
    text = "instance {instance} has reached its limit of {limit} for disks of type {disk_type}"


class InstanceNotRunning(CloudError):
    instance: str
    text = "instance {instance} is stopped"


class TooManyFreeSlots(CloudError):
    instance: str
    limit: int
    text = (
        "instance {instance} cannot be filled, because it has no limit or more than {limit} free "
        "slots; give it a type with at most {limit} slots"
    )


class DiskTypeInUse(CloudError):
    name: str
    users: Sequence[str]
    text = "disk type {name} is still used by {users}"


class BootDiskInUse(CloudError):
    disk: str
    text = "disk {disk} is the boot disk of its instance"


class DiskInUse(CloudError):
    disk: str
    instances: Sequence[str]
    text = "disk {disk} is attached to {instances}"


class ZoneInUse(CloudError):
    zone: str
    users: int
    text = "zone {zone} still contains instances or disks ({users} in total)"


class InstanceTypeInUse(CloudError):
    name: str
    users: int
    text = "instance type {name} is still used by instances ({users} in total)"


class DiskSizeNotAllowed(CloudError):
    size_gib: Gib
    min_gib: Gib
    max_gib: Gib
    text = "disk size {size_gib:size} is not between {min_gib:size} and {max_gib:size}"


class ZoneFull(CloudError):
    zone: str
    size_gib: Gib
    available_gib: Gib
    text = "zone {zone} has {available_gib:size} free, but {size_gib:size} is needed"

    @classmethod
    def for_disk_type(cls, disk_type: str, zone: str, size_gib: Gib, available_gib: Gib) -> Self:
        """Return the error for a zone that has capacity left, but not for this disk type."""
        error = cls(zone, size_gib, available_gib)
        vars(error)["disk_type"] = disk_type
        error.text = (
            "zone {zone} has {available_gib:size} free for disk type {disk_type}, "
            "but {size_gib:size} is needed"
        )
        return error


class QuotaExceeded(CloudError):
    disk_type: str
    size_gib: Gib
    available_gib: Gib
    text = (
        "the region's quota for disk type {disk_type} has {available_gib:size} left, "
        "but {size_gib:size} is needed"
    )


class DiskSnapshotNotReady(CloudError):
    id: str
    text = "snapshot {id} is not ready to use"


class DiskSnapshotInUse(CloudError):
    id: str
    disks: Sequence[str]
    text = "snapshot {id} cannot be deleted before the disks that were restored from it: {disks}"


class DiskSnapshotElsewhere(CloudError):
    """The snapshot cannot be restored in the requested zone."""

    id: str
    zones: Sequence[str]
    zone: str
    text = "snapshot {id} cannot be restored in zone {zone}, only in {zones}"


class CloneElsewhere(CloudError):
    """A clone of a zonal disk must be in the zone of its source."""

    source: str
    source_zone: str
    zone: str
    text = "disk {source} in zone {source_zone} cannot be cloned to zone {zone}"


class Throttled(CloudError):
    api: str
    text = "the rate limit of {api:s} was exceeded"


class TooManyIds(CloudError):
    api: str
    given: int
    max_ids: int
    text = "{api:s} accepts at most {max_ids} IDs per call, but received {given}"


class ChangeNotKept(CloudError):
    """The change could not be written to the state file, and was rolled back."""

    reason: str
    text = "the change could not be written to the state file: {reason:s}"


class CallerGone(CloudError):
    """The call was canceled or timed out while it was waiting."""

    reason: str
    text = "{reason:s}"


forward_names(globals())
