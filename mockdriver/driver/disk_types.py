"""How StorageClass parameters select a disk type."""

from __future__ import annotations

from collections.abc import Mapping

from mockdriver.cloud.store import Store
from mockdriver.driver.errors import InvalidField
from mockdriver.validation.errors import unknown_name_error

MIN_REGIONAL_ZONES = 2


def choose(store: Store, parameters: Mapping[str, str]) -> tuple[str | None, int]:
    """Return a new disk's type and its number of replicas; raises InvalidField.

    Keys are case-insensitive, as in the real drivers. Without disk types they are opaque.
    """
    region, lowercased = store.region, {key.lower(): value for key, value in parameters.items()}
    matches = [
        lowercased.get(key.lower()) == value for key, value in region.regional_parameters.items()
    ]
    replicas = MIN_REGIONAL_ZONES if matches and all(matches) else 1
    name = lowercased.get(region.disk_type_parameter.lower()) or region.default_disk_type
    if name is None or not store.disk_types:
        return None, replicas
    if name not in store.disk_types:
        problem = unknown_name_error("disk type", name, [type_.name for type_ in store.disk_types])
        raise InvalidField(f"parameters[{region.disk_type_parameter}]", str(problem))
    return name, max(replicas, store.disk_types[name].replicas)
