"""The work of a control call follows its result, not the size of the cloud or of the journal.

These tests count executed lines, which does not depend on the machine's speed.
"""

import sys
import weakref
from string import Template

import pytest
import yaml

from csi_spec import csi_pb2
from mockdriver.scenario.garbage import collector_paused
from tests.control.small_server import SmallServer
from tests.requests import create, publish

SMALL, LARGE = 3, 200


def fleet(nodes):
    instances = [{"count": nodes, "id": "i-{n}", "type": "t", "published": 1}]
    cloud = {"instance_types": {"t": {"slots": 3}}, "instances": instances}
    return SmallServer(str({"scenario": "fleet", "cloud": cloud}))


def executed_lines(server, rpc, **fields):
    lines = 0

    def trace(frame, event, argument):
        nonlocal lines
        lines += event == "line" and frame.f_globals.get("__name__", "").startswith("mockdriver.")
        return trace

    previous = sys.gettrace()
    sys.settrace(trace)
    try:
        server.call(rpc, **fields)
    finally:
        sys.settrace(previous)
    return lines


@pytest.fixture(scope="module")
def servers():
    """A small and a large server, each with a mark, and the same calls after the mark."""
    servers = []
    for nodes in (SMALL, LARGE):
        server = fleet(nodes)
        for number in range(nodes):
            server.csi(create(f"earlier-{number}"))
        volume = server.csi(create("pvc")).volume.volume_id
        server.csi(publish(volume, "i-1"))
        deleted = server.csi(create("deleted")).volume.volume_id
        server.csi(csi_pb2.DeleteVolumeRequest(volume_id=deleted))
        servers.append((server, {"mark": nodes, "volume": volume, "deleted": deleted}))
    return servers


@pytest.mark.parametrize(
    ("rpc", "request_text"),
    [
        ("Cloud.ListAttachments", "instance: i-1"),
        ("Cloud.ListAttachments", "disk: $volume"),
        ("Cloud.ListNetworkInterfaces", "instance: i-1"),
        ("Cloud.ListDisks", "page_size: 2"),
        ("Cloud.ListDisks", "id: $volume"),
        ("Journal.GetCall", "sequence: $mark"),
        ("Journal.ListCalls", "limit: 2"),
        ("Journal.CountCalls", "{}"),
        ("Journal.CountCalls", "filter: {after: $mark, request: {volume_id: $deleted}}"),
        ("Journal.WaitForCalls", "filter: {after: $mark, request: {name: pvc}}"),
        ("Journal.ExpectCalls", "{filter: {after: $mark}, exactly: 4}"),
        ("Diagnostics.GetTimeline", "{after: $mark, volume_id: pvc}"),
        ("Diagnostics.GetTimeline", "{after: $mark, volume_id: $deleted}"),
        ("Diagnostics.GetTimeline", "{after: $mark, node_id: i-1}"),
        ("Diagnostics.SearchCalls", "limit: 2"),
    ],
)
def test_query_does_not_read_unrelated_records(servers, rpc, request_text):
    def cost(server, values):
        fields = yaml.safe_load(Template(request_text).substitute(values))
        server.call(rpc, **fields)  # fills the caches
        return executed_lines(server, rpc, **fields)

    small, large = (cost(*server) for server in servers)

    assert large - small < LARGE / 2


def fill(server, node):
    return server.call("Cloud.FillInstance", id=f"i-{node}").disks


def test_fill_does_not_search_the_earlier_disks():
    server = fleet(20)

    lines = [executed_lines(server, "Cloud.FillInstance", id=f"i-{n}") for n in range(1, 21)]

    assert lines[-1] <= lines[1]


def test_fill_uses_the_lowest_unused_numbers():
    server = fleet(SMALL)
    server.call("Cloud.AddDisk", id="vol-filler-2")
    assert fill(server, 1) == ["vol-filler-1", "vol-filler-3"]

    server.call("Cloud.RemoveDisk", id="vol-filler-2")
    assert fill(server, 2) == ["vol-filler-2", "vol-filler-4"]

    server.call("State.Reset")
    assert fill(server, 3) == ["vol-filler-1", "vol-filler-2"]


def test_reset_frees_the_replaced_cloud_without_a_garbage_collection():
    server = fleet(SMALL)
    fill(server, 1)
    disks = weakref.ref(server.cloud.core.store.disks)

    with collector_paused():
        server.call("State.Reset")
        fill(server, 1)

        assert disks() is None
