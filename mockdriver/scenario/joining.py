"""Creates the instance for a node that the scenario does not list, from `instance_template`."""

from __future__ import annotations

import logging
import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from hashlib import sha256
from itertools import islice

from mockdriver.cloud import Cloud
from mockdriver.cloud.errors import ChangeNotKept, CloudError, InstanceNotFound
from mockdriver.cloud.store import Store
from mockdriver.faults.pattern import Pattern
from mockdriver.message_text import quoted
from mockdriver.runtime import VirtualRuntime
from mockdriver.scenario import instance_types
from mockdriver.scenario.build import add_instance
from mockdriver.scenario.cloud_model import NODE_PLACEHOLDER, InstanceTemplate, NewInstance
from mockdriver.scenario.locations import usable_zone_in_ids, zone_in_id
from mockdriver.scenario.plans import InstancePlan, plan_instance
from mockdriver.scenario.report import Report
from mockdriver.validation.errors import NOTICE, InvalidInput, unknown_name_error
from mockdriver.validation.field_types import Id
from mockdriver.validation.models import validate

_MAX_PREFIX_BYTES = 100
"""The longest node name that is used in generated disk IDs. A longer name is replaced with its
hash, because disk IDs are limited to 128 bytes."""

_FINAL_NUMBER = re.compile(r"[0-9]+$")
_WILDCARD = re.compile(r"[*?\\]")
_OTHER_SYNTAX = re.compile(r"[\[{(|^$, ]|\\[dw.]|\.\+|(?<![\w*?])\.\*")
"""Signs that a pattern was meant as a regular expression, a `count` template or a list."""

_log = logging.getLogger("mockdriver")


class CannotJoin(ValueError):
    """The cloud cannot create an instance for a node that wants to join."""


class _NothingToAdd(Exception):
    """Another call has just added or removed the node's instance."""


class AutoJoin:
    """Admits the nodes that `instance_template.auto_join` names, at their first calls."""

    def __init__(self, cloud: Cloud, template: InstanceTemplate | None) -> None:
        self._cloud = cloud
        self._template = template
        self._patterns = () if template is None else tuple(map(Pattern, template.auto_join))
        self.is_on = bool(self._patterns)
        texts = ", ".join(quoted(pattern.text) for pattern in self._patterns)
        self.hint = texts and f" (auto_join admits only {texts}, with the wildcards * and ?)"
        """The text to append to a message about an unknown node."""

    def covers(self, node: str) -> bool:
        return any(pattern.matches(node) for pattern in self._patterns)

    def may_join(self, node_or_pattern: str) -> bool:
        """Return whether an ID, or a pattern in a fault or filter, can name a node that joins."""
        if Pattern(node_or_pattern).is_exact:
            return self.covers(node_or_pattern)
        return any(_may_overlap(node_or_pattern, pattern.text) for pattern in self._patterns)

    def admit(self, node: str) -> None:
        """Create the instance of a covered node, unless it exists or was removed.

        Raises InstanceNotFound with the reason if the node cannot join, or ChangeNotKept.
        """

        def is_known(store: Store) -> bool:
            return node in store.instances or node in store.tombstones

        if self._template is None or not self.covers(node) or self._cloud.inspect(is_known):
            return
        try:
            _join(self._cloud, self._template, node, unless=is_known)
        except CannotJoin as error:
            raise InstanceNotFound.with_message(str(error)) from None


def _may_overlap(first: str, second: str) -> bool:
    """Return whether two patterns agree before their first wildcards and after their last ones."""
    parts = _WILDCARD.split(first), _WILDCARD.split(second)
    short_start, long_start = sorted((item[0] for item in parts), key=len)
    short_end, long_end = sorted((item[-1] for item in parts), key=len)
    return long_start.startswith(short_start) and long_end.endswith(short_end)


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
    _join(cloud, template, node, unless=lambda store: node in store.instances)


