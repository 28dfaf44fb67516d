"""The format of a provider file, and how a scenario inherits from it."""

from __future__ import annotations

import re
from functools import cache
from typing import Annotated, TypeVar

from pydantic import Field

from mockdriver.cloud import DEFAULT_REGION
from mockdriver.cloud.ids import GENERIC_IDS, IdFormats
from mockdriver.faults.targets import ERROR_NAMES, rpcs
from mockdriver.scenario.capability_names import NAMES
from mockdriver.scenario.cloud_model import (
    MAX_SLOTS,
    ApiName,
    CloudModel,
    CloudSettingsModel,
    DiskTypeModel,
    InstanceTypeModel,
    QuotaModel,
    Slots,
)
from mockdriver.scenario.document.reader import read_document
from mockdriver.scenario.driver_model import DriverModel, IdSizeLimit, TopologyKeysModel
from mockdriver.scenario.instance_rules import InstanceRule
from mockdriver.scenario.parameter_rules import KeyRules, ParameterRules
from mockdriver.scenario.providers import FILES
from mockdriver.validation.field_types import MAX_CSI_BYTES, OneOf, StatusCode
from mockdriver.validation.models import Model, validate

_Model = TypeVar("_Model", bound=Model)
_ErrorName = Annotated[str, OneOf("cloud error", ERROR_NAMES)]
_RpcName = Annotated[str, OneOf("RPC", rpcs())]

_KEP_CAPABILITIES = ("GET_NODE_INFO", "NODE_INFO_FROM_CONTROLLER")


class CloudDefaults(CloudSettingsModel):
    """The keys of a scenario's `cloud` section that a provider can set.

    Validating all of CloudModel here would build its schema a second time at startup.
    """

    region: str = DEFAULT_REGION
    instance_types: dict[str, InstanceTypeModel] = Field(default_factory=dict)
    disk_types: dict[str, DiskTypeModel] = Field(default_factory=dict)


