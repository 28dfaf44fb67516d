"""Read the user's classes and scenario, and apply them to the workloads.

The functions that read a file raise ValueError if it cannot be used.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import yaml

from cluster.objects.kinds import GROUP_CLASS, SECRET, SNAPSHOT_CLASS, STORAGE_CLASS, Json
from e2e.explore.workloads.definition import Workload
from mockdriver.scenario.loader import load
from mockdriver.validation.errors import ScenarioErrors

_CLASSES = (STORAGE_CLASS.name, SNAPSHOT_CLASS.name, GROUP_CLASS.name)
_OWN_FIELDS = ("apiVersion", "metadata", "provisioner", "driver")
"""The fields that tie a class to the workload's driver."""

_TOPOLOGY_DOMAIN = "example.com/"
"""Every topology key of the nodes in scenario.yaml contains this."""

_ORDINARY_INSTANCES = {"i-1", "i-2", "i-3", "i-4"}
"""The instances of scenario.yaml that any other can replace."""


class _DuplicateKey(yaml.YAMLError):
    """A mapping has the same key twice."""


class _Loader(yaml.SafeLoader):
    """Refuses duplicate keys, of which PyYAML would silently keep the last."""

    def compose_mapping_node(self, anchor: Any) -> yaml.MappingNode:
        mapping = super().compose_mapping_node(anchor)
        seen = set()
        for key in (key for key, _ in mapping.value if isinstance(key, yaml.ScalarNode)):
            if key.value in seen:
                raise _DuplicateKey(
                    f"line {key.start_mark.line + 1} repeats the key {key.value!r}; "
                    "remove it, or put --- between two objects"
                )
            seen.add(key.value)
        return mapping


def _read_documents(file: Path) -> list[Any]:
    try:
        return [each for each in yaml.load_all(file.read_bytes(), _Loader) if each is not None]
    except (OSError, _DuplicateKey) as error:
        raise ValueError(f"cannot read {file}: {error}") from None
    except (yaml.YAMLError, ValueError, KeyError) as error:
        # PyYAML's own message quotes the input, which may be the value of a Secret.
        mark = getattr(error, "problem_mark", None)
        where = f" at line {mark.line + 1}, column {mark.column + 1}" if mark else ""
        advice = "check the indentation, and quote values that have special characters"
        raise ValueError(f"cannot read {file}: invalid YAML{where}; {advice}") from None


def read_manifests(file: Path) -> list[Json]:
    """Return the objects in a YAML file, including the items of a List."""
    manifests: list[Json] = []
    for document in _read_documents(file):
        is_list = isinstance(document, dict) and isinstance(document.get("items"), list)
        manifests += document["items"] if is_list else [document]
    for manifest in manifests:
        match manifest:
            case {"kind": str(), "metadata": {"name": str()}}:
                pass
            case _:
                raise ValueError(f"each object in {file} must have a kind and a metadata.name")
    return manifests


def read_classes(file: str, *, has_scenario: bool = False) -> list[Json]:
    manifests = read_manifests(Path(file))
    kinds = [item["kind"] for item in manifests if item["kind"] != SECRET.name]
    repeats_a_kind = len(set(kinds)) < len(kinds)
    if not kinds or repeats_a_kind or not set(kinds) <= set(_CLASSES):
        raise ValueError(
            f"{file} has {', '.join(kinds) or 'no class'}; it may have Secrets, and one class of "
            f"each of these kinds: {', '.join(_CLASSES)}"
        )
    for manifest in manifests:
        where = f"{file}: {manifest['kind']} {manifest['metadata']['name']!r}"
        if problem := next(_type_errors(manifest), None):
            raise ValueError(f"{where}: {problem}")
        topologies = manifest.get("allowedTopologies")
        if topologies and not has_scenario and _TOPOLOGY_DOMAIN not in str(topologies):
            raise ValueError(
                f"{where}: allowedTopologies has no key of the workloads' own nodes; "
                "remove it, or describe your nodes with --scenario"
            )
    return manifests


def _type_errors(manifest: Json) -> Iterator[str]:
    """Describe each value such as `iops: 3000`, which the API server would reject much later."""
    for field in ("parameters", "stringData", "data"):
        values = manifest.get(field) or {}
        if not isinstance(values, dict):
            yield f"{field} must be a mapping of strings"
            continue
        for key, value in values.items():
            if value is None:  # After a typo, as in {password:abc}, the key contains the value.
                yield f'a key of {field} has no value; for an empty string, write ""'
            elif not isinstance(value, str):
                shown = "" if manifest["kind"] == SECRET.name else f", not {value}"
                yield f"{field}.{key} must be a string{shown}; quote it"
    options = manifest.get("mountOptions") or []
    if not isinstance(options, list) or not all(isinstance(each, str) for each in options):
        yield f"mountOptions must be a list of strings, not {options}"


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
