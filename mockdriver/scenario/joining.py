"""Creates the instance for a node that the scenario does not list, from `instance_template`."""

from __future__ import annotations

from hashlib import sha256
from itertools import islice

from mockdriver.cloud import Cloud
from mockdriver.cloud.errors import ChangeNotKept, CloudError
from mockdriver.message_text import quoted
from mockdriver.runtime import VirtualRuntime
from mockdriver.scenario import instance_types
from mockdriver.scenario.build import add_instance
from mockdriver.scenario.cloud_model import NODE_PLACEHOLDER, InstanceTemplate, NewInstance
from mockdriver.scenario.plans import plan_instance
from mockdriver.scenario.report import Report
from mockdriver.validation.errors import InvalidInput, unknown_name_error
from mockdriver.validation.field_types import Id
from mockdriver.validation.models import validate

_MAX_PREFIX_BYTES = 100
"""The longest node name that is used in generated disk IDs. A longer name is replaced with its
hash, because disk IDs are limited to 128 bytes."""


class CannotJoin(ValueError):
    """The cloud cannot create an instance for a node that wants to join."""


def ensure_instance(cloud: Cloud, template: InstanceTemplate | None, node: str) -> None:
    """Create the node's instance unless it exists. Raises CannotJoin or ChangeNotKept."""
    if cloud.inspect(lambda store: node in store.instances):
        return
    if template is None:
        known = cloud.inspect(lambda store: [item.id for item in islice(store.instances, 20)])
        raise CannotJoin(
            f"the scenario has no instance {quoted(node)} and no cloud.instance_template; its "
            f"instances are: {', '.join(known) or 'none'}"
        )
    failed = f"cannot create instance {quoted(node)} from cloud.instance_template"
    if cloud.inspect(lambda store: len(store.instances)) >= template.max_instances:
        raise CannotJoin(
            f"{failed}: the cloud has reached max_instances ({template.max_instances})"
        )
    try:
        _create(cloud, template, node)
    except ChangeNotKept:
        raise
    except (CloudError, InvalidInput) as error:
        raise CannotJoin(f"{failed}: {error}") from None


def check_template(template: InstanceTemplate, cloud: Cloud, report: Report) -> None:
    """Validate `instance_template` at load time, so that errors appear before a node joins."""
    path, store = ("cloud", "instance_template"), cloud.core.store
    new_type, warning = instance_types.resolve(store, template.type)
    if warning:
        report.warn((*path, "type"), warning)
    if template.type is not None and template.type not in store.instance_types and not new_type:
        report.add((*path, "type"), instance_types.unknown_type_error(store, template.type))
    for index, zone in enumerate(template.zones):
        if store.region.zones_are_fixed and zone not in store.zones:
            report.add((*path, "zones", index), unknown_name_error("zone", zone, cloud.zones()))
    if not report.errors:
        trial = Cloud(VirtualRuntime())
        trial.restore(cloud.snapshot())
        try:
            _create(trial, template, NODE_PLACEHOLDER)
        except (CloudError, InvalidInput) as error:
            report.add(path, str(error))


def _create(cloud: Cloud, template: InstanceTemplate, node: str) -> None:
    name = validate(Id, node, "node").encode()
    digest = sha256(name).hexdigest()
    prefix = node if len(name) <= _MAX_PREFIX_BYTES else digest
    zones = template.zones or (cloud.inspect(lambda store: store.region.default_zone),)
    fields: dict[str, object] = {
        "type": template.type,
        "network_interfaces": template.network_interfaces,
        "attached": [f"{prefix}-attached-{n + 1}" for n in range(template.attached)],
    }
    boot_disk = template.boot_disk
    if boot_disk is True and cloud.settings.id_formats.boot_disk is None:
        boot_disk = f"{NODE_PLACEHOLDER}-boot"
    if isinstance(boot_disk, str):
        boot_disk = boot_disk.replace(NODE_PLACEHOLDER, prefix)
    if boot_disk is not None:
        fields["boot_disk"] = boot_disk
    zone = zones[int(digest, 16) % len(zones)]
    # Validation would copy the topology for each node.
    model = validate(NewInstance, fields).model_copy(update={"topology": template.topology})
    plan = plan_instance(model, node, zone=zone)
    resolved = cloud.inspect(lambda store: instance_types.resolve(store, template.type))
    add_instance(cloud, plan, new_type=resolved.type)
