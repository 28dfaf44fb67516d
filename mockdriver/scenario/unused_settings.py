"""Finds the valid settings of a scenario that have no effect, or not the expected one."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby

from mockdriver.cloud import Disk, DiskType, Instance, InstanceType
from mockdriver.cloud.resources import GENERIC_PROVIDER
from mockdriver.cloud.store import Store
from mockdriver.message_text import quoted
from mockdriver.scenario import instance_types
from mockdriver.scenario.cloud_model import CloudModel, DiskModel, InstanceModel
from mockdriver.scenario.driver_model import DriverModel, reason_problems
from mockdriver.scenario.flags import Flags
from mockdriver.scenario.locations import zone_in_id
from mockdriver.scenario.model import LoadedScenario, ScenarioModel
from mockdriver.scenario.plans import NUMBER_PLACEHOLDER, CloudPlan, InstancePlan
from mockdriver.scenario.provider_model import provider
from mockdriver.scenario.report import Report
from mockdriver.scenario.resource_warnings import Messages, ResourceWarnings, placeholders
from mockdriver.validation.errors import NOTICE, WARNING, Message, Path
from mockdriver.validation.models import Model

_PROVIDER = "cloud.provider"
_TOPOLOGY = ("plugin.VOLUME_ACCESSIBILITY_CONSTRAINTS",)

_SECTIONS = {
    InstanceType: "cloud.instance_types",
    DiskType: "cloud.disk_types",
    Instance: "cloud.instances",
    Disk: "cloud.disks",
}

_REQUIREMENTS = {
    "driver.provider_capabilities": (_PROVIDER,),
    "driver.topology_keys": _TOPOLOGY,
    "driver.node_info_reply": ("node.NODE_INFO_FROM_CONTROLLER",),
    "driver.mutable_parameters": ("controller.MODIFY_VOLUME", "driver.reject_unknown_parameters"),
    "driver.attach_on_stage": ("node.STAGE_UNSTAGE_VOLUME",),
    "driver.batch_lookups": ("controller.GET_NODE_INFO",),
    "driver.report_published_volumes": ("controller.GET_NODE_INFO",),
    "cloud.provider_rate_limits": (_PROVIDER,),
    "cloud.clones_stay_in_zone": ("controller.CLONE_VOLUME",),
    "cloud.stuck_attach_timeout": ("controller.PUBLISH_UNPUBLISH_VOLUME", "driver.attach_on_stage"),
    "cloud.instance_types.*.topology": _TOPOLOGY,
    "cloud.disk_types.*.topology": _TOPOLOGY,
    "cloud.instance_template.topology": _TOPOLOGY,
    "cloud.instances.*.topology": _TOPOLOGY,
    "cloud.instances.*.health": ("node.GET_STORAGE_HEALTH", "node.GET_VOLUME_HEALTH"),
    "cloud.disks.*.health": (
        "controller.GET_VOLUME_HEALTH",
        "controller.LIST_VOLUME_HEALTH",
        "node.GET_VOLUME_HEALTH",
    ),
}
"""Each of these settings has an effect only with one of the listed settings or capabilities."""

_CAPABILITY_REQUIREMENTS = {
    "controller.LIST_VOLUMES_PUBLISHED_NODES": ("controller.LIST_VOLUMES", "controller.GET_VOLUME"),
    "group_controller.CREATE_DELETE_GET_VOLUME_GROUP_SNAPSHOT": (
        "plugin.GROUP_CONTROLLER_SERVICE",
    ),
    "plugin.GROUP_CONTROLLER_SERVICE": (
        "group_controller.CREATE_DELETE_GET_VOLUME_GROUP_SNAPSHOT",
    ),
}
"""The same for a capability that is added to those of a provider's real driver."""


