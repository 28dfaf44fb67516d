"""How StorageClass and VolumeAttributesClass parameters select a disk type.

Keys are case-insensitive, as in the real drivers. In a cloud without disk types the parameters are
not interpreted.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from mockdriver.cloud.resources import GENERIC_PROVIDER
from mockdriver.cloud.store import Store
from mockdriver.driver.new_volumes import lowercase_keys
from mockdriver.request_errors import InvalidField
from mockdriver.scenario.provider_model import provider
from mockdriver.validation.errors import unknown_name_error

MIN_REGIONAL_ZONES = 2

Choices = dict[str | None, int]
"""The disk types to try, best first, each with its number of replicas. None means no type."""


def choose(
    store: Store, parameters: Mapping[str, str], mutable_parameters: Mapping[str, str]
) -> Choices:
    """Return the types that a new disk may have. Raises InvalidField.

    A type in `mutable_parameters` overrides one in `parameters` (CSI spec, CreateVolumeRequest).
    """
    values = lowercase_keys(parameters)
    regional = store.region.regional_parameters
    matches = [
        _fold(store, values.get(key.lower(), "")) == _fold(store, regional[key]) for key in regional
    ]
    replicas = MIN_REGIONAL_ZONES if matches and all(matches) else 1
    mutable = mutable_type(store, mutable_parameters)
    names = [mutable] if mutable else _listed_types(store, values)
    choices: Choices = {name: max(replicas, store.disk_types[name].replicas) for name in names}
    return choices or {None: replicas}


def mutable_type(store: Store, mutable_parameters: Mapping[str, str]) -> str | None:
    """Return the disk type that mutable parameters select, if any. Raises InvalidField."""
    region, values = store.region, lowercase_keys(mutable_parameters)
    rules = provider(region.provider).parameters.mutable
    aliases = [key for key, rule in rules.items() if rule == "disk_type"]
    key = _type_key(store, values, aliases)
    if key is None:
        return None
    name = values[key.lower()]
    if region.provider == GENERIC_PROVIDER and name not in store.disk_types:
        # The generic provider accepts any value here, so an unknown type is not an error.
        return None
    return _existing(store, f"mutable_parameters[{key}]", name)


def _listed_types(store: Store, values: Mapping[str, str]) -> Sequence[str]:
    if not store.disk_types:
        return []
    rules = provider(store.region.provider).parameters
    key = _type_key(store, values, rules.type_aliases)
    if key is None:
        default, fallbacks = store.region.default_disk_type, (rules.type_lists or {}).get("", ())
        names = fallbacks if fallbacks[:1] == (default,) else [default or ""]
        return [name for name in names if name in store.disk_types]
    value = values[key.lower()]
    if value in store.disk_types:
        return [value]
    if choice := rules.type_choices.get(_fold(store, value)):
        first = values.get(choice.preference, "").lower()
        return [
            _existing(store, f"parameters[{name}]", values.get(name) or choice.defaults[name])
            for name in sorted(choice.defaults, key=lambda name: name != first)
        ]
    names = [value] if rules.type_lists is None else rules.type_lists.get(value, value.split(","))
    return [_existing(store, f"parameters[{key}]", name) for name in names]


def _type_key(store: Store, values: Mapping[str, str], aliases: Sequence[str]) -> str | None:
    """Return the parameter in `values` that selects the disk type, or None if there is none.

    The cloud's `disk_type_parameter` is tried first. `aliases` are the provider's other names for
    that parameter, and are tried only if the scenario has not renamed it.
    """
    key = store.region.disk_type_parameter
    is_inherited = key == provider(store.region.provider).cloud.disk_type_parameter
    keys = [key, *aliases] if is_inherited else [key]
    return next((key for key in keys if values.get(key.lower())), None)


def _existing(store: Store, field: str, name: str) -> str:
    for spelling in (name, _fold(store, name)):
        if spelling in store.disk_types:
            return spelling
    problem = unknown_name_error("disk type", name, [type_.name for type_ in store.disk_types])
    raise InvalidField(field, str(problem))


def _fold(store: Store, value: str) -> str:
    return value.lower() if provider(store.region.provider).parameters.lowercase_values else value
