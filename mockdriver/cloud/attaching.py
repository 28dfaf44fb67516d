"""The rules for attaching and detaching disks, and the lazy completion of transitions.

These functions operate on a `Store`. The caller must hold the cloud's lock.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from mockdriver.cloud.errors import (
    AlreadyAttached,
    BootDiskInUse,
    DiskTypeLimitExceeded,
    DiskTypeNotSupported,
    InstanceBusy,
    SlotsExhausted,
    TooManyAttachments,
    TransitionUnderWay,
    ZoneMismatch,
)
from mockdriver.cloud.resources import (
    NO_TAGS,
    STUCK_TAG,
    Attachment,
    AttachmentState,
    Disk,
    DiskSnapshot,
    Instance,
)
from mockdriver.cloud.store import Store, Transitioning
from mockdriver.cloud.transitions import IMMEDIATELY, Transition

Precondition = Callable[[Disk, Sequence[Attachment]], None]
"""An extra check that the caller supplies for an attach, and that raises to reject the attach.

It receives the disk and the disk's attachments to other instances.
"""

TagRule = Callable[[Disk, Attachment, Sequence[Attachment]], bool]
"""Decides whether a repeated attach replaces tags, given the existing and all other attachments."""


def attach(
    store: Store,
    disk_id: str,
    instance_id: str,
    *,
    precondition: Precondition | None = None,
    tags: Mapping[str, str] = NO_TAGS,
    transition: Transition = IMMEDIATELY,
    force: bool = False,
    any_zone: bool = False,
    is_declared: bool = False,
) -> Attachment:
    """Attach a disk and return the attachment.

    Errors are checked in the order that ControllerPublishVolume must report them: DiskNotFound,
    InstanceNotFound; AlreadyAttached, or TransitionUnderWay if the attachment is detaching or busy;
    errors from `precondition`, TooManyAttachments, ZoneMismatch (unless `any_zone`);
    DiskTypeNotSupported, DiskTypeLimitExceeded (unless `is_declared`, for a disk that an instance
    starts with), SlotsExhausted.

    `force` skips `precondition` and all later checks, and replaces a detaching or busy attachment.
    """
    disk, instance = store.disks[disk_id], store.instances[instance_id]
    existing = store.attachments.get((disk_id, instance_id))
    if existing is not None:
        if existing.state in (AttachmentState.ATTACHING, AttachmentState.ATTACHED):
            raise AlreadyAttached(existing)
        if not force:
            raise TransitionUnderWay(existing)
        store.remove_attachment(existing)
    if not force:
        _check_other_attachments(store, disk, instance, precondition)
        if not any_zone:
            check_zone(disk, instance)
        try:
            check_disk_type(store, instance, disk)
        except DiskTypeLimitExceeded:
            if not is_declared:
                raise
        _check_slots(store, instance, disk, is_declared=is_declared)
    return store.add_attachment(disk, instance_id, tags, transition.begin(store.now_seconds))


def attach_stuck(
    store: Store, disk_id: str, instance_id: str, tags: Mapping[str, str]
) -> Attachment:
    """Accept an attach to a full instance. It waits until `resume_stuck` finds a slot for it.

    Nothing happens when it is due. That time only tells the driver when to give up.
    """
    timeout = Transition(after_seconds=store.region.stuck_attach_timeout_seconds)
    tags = {**tags, STUCK_TAG: "true"}
    return attach(store, disk_id, instance_id, tags=tags, transition=timeout, force=True)


def resume_stuck(store: Store, instance_id: str, start_seconds: float) -> list[Attachment]:
    """Start the usual transition of the stuck attaches that now fit, oldest first. Return them."""
    instance, stuck = store.instances[instance_id], store.stuck_on(instance_id)
    type_ = store.type_of(instance)
    # The store counts a stuck attachment as the user of a slot.
    waiting = Counter(store.disks[item.disk].type or "" for item in stuck)
    resumed = []
    for item in stuck:
        used = store.slot_users(instance) - waiting.total()
        if (type_.slots is not None and used >= type_.slots) or _blocker(store, instance_id):
            break
        disk_type = store.disks[item.disk].type or ""
        used_by_type = store.disk_type_users(instance, disk_type) - waiting[disk_type]
        if disk_type in type_.disk_types and used_by_type >= type_.disk_types[disk_type]:
            continue
        waiting[disk_type] -= 1
        pending = store.region.transitions.attach.begin(start_seconds)
        state = AttachmentState.ATTACHING if pending else AttachmentState.ATTACHED
        tags = {key: value for key, value in item.tags.items() if key != STUCK_TAG}
        store.attachments.put(replace(item, state=state, pending=pending, tags=tags))
        resumed.append(item)
    return resumed


def adopt(
    store: Store,
    attachment: Attachment,
    tags: Mapping[str, str],
    precondition: Precondition | None = None,
) -> Attachment:
    """Take ownership of an out-of-band attachment by adding the caller's tags to it."""
    if precondition is not None:
        # Pass the precondition only the attachments that have the caller's tags. Out-of-band
        # attachments to other instances already coexist with this one, so they are no conflict.
        others = other_attachments(store, attachment.disk, attachment.instance)
        precondition(
            store.disks[attachment.disk],
            [other for other in others if other.tags.keys() & tags.keys()],
        )
    adopted = replace(attachment, tags={**attachment.tags, **tags})
    store.attachments.put(adopted)
    return adopted


