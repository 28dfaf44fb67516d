"""The simulated cloud's resources, as immutable records that are replaced on each change.

Scenario files and the control API use the same field names.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum

from mockdriver.cloud.ids import GENERIC_IDS, IdFormats, format_id
from mockdriver.cloud.quotas import Quota
from mockdriver.cloud.transitions import NO_WAITING, Pending, Transitions

NO_TAGS: Mapping[str, str] = {}

SOURCE_SNAPSHOT_TAG = "csi-source-snapshot"
"""The disk tag that holds the id of the snapshot from which the disk was restored."""

SOURCE_VOLUME_TAG = "csi-source-volume"
"""The disk tag that holds the id of the disk from which the disk was cloned."""

STUCK_TAG = "waiting-for-slot"
"""The tag of an attachment that the cloud accepted although its instance was full."""

GIB = 1024**3

Gib = int | float
"""A size in GiB. GIB is a power of two, so a float holds any byte count below 8 PiB exactly."""


def to_gib(size_bytes: int) -> Gib:
    return size_bytes / GIB if size_bytes % GIB else size_bytes // GIB


def format_size(size_gib: Gib) -> str:
    return f"{int(size_gib * GIB)} bytes" if size_gib % 1 else f"{int(size_gib)} GiB"


GENERIC_PROVIDER = "generic"
DEFAULT_REGION = "region-1"
DEFAULT_CAPACITY_GIB = 1024 * 1024
"""The default disk capacity of each zone: 1 PiB."""


@dataclass(frozen=True, slots=True)
class Region:
    """Cloud-wide settings.

    With `zones_are_fixed`, an instance or disk in an unknown zone is rejected. Otherwise its zone
    is added automatically. `default_zone` applies to resources that specify no zone. `capacity_gib`
    is the disk capacity of each zone. An API with no entry in `quotas` has no rate limit.

    `disk_type_parameter` names the CreateVolume parameter that selects a disk type. If a request
    has all the keys and values in `regional_parameters`, its disk is regional, whatever its type.

    Two settings simulate eventual consistency. Descriptions of instances show a change only after
    `read_lag_seconds`, and the API finds a new instance only after `new_instance_lag_seconds`.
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
    new_instance_lag_seconds: float = 0.0
    one_operation_per_instance: bool = False
    clones_stay_in_zone: bool = False
    snapshots_have_dependents: bool = False
    stuck_attach_timeout_seconds: float = 0.0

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

    `slots` is the total number of slots, before any device uses one; None means no limit. Each GPU
    and each local disk uses one slot. `disk_types` maps the accepted disk types to their maximum
    counts, and is empty if all are accepted. `topology` holds extra topology segments that
    instances of this type report.
    """

    name: str
    slots: int | None = None
    network_interfaces_share_slots: bool = False
    boot_disk_uses_slot: bool = True
    gpus: int = 0
    local_disks: int = 0
    disk_types: Mapping[str, int] = field(default_factory=dict)
    topology: Mapping[str, str] = field(default_factory=lambda: NO_TAGS)
    first_interface_uses_slot: bool = True


@dataclass(frozen=True, slots=True)
class DiskType:
    """A kind of disk. New disks span `replicas` zones and report the extra `topology` segments.

    `capacity_gib` limits the total size of the disks of this type in each zone. The zone's own
    capacity still applies. `region_quota_gib` limits the sum over all zones.
    """

    name: str
    replicas: int = 1
    topology: Mapping[str, str] = field(default_factory=lambda: NO_TAGS)
    capacity_gib: int | None = None
    region_quota_gib: int | None = None


class InstanceState(StrEnum):
    RUNNING = "running"
    STOPPED = "stopped"


@dataclass(frozen=True, slots=True)
class Instance:
    """A virtual machine. Its id is exactly the CSI node_id.

    `health` holds the storage health conditions seen from this instance. It maps each reason to
    `STATUS` or `STATUS: message`.
    """

    id: str
    zone: str
    type: str | None = None
    health: Mapping[str, str] = field(default_factory=lambda: NO_TAGS)
    state: InstanceState = InstanceState.RUNNING
    topology: Mapping[str, str] = field(default_factory=lambda: NO_TAGS)


@dataclass(frozen=True, slots=True)
class Tombstone:
    """The id of a removed instance. It lasts until an instance with that id is added."""

    id: str


@dataclass(frozen=True, slots=True)
class NetworkInterface:
    """A network interface of an instance; it may use one of the instance's slots."""

    id: str
    instance: str


@dataclass(frozen=True, slots=True)
class Disk:
    """A disk. Its id is exactly the CSI volume_id.

    `max_attachments` is the number of instances that it can be attached to simultaneously. `tags`
    are arbitrary user metadata. `health` has the same format as `Instance.health`. A regional disk
    also exists in its `replica_zones`. A disk without a `type` can be attached to any instance
    type.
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
        if not self.replica_zones:
            return (self.zone,)
        return tuple(dict.fromkeys((self.zone, *self.replica_zones)))

    @property
    def size_bytes(self) -> int:
        return int(self.size_gib * GIB)


@dataclass(frozen=True, slots=True)
class DiskSnapshot:
    """A point-in-time copy of a disk. It survives the deletion of the disk.

    `created` is an RFC 3339 timestamp in UTC. The snapshot is ready to use once `pending` is None.
    It can be restored only in `zones`, or in any zone if `zones` is empty.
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
    """The state of an attachment. It occupies a slot in every state."""

    ATTACHING = "attaching"
    ATTACHED = "attached"
    DETACHING = "detaching"
    BUSY = "busy"


@dataclass(frozen=True, slots=True)
class Attachment:
    """The attachment of one disk to one instance.

    `number` identifies the attachment and is never reused, so attaching the same disk again gives a
    new number. `boot` is a copy of the disk's `boot` field. `pending` is the transition in
    progress, if any.
    """

    number: int
    disk: str
    instance: str
    state: AttachmentState
    tags: Mapping[str, str] = field(default_factory=lambda: NO_TAGS)
    pending: Pending | None = None
    boot: bool = False

    @property
    def is_stuck(self) -> bool:
        return self.state is AttachmentState.ATTACHING and STUCK_TAG in self.tags
