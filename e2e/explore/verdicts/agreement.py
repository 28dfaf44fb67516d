"""Compare what the API objects say with what the driver's cloud contains."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from cluster.objects.kinds import (
    ATTACHMENT,
    ATTRIBUTES_CLASS,
    CAPACITY,
    CLAIM,
    CSI_DRIVER,
    SNAPSHOT_CONTENT,
    STORAGE_CLASS,
    VOLUME,
    Json,
)
from cluster.waiting import WaitTimeout
from e2e.explore.run import evidence
from e2e.explore.run.current_run import CurrentRun
from e2e.explore.run.run_record import has_bare_nodes, report_problem
from mockdriver.client import Call
from mockdriver.control.v1.cloud_pb2 import Disk
from mockdriver.control.v1.journal_pb2 import CallFilter

_MUTABLE_TAG = "csi-mutable-parameter/"
"""The prefix of the disk tags in which the driver keeps mutable parameters."""

_UNFINISHED = ("modifyVolumeStatus", "allocatedResourceStatuses")
"""The fields of a claim's status that describe an operation in progress."""
_UNFINISHED_CONDITION = re.compile("Resiz|Modify")

_CLASS_FIELDS = {"persistentVolumeReclaimPolicy": "reclaimPolicy", "mountOptions": "mountOptions"}

_BINARY_SUFFIXES = ("", "Ki", "Mi", "Gi", "Ti", "Pi", "Ei")


class Difference(NamedTuple):
    subject: str
    description: str


def check(run: CurrentRun) -> None:
    """Report the differences that last. Call it after a workload's last step, before teardown."""
    found: list[Difference] = []

    def agrees() -> bool:
        found[:] = [
            *_volume_differences(run),
            *_snapshot_differences(run),
            *(() if has_bare_nodes() else _limit_differences(run)),
            *_capacity_differences(run),
        ]
        return not found

    with suppress(WaitTimeout):
        run.patience.wait_until(agrees, "the API agrees with the driver", lambda: found)
    if found:
        evidence.save_objects("objects-at-mismatch", run.objects())
    for subject, description in found:
        report_problem(f"mismatch/{subject}", description)


def _volume_differences(run: CurrentRun) -> Iterator[Difference]:
    claims = run.objects_of(CLAIM)
    volumes = {item["metadata"]["name"]: item for item in run.objects_of(VOLUME)}
    attachments = run.objects_of(ATTACHMENT)
    disks = {disk.id: disk for disk in run.control.cloud.ListDisks(page_size=1000).disks}
    # Without this capability, csi-attacher marks a volume as attached and calls nothing.
    attaches = run.has_capability("PUBLISH_UNPUBLISH_VOLUME")
    has_zones = any(
        key.endswith("/zone")
        for node in run.nodes.values()
        for key in (run.registration(node) or {}).get("topologyKeys") or ()
    )
    for claim in claims:
        if volume := volumes.get(claim["spec"].get("volumeName")):
            disk = disks.get(volume["spec"]["csi"]["volumeHandle"])
            parameters = {}
            if name := claim["spec"].get("volumeAttributesClassName"):
                parameters = run.api.get(ATTRIBUTES_CLASS, name)["parameters"]
            yield from compare(claim, volume, disk, parameters, has_zones=has_zones)
            if storage_class := run.api.find(STORAGE_CLASS, claim["spec"]["storageClassName"]):
                yield from compare_class(volume, storage_class)
            if attaches:
                yield from compare_attachments(volume, attachments, disk or Disk(), run.nodes)


def compare(
    claim: Json,
    volume: Json,
    disk: Disk | None,
    parameters: Mapping[str, str],
    *,
    has_zones: bool = True,
) -> Iterator[Difference]:
    """Compare a bound claim and its volume with their disk. `parameters` are from its class."""
    name, spec, status = f"claim {claim['metadata']['name']}", volume["spec"], claim["status"]
    if disk is None:
        yield Difference("disk", f"{name} is bound, but its disk does not exist")
        return
    sizes = {status.get("capacity", {}).get("storage"), spec["capacity"]["storage"]}
    if sizes != {f"{disk.size_gib}Gi"}:
        listed = " and ".join(sorted(map(str, sizes)))
        yield Difference("size", f"{name} has {listed}, but its disk has {disk.size_gib}Gi")
    if has_zones and (zones := _zones(spec)) != {disk.zone, *disk.replica_zones}:
        yield Difference("zone", f"{name} is in {sorted(zones)}, but its disk is in {disk.zone}")
    classes = {
        claim["spec"].get("volumeAttributesClassName"),
        status.get("currentVolumeAttributesClassName"),
        spec.get("volumeAttributesClassName"),
    }
    actual = {key: disk.tags.get(_MUTABLE_TAG + key) for key in parameters}
    if len(classes) > 1 or actual != parameters:
        listed = " and ".join(sorted(map(str, classes)))
        yield Difference("attributes", f"{name} has the class {listed}, but its disk has {actual}")
    unfinished = [field for field in _UNFINISHED if status.get(field)]
    unfinished += filter(
        _UNFINISHED_CONDITION.search, (c["type"] for c in status.get("conditions", []))
    )
    if unfinished:
        yield Difference("status", f"{name} still has {', '.join(unfinished)} in its status")