def _join(
    cloud: Cloud, template: InstanceTemplate, node: str, *, unless: Callable[[Store], bool]
) -> None:
    """Create an instance. `unless` and the limit are checked atomically, because calls can race."""
    failed = f"cannot create instance {quoted(node)} from cloud.instance_template"

    def precondition(store: Store) -> None:
        if unless(store):
            raise _NothingToAdd
        if len(store.instances) >= template.max_instances:
            raise CannotJoin(
                f"{failed}: the cloud has reached max_instances ({template.max_instances})"
            )

    try:
        with suppress(_NothingToAdd):
            _create(cloud, template, node, precondition)
    except ChangeNotKept:
        raise
    except (CloudError, InvalidInput) as error:
        raise CannotJoin(f"{failed}: {error}") from None


def check_template(template: InstanceTemplate, cloud: Cloud, report: Report) -> None:
    """Validate `instance_template` at load time, so that errors appear before a node joins."""
    path, store = ("cloud", "instance_template"), cloud.core.store
    new_type, notice = instance_types.resolve(store, template.type)
    if notice:
        report.warn((*path, "type"), notice, NOTICE)
    if template.type is not None and template.type not in store.instance_types and not new_type:
        report.add((*path, "type"), instance_types.unknown_type_error(store, template.type))
    for index, zone in enumerate(template.zones):
        if store.region.zones_are_fixed and zone not in store.zones:
            report.add((*path, "zones", index), unknown_name_error("zone", zone, cloud.zones()))
    if template.removed and not template.auto_join:
        report.warn((*path, "removed"), "has no effect without auto_join")
    for pattern in filter(_OTHER_SYNTAX.search, template.auto_join):
        advice = 'write a pattern such as "kwok-node-*", or a YAML list of them'
        report.warn(
            (*path, "auto_join"), f"in {quoted(pattern)}, only * and ? are special; {advice}"
        )
    if not report.errors:
        trial = Cloud(VirtualRuntime())
        trial.restore(cloud.snapshot())
        try:
            _create(trial, template, NODE_PLACEHOLDER)
        except (CloudError, InvalidInput) as error:
            report.add(path, str(error))


def _create(
    cloud: Cloud,
    template: InstanceTemplate,
    node: str,
    precondition: Callable[[Store], None] | None = None,
) -> None:
    plan = plan_from_template(cloud, template, node, {})
    resolved = cloud.inspect(lambda store: instance_types.resolve(store, template.type))
    add_instance(cloud, plan, new_type=resolved.type, precondition=precondition)


def plan_from_template(
    cloud: Cloud, template: InstanceTemplate, node: str, overrides: Mapping[str, object]
) -> InstancePlan:
    """Plan a node's instance. `overrides` has fields of NewInstance. Raises InvalidInput."""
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
    # The zone of any other node depends only on its hash, which existing clusters rely on.
    named_zone = _zone_in_name(node, zones) if AutoJoin(cloud, template).covers(node) else None
    zone = _zone_in_path(cloud, template, node) or named_zone or zones[int(digest, 16) % len(zones)]
    model = validate(NewInstance, {**fields, **overrides})
    if "topology" not in overrides:  # Validation would copy the topology for each node.
        model = model.model_copy(update={"topology": template.topology})
    return plan_instance(model, node, zone=zone)


def _zone_in_path(cloud: Cloud, template: InstanceTemplate, node: str) -> str | None:
    """Return the zone of an ID such as `projects/p/zones/ZONE/instances/n`, if it is allowed."""
    zone = zone_in_id(node)
    if zone in (template.zones or [cloud.inspect(lambda store: usable_zone_in_ids(store, [node]))]):
        return zone
    if zone:
        _log.warning("instance_template does not allow the zone in the node ID %s", quoted(node))
    return None


def _zone_in_name(node: str, zones: Sequence[str]) -> str | None:
    """Return the zone that a node's name contains, or else the one that its number selects."""
    named = [zone for zone in zones if re.search(rf"(?<![^\W_]){re.escape(zone)}(?![^\W_])", node)]
    if named:
        return max(named, key=len)
    number = _FINAL_NUMBER.search(node)
    return zones[int(number[0]) % len(zones)] if number else None