def detach(
    store: Store,
    disk_id: str,
    instance_id: str,
    *,
    transition: Transition = IMMEDIATELY,
    immediately: bool = False,
    force: bool = False,
) -> Attachment | None:
    """Start detaching a disk. Return the detaching attachment, or None if the detach is complete.

    A detach in progress is not restarted, but `immediately` completes it. Raises DiskNotFound,
    InstanceNotFound or NotAttached. Without `force`, also raises BootDiskInUse, or
    TransitionUnderWay if the attachment is busy.
    """
    existing = store.attachments[disk_id, instance_id]
    if existing.boot and not force:
        raise BootDiskInUse(disk_id)
    if existing.state is AttachmentState.BUSY and not force:
        raise TransitionUnderWay(existing)
    if existing.state is AttachmentState.DETACHING and not immediately:
        return existing
    pending = None if immediately else transition.begin(store.now_seconds)
    if pending is None:
        store.remove_attachment(existing)
        return None
    detaching = replace(existing, state=AttachmentState.DETACHING, pending=pending)
    store.attachments.put(detaching)
    return detaching


def settle(store: Store) -> None:
    """Complete all timed transitions that are due, and those that this makes due."""
    while due := store.due():
        for item in sorted(due, key=_due_seconds):
            finish(store, item)
            if isinstance(item, Attachment) and store.stuck_on:
                resume_stuck(store, item.instance, _due_seconds(item))


def _due_seconds(item: Transitioning) -> float:
    return (item.pending and item.pending.due_seconds) or 0.0


def finish(store: Store, item: Transitioning) -> None:
    """Complete a transition: finish the attach or detach, or mark the snapshot as ready."""
    if isinstance(item, DiskSnapshot):
        store.change_pending(item, None)
    elif item.state is AttachmentState.DETACHING:
        store.remove_attachment(item)
    elif not item.is_stuck:
        store.attachments.put(replace(item, state=AttachmentState.ATTACHED, pending=None))


def read(store: Store, item: Transitioning) -> None:
    """Record that a describe call returned an attachment or a snapshot.

    If its transition ends after a number of reads and this was the last one, complete it.
    """
    if item.pending is None or item.pending.reads_left is None:
        return
    if item.pending.reads_left == 1:
        finish(store, item)
    else:
        store.change_pending(item, replace(item.pending, reads_left=item.pending.reads_left - 1))


def other_attachments(store: Store, disk_id: str, instance_id: str) -> list[Attachment]:
    return [item for item in store.attachments_of(disk_id) if item.instance != instance_id]


def _check_other_attachments(
    store: Store, disk: Disk, instance: Instance, precondition: Precondition | None
) -> None:
    if precondition is not None:
        precondition(disk, other_attachments(store, disk.id, instance.id))
    # A boot disk belongs to one instance and is deleted with it. EC2 likewise does not allow
    # Multi-Attach on a boot volume.
    allowed = 1 if disk.boot else disk.max_attachments
    if store.attachments_of.size(disk.id) >= allowed:
        others = other_attachments(store, disk.id, instance.id)
        raise TooManyAttachments(disk.id, allowed, [other.instance for other in others])


def check_idle(store: Store, instance_id: str) -> None:
    """Raise InstanceBusy if the cloud allows one operation per instance and one is in progress."""
    if item := _blocker(store, instance_id):
        raise InstanceBusy(instance_id, item.disk)


def _blocker(store: Store, instance_id: str) -> Attachment | None:
    if store.region.one_operation_per_instance:
        for item in store.in_transition(instance_id):
            # A stuck attach must not block the detach that would free a slot for it.
            if item.state is not AttachmentState.BUSY and not item.is_stuck:
                return item
    return None


def check_zone(disk: Disk, instance: Instance) -> None:
    if instance.zone not in disk.zones:
        raise ZoneMismatch(disk.id, ", ".join(disk.zones), instance.id, instance.zone)


def check_disk_type(store: Store, instance: Instance, disk: Disk) -> None:
    type_ = store.type_of(instance)
    if disk.type is None or not type_.disk_types:
        return
    limit = type_.disk_types.get(disk.type)
    if not limit:
        supported = [name for name, count in type_.disk_types.items() if count]
        raise DiskTypeNotSupported(instance.id, disk.type, ", ".join(supported))
    if store.disk_type_users(instance, disk.type) >= limit:
        raise DiskTypeLimitExceeded(instance.id, disk.type, limit)


def _check_slots(store: Store, instance: Instance, disk: Disk, *, is_declared: bool) -> None:
    type_ = store.type_of(instance)
    if type_.slots is None or (disk.boot and not type_.boot_disk_uses_slot):
        return
    used_slots = store.slot_users(instance)
    # An instance can start one disk over its limit, because its network interface is added last.
    # The types of --attach-limit allow that too, although they have no slot for that interface.
    has_spare_slot = is_declared and not (
        type_.first_interface_uses_slot or type_.boot_disk_uses_slot
    )
    if used_slots >= type_.slots + has_spare_slot:
        raise SlotsExhausted(instance.id, type_.slots, used_slots)
