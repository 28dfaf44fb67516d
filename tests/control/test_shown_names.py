"""Searches and timelines accept the names that the dashboard shows."""

import pytest

from csi_spec import csi_pb2
from tests.control.small_server import SmallServer
from tests.driver.small_driver import Aborted
from tests.requests import create, publish

NODE = "projects/p/zones/us-central1-a/instances/gke-production-default-pool-1a2b3c4d-x7k2"
NAME = "pvc-0a1b2c3d-1111-2222-3333-444455556666"
SCENARIO = f"""
scenario: names
cloud:
  provider: gcp
  instances: [{{id: {NODE}, type: n2-standard-4, zone: us-central1-a}}]
"""
VOLUME_NAMES = ["PVC shop/data-0", "shop/data-0", "data-0", "pvc-0a1b2c3d-11…55556666", "{short}"]


def claim(server, name, namespace, pvc):
    prefix = "csi.storage.k8s.io/pvc/"
    request = create(name, parameters={f"{prefix}namespace": namespace, f"{prefix}name": pvc})
    return server.csi(request).volume.volume_id


@pytest.fixture
def server():
    return SmallServer(SCENARIO)


@pytest.fixture
def volume(server):
    claim(server, "other", "shop", "logs")
    volume = claim(server, NAME, "shop", "data-0")
    server.csi(publish(volume, NODE))
    return volume


@pytest.mark.parametrize("shown", VOLUME_NAMES)
def test_volume_is_found_by_each_of_its_names(server, volume, shown):
    def find(rpc):
        name = shown.format(short=volume.rpartition("/")[2])
        return server.call(f"Diagnostics.{rpc}", volume_id=name)

    assert [item.id for item in find("SearchVolumes").volumes] == [volume]
    assert [item.id for item in find("SearchInstances").instances] == [NODE]
    assert [call.sequence for call in find("SearchCalls").calls] == [2, 3]
    assert find("GetTimeline") == server.call("Diagnostics.GetTimeline", volume_id=volume)


@pytest.mark.parametrize("shown", [NODE.rpartition("/")[2], "gke-production-…c4d-x7k2"])
def test_node_is_found_by_its_short_id(server, volume, shown):
    timeline = server.call("Diagnostics.GetTimeline", node_id=shown)

    assert (timeline.title, timeline.total, timeline.warnings) == (f"node {NODE}", 1, [])
    assert server.call("Diagnostics.SearchCalls", node_id=shown).total == 1
    assert server.call("Diagnostics.SearchInstances", id=shown).total == 1


def test_search_finds_the_call_that_names_a_snapshot(server, volume):
    server.csi(csi_pb2.CreateSnapshotRequest(name="nightly", source_volume_id=volume))

    assert server.call("Diagnostics.SearchCalls", volume_id="nightly").total == 1


def test_search_ignores_the_keys_of_parameters(server, volume):
    assert server.call("Diagnostics.SearchVolumes", volume_id="namespace").total == 0


def test_timeline_of_an_ambiguous_claim_asks_for_an_id(server, volume):
    second = claim(server, "second", "blog", "data-0")

    timeline = server.call("Diagnostics.GetTimeline", volume_id="data-0")

    assert not timeline.events
    assert timeline.warnings == [
        f'volume_id: "data-0" matches 2 volumes; use a full ID, such as "{second}"'
    ]


def test_claim_stands_for_its_deleted_volume_until_it_has_a_new_one(server):
    first = claim(server, "first", "shop", "data-0")
    server.csi(csi_pb2.DeleteVolumeRequest(volume_id=first))
    claim(server, "first", "shop", "logs")
    timeline = server.call("Diagnostics.GetTimeline", volume_id="data-0")
    assert timeline.title == f"volume {first} (first)"

    second = claim(server, "second", "shop", "data-0")
    assert second in server.call("Diagnostics.GetTimeline", volume_id="data-0").title


@pytest.mark.parametrize("shown", VOLUME_NAMES[:3])
def test_pending_claim_is_found_by_its_failed_call(server, shown):
    server.csi(csi_pb2.DeleteVolumeRequest(volume_id=claim(server, "deleted", "shop", "data-0")))
    server.call("Faults.CreateFault", fault={"rpc": "CreateVolume", "code": "RESOURCE_EXHAUSTED"})
    for name, pvc in (("other", "logs"), (NAME, "data-0")):
        with pytest.raises(Aborted):
            claim(server, name, "shop", pvc)

    calls = server.call("Diagnostics.SearchCalls", volume_id=shown).calls
    timeline = server.call("Diagnostics.GetTimeline", volume_id=shown)
    [problem] = server.call("Diagnostics.ListProblems").problems

    assert [call.sequence for call in calls] == [1, 2, 4]
    assert (timeline.title, timeline.events[-1].call.sequence) == (f"volume {NAME}", 4)
    assert problem.claim == "shop/data-0"
