"""Read the user's classes and scenario, and apply them to the workloads.

The functions that read a file raise ValueError if it cannot be used.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

import yaml

from cluster.objects.kinds import GROUP_CLASS, SECRET, SNAPSHOT_CLASS, STORAGE_CLASS, Json
from e2e.explore.workloads.definition import Workload
from mockdriver.scenario.loader import load
from mockdriver.validation.errors import ScenarioErrors

_CLASSES = (STORAGE_CLASS.name, SNAPSHOT_CLASS.name, GROUP_CLASS.name)
_OWN_FIELDS = ("apiVersion", "metadata", "provisioner", "driver")
"""The fields that tie a class to the workload's driver."""

_ORDINARY_INSTANCES = {"i-1", "i-2", "i-3", "i-4"}
"""The instances of scenario.yaml that any other can replace."""


def read_manifests(file: Path) -> list[Json]:
    """Return the objects in a YAML file, including the items of a List."""
    try:
        documents = [each for each in yaml.safe_load_all(file.read_bytes()) if each is not None]
    except (OSError, yaml.YAMLError) as error:
        raise ValueError(f"cannot read {file}: {error}") from None
    manifests: list[Json] = []
    for document in documents:
        is_list = isinstance(document, dict) and isinstance(document.get("items"), list)
        manifests += document["items"] if is_list else [document]
    for manifest in manifests:
        match manifest:
            case {"kind": str(), "metadata": {"name": str()}}:
                pass
            case _:
                raise ValueError(f"each object in {file} must have a kind and a metadata.name")
    return manifests


def read_classes(file: str) -> list[Json]:
    manifests = read_manifests(Path(file))
    kinds = [item["kind"] for item in manifests if item["kind"] != SECRET.name]
    if not kinds or len(set(kinds) & set(_CLASSES)) < len(kinds):
        raise ValueError(
            f"{file} has {', '.join(kinds) or 'no class'}; it may have Secrets, and one class of "
            f"each of these kinds: {', '.join(_CLASSES)}"
        )
    return manifests


def with_user_fields(manifest: Json, user_manifests: Sequence[Json]) -> Json:
    """Return a workload's class with the fields of the user's class of that kind.

    The class has the name of the workload's namespace, which is also where its Secrets are.
    """
    for user_class in (item for item in user_manifests if item["kind"] == manifest["kind"]):
        manifest = manifest | {k: v for k, v in user_class.items() if k not in _OWN_FIELDS}
    if isinstance(parameters := manifest.get("parameters"), dict):
        keys = [key for key in parameters if str(key).endswith("secret-namespace")]
        manifest["parameters"] = parameters | dict.fromkeys(keys, manifest["metadata"]["name"])
    return manifest


def secrets(user_manifests: Sequence[Json]) -> list[Json]:
    """Return the user's Secrets, without their namespaces."""
    return [
        item | SECRET.manifest(item["metadata"]["name"])
        for item in user_manifests
        if item["kind"] == SECRET.name
    ]


def read_instances(name: str) -> Sequence[str]:
    """Check a scenario, and return the IDs of its instances."""
    try:
        instances = load(name).instances
    except ScenarioErrors as error:
        raise ValueError(str(error)) from None
    if not instances:
        raise ValueError(f"{name} has no nodes; add cloud.instances")
    return instances


def with_scenario(workload: Workload, name: str, instances: Sequence[str]) -> Workload:
    """Put a workload on the scenario's first instances, unless it needs more or special ones."""
    is_ordinary = set(workload.nodes) <= _ORDINARY_INSTANCES and not workload.has_resident_volume
    if is_ordinary and len(workload.nodes) <= len(instances):
        return workload._replace(scenario=name, nodes=instances[: len(workload.nodes)])
    return workload
