"""The rules of attaching and detaching, and the lazy end of all transitions.

Functions on a `Store` at a moment; whoever calls them holds the cloud's lock.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from mockdriver.cloud.errors import (
    AlreadyAttached,
    BootDiskInUse,
    DiskTypeLimitExceeded,
    DiskTypeNotSupported,
    SlotsExhausted,
    TooManyAttachments,
    TransitionUnderWay,
    ZoneMismatch,
)
from mockdriver.cloud.resources import (
    NO_TAGS,
    Attachment,
    AttachmentState,
    Disk,
    DiskSnapshot,
    Instance,
)
from mockdriver.cloud.store import Changing, Store
from mockdriver.cloud.transitions import IMMEDIATELY, Transition

Judge = Callable[[Disk, Sequence[Attachment]], None]
"""Sees a disk and its attachments to other instances, and raises what it refuses an attach with."""


def attach(
    store: Store,
    disk_id: str,
    instance_id: str,
    *,
    judge: Judge | None = None,
    tags: Mapping[str, str] = NO_TAGS,
    transition: Transition = IMMEDIATELY,
    force: bool = False,
    any_zone: bool = False,
) -> Attachment:
    """Attach a disk and return the attachment, or refuse.

    What is refused, in this order (it is the order in which ControllerPublishVolume must answer):
    DiskNotFound, InstanceNotFound; AlreadyAttached, or TransitionUnderWay if it is leaving this
    instance; what `judge` refuses, TooManyAttachments, ZoneMismatch (unless `any_zone`);
    DiskTypeNotSupported, DiskTypeLimitExceeded, SlotsExhausted. `force` skips the checks from
    `judge` on, and replaces an attachment that is detaching or busy.
    """
    disk, instance = store.disks[disk_id], store.instances[instance_id]
    present = store.attachments.get((disk_id, instance_id))
    if present is not None:
        if present.state in (AttachmentState.ATTACHING, AttachmentState.ATTACHED):
            raise AlreadyAttached(present)
        if not force:
            raise TransitionUnderWay(present)
        store.remove_attachment(present)
    if not force:
        _refuse_elsewhere(store, disk, instance, judge)
        if not any_zone:
            check_zone(disk, instance)
        _check_disk_type(store, instance, disk)
        _refuse_past_slots(store, instance, disk)
    return store.add_attachment(disk, instance_id, tags, transition.begin(store.now_seconds))


def adopt(
    store: Store, attachment: Attachment, tags: Mapping[str, str], judge: Judge | None = None
) -> Attachment:
    """Make an attachment that somebody else made the caller's own, by its tags."""
    if judge is not None:
        # What somebody else attached besides was in nobody's way when this one was made.
        others = _others(store, attachment.disk, attachment.instance)
        judge(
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
    """Begin to detach; return the attachment while it is leaving, None when it is gone.

    A disk that is leaving already goes on leaving, unless it is to go `immediately`. Raises
    DiskNotFound, InstanceNotFound, NotAttached; unless forced also BootDiskInUse, and
    TransitionUnderWay for one that is busy.
    """
    present = store.attachments[disk_id, instance_id]
    if present.boot and not force:
        raise BootDiskInUse(disk_id)
    if present.state is AttachmentState.BUSY and not force:
        raise TransitionUnderWay(present)
    if present.state is AttachmentState.DETACHING and not immediately:
        return present
    pending = None if immediately else transition.begin(store.now_seconds)
    if pending is None:
        store.remove_attachment(present)
        return None
    leaving = replace(present, state=AttachmentState.DETACHING, pending=pending)
    store.attachments.put(leaving)
    return leaving


def settle(store: Store) -> None:
    """End the transitions that the clock has ended."""
    for item in store.due():
        finish(store, item)


def finish(store: Store, item: Changing) -> None:
    """End a transition: an attachment is attached, or gone, and a snapshot is ready."""
    if isinstance(item, DiskSnapshot):
        store.change_pending(item, None)
    elif item.state is AttachmentState.DETACHING:
        store.remove_attachment(item)
    else:
        store.attachments.put(replace(item, state=AttachmentState.ATTACHED, pending=None))


def read(store: Store, item: Changing) -> None:
    """Count one read of what changes, which showed it as it was before."""
    if item.pending is None or item.pending.reads_left is None:
        return
    if item.pending.reads_left == 1:
        finish(store, item)
    else:
        store.change_pending(item, replace(item.pending, reads_left=item.pending.reads_left - 1))


def _others(store: Store, disk_id: str, instance_id: str) -> list[Attachment]:
    return [item for item in store.attachments_of(disk_id) if item.instance != instance_id]


def _refuse_elsewhere(store: Store, disk: Disk, instance: Instance, judge: Judge | None) -> None:
    others = _others(store, disk.id, instance.id)
    if judge is not None:
        judge(disk, others)
    # A boot disk belongs to one instance and goes with it. (EC2: a volume with Multi-Attach cannot
    # be a boot volume.)
    allowed = 1 if disk.boot else disk.max_attachments
    if len(others) >= allowed:
        raise TooManyAttachments(disk.id, allowed, [other.instance for other in others])


def check_zone(disk: Disk, instance: Instance) -> None:
    if instance.zone not in disk.zones:
        raise ZoneMismatch(disk.id, ", ".join(disk.zones), instance.id, instance.zone)


def _check_disk_type(store: Store, instance: Instance, disk: Disk) -> None:
    type_ = store.type_of(instance)
    if disk.type is None or not type_.disk_types:
        return
    limit = type_.disk_types.get(disk.type)
    if not limit:
        supported = [name for name, count in type_.disk_types.items() if count]
        raise DiskTypeNotSupported(instance.id, disk.type, ", ".join(supported))
    attached = store.describe(instance.id).attachments_using_slots(type_)
    if sum(store.disks[item.disk].type == disk.type for item in attached) >= limit:
        raise DiskTypeLimitExceeded(instance.id, disk.type, limit)


def _refuse_past_slots(store: Store, instance: Instance, disk: Disk) -> None:
    type_ = store.type_of(instance)
    if type_.slots is None or (disk.boot and not type_.boot_disk_uses_slot):
        return
    users = store.slot_users(instance)
    if users >= type_.slots:
        raise SlotsExhausted(instance.id, type_.slots, users)
