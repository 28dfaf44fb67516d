"""The options of `mockdriver serve` that affect how a scenario is loaded."""

from __future__ import annotations

from typing import NamedTuple, TypeVar

from mockdriver.message_text import quoted
from mockdriver.scenario.cloud_model import (
    CloudModel,
    InstanceModel,
    InstanceTemplate,
    InstanceTypeModel,
)
from mockdriver.scenario.provider_model import provider
from mockdriver.validation.errors import InvalidInput, format_path

ATTACH_LIMIT_TYPE = "attach-limit"
"""The instance type that --attach-limit gives to the instances that have none."""

_Node = TypeVar("_Node", InstanceModel, InstanceTemplate)


class Flags(NamedTuple):
    """`capabilities` holds the values of --capability, such as `("plugin.ONLINE", False)`."""

    attach_limit: int | None = None
    capabilities: tuple[tuple[str, bool], ...] = ()


NO_FLAGS = Flags()


def with_attach_limit(cloud: CloudModel, limit: int) -> CloudModel:
    """Give each node slots for `limit` volumes and for its first network interface.

    Raises InvalidInput if the scenario or its provider sets a limit too.
    """
    profile = provider(cloud.provider)
    slots = InstanceTypeModel(
        slots=limit + 1,
        network_interfaces_share_slots=True,
        boot_disk_uses_slot=False,
        gpus=0,
        local_disks=0,
    ).model_dump(exclude_unset=True)
    types = {ATTACH_LIMIT_TYPE: InstanceTypeModel()} | cloud.instance_types
    template = cloud.instance_template
    used = [node.type for node in (*cloud.instances, template) if node and node.type]
    for name in (*used, *cloud.instance_types):
        own_limit = profile.instance_type(name, types.get(name)).slots
        is_real = name not in types and profile.name_parts(name) is not None
        is_from_export = ATTACH_LIMIT_TYPE in cloud.instance_types and own_limit == limit + 1
        if is_real or (own_limit is not None and not is_from_export):
            raise InvalidInput(
                (),
                f"instance type {quoted(name)} has its own limit; remove --attach-limit and set "
                + format_path(("cloud", "instance_types", name, "slots")),
            )
    return cloud.model_copy(
        update={
            "instance_types": {name: item.model_copy(update=slots) for name, item in types.items()},
            "instances": tuple(map(_with_type, cloud.instances)),
            "instance_template": template and _with_type(template),
        }
    )


def _with_type(node: _Node) -> _Node:
    return node.model_copy(update={"type": node.type or ATTACH_LIMIT_TYPE})
