"""Checks the keys and values of volume parameters against a provider's rules.

"The real driver" is the CSI driver of the cloud provider that the scenario imitates.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from fnmatch import fnmatchcase

from csi_spec import csi_pb2
from mockdriver.cloud import Disk, DiskSnapshot, Region
from mockdriver.cloud.resources import GENERIC_PROVIDER
from mockdriver.deprecated import warn
from mockdriver.driver import access
from mockdriver.driver.new_volumes import KUBERNETES_PREFIX, MAX_ATTACHMENTS, lowercase_keys
from mockdriver.driver.topology import TopologyKeys
from mockdriver.message_text import single_quoted
from mockdriver.request_errors import InvalidField
from mockdriver.scenario.driver_model import DEFAULT_MUTABLE_PARAMETERS
from mockdriver.scenario.parameter_rules import KeyRules, Rejection, ValueFormat, ValueRule
from mockdriver.scenario.provider_model import provider

_VALUE_FORMATS = {
    "integer": ValueFormat.model_construct(
        pattern=r"\+?[0-9]{1,9}", expected="an integer from 0 to 999999999"
    ),
    "quantity": ValueFormat.model_construct(
        pattern=r"\+?([0-9]+\.?[0-9]*|\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][-+]?[0-9]+)?",
        expected="a quantity such as 3000 or 150Mi",
    ),
    "boolean": ValueFormat.model_construct(
        pattern="[01tTfF]|[tT]rue|TRUE|[fF]alse|FALSE", expected="true or false"
    ),
    "tag": ValueFormat.model_construct(
        pattern="(?s)[^=]+=.*", expected="a tag in the form key=value"
    ),
}
"""The format of each kind of value that has one."""


class RealDriverError(InvalidField):
    """An invalid field that the real driver reports with another code than INVALID_ARGUMENT."""

    def __init__(self, field: str, problem: str, code: str) -> None:
        super().__init__(field, problem)
        self.code = code


def invalid_field(field: str, problem: str, code: str | None) -> InvalidField:
    return InvalidField(field, problem) if code is None else RealDriverError(field, problem, code)


def without_misspelled_keys(rules: KeyRules, parameters: Mapping[str, str]) -> dict[str, str]:
    """Drop the keys that the real driver would read only in another letter case."""
    return {
        key: value
        for key, value in parameters.items()
        if _find(key, rules.exact_keys, ignore_case=False)
        or not _find(key, rules.exact_keys, ignore_case=True)
    }


def check_known(
    region: Region, parameters: Mapping[str, str], mutable: Sequence[str] | None
) -> None:
    """Raise InvalidField for a key or value that neither the real driver nor the scenario knows."""
    rules = provider(region.provider).parameters
    own = [region.disk_type_parameter, *region.regional_parameters, MAX_ATTACHMENTS]
    if mutable is None and region.provider == GENERIC_PROVIDER:
        mutable = DEFAULT_MUTABLE_PARAMETERS
    supported = list(dict.fromkeys(key.lower() for key in (*own, *rules.known, *(mutable or ()))))
    _check_keys(parameters, supported, rules.exact_keys)
    _check_values(region, "parameters", without_misspelled_keys(rules, parameters))


def check_snapshot(rules: KeyRules, parameters: Mapping[str, str], *, real_codes: bool) -> None:
    """Raise InvalidField for a snapshot parameter that the real driver rejects."""
    code = rules.unknown_key_code if real_codes else None
    _check_keys(parameters, rules.known, rules.exact_keys, code)
    for key, value in sorted(without_misspelled_keys(rules, parameters).items()):
        if match := _find(key, rules.values, ignore_case=True):
            _check_value(f"parameters[{key}]", value, rules.values[match])
    for rejection in rules.rejected_combinations:
        if _rejects(rejection, lowercase_keys(parameters)):
            raise InvalidField("parameters", rejection.reason)


def _check_keys(
    keys: Iterable[str], any_case: Sequence[str], exact: Sequence[str], code: str | None = None
) -> None:
    for key in sorted(keys):
        is_known = _find(key, any_case, ignore_case=True) or _find(key, exact, ignore_case=False)
        if not is_known and not key.startswith(KUBERNETES_PREFIX):
            raise _unknown_key("parameters", key, (*any_case, *exact), code)


def _check_values(region: Region, field: str, values: Mapping[str, str]) -> None:
    rules = provider(region.provider).parameters.values
    own = lowercase_keys(region.regional_parameters)
    for key, value in sorted(values.items()):
        if (match := _find(key, rules, ignore_case=True)) and own.get(key.lower()) != value:
            _check_value(f"{field}[{key}]", value, rules[match])


def check_mutable(
    region: Region, values: Mapping[str, str], listed: Sequence[str] | None, *, strict: bool
) -> None:
    """Raise InvalidField for an unsupported key, or for a value that the real driver rejects.

    If `listed` is given, it is the list of supported keys. Otherwise, the provider's mutable keys
    and DEFAULT_MUTABLE_PARAMETERS are supported. `strict` excludes those defaults if the provider
    defines any mutable keys, and also applies the provider's `values`.
    """
    rules = provider(region.provider).parameters
    mutable = dict(rules.mutable)
    if not (strict and mutable):
        rule: ValueRule = "quantity" if mutable else "string"
        mutable |= {key: rule for key in DEFAULT_MUTABLE_PARAMETERS if key not in mutable}
    for key, value in sorted(values.items()):
        if key.startswith(KUBERNETES_PREFIX):
            continue
        match = _find(key, mutable, ignore_case=rules.mutable_ignores_case)
        is_listed = listed is not None and (key in listed or _find(key, listed, ignore_case=False))
        if not (match if listed is None else is_listed):
            raise _unknown_key("mutable_parameters", key, mutable if listed is None else listed)
        if match is not None:
            _check_value(f"mutable_parameters[{key}]", value, mutable[match])
    if strict:
        _check_values(region, "mutable_parameters", values)


def check_allowed_at_creation(region: Region, mutable_keys: Iterable[str]) -> None:
    """Raise InvalidField for a mutable key that the real driver accepts only for existing disks."""
    modify_only = provider(region.provider).parameters.modify_only
    for key in sorted(mutable_keys):
        if _find(key, modify_only, ignore_case=False):
            problem = "is valid in ControllerModifyVolume, but not in CreateVolume"
            raise InvalidField(f"mutable_parameters[{key}]", problem)


def disk_facts(
    disk_type: str | None, replicas: int, source: Disk | DiskSnapshot | None
) -> dict[str, str]:
    """Return the `$` keys of a Rejection that describe the new disk and its source."""
    facts = {"$disk_type": disk_type or "", "$replicas": str(replicas)}
    if isinstance(source, DiskSnapshot):
        facts["$source"] = "snapshot"
    elif isinstance(source, Disk):
        facts["$source"] = "volume"
        facts["$source_replicas"] = str(len(source.zones))
        facts["$changes_type"] = str(source.type not in (None, disk_type))
    return facts


def topology_facts(keys: TopologyKeys, requirement: csi_pb2.TopologyRequirement) -> dict[str, str]:
    """Return the `$` keys of a Rejection that describe the requested topologies."""
    zones = {keys.zone_in(item) for item in (*requirement.requisite, *requirement.preferred)}
    return {"$requested_zones": str(len(zones - {None})), "$lacks_zone": str(None in zones)}


def find_rejection(
    rejections: Sequence[Rejection],
    capabilities: Iterable[csi_pb2.VolumeCapability],
    facts: Mapping[str, str],
) -> Rejection | None:
    """Return the first rejection that matches. `facts` has the parameters and the `$` keys."""
    values = dict(facts)
    for capability in capabilities:
        values["$access_mode"] = access.name_of(capability.access_mode.mode)
        values["$fs_type"] = capability.mount.fs_type
        values["$format"] = "block" if capability.HasField("block") else capability.mount.fs_type
        for rejection in rejections:
            if _rejects(rejection, values):
                return rejection
    return None


def _rejects(rejection: Rejection, values: Mapping[str, str]) -> bool:
    def matches(conditions: Mapping[str, str]) -> Iterator[bool]:
        for key, pattern in conditions.items():
            yield bool(re.fullmatch(pattern, values.get(key, ""), re.IGNORECASE | re.DOTALL))

    return all(matches(rejection.when)) and not any(matches(rejection.unless))


def rejection_reason(
    rejections: Sequence[Rejection], request: csi_pb2.CreateVolumeRequest, disk_type: str | None
) -> str | None:
    """Return why the real driver rejects a request, or None. This function is deprecated."""
    warn("rejection_reason", "find_rejection")
    facts = lowercase_keys(request.parameters) | lowercase_keys(request.mutable_parameters)
    facts["$disk_type"] = disk_type or ""
    facts["$source"] = request.volume_content_source.WhichOneof("type") or ""
    found = find_rejection(rejections, request.volume_capabilities, facts)
    return found.reason if found else None


def check_applies(region: Region, mutable_keys: Iterable[str], disk_type: str | None) -> None:
    """Raise InvalidField for a mutable key that the real driver rejects for a disk type."""
    by_key = provider(region.provider).parameters.mutable_disk_types
    for key in sorted(mutable_keys):
        types = by_key.get(key.lower())
        if types and disk_type is not None and disk_type not in types:
            problem = (
                f"applies only to {', '.join(types)}, but the type is {single_quoted(disk_type)}"
            )
            raise InvalidField(f"mutable_parameters[{key}]", problem)


def _find(key: str, patterns: Iterable[str], *, ignore_case: bool) -> str | None:
    fold = str.lower if ignore_case else str
    return next((item for item in patterns if fnmatchcase(fold(key), fold(item))), None)


def _check_value(field: str, value: str, rule: ValueRule) -> None:
    if isinstance(rule, tuple):
        if value not in rule:
            raise InvalidField(
                field, f"must be one of {', '.join(rule)}, got {single_quoted(value)}"
            )
        return
    format_ = rule if isinstance(rule, ValueFormat) else _VALUE_FORMATS.get(rule)
    if format_ is not None and not re.fullmatch(format_.pattern, value):
        raise InvalidField(field, f"must be {format_.expected}, got {single_quoted(value)}")


def _unknown_key(
    field: str, key: str, supported: Iterable[str], code: str | None = None
) -> InvalidField:
    problem = f"unknown key {single_quoted(key)}; supported keys: {', '.join(supported) or 'none'}"
    return invalid_field(field, problem, code)