def compare_class(volume: Json, storage_class: Json) -> Iterator[Difference]:
    """Check the fields that a volume takes from its StorageClass."""
    for field, class_field in _CLASS_FIELDS.items():
        actual, expected = volume["spec"].get(field), storage_class.get(class_field)
        if actual != expected:
            name = volume["metadata"]["name"]
            yield Difference("class", f"{name} has the {field} {actual}, not {expected}")


def _snapshot_differences(run: CurrentRun) -> Iterator[Difference]:
    for content in run.objects_of(SNAPSHOT_CONTENT):
        status, name = content.get("status", {}), content["metadata"]["name"]
        if status.get("readyToUse") and not run.has_snapshot(status.get("snapshotHandle", "")):
            yield Difference("snapshot", f"{name} is ready, but its snapshot does not exist")


def _zones(spec: Json) -> set[str]:
    terms = spec.get("nodeAffinity", {}).get("required", {}).get("nodeSelectorTerms", [])
    return {
        value
        for term in terms
        for expression in term["matchExpressions"]
        if expression["key"].endswith("/zone")
        for value in expression["values"]
    }


def compare_attachments(
    volume: Json, attachments: Sequence[Json], disk: Disk, nodes: Mapping[str, str]
) -> Iterator[Difference]:
    """Compare a volume's VolumeAttachments with its disk. `nodes` maps instances to node names."""
    name = volume["metadata"]["name"]
    in_api = sorted(
        item["spec"]["nodeName"]
        for item in attachments
        if item["spec"]["source"].get("persistentVolumeName") == name and item["status"]["attached"]
    )
    in_cloud = sorted(nodes.get(instance, instance) for instance in disk.instances)
    if in_api != in_cloud:
        yield Difference("attachment", f"{name} is attached to {in_api}, its disk to {in_cloud}")


def _limit_differences(run: CurrentRun) -> Iterator[Difference]:
    for instance, node in run.nodes.items():
        if entry := run.registration(node):
            count, counts = entry.get("allocatable", {}).get("count"), _right_counts(run, instance)
            if count not in counts:
                expected = " or ".join(map(str, counts))
                yield Difference("limit", f"{node} has the limit {count}, not {expected}")


def _right_counts(run: CurrentRun, instance: str) -> range:
    """Return the reported limit less the non-CSI volumes in the node's latest lookup.

    That is one value, unless the lookup listed a volume that has since been detached or leaked.
    Such a volume may or may not have had a VolumeAttachment at the time.
    """
    cloud = run.control.cloud
    lookups = CallFilter(rpc="ControllerGetNodeInfo", node_id=instance, code="OK")
    listed = {
        volume["volume_id"]
        for call in run.control.journal.ListCalls(filter=lookups, limit=1).calls
        for volume in Call(call).response.get("published_volumes", ())
    }
    attachments = cloud.GetInstance(id=instance).attachments
    non_csi = listed & {item.disk for item in attachments if item.out_of_band}
    uncertain = [id for id in listed - non_csi if not run.has_attachment(id, instance)]
    highest = cloud.GetNodeInfo(node_id=instance).max_volumes_per_node - len(non_csi)
    return range(max(0, highest - len(uncertain)), max(0, highest) + 1)


def _capacity_differences(run: CurrentRun) -> Iterator[Difference]:
    if run.api.get(CSI_DRIVER, run.driver)["spec"].get("storageCapacity"):
        cloud = run.control.cloud
        used = {cloud.GetInstance(id=instance).zone for instance in run.nodes}
        free = {zone.name: zone.available_gib for zone in cloud.ListZones().zones}
        capacities = run.api.all(CAPACITY, run.namespace)
        yield from compare_capacities(capacities, {zone: free[zone] for zone in used})


def compare_capacities(
    capacities: Sequence[Json], free_gib: Mapping[str, int]
) -> Iterator[Difference]:
    """Check that each zone has one CSIStorageCapacity, with the zone's free capacity."""
    in_api = sorted(
        (zone, _gib(item["capacity"]))
        for item in capacities
        for key, zone in item["nodeTopology"]["matchLabels"].items()
        if key.endswith("/zone")
    )
    if in_api != (in_cloud := sorted(free_gib.items())):
        yield Difference("capacity", f"the free GiB by zone are {in_api}, not {in_cloud}")


def _gib(quantity: str) -> float:
    """Convert a quantity such as `1Pi`, in the form that csi-provisioner writes, to GiB."""
    number = quantity.rstrip("KMGTPEi")
    return int(number) * 1024.0 ** (_BINARY_SUFFIXES.index(quantity[len(number) :]) - 3)
