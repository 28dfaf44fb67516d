"""A Hypothesis state machine that applies random cloud administrator and CO actions to a cloud.

After each step, the store's indexes must be consistent and the reported volume limit must be exact:
as many publishes succeed as the limit leaves room for, and the next one fails. A rejected change
must have no effect. A change with `force` may fail only because a resource is missing or already
exists.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from typing import Any

from hypothesis import strategies as st
from hypothesis.stateful import Bundle, RuleBasedStateMachine, initialize, invariant, rule

from mockdriver.cloud import (
    Attachment,
    AttachmentState,
    CloudSnapshot,
    Disk,
    Instance,
    InstanceType,
    Transition,
    slots,
)
from mockdriver.cloud.errors import (
    AlreadyAttached,
    AlreadyExists,
    CloudError,
    DiskNotFound,
    DiskSnapshotNotFound,
    InstanceNotFound,
    InstanceTypeNotFound,
    NetworkInterfaceNotFound,
    NotAttached,
    SlotsExhausted,
    ZoneNotFound,
)
from mockdriver.cloud.quotas import Quota
from mockdriver.cloud.store import Transitioning
from tests.cloud.consistency import assert_consistent
from tests.cloud.small_region import CO_TAGS, SmallRegion

UNFORCEABLE_ERRORS = (
    AlreadyAttached,
    AlreadyExists,
    DiskNotFound,
    InstanceNotFound,
    InstanceTypeNotFound,
    NetworkInterfaceNotFound,
    NotAttached,
    ZoneNotFound,
)
"""Errors that are raised even with `force`."""

MAX_PUBLISHES = 6

zones = st.sampled_from(("zone-a", "zone-b", "zone-c"))
types = st.sampled_from(("type-a", "type-b", "type-c"))
instances = st.sampled_from(("i-1", "i-2", "i-3"))
snapshots = st.sampled_from(("snap-1", "snap-2"))
disks = st.sampled_from(("vol-1", "vol-2", "vol-3", "boot-1", "boot-2"))
interfaces = st.sampled_from(("eni-1", "eni-2"))
tags = st.sampled_from(({}, CO_TAGS, {"owner": "me"}, {"owner": "you", "x": "y"}))
transitions = st.sampled_from(
    (Transition(), Transition(held=True), Transition(after_seconds=2), Transition(after_reads=2))
)
force = st.booleans()
booleans = st.booleans()


class OperatorMachine(RuleBasedStateMachine):
    saved = Bundle("saved")

    def __init__(self) -> None:
        super().__init__()
        self.region = SmallRegion()
        self.numbers: dict[int, tuple[str, str]] = {}

    @initialize(fixed=booleans, attach=transitions, detach=transitions)
    def set_up(self, fixed: bool, attach: Transition, detach: Transition) -> None:
        self.region = SmallRegion(
            zones_are_fixed=fixed, capacity_gib=60, attach=attach, detach=detach
        )
        operator = self.region.operator
        for zone in ("zone-a", "zone-b"):
            operator.add_zone(zone)
        operator.put_instance_type(InstanceType("type-a", 2))
        operator.add_instance(Instance("i-1", "zone-a", "type-a"), boot_disk="boot-1")
        operator.add_instance(Instance("i-2", "zone-b"), boot_disk="boot-2")
        operator.add_disk(Disk("vol-1", "zone-a", max_attachments=2))
        operator.attach("vol-1", "i-1")

    # ---------------------------------------------------------------------------- zones and types

    @rule(zone=zones)
    def add_zone(self, zone: str) -> None:
        self.attempt(lambda: self.region.operator.add_zone(zone), False)

    @rule(zone=zones, force=force)
    def remove_zone(self, zone: str, force: bool) -> None:
        self.attempt(lambda: self.region.operator.remove_zone(zone, force=force), force)

    @rule(name=types, slot_count=st.sampled_from((None, 0, 1, 3)), shared=booleans, boot=booleans)
    def put_type(self, name: str, slot_count: int | None, shared: bool, boot: bool) -> None:
        self.region.operator.put_instance_type(InstanceType(name, slot_count, shared, boot))

    @rule(name=types, force=force)
    def remove_type(self, name: str, force: bool) -> None:
        self.attempt(lambda: self.region.operator.remove_instance_type(name, force=force), force)

    # ---------------------------------------------------------------------------------- instances

    @rule(
        id=instances,
        type=st.none() | types,
        zone=zones,
        interfaces=st.integers(0, 2) | st.lists(interfaces, unique=True),
        boot=st.none() | disks,
        attached=st.lists(disks, max_size=3, unique=True),
        force=force,
    )
    def add_instance(self, id: str, boot: str | None, force: bool, **fields: Any) -> None:
        attached = [(disk, CO_TAGS) for disk in fields["attached"] if disk != boot]
        self.attempt(
            lambda: self.region.operator.add_instance(
                Instance(id, fields["zone"], fields["type"]),
                network_interfaces=fields["interfaces"],
                boot_disk=boot,
                disks=attached,
                force=force,
            ),
            force,
        )

    @rule(id=instances, type=st.none() | types, zone=st.none() | zones, force=force)
    def change_instance(self, id: str, type: str | None, zone: str | None, force: bool) -> None:
        def changed(instance: Instance) -> Instance:
            return replace(instance, type=type, zone=zone or instance.zone)

        self.attempt(lambda: self.region.operator.change_instance(id, changed, force=force), force)

    @rule(id=instances)
    def terminate(self, id: str) -> None:
        self.attempt(lambda: self.region.operator.terminate_instance(id), False)

    @rule(id=instances, interface=st.none() | interfaces)
    def add_interface(self, id: str, interface: str | None) -> None:
        self.attempt(lambda: self.region.operator.add_network_interface(id, interface), True)

    @rule(id=instances, interface=interfaces)
    def remove_interface(self, id: str, interface: str) -> None:
        self.attempt(
            lambda: self.region.operator.remove_network_interfaces(id, id=interface), False
        )

    # -------------------------------------------------------------------------------------- disks

    @rule(
        id=disks,
        zone=zones,
        size=st.sampled_from((1, 30)),
        max_attachments=st.integers(1, 2),
        tags=tags,
    )
    def add_disk(
        self, id: str, zone: str, size: int, max_attachments: int, tags: dict[str, str]
    ) -> None:
        disk = Disk(id, zone, size_gib=size, max_attachments=max_attachments, tags=tags)
        self.attempt(lambda: self.region.operator.add_disk(disk, check_room=True), False)

    @rule(
        id=disks,
        zone=st.none() | zones,
        size=st.sampled_from((1, 10, 30)),
        max_attachments=st.integers(1, 2),
        boot=booleans,
        tags=tags,
        force=force,
    )
    def change_disk(self, id: str, zone: str | None, force: bool, **fields: Any) -> None:
        def changed(disk: Disk) -> Disk:
            return replace(
                disk,
                zone=zone or disk.zone,
                size_gib=fields["size"],
                max_attachments=fields["max_attachments"],
                boot=fields["boot"],
                tags=fields["tags"],
            )

        self.attempt(lambda: self.region.operator.change_disk(id, changed, force=force), force)

    @rule(id=disks, force=force)
    def remove_disk(self, id: str, force: bool) -> None:
        self.attempt(lambda: self.region.operator.remove_disk(id, force=force), force)

    @rule(id=disks, size=st.sampled_from((5, 12, 70)), tags=tags)
    def modify_disk(self, id: str, size: int, tags: dict[str, str]) -> None:
        region = self.region
        self.attempt(
            lambda: region.api.modify_disk(id, region.caller, size_gib=size, tags=tags), False
        )

    # ---------------------------------------------------------------------------------- snapshots

    @rule(id=snapshots, disk=disks, zones=st.sampled_from(((), ("zone-a",))), tags=tags)
    def take_snapshot(self, id: str, disk: str, **fields: Any) -> None:
        self.attempt(lambda: self.region.operator.take_snapshot(id, disk, **fields), False)

    @rule(id=snapshots)
    def remove_snapshot(self, id: str) -> None:
        self.attempt(lambda: self.region.operator.remove_snapshot(id), False)

    @rule(id=snapshots)
    def describe_snapshot(self, id: str) -> None:
        with suppress(DiskSnapshotNotFound):
            self.region.api.describe_snapshot(id, self.region.caller)

    # -------------------------------------------------------------------------------- attachments

    @rule(attach=transitions, detach=transitions, snapshot=transitions)
    def set_transitions(self, **changes: Transition) -> None:
        self.region.operator.set_transitions(**changes)

    @rule(
        disk=disks, instance=instances, tags=tags, immediately=booleans, make=booleans, force=force
    )
    def attach(self, disk: str, instance: str, force: bool, **fields: Any) -> None:
        self.attempt(
            lambda: self.region.operator.attach(disk, instance, force=force, **fields), force
        )

    @rule(disk=disks, instance=instances)
    def publish(self, disk: str, instance: str) -> None:
        self.attempt(lambda: self.region.publish(disk, instance), False)

    @rule(disk=disks, instance=instances, immediately=booleans, force=force)
    def detach(self, disk: str, instance: str, immediately: bool, force: bool) -> None:
        result = self.attempt(
            lambda: self.region.operator.detach(
                disk, instance, immediately=immediately, force=force
            ),
            force,
        )
        if immediately and result is None:
            return
        assert not immediately or isinstance(result, CloudError)

    @rule(
        disk=disks,
        instance=instances,
        state=st.none() | st.sampled_from(tuple(AttachmentState)),
        set_tags=tags,
        remove_tags=st.sampled_from(((), ("owner",))),
    )
    def change_attachment(
        self, disk: str, instance: str, state: AttachmentState | None, **fields: Any
    ) -> None:
        changed = self.attempt(
            lambda: self.region.operator.change_attachment(disk, instance, state=state, **fields),
            True,
        )
        if isinstance(changed, Attachment):
            assert state in (None, changed.state)
            assert (changed.pending is None) == (changed.state is AttachmentState.ATTACHED)

    @rule()
    def release(self) -> None:
        self.region.operator.release()

    @rule(seconds=st.sampled_from((1.0, 5.0)))
    def advance_clock(self, seconds: float) -> None:
        self.region.runtime.advance(seconds)

    @rule(instance=instances)
    def read(self, instance: str) -> None:
        self.attempt(lambda: self.region.describe(instance), False)

    # --------------------------------------------------------------------------- save and restore

    @rule(target=saved)
    def save(self) -> tuple[CloudSnapshot, Any]:
        snapshot = self.region.cloud.snapshot()
        return snapshot, observable_state(self.region)

    @rule(saved=saved, seconds=st.sampled_from((0.0, 1.0)), disk=disks, instance=instances)
    def restore(
        self, saved: tuple[CloudSnapshot, Any], seconds: float, disk: str, instance: str
    ) -> None:
        snapshot, expected = saved
        self.region.runtime.advance(seconds)
        self.region.cloud.restore(snapshot)
        assert observable_state(self.region) == expected
        self.attach(disk=disk, instance=instance, force=True, make=True)

    @invariant()
    def indexes_are_consistent(self) -> None:
        assert_consistent(self.region.cloud.core.store)

    @invariant()
    def reported_limit_is_exact(self) -> None:
        """Publish to a copy of the cloud, so that the check does not affect the original."""
        clone = SmallRegion()
        clone.cloud.restore(self.region.cloud.snapshot())
        clone.api.set_quota("attach", Quota())
        store = clone.cloud.core.store
        for instance in store.instances:
            type_, description = store.type_of(instance), store.describe(instance.id)
            shared = type_.network_interfaces_share_slots
            counted = [
                item
                for item in description.attachments
                if type_.boot_disk_uses_slot or not item.boot
            ]
            users = len(counted) + len(description.network_interfaces) * shared
            assert store.slot_users(instance) == users
            assert list(description.attachments_using_slots(type_)) == counted
            reported = slots.max_volumes_per_node(type_, len(description.network_interfaces))
            assert (reported == 0) == (type_.slots is None)
            remaining = MAX_PUBLISHES if reported == 0 else max(0, reported - len(counted))
            if type_.slots is not None and users >= type_.slots and not counted:
                # In CSI, a limit of 0 means unlimited. An instance with no slot left for disks
                # therefore reports 1, although no publish can succeed.
                assert remaining == 1
                remaining = 0
            assert publish_until_full(clone, instance) == remaining

    @invariant()
    def attachment_numbers_are_not_reused(self) -> None:
        for item in self.region.cloud.core.store.attachments:
            key = (item.disk, item.instance)
            assert self.numbers.setdefault(item.number, key) == key

    @invariant()
    def only_unsettled_attachments_have_a_pending_transition(self) -> None:
        for item in self.region.cloud.core.store.attachments:
            assert (item.pending is None) == (item.state is AttachmentState.ATTACHED)

    def attempt(self, call: Callable[[], Any], force: bool) -> Any:
        """Return the result of `call`, or its CloudError after checking that nothing changed."""
        start_seconds, before = self.region.runtime.now(), observable_state(self.region)
        try:
            return call()
        except CloudError as error:
            caught = error
        assert not force or isinstance(caught, UNFORCEABLE_ERRORS), caught
        # An API call can advance the clock, which may complete unrelated transitions.
        assert observable_state(self.region) == before or self.region.runtime.now() > start_seconds
        return caught


def publish_until_full(region: SmallRegion, instance: Instance) -> int:
    """Publish new volumes until the instance is full. Return the count, up to MAX_PUBLISHES."""
    for published in range(MAX_PUBLISHES):
        disk = Disk(f"new-{published}-on-{instance.id}", instance.zone)
        region.cloud.core.store.disks.put(disk)
        try:
            region.publish(disk.id, instance.id)
        except SlotsExhausted:
            return published
    return MAX_PUBLISHES


def observable_state(region: SmallRegion) -> Any:
    """Return the cloud's state for comparison, with due times relative to the current time."""
    with region.cloud.core as store:
        resources: list[Transitioning] = [*store.attachments, *store.snapshots]
        found = [
            (
                replace(item, pending=None),
                item.pending and item.pending.remaining(store.now_seconds),
            )
            for item in resources
        ]
        timed = (store.attachments, store.snapshots)
        return [store.region, found, *(list(item) for item in store.tables if item not in timed)]
