"""What the simulated cloud holds: frozen records, replaced whole when something changes.

The field names are the project's word list: scenario files and the control API use the same names.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum

from mockdriver.cloud.ids import GENERIC_IDS, IdFormats, format_id
from mockdriver.cloud.quotas import Quota
from mockdriver.cloud.transitions import NO_WAITING, Pending, Transitions

NO_TAGS: Mapping[str, str] = {}

GIB = 1024**3

Gib = int | float
"""A size in GiB. GIB is a power of two, so a float holds any byte count below 8 PiB exactly."""


def to_gib(size_bytes: int) -> Gib:
    return size_bytes / GIB if size_bytes % GIB else size_bytes // GIB


def size_text(size_gib: Gib) -> str:
    return f"{int(size_gib * GIB)} bytes" if size_gib % 1 else f"{int(size_gib)} GiB"


GENERIC_PROVIDER = "generic"
DEFAULT_REGION = "region-1"
DEFAULT_CAPACITY_GIB = 1024 * 1024
"""Room for disks in each zone: 1 PiB."""


@dataclass(frozen=True, slots=True)
class Region:
    """What holds for the whole cloud.

    With `zones_are_fixed` an instance or a disk in a zone that was not added is refused; else it
    brings its zone along. `default_zone` is where something goes that names no zone.
    `capacity_gib` is the room for disks that each zone has. An API without one of the `quotas` is
    not limited.

    The request parameter `disk_type_parameter` selects a disk type, and `regional_parameters` make
    a disk of any type regional. Descriptions of instances lag by `read_lag_seconds`.
    """

    region: str = DEFAULT_REGION
    default_zone: str = f"{DEFAULT_REGION}a"
    zones_are_fixed: bool = False
    capacity_gib: int = DEFAULT_CAPACITY_GIB
    transitions: Transitions = NO_WAITING
    quotas: Mapping[str, Quota] = field(default_factory=dict)
    provider: str = GENERIC_PROVIDER
    id_formats: IdFormats = GENERIC_IDS
    disk_type_parameter: str = "type"
    default_disk_type: str | None = None
    regional_parameters: Mapping[str, str] = field(default_factory=dict)
    read_lag_seconds: float = 0.0

    def default_boot_disk(self, instance: Instance) -> str | None:
        """Return the id of the boot disk that the provider gives a new instance, if any."""
        template = self.id_formats.boot_disk
        return template and format_id(template, instance.id, region=self.region, zone=instance.zone)


@dataclass(frozen=True, slots=True)
class Zone:
    name: str


@dataclass(frozen=True, slots=True)
class InstanceType:
    """A kind of instance and its attachment capacity.

    `slots` is the raw number of slots; None means that the type sets no limit. Each of `gpus` and
    `local_disks` uses one. `disk_types` maps the accepted disk types to their maximum counts, and
    is empty if all are accepted. `topology` holds extra segments that the instances report.
    """

    name: str
    slots: int | None = None
    network_interfaces_share_slots: bool = False
    boot_disk_uses_slot: bool = True
    gpus: int = 0
    local_disks: int = 0
    disk_types: Mapping[str, int] = field(default_factory=dict)
    topology: Mapping[str, str] = field(default_factory=lambda: NO_TAGS)


@dataclass(frozen=True, slots=True)
class DiskType:
    """A kind of disk. New disks span `replicas` zones and report the extra `topology` segments."""

    name: str
    replicas: int = 1
    topology: Mapping[str, str] = field(default_factory=lambda: NO_TAGS)


class InstanceState(StrEnum):
    RUNNING = "running"
    STOPPED = "stopped"


@dataclass(frozen=True, slots=True)
class Instance:
    """A virtual machine; its id is the CSI node_id, byte for byte.

    `health` is what ails the storage as it is seen from there, by reason: a status, and what people
    should know after `: `.
    """

    id: str
    zone: str
    type: str | None = None
    health: Mapping[str, str] = field(default_factory=lambda: NO_TAGS)
    state: InstanceState = InstanceState.RUNNING
    topology: Mapping[str, str] = field(default_factory=lambda: NO_TAGS)


@dataclass(frozen=True, slots=True)
class NetworkInterface:
    """A network interface of an instance; it may use one of the instance's slots."""

    id: str
    instance: str


@dataclass(frozen=True, slots=True)
class Disk:
    """A disk; its id is the CSI volume_id, byte for byte.

    `max_attachments` is the number of instances that it can be attached to at once. `tags` are
    free text that a user of the cloud leaves on it. `health` is what ails it, as for an instance.
    A regional disk also exists in its `replica_zones`. A disk without a `type` fits any instance.
    """

    id: str
    zone: str
    size_gib: Gib = 10
    max_attachments: int = 1
    boot: bool = False
    tags: Mapping[str, str] = field(default_factory=lambda: NO_TAGS)
    health: Mapping[str, str] = field(default_factory=lambda: NO_TAGS)
    type: str | None = None
    replica_zones: tuple[str, ...] = ()

    @property
    def zones(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys((self.zone, *self.replica_zones)))

    @property
    def size_bytes(self) -> int:
        return int(self.size_gib * GIB)


@dataclass(frozen=True, slots=True)
class DiskSnapshot:
    """What was on a disk at one moment; it stays when the disk goes.

    `created` is a UTC time as RFC 3339 writes it. New disks can be made of it in `zones`, which are
    all where none is named, and only when there is no `pending` transition.
    """

    id: str
    disk: str
    size_gib: Gib
    created: str
    zones: tuple[str, ...] = ()
    tags: Mapping[str, str] = field(default_factory=lambda: NO_TAGS)
    pending: Pending | None = None

    @property
    def size_bytes(self) -> int:
        return int(self.size_gib * GIB)


class AttachmentState(StrEnum):
    """Where an attachment stands. In each of these states it occupies its slot."""

    ATTACHING = "attaching"
    ATTACHED = "attached"
    DETACHING = "detaching"
    BUSY = "busy"


@dataclass(frozen=True, slots=True)
class Attachment:
    """One attaching of a disk to an instance.

    `number` is never given twice. `boot` is that of the disk. `pending` is what the running
    transition still waits for; None if there is none.
    """

    number: int
    disk: str
    instance: str
    state: AttachmentState
    tags: Mapping[str, str] = field(default_factory=lambda: NO_TAGS)
    pending: Pending | None = None
    boot: bool = False
