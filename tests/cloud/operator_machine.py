"""A Hypothesis state machine: an operator and a CO do anything to a cloud, by force or not.

After each step the indexes of the store must tell the truth, and the limit that a driver would
report has to be exact: so many more publishes succeed, and the next one is refused. A change that
is refused changes nothing; one that is forced is refused only for what is not there, or is there
already.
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
from mockdriver.cloud.store import Changing
from tests.cloud.consistency import check
from tests.cloud.small_region import CO_TAGS, SmallRegion

ALWAYS_REFUSED = (
    AlreadyAttached,
    AlreadyExists,
    DiskNotFound,
    InstanceNotFound,
    InstanceTypeNotFound,
    NetworkInterfaceNotFound,
    NotAttached,
    ZoneNotFound,
)
"""What no force can help against."""

ENOUGH_FOR_NO_LIMIT = 6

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
flags = st.booleans()


class OperatorMachine(RuleBasedStateMachine):
    """An operator's console, and the eyes of whoever trusts the indexes."""

    kept = Bundle("kept")

    def __init__(self) -> None:
        super().__init__()
        self.region = SmallRegion()
        self.numbers: dict[int, tuple[str, str]] = {}

    @initialize(fixed=flags, attach=transitions, detach=transitions)
    def begin(self, fixed: bool, attach: Transition, detach: Transition) -> None:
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
        self.tried(lambda: self.region.operator.add_zone(zone), False)

    @rule(zone=zones, force=force)
    def remove_zone(self, zone: str, force: bool) -> None:
        self.tried(lambda: self.region.operator.remove_zone(zone, force=force), force)

    @rule(name=types, raw=st.sampled_from((None, 0, 1, 3)), shared=flags, boot=flags)
    def put_type(self, name: str, raw: int | None, shared: bool, boot: bool) -> None:
        self.region.operator.put_instance_type(InstanceType(name, raw, shared, boot))

    @rule(name=types, force=force)
    def remove_type(self, name: str, force: bool) -> None:
        self.tried(lambda: self.region.operator.remove_instance_type(name, force=force), force)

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
        self.tried(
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

        self.tried(lambda: self.region.operator.change_instance(id, changed, force=force), force)

    @rule(id=instances)
    def terminate(self, id: str) -> None:
        self.tried(lambda: self.region.operator.terminate_instance(id), False)

    @rule(id=instances, interface=st.none() | interfaces)
    def add_interface(self, id: str, interface: str | None) -> None:
        self.tried(lambda: self.region.operator.add_network_interface(id, interface), True)

    @rule(id=instances, interface=interfaces)
    def remove_interface(self, id: str, interface: str) -> None:
        self.tried(lambda: self.region.operator.remove_network_interfaces(id, id=interface), False)

    # -------------------------------------------------------------------------------------- disks

    @rule(id=disks, zone=zones, size=st.sampled_from((1, 30)), most=st.integers(1, 2), tags=tags)
    def add_disk(self, id: str, zone: str, size: int, most: int, tags: dict[str, str]) -> None:
        disk = Disk(id, zone, size_gib=size, max_attachments=most, tags=tags)
        self.tried(lambda: self.region.operator.add_disk(disk, check_room=True), False)

    @rule(
        id=disks,
        zone=st.none() | zones,
        size=st.sampled_from((1, 10, 30)),
        most=st.integers(1, 2),
        boot=flags,
        tags=tags,
        force=force,
    )
    def change_disk(self, id: str, zone: str | None, force: bool, **fields: Any) -> None:
        def changed(disk: Disk) -> Disk:
            return replace(
                disk,
                zone=zone or disk.zone,
                size_gib=fields["size"],
                max_attachments=fields["most"],
                boot=fields["boot"],
                tags=fields["tags"],
            )

        self.tried(lambda: self.region.operator.change_disk(id, changed, force=force), force)

    @rule(id=disks, force=force)
    def remove_disk(self, id: str, force: bool) -> None:
        self.tried(lambda: self.region.operator.remove_disk(id, force=force), force)

    @rule(id=disks, size=st.sampled_from((5, 12, 70)), tags=tags)
    def modify_disk(self, id: str, size: int, tags: dict[str, str]) -> None:
        region = self.region
        self.tried(
            lambda: region.api.modify_disk(id, region.caller, size_gib=size, tags=tags), False
        )

    # ---------------------------------------------------------------------------------- snapshots

    @rule(id=snapshots, disk=disks, zones=st.sampled_from(((), ("zone-a",))), tags=tags)
    def take_snapshot(self, id: str, disk: str, **fields: Any) -> None:
        self.tried(lambda: self.region.operator.take_snapshot(id, disk, **fields), False)

    @rule(id=snapshots)
    def remove_snapshot(self, id: str) -> None:
        self.tried(lambda: self.region.operator.remove_snapshot(id), False)

    @rule(id=snapshots)
    def describe_snapshot(self, id: str) -> None:
        with suppress(DiskSnapshotNotFound):
            self.region.api.describe_snapshot(id, self.region.caller)

    # -------------------------------------------------------------------------------- attachments

    @rule(attach=transitions, detach=transitions, snapshot=transitions)
    def set_transitions(self, **changes: Transition) -> None:
        self.region.operator.set_transitions(**changes)

    @rule(disk=disks, instance=instances, tags=tags, immediately=flags, make=flags, force=force)
    def attach(self, disk: str, instance: str, force: bool, **fields: Any) -> None:
        self.tried(
            lambda: self.region.operator.attach(disk, instance, force=force, **fields), force
        )

    @rule(disk=disks, instance=instances)
    def publish(self, disk: str, instance: str) -> None:
        self.tried(lambda: self.region.publish(disk, instance), False)

    @rule(disk=disks, instance=instances, immediately=flags, force=force)
    def detach(self, disk: str, instance: str, immediately: bool, force: bool) -> None:
        gone = self.tried(
            lambda: self.region.operator.detach(
                disk, instance, immediately=immediately, force=force
            ),
            force,
        )
        if immediately and gone is None:
            return
        assert not immediately or isinstance(gone, CloudError)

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
        changed = self.tried(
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
    def let_time_pass(self, seconds: float) -> None:
        self.region.runtime.advance(seconds)

    @rule(instance=instances)
    def read(self, instance: str) -> None:
        self.tried(lambda: self.region.describe(instance), False)

    # ---------------------------------------------------------------------------------- snapshots

    @rule(target=kept)
    def keep(self) -> tuple[CloudSnapshot, Any]:
        snapshot = self.region.cloud.snapshot()
        return snapshot, picture(self.region)

    @rule(kept=kept, seconds=st.sampled_from((0.0, 1.0)), disk=disks, instance=instances)
    def restore(
        self, kept: tuple[CloudSnapshot, Any], seconds: float, disk: str, instance: str
    ) -> None:
        snapshot, seen = kept
        self.region.runtime.advance(seconds)
        self.region.cloud.restore(snapshot)
        assert picture(self.region) == seen
        self.attach(disk=disk, instance=instance, force=True, make=True)

    @invariant()
    def the_indexes_tell_the_truth(self) -> None:
        check(self.region.cloud.core.store)

    @invariant()
    def as_many_publishes_succeed_as_the_limit_leaves(self) -> None:
        """That is tried on a twin of the cloud, so that looking changes nothing."""
        twin = SmallRegion()
        twin.cloud.restore(self.region.cloud.snapshot())
        twin.api.set_quota("attach", Quota())
        store = twin.cloud.core.store
        for instance in store.instances:
            type_, on_it = store.type_of(instance), store.describe(instance.id)
            shared = type_.network_interfaces_share_slots
            inside = [
                item for item in on_it.attachments if type_.boot_disk_uses_slot or not item.boot
            ]
            users = len(inside) + len(on_it.network_interfaces) * shared
            assert store.slot_users(instance) == users
            assert list(on_it.attachments_using_slots(type_)) == inside
            reported = slots.max_volumes_per_node(type_, len(on_it.network_interfaces))
            assert (reported == 0) == (type_.slots is None)
            left = ENOUGH_FOR_NO_LIMIT if reported == 0 else max(0, reported - len(inside))
            if type_.slots is not None and users >= type_.slots and not inside:
                # The KEP has no way to say zero: a full instance reports 1, which is one too many.
                assert left == 1
                left = 0
            assert publish_until_refused(twin, instance) == left

    @invariant()
    def a_number_is_given_once(self) -> None:
        for item in self.region.cloud.core.store.attachments:
            there = (item.disk, item.instance)
            assert self.numbers.setdefault(item.number, there) == there

    @invariant()
    def an_attachment_that_is_not_attached_waits_for_something(self) -> None:
        for item in self.region.cloud.core.store.attachments:
            assert (item.pending is None) == (item.state is AttachmentState.ATTACHED)

    def tried(self, call: Callable[[], Any], force: bool) -> Any:
        """Make a change; return what it returns, or its refusal, which must leave all as it was."""
        began_seconds, before = self.region.runtime.now(), picture(self.region)
        try:
            return call()
        except CloudError as error:
            refusal = error
        assert not force or isinstance(refusal, ALWAYS_REFUSED), refusal
        # A call of the API can take time, and some of what is seen changes by that alone.
        assert picture(self.region) == before or self.region.runtime.now() > began_seconds
        return refusal


def publish_until_refused(region: SmallRegion, instance: Instance) -> int:
    """Publish new volumes; return how many were taken, at most some number."""
    for taken in range(ENOUGH_FOR_NO_LIMIT):
        disk = Disk(f"new-{taken}-on-{instance.id}", instance.zone)
        region.cloud.core.store.disks.put(disk)
        try:
            region.publish(disk.id, instance.id)
        except SlotsExhausted:
            return taken
    return ENOUGH_FOR_NO_LIMIT


def picture(region: SmallRegion) -> Any:
    """Return all that can be seen of a cloud, but for what only the clock changes."""
    with region.cloud.core as store:
        changing: list[Changing] = [*store.attachments, *store.snapshots]
        found = [
            (replace(item, pending=None), item.pending and item.pending.left(store.now_seconds))
            for item in changing
        ]
        return [store.region, found, *map(list, store.tables[:-2])]