class Provider(Model):
    """The defaults that imitate one cloud provider and its CSI driver."""

    source: str
    """Where the figures come from."""
    date: str
    """When the source was read."""
    topology_keys: TopologyKeysModel | None = None
    """The default of `driver.topology_keys`."""
    zones: tuple[str, ...] = ()
    """The default zones. `{region}` expands to the region's name."""
    zones_by_region: dict[str, tuple[str, ...]] = Field(default_factory=dict)
    """Exceptions to `zones`."""
    zone_suffixes: str | None = None
    """A regular expression for what follows the region's name in a well-formed zone."""
    region_names: str | None = None
    """A regular expression for the name of a well-formed region."""
    id_formats: IdFormats = GENERIC_IDS
    max_volume_id_bytes: IdSizeLimit = MAX_CSI_BYTES
    """The default of `driver.max_volume_id_bytes`."""
    capabilities: dict[str, tuple[str, ...]] = Field(default_factory=dict)
    """The real driver's capabilities, by service, for `driver.provider_capabilities`."""
    parameters: ParameterRules = Field(default_factory=ParameterRules.model_construct)
    snapshot_parameters: KeyRules | None = None
    """The rules for the parameters of a VolumeSnapshotClass."""
    clones_ignore_topology: bool = False
    """Whether a clone goes to its source's zone even if the request excludes that zone."""
    read_only_many_file_systems: bool = False
    """Whether `driver.reject_multi_node_file_systems` still allows MULTI_NODE_READER_ONLY."""
    slot_rules: InstanceTypeModel = Field(default_factory=InstanceTypeModel.model_construct)
    """Defaults for every instance type, including those that a scenario adds."""
    instance_names: str | None = None
    """A regular expression for well-formed instance types, with the groups `family`, `variant` and
    a numeric `size`."""
    instance_rules: tuple[InstanceRule, ...] = ()
    """The limits of well-formed instance types. The first matching rule applies."""
    slots_by_name: dict[str, Slots] = Field(default_factory=dict)
    """Exceptions to the limits that `instance_rules` give, by lowercase name."""
    default_slots: Slots | None = None
    """The real driver's limit for an instance type that it does not know."""
    cloud: CloudDefaults = Field(default_factory=CloudDefaults.model_construct)
    """Defaults for a scenario's `cloud` section, including the catalog of types."""
    rate_limits: dict[ApiName, QuotaModel] = Field(default_factory=dict)
    """The defaults of `cloud.api` if `cloud.provider_rate_limits` is set."""
    error_codes: dict[_ErrorName, StatusCode] = Field(default_factory=dict)
    """Where the real driver deviates from the CSI spec; used by `driver.error_mapping`."""
    rpc_error_codes: dict[_RpcName, dict[_ErrorName, StatusCode]] = Field(default_factory=dict)
    """Deviations in single RPCs, which take precedence over `error_codes`."""

    def complete_driver(self, driver: DriverModel) -> DriverModel:
        """Fill in everything that a scenario's `driver` section leaves to the provider."""
        update: dict[str, object] = {}
        if "max_volume_id_bytes" not in driver.model_fields_set:
            update["max_volume_id_bytes"] = self.max_volume_id_bytes
        if driver.provider_capabilities and self.capabilities:
            switches = {
                service: self._switches(service) | getattr(driver.capabilities, service)
                for service in NAMES
            }
            update["capabilities"] = driver.capabilities.model_copy(update=switches)
        return driver.model_copy(update=update)

    def _switches(self, service: str) -> dict[str, bool]:
        enabled = (*self.capabilities.get(service, ()), *_KEP_CAPABILITIES)
        return {name: name in enabled for name in NAMES[service]}

    def is_further_zone(self, zone: str, region: str) -> bool:
        """Return whether `zone` is a well-formed zone of `region` other than the default zones."""
        if self.zone_suffixes is None or not zone.startswith(region):
            return False
        is_default = any(zone == item.format(region=region) for item in self.zones)
        suffix = zone.removeprefix(region)
        return not is_default and bool(re.fullmatch(self.zone_suffixes, suffix, re.ASCII))

    def region_of(self, zone: str) -> str | None:
        """Return the region of a well-formed zone, such as `eu-west-2` for `eu-west-2a`."""
        if self.region_names is None:
            return None
        match = re.fullmatch(f"({self.region_names})(?:{self.zone_suffixes})", zone, re.ASCII)
        return match[1] if match else None

    def is_in_other_region(self, zone: str, region: str) -> bool:
        """Return whether a name ends like one of the provider's zones, but not of `region`."""
        ending = self.zone_suffixes and re.search(f"(?<=..)(?:{self.zone_suffixes})$", zone)
        return bool(ending) and not re.fullmatch(
            f"{re.escape(region)}(?:{self.zone_suffixes})", zone
        )

    def name_parts(self, name: str) -> dict[str, str] | None:
        """Split the name of an instance type, or return None if it is not well formed."""
        match = self.instance_names and re.fullmatch(self.instance_names, name, re.ASCII)
        return match.groupdict("") if match else None

    def type_by_rule(self, name: str) -> InstanceTypeModel | None:
        parts = self.name_parts(name)
        rule = parts and next((rule for rule in self.instance_rules if rule.matches(parts)), None)
        if rule and name.lower() in self.slots_by_name:
            rule = rule.model_copy(update={"slots": self.slots_by_name[name.lower()]})
        return rule.instance_type(int(parts["size"] or 1)) if parts and rule else None

    def instance_type(
        self, name: str, overrides: InstanceTypeModel | None = None
    ) -> InstanceTypeModel:
        """Return the provider's instance type with a scenario's `overrides` applied.

        `instance_rules` derive the limits from the name in two cases: the provider file lists the
        type without `slots`, or neither the provider file nor the scenario defines the type.
        """
        base = self.cloud.instance_types.get(name)
        uses_rules = overrides is None if base is None else "slots" not in base.model_fields_set
        by_rule = self.type_by_rule(name) if uses_rules else None
        if by_rule is not None and overrides is not None and "slots" in overrides.model_fields_set:
            by_rule = by_rule.model_copy(
                update={"disk_types": self.disk_limits(name, overrides.slots)}
            )
        return _merged(self.slot_rules, by_rule, base, overrides)

    def disk_limits(self, name: str, slots: int | None) -> dict[str, int]:
        """Return the `disk_types` of a real instance type that is given another number of slots.

        A disk type that may use all of the real slots may use the additional ones too.
        """
        real = self.type_by_rule(name) or InstanceTypeModel()
        available = MAX_SLOTS if slots is None else slots
        return {
            disk_type: max(limit, available) if limit == real.slots else limit
            for disk_type, limit in real.disk_types.items()
        }

    def disk_type(self, name: str, overrides: DiskTypeModel | None = None) -> DiskTypeModel:
        return _merged(DiskTypeModel(), self.cloud.disk_types.get(name), overrides)

    def complete(self, overrides: CloudModel, default_zone: str = "") -> CloudModel:
        """Fill in everything that a scenario's `cloud` section leaves to the provider."""
        cloud = _merged(CloudModel.model_construct(), self.cloud, overrides)
        limits = self.rate_limits if cloud.provider_rate_limits else {}
        update: dict[str, object] = {
            "instance_types": {
                name: self.instance_type(name, overrides.instance_types.get(name))
                for name in self.cloud.instance_types | overrides.instance_types
            },
            "disk_types": {
                name: self.disk_type(name, overrides.disk_types.get(name))
                for name in self.cloud.disk_types | overrides.disk_types
            },
            "api": {
                name: _merged(QuotaModel(), limits.get(name), overrides.api.get(name))
                for name in limits | overrides.api
            },
        }
        if not cloud.zones:
            update["zones"] = tuple(zone.format(region=cloud.region) for zone in self.zones)
            real = self.zones_by_region.get(cloud.region, ())
            if default_zone in real and not cloud.zones_are_fixed:
                update["zones"] = real
            update["zones_are_fixed"] = bool(cloud.zones_are_fixed)
        return cloud.model_copy(update=update)


@cache
def provider(name: str) -> Provider:
    """Load a provider. A name that has no provider file, such as `generic`, gives an empty one."""
    if name not in FILES:
        return Provider.model_construct(source="", date="")
    path = FILES[name]
    return validate(
        Provider, read_document(path.read_text(encoding="utf-8"), path.name).data, path.name
    )


def _merged(base: _Model, *layers: Model | None) -> _Model:
    """Apply the explicitly set fields of each layer, in order."""
    for layer in filter(None, layers):
        base = base.model_copy(update={key: getattr(layer, key) for key in layer.model_fields_set})
    return base