def check_settings(
    report: Report, model: ScenarioModel, plan: CloudPlan, store: Store, flags: Flags
) -> None:
    """Add a warning or a notice for each such setting."""
    for setting, text in unusable_settings(model.driver, store, flags).items():
        for path in _paths_of_changed(model, *setting.split(".")):
            report.warn(path, text)
    _check_added_capabilities(report, model, flags)
    _check_driver_values(report, model.driver)
    for path, messages in _resources(model, plan, store, flags):
        report.add_messages(("cloud", *path), messages)


def resource_messages(resource: object, store: Store, loaded: LoadedScenario) -> Messages:
    """Check a record that the control API has added or changed, as if a scenario declared it."""
    yield from ResourceWarnings(store, loaded.driver, loaded.flags).of(resource)
    for setting, text in unusable_settings(loaded.driver, store, loaded.flags).items():
        section, _, key = setting.partition(".*.")
        if section == _SECTIONS.get(type(resource)) and getattr(resource, key):
            yield Message(key, text, WARNING)
    for text in reason_problems(getattr(resource, "health", ())):
        yield Message("health", text, NOTICE)


def _switches(driver: DriverModel) -> dict[str, bool]:
    return {f"{service}.{name}": is_on for service, name, is_on in driver.capabilities.switches()}


def unusable_settings(driver: DriverModel, store: Store, flags: Flags) -> dict[str, str]:
    """Return a warning for each setting whose requirement is not met, by the setting's path."""
    # A flag that turns a capability off overrides the scenario on purpose, so it causes no warning.
    available = _switches(driver) | {name: True for name, is_on in flags.capabilities if is_on}
    available[_PROVIDER] = store.region.provider != GENERIC_PROVIDER
    available["driver.attach_on_stage"] = driver.attach_on_stage
    available["driver.reject_unknown_parameters"] = driver.reject_unknown_parameters
    return {
        setting: f"has no effect without {required[0]}"
        for setting, required in _REQUIREMENTS.items()
        if not any(available.get(name, True) for name in required)
    }


def _paths_of_changed(value: object, key: str, *rest: str) -> Iterator[Path]:
    """Yield each place where a setting differs from its default. The key `*` selects all items."""
    children: dict[str | int, object] = {}
    if isinstance(value, Model):
        for name, field in type(value).model_fields.items():
            if key in (name, field.alias) and getattr(value, name) not in (field.default, {}):
                children[key] = getattr(value, name)
    elif isinstance(value, dict | tuple):
        children.update(value if isinstance(value, dict) else enumerate(value))
    for step, child in children.items():
        for path in _paths_of_changed(child, *rest) if rest else [()]:
            yield step, *path


def _check_added_capabilities(report: Report, model: ScenarioModel, flags: Flags) -> None:
    plain = DriverModel(provider_capabilities=model.driver.provider_capabilities)
    inherited = {"plugin.OFFLINE": False} | _switches(
        provider(model.cloud.provider).complete_driver(plain)
    )
    switches = _switches(model.driver) | dict(flags.capabilities)
    for name, is_on in switches.items():
        if not is_on or inherited.get(name, True):
            continue
        path = ("driver", "capabilities", *name.split("."))
        required = _CAPABILITY_REQUIREMENTS.get(name)
        if required and not any(map(switches.get, required)):
            report.warn(path, f"has no effect without {required[0]}")
        if name == "plugin.OFFLINE" and switches.get("plugin.ONLINE", True):
            report.warn(
                path, "volumes still expand while they are in use, unless ONLINE is off", NOTICE
            )


def _check_driver_values(report: Report, driver: DriverModel) -> None:
    for index, option in enumerate(driver.ignored_mount_options):
        if (names := _mount_option_names(option)) != [option]:
            text = f"{quoted(option)} is not the name of a mount option, so nothing is ignored"
            hint = f"; write [{', '.join(map(quoted, names))}]" if names else ""
            report.warn(("driver", "ignored_mount_options", index), text + hint)
    if driver.topology_keys is not None:
        values = driver.topology_keys.node_segments.values()
        report.add_messages(("driver", "topology_keys"), placeholders("node_segments", values))


