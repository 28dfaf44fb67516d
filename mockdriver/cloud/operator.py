"""The cloud administrator's operations: out-of-band changes that bypass rate limits."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from typing import Any

from mockdriver.cloud import attaching
from mockdriver.cloud.call_context import CallContext
from mockdriver.cloud.core import CloudCore
from mockdriver.cloud.disk_defaults import give_default_type
from mockdriver.cloud.errors import (
    DiskInUse,
    DiskTypeInUse,
    InstanceTypeInUse,
    NetworkInterfaceNotFound,
    TooManyAttachments,
    TooManyFreeSlots,
    ZoneInUse,
)
from mockdriver.cloud.resources import (
    NO_TAGS,
    Attachment,
    AttachmentState,
    Disk,
    DiskSnapshot,
    DiskType,
    Instance,
    InstanceType,
    NetworkInterface,
    Region,
    Tombstone,
    Zone,
)
from mockdriver.cloud.store import Store, Transitioning
from mockdriver.cloud.transitions import IMMEDIATELY, Pending, Transition, Transitions

MAX_SLOTS_TO_FILL = 1_000

DiskToAttach = tuple[str, Mapping[str, str]]
"""The id of a disk, and the tags of its attachment."""


class Operator:
    """The cloud administrator's operations. Each change is one atomic transaction.

    Several methods share two arguments. `force` skips the safety checks, so it can create states
    that a real cloud would reject. Errors for missing or duplicate resources are still raised.
    `new_type` defines the instance type that the change refers to. If the cloud does not have that
    type yet, it is added in the same transaction.
    """

    def __init__(self, core: CloudCore) -> None:
        self._core = core

    # ---------------------------------------------------------------------- region, zones and types

    def set_transitions(self, **changes: Transition) -> Transitions:
        with self._core as store:
            transitions = replace(store.region.transitions, **changes)
            store.region = replace(store.region, transitions=transitions)
            return transitions

    def change_settings(self, changed: Callable[[Region], Region]) -> Region:
        """Replace the cloud-wide settings with `changed(settings)`.

        Changing the read lag makes all past changes visible to describe calls at once.
        """
        with self._core as store:
            previous, region = store.region, changed(store.region)
            _require_disk_types(store, region.default_disk_type)
            store.region = region
            if region.read_lag_seconds != previous.read_lag_seconds:
                store.catch_up()
            if region.new_instance_lag_seconds != previous.new_instance_lag_seconds:
                store.new_instances.clear()
            return region

    def add_zone(self, zone: str) -> Zone:
        with self._core as store:
            store.zones.add(Zone(zone))
            return store.zones[zone]

    def remove_zone(self, zone: str, *, force: bool = False) -> None:
        with self._core as store:
            store.zones.remove(zone)
            if not force and (users := store.zone_users(zone)):
                raise ZoneInUse(zone, users)

    def add_instance_type(self, type_: InstanceType) -> None:
        with self._core as store:
            _require_disk_types(store, *type_.disk_types)
            store.instance_types.add(type_)

    def change_type(
        self,
        name: str,
        changed: Callable[[InstanceType], InstanceType],
        *,
        new_type: InstanceType | None = None,
    ) -> InstanceType:
        """Replace an instance type with `changed(type)`, even if that leaves too few slots."""
        with self._core as store:
            type_ = changed(_instance_type(store, name, new_type))
            _require_disk_types(store, *type_.disk_types)
            store.instance_types.put(type_)
            return type_

    def remove_instance_type(self, name: str, *, force: bool = False) -> None:
        """Remove a type. With `force`, its instances keep the type name but have no slot limit."""
        with self._core as store:
            store.instance_types.remove(name)
            if not force and (users := store.type_users(name)):
                raise InstanceTypeInUse(name, users)

    def add_disk_type(self, type_: DiskType, *, replaces: DiskType | None = None) -> None:
        """Add a disk type.

        Raises AlreadyExists if the name is taken, unless the existing type equals `replaces`. Pass
        the provider's default as `replaces` to overwrite it only while it is unmodified.
        """
        with self._core as store:
            if store.disk_types.get(type_.name) == replaces:
                store.disk_types.put(type_)
            else:
                store.disk_types.add(type_)

    def change_disk_type(self, name: str, changed: Callable[[DiskType], DiskType]) -> DiskType:
        """Replace a disk type. Existing disks keep their zones."""
        with self._core as store:
            type_ = changed(store.disk_types[name])
            store.disk_types.put(type_)
            return type_

    def remove_disk_type(self, name: str) -> None:
        """Remove a disk type; raises DiskTypeInUse while anything refers to it."""
        with self._core as store:
            store.disk_types.remove(name)
            users = ["default_disk_type"] if store.region.default_disk_type == name else []
            users += [type_.name for type_ in store.instance_types if name in type_.disk_types]
            users += [disk.id for disk in store.disks if disk.type == name]
            if users:
                raise DiskTypeInUse(name, users)

    # ----------------------------------------------------------------------------------- instances

    def add_instance(
        self,
        instance: Instance,
        *,
        network_interfaces: int | Sequence[str] = 1,
        boot_disk: str | None = None,
        disks: Sequence[DiskToAttach] = (),
        new_type: InstanceType | None = None,
        force: bool = False,
        precondition: Callable[[Store], None] | None = None,
    ) -> Instance:
        """Atomically add an instance with its network interfaces, boot disk and other disks.

        `network_interfaces` is a list of ids or a count. With a count, the ids are
        `<instance>-eni-1` and so on. Missing disks are created. All disks are attached immediately.
        The interfaces are added last, even if no slot is free, so they cannot make an attach fail.

        Raises the same errors as an attach. `force` skips the `max_attachments`, zone, disk type
        and slot checks. `precondition` runs first in the same transaction, and may raise.
        """
        if isinstance(network_interfaces, int):
            network_interfaces = [
                f"{instance.id}-eni-{n}" for n in range(1, network_interfaces + 1)
            ]
        with self._core as store:
            if precondition is not None:
                precondition(store)
            if instance.type is not None:
                _instance_type(store, instance.type, new_type)
            self._register_zone(store, instance.zone)
            store.instances.add(instance)
            if instance.id in store.tombstones:
                store.tombstones.remove(instance.id)
            if boot_disk is not None:
                if boot_disk in store.disks:
                    store.change_disk(replace(store.disks[boot_disk], boot=True))
                else:
                    store.disks.add(Disk(boot_disk, instance.zone, boot=True))
                attaching.attach(store, boot_disk, instance.id, force=force)
            for id, tags in disks:
                if is_new := id not in store.disks:
                    store.disks.add(Disk(id, instance.zone))
                attaching.attach(store, id, instance.id, tags=tags, force=force, is_declared=True)
                if is_new and tags:
                    give_default_type(store, id, instance.id)
            for id in network_interfaces:
                store.network_interfaces.add(NetworkInterface(id, instance.id))
            store.catch_up(instance.id)
            if lag := store.region.new_instance_lag_seconds:
                now = store.now_seconds
                store.new_instances.add(instance.id, None, now, now + lag)
            return instance

    def change_instance(
        self,
        id: str,
        changed: Callable[[Instance], Instance],
        *,
        new_type: InstanceType | None = None,
        force: bool = False,
    ) -> Instance:
        """Replace an instance with `changed(instance)`, even if that leaves too few slots.

        Without `force`, raises ZoneMismatch if an attached disk is not available in the new zone.
        """
        with self._core as store:
            previous = store.instances[id]
            instance = changed(previous)
            if instance.type is not None and instance.type != previous.type:
                _instance_type(store, instance.type, new_type)
            if instance.zone != previous.zone:
                self._core.require_zone_if_fixed(instance.zone)
                for attachment in () if force else store.attachments_on(id):
                    attaching.check_zone(store.disks[attachment.disk], instance)
            store.instances.put(instance)
            store.zones.put(Zone(instance.zone))
            return instance

    def fill_instance(self, id: str) -> list[str]:
        """Attach a new disk to each free slot, and return their ids. Raises TooManyFreeSlots."""
        with self._core as store:
            instance = store.instances[id]
            slots, used = store.type_of(instance).slots, store.slot_users(instance)
            if slots is None or slots - used > MAX_SLOTS_TO_FILL:
                raise TooManyFreeSlots(id, MAX_SLOTS_TO_FILL)
            disks = []
            for _ in range(slots - used):
                disk = store.next_filler_id()
                disks.append(disk)
                # The disks have no type, so that the limit of a disk type cannot leave slots free.
                store.disks.add(Disk(disk, instance.zone, size_gib=1))
                attaching.attach(store, disk, id)
            return disks

    def terminate_instance(self, id: str) -> None:
        """Delete an instance, its interfaces and its boot disk. Other disks detach immediately.

        The boot disk survives if it was also force-attached to another instance.
        """
        with self._core as store:
            attachments = store.attachments_on(store.instances[id].id)
            store.remove_instance(id)
            store.tombstones.put(Tombstone(id))
            for attachment in attachments:
                self._core.wake_watchers(attachment)
                if attachment.boot and not store.attachments_of(attachment.disk):
                    store.disks.remove(attachment.disk)

    # -------------------------------------------------------------------------- network interfaces

    def add_network_interfaces(
        self, instance: str, count: int = 1, id: str | None = None
    ) -> list[NetworkInterface]:
        """Add `count` network interfaces, even if no slot is free.

        If `id` is given, the first interface gets that id. The other ids are `<instance>-eni-<n>`,
        using the next unused number.
        """
        with self._core as store:
            n = len(store.interfaces_on(store.instances[instance].id))
            ids = [] if id is None else [id]
            reserved = self._reserved_interface_ids(store)
            while len(ids) < count:
                n += 1
                generated = f"{instance}-eni-{n}"
                if generated not in store.network_interfaces and generated not in reserved:
                    ids.append(generated)
            added = [NetworkInterface(id, instance) for id in ids]
            for interface in added:
                store.network_interfaces.add(interface)
            return added

    def _reserved_interface_ids(self, store: Store) -> Collection[str]:
        return ()

    def remove_network_interfaces(
        self, instance: str, count: int = 1, id: str | None = None
    ) -> None:
        """Remove the interface with this id, or the newest `count`."""
        with self._core as store:
            existing = [item.id for item in store.interfaces_on(store.instances[instance].id)]
            if count > len(existing) or id not in (None, *existing):
                raise NetworkInterfaceNotFound(instance, id or count, len(existing))
            for removed in existing[len(existing) - count :] if id is None else [id]:
                store.network_interfaces.remove(removed)

    # --------------------------------------------------------------------------------------- disks

    def add_disk(self, disk: Disk, *, check_room: bool = False) -> Disk:
        """Add a disk. With `check_room`, raises ZoneFull if a zone lacks the capacity for it."""
        with self._core as store:
            self._register(store, disk)
            if check_room:
                self._core.check_capacity(disk)
            store.disks.add(disk)
            return disk

    def change_disk(self, id: str, changed: Callable[[Disk], Disk], *, force: bool = False) -> Disk:
        """Replace a disk with `changed(disk)`.

        Without `force`, raises DiskInUse if the zones or type of an attached disk change, ZoneFull
        if a zone lacks the capacity, and TooManyAttachments if `max_attachments` is lowered below
        the current number of attachments.
        """
        with self._core as store:
            previous = store.disks[id]
            disk = changed(previous)
            self._register(store, disk)
            if not force:
                self._check_disk_change(store, previous, disk)
            store.change_disk(disk)
            return disk

    def _register(self, store: Store, disk: Disk) -> None:
        """Check the type and zones that a disk refers to, and add any new zones."""
        _require_disk_types(store, disk.type)
        for zone in disk.zones:
            self._register_zone(store, zone)

    def _register_zone(self, store: Store, zone: str) -> None:
        """Add a zone if it is new. Raises ZoneNotFound instead if the zones are fixed."""
        if zone not in store.zones:
            self._core.require_zone_if_fixed(zone)
            store.zones.add(Zone(zone))

    def _check_disk_change(self, store: Store, previous: Disk, disk: Disk) -> None:
        instances = [item.instance for item in store.attachments_of(disk.id)]
        if instances and (disk.zones, disk.type) != (previous.zones, previous.type):
            raise DiskInUse(disk.id, instances)
        self._core.check_capacity(disk, previous)
        if disk.max_attachments < previous.max_attachments and disk.max_attachments < len(
            instances
        ):
            raise TooManyAttachments(disk.id, disk.max_attachments, instances)

    def remove_disk(self, id: str, *, force: bool = False) -> None:
        """Remove a disk. Raises DiskInUse if it is attached.

        With `force`, its attachments are removed instead.
        """
        with self._core as store:
            store.disks[id]
            attachments = store.attachments_of(id)
            if attachments and not force:
                raise DiskInUse(id, [item.instance for item in attachments])
            for attachment in attachments:
                self._core.wake_watchers(attachment)
                store.remove_attachment(attachment)
            store.disks.remove(id)

    # ----------------------------------------------------------------------------------- snapshots

    def take_snapshot(self, id: str, disk: str, **fields: Any) -> DiskSnapshot:
        """Take a snapshot of a disk, as `CloudCore.take_snapshot` does."""
        with self._core:
            return self._core.take_snapshot(id, disk, **fields)

    def remove_snapshot(self, id: str, *, force: bool = False) -> None:
        with self._core:
            self._core.remove_snapshot(id, force=force)

    # --------------------------------------------------------------------------------- attachments

    def attach(
        self,
        disk: str,
        instance: str,
        *,
        tags: Mapping[str, str] = NO_TAGS,
        immediately: bool = False,
        force: bool = False,
        make: bool = False,
        any_zone: bool = False,
        is_declared: bool = False,
    ) -> Attachment:
        """Attach a disk out of band. Raises the errors that `attaching.attach` lists.

        `immediately` skips the attach transition. `force` skips the `max_attachments`, zone, disk
        type and slot checks, and replaces a detaching or busy attachment. With `make`, a missing
        disk is created in the instance's zone.
        """
        with self._core as store:
            zone = store.instances[instance].zone
            if is_new := make and disk not in store.disks:
                store.disks.add(Disk(disk, zone))
            existing = store.attachments.get((disk, instance))
            transition = IMMEDIATELY if immediately else store.region.transitions.attach
            attachment = attaching.attach(
                store,
                disk,
                instance,
                tags=tags,
                transition=transition,
                force=force,
                any_zone=any_zone,
                is_declared=is_declared,
            )
            if is_new and tags:
                give_default_type(store, disk, instance)
            if existing is not None:  # The forced attach replaced the old attachment.
                self._core.wake_watchers(existing)
            return attachment

    def detach(
        self, disk: str, instance: str, *, immediately: bool = False, force: bool = False
    ) -> Attachment | None:
        """Start an out-of-band detach. Return the detaching attachment, or None if complete.

        `immediately` skips the detach transition. `force` allows detaching a boot disk or a busy
        attachment.
        """
        with self._core:
            return self._core.detach(disk, instance, immediately=immediately, force=force)

    def change_attachment(
        self,
        disk: str,
        instance: str,
        *,
        state: AttachmentState | None = None,
        set_tags: Mapping[str, str] = NO_TAGS,
        remove_tags: Collection[str] = (),
    ) -> Attachment:
        """Change an attachment's tags, and its state if `state` is given.

        Setting ATTACHED ends any transition in progress. Any other state is held until `release`.
        """
        with self._core as store:
            existing = store.attachments[disk, instance]
            tags = {**existing.tags, **set_tags}
            changed = replace(
                existing, tags={key: value for key, value in tags.items() if key not in remove_tags}
            )
            if state is not None:
                pending = None if state is AttachmentState.ATTACHED else Pending(held=True)
                changed = replace(changed, state=state, pending=pending)
            store.attachments.put(changed)
            self._core.wake_watchers(changed)
            return changed

    def release(self, *, instance: str | None = None, disk: str | None = None) -> int:
        """Complete held transitions, optionally filtered by instance or disk. Return the count."""
        with self._core as store:
            if disk is not None:
                store.disks[disk]
            candidates: Sequence[Transitioning] = (
                store.all_in_transition()
                if instance is None
                else store.in_transition(store.instances[instance].id)
            )
            held = [
                item
                for item in candidates
                if disk in (None, item.disk) and item.pending is not None and item.pending.held
            ]
            for item in held:
                if isinstance(item, Attachment):
                    self._core.wake_watchers(item)
                attaching.finish(store, item)
            return len(held)

    def wait_until_settled(self, attachment: Attachment, caller: CallContext) -> Attachment | None:
        """Wait for an attachment's transition to end. Return the attachment, or None if removed.

        A transition ends on a timer, on a call to `release`, or after a number of describe calls.
        This method makes no describe calls, so it can block indefinitely if nobody else does.
        Canceling `caller` raises CallerGone.
        """
        with self._core.watching(attachment, caller):
            while True:
                caller.prepare()
                with self._core as store:
                    existing = store.attachments.at(attachment.number)
                if existing is None or existing.pending is None:
                    return existing
                caller.wait(None if existing.is_stuck else existing.pending.due_seconds)


def _instance_type(store: Store, name: str, new_type: InstanceType | None) -> InstanceType:
    if new_type is not None and name not in store.instance_types:
        store.instance_types.add(new_type)
    return store.instance_types[name]


def _require_disk_types(store: Store, *names: str | None) -> None:
    """Raise DiskTypeNotFound for an unknown name; None means no type."""
    for name in filter(None, names):
        store.disk_types[name]
