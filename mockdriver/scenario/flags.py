"""The options of `mockdriver serve` that affect how a scenario is loaded."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple, TypeVar

from mockdriver.cloud import Instance, InstanceType, slots
from mockdriver.cloud.store import Store
from mockdriver.message_text import plural, quoted
from mockdriver.scenario.cloud_model import (
    CloudModel,
    InstanceModel,
    InstanceTemplate,
    InstanceTypeModel,
)
from mockdriver.scenario.codec import record
from mockdriver.scenario.provider_model import provider
from mockdriver.validation.errors import NOTICE, InvalidInput, Message, format_path

ATTACH_LIMIT_TYPE = "attach-limit"
"""The instance type that --attach-limit gives to the instances that have none."""

_SLOT_RULES = {
    "network_interfaces_share_slots": True,
    "boot_disk_uses_slot": False,
}

_Node = TypeVar("_Node", InstanceModel, InstanceTemplate)


class Flags(NamedTuple):
    """`capabilities` holds the values of --capability, such as `("plugin.ONLINE", False)`."""

    attach_limit: int | None = None
    capabilities: tuple[tuple[str, bool], ...] = ()


NO_FLAGS = Flags()


def with_attach_limit(cloud: CloudModel, limit: int) -> CloudModel:
    """Give each node room for `limit` volumes.

    Raises InvalidInput if the scenario or its provider sets another limit. An export of a server
    with this option keeps its limits instead, and gets notices.
    """
    profile = provider(cloud.provider)
    declared = {ATTACH_LIMIT_TYPE: InstanceTypeModel()} | cloud.instance_types
    types = {name: limited_type(item, limit) for name, item in declared.items()}
    template = cloud.instance_template
    used = [node.type for node in (*cloud.instances, template) if node and node.type]
    for name in (*used, *cloud.instance_types):
        own = record(InstanceType, profile.instance_type(name, declared.get(name)), name=name)
        is_real = name not in types and profile.name_parts(name) is not None
        is_export = ATTACH_LIMIT_TYPE in cloud.instance_types
        if not is_export and (is_real or _room(own) not in (None, limit)):
            raise InvalidInput(
                (),
                f"instance type {quoted(name)} has its own limit; remove --attach-limit and set "
                + format_path(("cloud", "instance_types", name, "slots")),
            )
    return cloud.model_copy(
        update={
            "instance_types": types,
            "instances": tuple(map(_with_type, cloud.instances)),
            "instance_template": template and _with_type(template),
        }
    )


def limited_type(declared: InstanceTypeModel, limit: int | None) -> InstanceTypeModel:
    """Give a type without `slots` enough of them for `limit` volumes and its other devices."""
    if limit is None or declared.slots is not None:
        return declared
    values = _SLOT_RULES | declared.model_dump(exclude_unset=True)
    if values["network_interfaces_share_slots"]:
        values.setdefault("first_interface_uses_slot", False)
    model = declared.model_copy(update=values)
    type_ = record(InstanceType, model, name="")
    devices = slots.slot_users(type_, disks=1, boot_disks=1, network_interfaces=1)
    return model.model_copy(update={"slots": limit + devices})


def limit_notices(resource: object, store: Store, limit: int | None) -> Iterator[Message]:
    """Point out an instance or an instance type that has another limit than --attach-limit."""
    if limit is None:
        return
    if isinstance(resource, Instance):
        boot_disks = sum(item.boot for item in store.attachments_on(resource.id))
        interfaces = store.interfaces_on.size(resource.id)
        type_ = store.type_of(resource)
        key = "network_interfaces" if _room(type_, boot_disks) == limit else "type"
        room = _room(type_, boot_disks, interfaces)
    elif isinstance(resource, InstanceTemplate):
        type_ = store.instance_types.get(resource.type or "") or slots.UNTYPED
        key, room = "network_interfaces", _room(type_, interfaces=resource.network_interfaces)
    elif isinstance(resource, InstanceType):
        gets_boot_disk = bool(store.region.id_formats.boot_disk)
        key, room = "slots", _room(resource, boot_disks=int(gets_boot_disk))
    else:
        return
    if room != limit:
        actual = "any number of volumes" if room is None else plural(max(0, room), "volume")
        yield Message(key, f"leaves room for {actual}, but --attach-limit is {limit}", NOTICE)


def _room(type_: InstanceType, boot_disks: int = 1, interfaces: int = 1) -> int | None:
    """Return how many volumes fit beside an instance's other devices."""
    if type_.slots is None:
        return None
    return type_.slots - slots.slot_users(
        type_, disks=boot_disks, boot_disks=boot_disks, network_interfaces=interfaces
    )


def _with_type(node: _Node) -> _Node:
    return node.model_copy(update={"type": node.type or ATTACH_LIMIT_TYPE})
