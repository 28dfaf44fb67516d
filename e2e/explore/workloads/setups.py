"""The workloads that use a volume with every running sidecar, each in another documented setup."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from cluster.objects.kinds import (
    CLAIM,
    GROUP_CLASS,
    SECRET,
    SNAPSHOT_CLASS,
    STORAGE_CLASS,
    Kind,
)
from cluster.snapshots import CONTROLLER
from cluster.users import ATTACHER, PROVISIONER, RESIZER, SNAPSHOTTER
from e2e.explore.run import components
from e2e.explore.run.run_record import (
    sidecar_names,
)
from e2e.explore.workloads.definition import (
    API,
    ERRORS,
    NO_FAULTS,
    sidecar_workload,
)
from e2e.explore.workloads.objects import Objects
from e2e.explore.workloads.placement import CAPACITY_FLAGS
from e2e.explore.workloads.resizing import expand_claim, modify_claim
from e2e.explore.workloads.snapshots import take_both
from mockdriver.explore import cloud_changes

EVERY_SIDECAR = dict.fromkeys((ATTACHER, PROVISIONER, RESIZER, SNAPSHOTTER), NO_FAULTS)

_SECRETS: Mapping[Kind, Mapping[str, Sequence[str]]] = {
    STORAGE_CLASS: {
        "provisioner": ["CreateVolume", "DeleteVolume"],
        "controller-publish": ["ControllerPublishVolume", "ControllerUnpublishVolume"],
        "controller-expand": ["ControllerExpandVolume"],
        "controller-modify": ["ControllerModifyVolume"],
        "node-stage": [],
        "node-publish": [],
        "node-expand": [],
    },
    SNAPSHOT_CLASS: {
        "snapshotter": ["CreateSnapshot", "DeleteSnapshot"],
        "snapshotter-list": ["ListSnapshots"],
    },
    GROUP_CLASS: {
        "group-snapshotter": ["CreateVolumeGroupSnapshot", "DeleteVolumeGroupSnapshot"],
        "group-snapshotter-get": ["GetVolumeGroupSnapshot"],
    },
}
"""The Secrets that each kind of class can name, and the controller RPCs that must carry each."""

_NAMESPACE_TEMPLATES = {
    "provisioner": "${pvc.namespace}",
    "snapshotter": "${volumesnapshot.namespace}",
}

_OPTIONAL_CAPABILITIES = (
    *("VOLUME_ACCESSIBILITY_CONSTRAINTS", "SNAPSHOT_ACCESSIBILITY_CONSTRAINTS"),
    *("LIST_VOLUMES", "LIST_VOLUMES_PUBLISHED_NODES", "LIST_SNAPSHOTS", "GET_SNAPSHOT"),
    *("GET_CAPACITY", "CLONE_VOLUME", "MODIFY_VOLUME", "PUBLISH_READONLY"),
    *("controller.SINGLE_NODE_MULTI_WRITER", "node.SINGLE_NODE_MULTI_WRITER"),
)
_ATTACH_CAPABILITIES = (
    *("PUBLISH_UNPUBLISH_VOLUME", "LIST_VOLUMES_PUBLISHED_NODES"),
    *("GET_NODE_INFO", "NODE_INFO_FROM_CONTROLLER"),
)
_SERVER_FLAGS = ["--leader-election", "--http-endpoint=127.0.0.1:0"]


def _without(capabilities: Sequence[str]) -> list[str]:
    return [f"--capability={name}=off" for name in capabilities]


def use_volume(objects: Objects, **spec: object) -> str:
    """Create a claim with these fields, give each running sidecar work with it, and return it."""
    running = sidecar_names()
    modifies = RESIZER in running and objects.run.has_capability("MODIFY_VOLUME")
    attributes = objects.attributes_class(iops="4000") if modifies else None
    claim = objects.bound_claim(**spec)
    if ATTACHER in running:
        objects.running_pod(claim, block=spec.get("volumeMode") == "Block")
    if RESIZER in running:
        expand_claim(objects, claim)
    if attributes:
        modify_claim(objects, claim, attributes)
    if SNAPSHOTTER in running:
        take_both(objects, claim)
    return claim


def use_secrets(objects: Objects) -> None:
    """Give later objects classes that name a different Secret for each purpose."""
    for kind in _SECRETS if SNAPSHOTTER in sidecar_names() else [STORAGE_CLASS]:
        parameters = {}
        for name in _SECRETS[kind]:
            if objects.api.find(SECRET, name, objects.namespace) is None:
                objects.api.create(
                    SECRET.manifest(name, stringData={name: "value"}), objects.namespace
                )
            prefix = f"csi.storage.k8s.io/{name}-secret"
            parameters[f"{prefix}-name"] = name
            parameters[f"{prefix}-namespace"] = _NAMESPACE_TEMPLATES.get(name, objects.namespace)
        objects.use_class(kind, "secrets", parameters=parameters)


def _check_secrets(objects: Objects) -> None:
    expected = {rpc: name for names in _SECRETS.values() for name in names for rpc in names[name]}
    wrong = {
        call.rpc
        for call in objects.run.calls()
        if call.rpc in expected and list(call.request.get("secrets", ())) != [expected[call.rpc]]
    }
    objects.expect("secrets", not wrong, f"the class's Secret is not in {', '.join(sorted(wrong))}")


@sidecar_workload(EVERY_SIDECAR, adapts=True)
def secrets(objects: Objects) -> None:
    use_secrets(objects)
    objects.callback(_check_secrets, objects)
    use_volume(objects)


@sidecar_workload({SNAPSHOTTER: NO_FAULTS}, checks_optional_fields=True)
def slow_snapshots(objects: Objects) -> None:
    """Take snapshots that the sidecar must poll, with Secrets."""
    objects.enter_context(cloud_changes.slow_snapshots(objects.run.control))
    secrets.steps(objects)


@sidecar_workload(EVERY_SIDECAR, adapts=True)
def deleted_classes(objects: Objects) -> None:
    """Delete the classes that name the Secrets, before the volume and the snapshots."""
    secrets.steps(objects)
    for kind, name in objects.classes.items():
        if name != objects.namespace:
            objects.api.delete(kind, name)
    objects.pause("after the classes' deletion")


@sidecar_workload(EVERY_SIDECAR, adapts=True)
def parameters(objects: Objects) -> None:
    """Use a class with parameters and mount options, for a file system and for a block volume."""
    values = {"csi.storage.k8s.io/fstype": "xfs", "tier": "fast"}
    objects.use_class(STORAGE_CLASS, "xfs", parameters=values, mountOptions=["noatime"])
    for kind in (SNAPSHOT_CLASS, GROUP_CLASS) if SNAPSHOTTER in sidecar_names() else ():
        objects.use_class(kind, "cold", parameters={"tier": "cold"})
    use_volume(objects, resources={"requests": {"storage": "1G"}})  # The driver rounds it up.
    use_volume(objects, volumeMode="Block")


@sidecar_workload(
    EVERY_SIDECAR,
    adapts=True,
    program_flags={
        ATTACHER: [*_SERVER_FLAGS, "--default-fstype=ext4", "--worker-threads=1"],
        PROVISIONER: [
            *_SERVER_FLAGS,
            "--default-fstype=ext4",
            "--extra-create-metadata",
            "--volume-name-prefix=disk",
            "--volume-name-uuid-length=16",
        ],
        RESIZER: [
            *_SERVER_FLAGS,
            "--extra-modify-metadata",
            "--handle-volume-inuse-error=false",
            "--resync-period=1s",
        ],
        SNAPSHOTTER: [
            *_SERVER_FLAGS,
            "--extra-create-metadata",
            "--snapshot-name-prefix=backup",
            "--snapshot-name-uuid-length=16",
            "--groupsnapshot-name-uuid-length=16",
        ],
        CONTROLLER: [*_SERVER_FLAGS, "--resync-period=1s"],
    },
)
def flags(objects: Objects) -> None:
    use_volume(objects)
    objects.pause("after a resync")


@sidecar_workload(EVERY_SIDECAR, adapts=True, driver_flags=_without(_OPTIONAL_CAPABILITIES))
def minimal_driver(objects: Objects) -> None:
    """Use a volume, and then ask for operations that the driver lacks."""
    attributes = objects.attributes_class(iops="4000")
    claim = use_volume(objects)
    objects.claim(dataSource={"kind": CLAIM.name, "name": claim})
    objects.claim(volumeAttributesClassName=attributes)
    objects.change_claim(claim, volumeAttributesClassName=attributes)
    objects.pause("with unsupported requests")
    objects.change_claim(claim, volumeAttributesClassName=None)


@sidecar_workload(
    {ATTACHER: [API], PROVISIONER: NO_FAULTS}, driver_flags=_without(_ATTACH_CAPABILITIES)
)
def no_attach(objects: Objects) -> None:
    use_volume(objects)


@sidecar_workload(EVERY_SIDECAR, adapts=True, checks_optional_fields=True)
def restart(objects: Objects) -> None:
    """Restart the sidecars, as in an upgrade, so that they find finished work at startup."""
    use_volume(objects)
    components.restart_sidecars()
    use_volume(objects)


@sidecar_workload(
    {PROVISIONER: [ERRORS], SNAPSHOTTER: NO_FAULTS},
    rpcs=["CreateVolume", "DeleteVolume"],
    adapts=True,
    driver_flags=["--role=all"],
    driver_spec={"storageCapacity": True},
    program_flags={
        PROVISIONER: [
            "--node-deployment",
            "--node-deployment-base-delay=100ms",
            "--strict-topology",
            "--capacity-for-immediate-binding",
            *CAPACITY_FLAGS,
        ],
        SNAPSHOTTER: ["--node-deployment"],
        CONTROLLER: ["--enable-distributed-snapshotting"],
    },
)
def node_deployment(objects: Objects) -> None:
    """Run the sidecars on the node, as for local storage."""
    claim = objects.bound_claim()
    if SNAPSHOTTER in sidecar_names():
        objects.ready_snapshot(claim)
