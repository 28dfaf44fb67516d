"""A test cloud with a virtual clock, and shortcuts for populating it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import count
from typing import Any

from mockdriver.cloud import (
    DEFAULT_CAPACITY_GIB,
    IMMEDIATELY,
    Attachment,
    CallContext,
    Cloud,
    Disk,
    Instance,
    InstanceDescription,
    InstanceType,
    NetworkInterface,
    Operator,
    Quota,
    Transition,
    Transitions,
)
from mockdriver.cloud.errors import AttachedElsewhere
from mockdriver.runtime import Runtime, VirtualRuntime

ZONE = "zone-a"
OTHER_ZONE = "zone-b"
CO_TAGS = {"csi-access-mode": "SINGLE_NODE_WRITER", "csi-readonly": "false"}
"""The tags that the driver puts on its attachments. Out-of-band attachments lack them."""


def require_exclusive(disk: Disk, others: Sequence[Attachment]) -> None:
    """An attach precondition that requires exclusive access to the disk."""
    if others:
        raise AttachedElsewhere(disk.id, [item.instance for item in others])


class InspectingOperator(Operator):
    """An Operator with additional getters and shortcuts for tests."""

    def attachments(self, instance: str) -> list[Attachment]:
        with self._core as store:
            return store.attachments_on(store.instances[instance].id)

    def slot_users(self, instance: str) -> int:
        with self._core as store:
            return store.slot_users(store.instances[instance])

    def instance(self, id: str) -> Instance:
        with self._core as store:
            return store.instances[id]

    def disk(self, id: str) -> Disk:
        with self._core as store:
            return store.disks[id]

    def has_disk(self, id: str) -> bool:
        with self._core as store:
            return id in store.disks

    def put_instance_type(self, type_: InstanceType) -> None:
        with self._core as store:
            store.instance_types.put(type_)

    def change_instance_type(self, id: str, type_name: str | None) -> None:
        self.change_instance(id, lambda instance: replace(instance, type=type_name))

    def add_network_interface(self, instance: str, id: str | None = None) -> NetworkInterface:
        return self.add_network_interfaces(instance, id=id)[0]


class SmallRegion:
    """A small test cloud.

    Tests act as the driver through `api` and `caller`, and as the cloud administrator through
    `operator`. Describing a resource through `api` "counts as a read": it advances transitions that
    complete after a number of reads.
    """

    def __init__(
        self,
        *,
        attach: Transition = IMMEDIATELY,
        detach: Transition = IMMEDIATELY,
        snapshot: Transition = IMMEDIATELY,
        quotas: Mapping[str, Quota] | None = None,
        zones_are_fixed: bool = False,
        capacity_gib: int = DEFAULT_CAPACITY_GIB,
        runtime: Runtime | None = None,
    ) -> None:
        self.runtime = VirtualRuntime() if runtime is None else runtime
        self.cloud = Cloud(
            self.runtime,
            transitions=Transitions(attach, detach, snapshot),
            quotas=quotas,
            zones_are_fixed=zones_are_fixed,
            capacity_gib=capacity_gib,
        )
        self.api = self.cloud.api
        self.operator = InspectingOperator(self.cloud.core)
        self.caller = CallContext(self.runtime)
        self._fresh_disks = count(1)

    def api_calls(self) -> dict[str, int]:
        return {meter.name: meter.calls for meter in self.api.meters()}

    def change_settings(self, **changes: Any) -> None:
        self.operator.change_settings(lambda settings: replace(settings, **changes))

    def add_instance(
        self,
        name: str = "i-1",
        *,
        slots: int | None = None,
        shared: bool = False,
        boot_uses_slot: bool = True,
        interfaces: int = 1,
        boot_disk: str | None = None,
        zone: str = ZONE,
    ) -> str:
        """Add an instance with a dedicated type, `type-of-<name>`. Return the instance id."""
        self.put_type(name, slots=slots, shared=shared, boot_uses_slot=boot_uses_slot)
        self.operator.add_instance(
            Instance(id=name, zone=zone, type=f"type-of-{name}"),
            network_interfaces=interfaces,
            boot_disk=boot_disk,
        )
        return name

    def put_type(
        self, name: str, *, slots: int | None, shared: bool = False, boot_uses_slot: bool = True
    ) -> InstanceType:
        """Add or replace `type-of-<name>`, the dedicated type of the instance `name`."""
        type_ = InstanceType(
            name=f"type-of-{name}",
            slots=slots,
            network_interfaces_share_slots=shared,
            boot_disk_uses_slot=boot_uses_slot,
        )
        self.operator.put_instance_type(type_)
        return type_

    def add_disk(self, name: str, *, zone: str = ZONE, max_attachments: int = 1) -> str:
        """Add a disk; return its id."""
        self.operator.add_disk(Disk(id=name, zone=zone, max_attachments=max_attachments))
        return name

    def add_disks(self, disk_count: int, prefix: str = "vol") -> list[str]:
        """Add `disk_count` disks; return their ids."""
        return [self.add_disk(f"{prefix}-{n}") for n in range(1, disk_count + 1)]

    def add_fresh_disk(self) -> str:
        """Add a disk with a generated, unique id."""
        return self.add_disk(f"fresh-{next(self._fresh_disks)}")

    def publish(self, disk: str, instance: str = "i-1", *, exclusive: bool = False) -> Attachment:
        """Attach through the API with the driver's tags, as ControllerPublishVolume does."""
        precondition = require_exclusive if exclusive else None
        return self.api.attach(disk, instance, self.caller, precondition=precondition, tags=CO_TAGS)

    def attach_new(self, disk_count: int, instance: str = "i-1", prefix: str = "vol") -> list[str]:
        """Add `disk_count` disks and publish them; return their ids."""
        disks = self.add_disks(disk_count, prefix)
        for disk in disks:
            self.publish(disk, instance)
        return disks

    def unpublish(self, disk: str, instance: str = "i-1") -> Attachment | None:
        """Detach through the API, as ControllerUnpublishVolume does."""
        return self.api.detach(disk, instance, self.caller)

    def describe(self, instance: str = "i-1") -> InstanceDescription:
        """Describe an instance through the API. This counts as a read."""
        return self.api.describe_instances([instance], self.caller)[0]

    def boot_disks(self, instance: str = "i-1") -> list[str]:
        """Return the ids of the boot disks on an instance."""
        return [item.disk for item in self.operator.attachments(instance) if item.boot]

    def type_of(self, instance: str = "i-1") -> InstanceType:
        """Return the type of an instance that has one."""
        name = self.operator.instance(instance).type
        assert name is not None
        return self.cloud.inspect(lambda store: store.instance_types[name])

    def attached(self, instance: str = "i-1") -> list[str]:
        """Return the ids of an instance's disks. This does not count as a read."""
        return [attachment.disk for attachment in self.operator.attachments(instance)]

    def listed(self, instance: str = "i-1") -> list[str]:
        """Return the ids of the disks that use a slot. This calls the API and counts as a read."""
        using = self.describe(instance).attachments_using_slots(self.type_of(instance))
        return [attachment.disk for attachment in using]

    def states(self, instance: str = "i-1") -> dict[str, str]:
        """Return an instance's attachment states by disk id. This does not count as a read."""
        return {item.disk: item.state.value for item in self.operator.attachments(instance)}
