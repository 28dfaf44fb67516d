"""Lists the parts of the Kubernetes manifests that an upgrade must not change."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import yaml

# Fields that Kubernetes cannot update, or that locate stored data.
FIXED_FIELDS = (
    "spec.selector",
    "spec.podSelector",
    "spec.hostPath.path",
    "spec.claimRef",
    "spec.volumeName",
    "spec.storageClassName",
    "spec.accessModes",
    "spec.attachRequired",
    "spec.volumeLifecycleModes",
    "roleRef",
    "provisioner",
    "parameters",
    "reclaimPolicy",
    "volumeBindingMode",
    "driver",
    "driverName",
)


def object_facts(item: dict[str, Any]) -> Iterator[str]:
    def at(path: str) -> Any:
        value: Any = item
        for key in path.split("."):
            value = value.get(key) if isinstance(value, dict) else None
        return value

    name = f"{item['kind']}/{at('metadata.name')}"
    yield name
    for path in (*FIXED_FIELDS, "suffix"):
        if at(path) is not None:
            yield f"{name} {path}={json.dumps(at(path), sort_keys=True)}"
    yield from (f"{name} port {it.get('name')}={it['port']}" for it in at("spec.ports") or ())
    for volume in at("spec.template.spec.volumes") or ():
        if volume.get("hostPath"):
            yield f"{name} hostPath {volume['hostPath'].get('path')}"
    for container in at("spec.template.spec.containers") or ():
        yield f"{name} container {container['name']}"
        for word in container.get("args", ()):
            if word.startswith(("--state=", "--volumes-dir=")):
                yield f"{name} {word}"


def kustomization_facts(directory: Path) -> Iterator[str]:
    config = yaml.safe_load((directory / "kustomization.yaml").read_text())
    # Adding one of these keys would change every resource name or selector. The compatibility
    # test allows new entries, so the keys share one entry, which is recorded even if none is set.
    # Adding a key then changes that entry and fails the test.
    keys = ("namespace", "namePrefix", "nameSuffix", "commonLabels")
    renames = [{key: config[key]} for key in keys if key in config]
    renames += [it["pairs"] for it in config.get("labels", ()) if it.get("includeSelectors")]
    yield f"renames {json.dumps(renames, sort_keys=True)}"
    for generated in config.get("configMapGenerator", ()):
        for entry in (*generated.get("literals", ()), *generated.get("files", ())):
            yield f"ConfigMap/{generated['name']} {entry}"
    texts = [
        it.get("patch") or (directory / it["path"]).read_text() for it in config.get("patches", ())
    ]
    for key in ("resources", "components", "transformers"):
        for name in config.get(key, ()):
            if (directory / name).is_dir():
                yield f"includes {name}"
            else:
                texts.append((directory / name).read_text())
    for item in (item for text in texts for item in yaml.safe_load_all(text) if item):
        if isinstance(item, dict):
            yield from object_facts(item)
        else:
            yield from (f"sets {it['path']}={it['value']}" for it in item if it["op"] == "replace")


def manifest_facts(deploy: Path) -> Iterator[str]:
    for file in deploy.rglob("kustomization.yaml"):
        for line in kustomization_facts(file.parent):
            yield f"{file.parent.relative_to(deploy)}: {line}"
