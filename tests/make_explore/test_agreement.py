"""How `make explore` compares API objects with the driver. These tests need no cluster."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from cluster.objects.volumes import (
    claim_of_class,
    node_affinity,
    persistent_volume,
    volume_attachment,
)
from e2e.explore.verdicts import agreement, retries
from e2e.explore.workloads import other_driver
from mockdriver.control.v1.cloud_pb2 import Disk
from mockdriver.driver.new_volumes import mutable_tags

PARAMETERS = {"iops": "3000"}


@pytest.fixture
def state():
    """A claim, its volume and its disk, which agree."""
    fast = {"volumeAttributesClassName": "fast"}
    claim = claim_of_class("data", "class")
    claim["spec"] |= fast
    claim["status"] = {"capacity": {"storage": "1Gi"}, "currentVolumeAttributesClassName": "fast"}
    affinity = node_affinity("topology.example.com/zone", "a")
    volume = persistent_volume("pv", driver="d", disk="vol", nodeAffinity=affinity, **fast)
    disk = Disk(id="vol", zone="a", size_gib=1, tags=mutable_tags(PARAMETERS))
    return SimpleNamespace(claim=claim, status=claim["status"], volume=volume, disk=disk)


@pytest.mark.parametrize(
    ("change", "subjects"),
    [
        (lambda state: None, []),
        (lambda state: state.status.update(conditions=[{"type": "Unused"}]), []),
        (lambda state: setattr(state, "disk", None), ["disk"]),
        (lambda state: setattr(state.disk, "size_gib", 2), ["size"]),
        (lambda state: state.status.update(capacity={"storage": "2Gi"}), ["size"]),
        (lambda state: setattr(state.disk, "zone", "b"), ["zone"]),
        (lambda state: state.disk.tags.clear(), ["attributes"]),
        (lambda state: state.status.pop("currentVolumeAttributesClassName"), ["attributes"]),
        (lambda state: state.status.update(modifyVolumeStatus={"status": ""}), ["status"]),
        (lambda state: state.status.update(conditions=[{"type": "Resizing"}]), ["status"]),
    ],
)
def test_claim_is_compared_with_its_disk(state, change, subjects):
    change(state)

    found = agreement.compare(state.claim, state.volume, state.disk, PARAMETERS)

    assert [difference.subject for difference in found] == subjects


@pytest.mark.parametrize(
    ("attached", "instances", "agrees"),
    [(True, ["i-1"], True), (False, [], True), (True, ["i-2"], False), (False, ["i-1"], False)],
)
def test_attachments_are_compared_with_the_disk(state, attached, instances, agrees):
    attachment = volume_attachment("pv", driver="d", disk="vol", node="one")
    attachment["status"] = {"attached": attached}
    nodes = {"i-1": "one", "i-2": "two"}

    found = agreement.compare_attachments(
        state.volume, [attachment], Disk(instances=instances), nodes
    )

    assert (list(found) == []) is agrees


def create(code, *zones):
    topologies = [{"segments": {"zone": zone}} for zone in zones]
    requirements = {"requisite": topologies[::-1], "preferred": topologies}
    request = {"name": "pvc-1", "accessibility_requirements": requirements}
    return call("CreateVolume", code, request)


def call(rpc, code, request):
    return SimpleNamespace(
        rpc=rpc, code=code, timed_out=False, sequence=1, request=request, node_id=""
    )


@pytest.mark.parametrize(
    ("calls", "count"),
    [
        ([create("DEADLINE_EXCEEDED", "a", "b", "c"), create("OK", "a", "c", "b")], 0),
        ([create("DEADLINE_EXCEEDED", "a", "b"), create("OK", "b", "a")], 1),
        ([create("UNAVAILABLE", "a", "b"), create("OK", "a")], 1),
        ([create("RESOURCE_EXHAUSTED", "a"), create("OK", "b")], 0),
    ],
)
def test_retry_must_keep_its_topology_while_the_volume_may_exist(calls, count):
    assert len(list(retries.changed_retries(calls))) == count


@pytest.mark.parametrize(
    ("rpc", "field", "subject"),
    [
        ("ControllerModifyVolume", "mutable_parameters", "retry-parameters"),
        ("ControllerExpandVolume", "capacity_range", "retry-size"),
    ],
)
@pytest.mark.parametrize(
    ("code", "volume", "value", "count"),
    [
        ("DEADLINE_EXCEEDED", "a", 2, 1),
        ("DEADLINE_EXCEEDED", "a", 1, 0),
        ("DEADLINE_EXCEEDED", "b", 2, 0),
        ("INVALID_ARGUMENT", "a", 2, 0),
        ("OK", "a", 2, 0),
    ],
)
def test_modification_with_an_unknown_outcome_is_repeated(
    rpc, field, subject, code, volume, value, count
):
    first = call(rpc, code, {"volume_id": "a", field: 1})
    second = call(rpc, "OK", {"volume_id": volume, field: value})

    found = retries.changed_retries([first, second])

    assert [difference.subject for difference in found] == [subject] * count


@pytest.mark.parametrize(
    ("published", "agrees"),
    [
        ([("b", "1Pi"), ("a", "1023Gi")], True),
        ([("a", "1Ti"), ("b", "1Pi")], False),
        ([("a", "1023Gi")], False),
        ([("a", "1023Gi"), ("a", "1023Gi"), ("b", "1Pi")], False),
    ],
)
def test_each_zone_has_one_object_with_its_free_capacity(published, agrees):
    capacities = [
        {"nodeTopology": {"matchLabels": {"d/region": "r", "d/zone": zone}}, "capacity": quantity}
        for zone, quantity in published
    ]

    found = agreement.compare_capacities(capacities, {"a": 1023, "b": 1024**2})

    assert (list(found) == []) is agrees


def test_calls_for_another_driver_are_found_by_volume_id_or_claim_uid():
    requests = [{"volume_id": "vol-1"}, {"volume_id": "other-1"}, {"name": "pvc-1234"}]
    calls = [
        SimpleNamespace(rpc="Any", sequence=number, request=request)
        for number, request in enumerate(requests, 1)
    ]

    found = list(other_driver.foreign_calls(calls, ["other-1", "1234"]))

    assert [text.partition(",")[0] for text in found] == ["call 2", "call 3"]
