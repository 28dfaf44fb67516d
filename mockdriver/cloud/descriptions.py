"""Results of describe calls: a resource and its related resources at one point in time."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Generic, TypeVar

from mockdriver.cloud.resources import Attachment, Disk, Instance, InstanceType, NetworkInterface

_Item = TypeVar("_Item")


@dataclass(frozen=True, slots=True)
class InstanceDescription:
    """An instance, its interfaces, and its attachments, oldest first."""

    instance: Instance
    network_interfaces: tuple[NetworkInterface, ...]
    attachments: tuple[Attachment, ...]

    def attachments_using_slots(self, type_: InstanceType) -> tuple[Attachment, ...]:
        if type_.boot_disk_uses_slot:
            return self.attachments
        return tuple([item for item in self.attachments if not item.boot])


@dataclass(frozen=True, slots=True)
class DiskDescription:
    """A disk and its attachments, oldest first."""

    disk: Disk
    attachments: tuple[Attachment, ...]

    def attachment_to(self, instance: str) -> Attachment | None:
        return next((item for item in self.attachments if item.instance == instance), None)


@dataclass(frozen=True, slots=True)
class Page(Generic[_Item]):
    """One page of (position, item) pairs in creation order. `more` is true if items remain."""

    items: tuple[tuple[int, _Item], ...]
    more: bool