def _mount_option_names(text: str) -> list[str]:
    """Return the names in text such as `-o tls,port=1`. Patterns such as `x-*` are not names."""
    names = (word.partition("=")[0] for word in text.replace(",", " ").split())
    return [name for name in names if name not in ("", "-o") and not {*name} & {*'*?"'}]


def _resources(
    model: ScenarioModel, plan: CloudPlan, store: Store, flags: Flags
) -> Iterator[tuple[Path, Messages]]:
    """Yield the path below `cloud` of each resource that the file declares, with its messages."""
    cloud, check = model.cloud, ResourceWarnings(store, model.driver, flags)
    yield (), check.of(store.region)
    yield (), check.zones("zones", cloud.zones)
    yield ("instance_template",), check.of(cloud.instance_template)
    for name, declared in cloud.instance_types.items():
        yield ("instance_types", name), check.of(store.instance_types[name])
        messages = instance_types.definition_warnings(
            store,
            name,
            declared,
            is_for_later=name == getattr(cloud.instance_template, "type", None),
        )
        yield ("instance_types", name), messages
    for name in cloud.disk_types:
        yield ("disk_types", name), check.of(store.disk_types[name])
    for index, group in groupby(plan.instances, key=lambda item: item.source):
        # The instances of a count differ only in their numbers and zones, so check one per zone.
        for item in {item.instance.zone: item for item in group}.values():
            yield ("instances", index), check.of(item.instance)
            yield ("instances", index), _placeholders_in_ids(item)
        yield ("instances", index), _unreached_zones(cloud.instances[index], store)
    for index, disk in enumerate(cloud.disks):
        yield ("disks", index), check.of(store.disks[disk.id])
        yield ("disks", index), placeholders("id", [disk.id])
        yield ("disks", index), surprising_defaults(disk, store)
    for index, snapshot in enumerate(cloud.snapshots):
        yield ("snapshots", index), check.of(store.snapshots[snapshot.id])


def _placeholders_in_ids(plan: InstancePlan) -> Messages:
    if NUMBER_PLACEHOLDER in plan.instance.id:
        yield Message(
            "id", f"{NUMBER_PLACEHOLDER} is replaced only if the instance has a count", WARNING
        )
    else:
        yield from placeholders("", (plan.instance.id, *plan.network_interfaces, *plan.disk_ids()))


def _unreached_zones(instance: InstanceModel, store: Store) -> Messages:
    for zone in instance.zones[instance.count :]:
        if zone not in store.zones:
            text = f"count is too low to reach {quoted(zone)}, so the cloud lacks that zone"
            yield Message("zones", text, NOTICE)


def surprising_defaults(disk: DiskModel, store: Store) -> Messages:
    """Check the keys that a listed or added disk omits."""
    zones = store.disks[disk.id].zones
    is_default = disk.zone is None and zone_in_id(disk.id) != zones[0]
    if is_default and store.instances and not any(map(store.instances_in, zones)):
        text = f"the disk is in {quoted(zones[0])} by default, where there is no instance"
        yield Message("zone", text, NOTICE)
    default = store.region.default_disk_type
    is_chosen = default not in (None, provider(store.region.provider).cloud.default_disk_type)
    if is_chosen and "type" not in disk.model_fields_set:
        text = "default_disk_type does not apply to a listed or added disk"
        yield Message("type", f"{text}; set a type, or write null", NOTICE)


def check_untyped_instances(report: Report, cloud: CloudModel) -> None:
    """Point out the instances that omit `type` in a file that defines instance types."""
    nodes: dict[Path, Model | None] = {
        ("instances", n): item for n, item in enumerate(cloud.instances)
    }
    nodes["instance_template",] = cloud.instance_template
    for path, node in nodes.items():
        if cloud.instance_types and node is not None and "type" not in node.model_fields_set:
            text = "has no type, and so no volume limit; set a type, or write `type: null`"
            report.warn(("cloud", *path), text, NOTICE)
