"""Diagnosing failures through the client and `ctl`: timelines, grouped errors and call search."""

from __future__ import annotations

import json
from contextlib import suppress

import pytest
from click.testing import CliRunner

from csi_spec import csi_pb2
from mockdriver.cli.ctl import ctl
from mockdriver.client import ControlError, CsiError
from mockdriver.client.timeline import relevant_timelines
from mockdriver.control.diagnostics import changes
from mockdriver.control.services import DESCRIPTORS
from tests.control.small_server import SmallServer
from tests.driver.small_driver import Aborted
from tests.requests import create, publish
from tests.waiting import wait_until

SCENARIO = """
scenario: timelines
cloud:
  instance_types: {small: {slots: 2}, other: {slots: 5}}
  instances: [{id: i-1, type: small}, {id: i-2, type: other}]
"""
pytestmark = pytest.mark.mockdriver(SCENARIO)


def new_volume(driver, name):
    return driver.csi.controller.CreateVolume(create(name)).volume.volume_id


def try_publish(driver, volume, node):
    with suppress(CsiError):
        driver.csi.controller.ControllerPublishVolume(publish(volume, node))


def rpcs(timeline):
    return [event.rpc for event in timeline.events]


def test_volume_timeline_shows_its_failed_creates_and_snapshots_but_no_other_volume(mockdriver):
    controller = mockdriver.csi.controller
    mockdriver.fail("CreateVolume", name="flaky", code="UNAVAILABLE", times=1)
    with pytest.raises(CsiError):
        new_volume(mockdriver, "pvc-1")
    assert rpcs(mockdriver.timeline("pvc-1")) == ["CreateFault", "CreateVolume"]
    volume, other = new_volume(mockdriver, "pvc-1"), new_volume(mockdriver, "pvc-2")
    try_publish(mockdriver, other, "i-1")
    snapshot = controller.CreateSnapshot(name="s", source_volume_id=volume).snapshot.snapshot_id
    controller.DeleteSnapshot(snapshot_id=snapshot)
    controller.DeleteVolume(volume_id=volume)

    timeline = mockdriver.timeline(volume)

    assert rpcs(timeline) == [
        *("CreateFault", "CreateVolume", "CreateVolume"),
        *("CreateSnapshot", "DeleteSnapshot", "DeleteVolume"),
    ]
    assert timeline.events[1].call.faults == ["flaky"]
    assert timeline.original.title == f"volume {volume} (pvc-1)"
    assert mockdriver.timeline("pvc-1").events == timeline.events
    assert mockdriver.timeline(snapshot).events == timeline.events


def test_volumes_that_reuse_a_name_have_separate_timelines(mockdriver):
    first = new_volume(mockdriver, "pvc")
    mockdriver.csi.controller.DeleteVolume(volume_id=first)
    mockdriver.fail("CreateVolume", when="after", code="UNAVAILABLE", times=1)
    with pytest.raises(CsiError):
        new_volume(mockdriver, "pvc")
    [second] = [disk.id for disk in mockdriver.cloud.ListDisks().disks]

    def codes(volume):
        return [
            item.call.code for item in mockdriver.timeline(volume).events if item.kind == "call"
        ]

    assert (codes(first), codes(second)) == (["OK", "OK"], ["UNAVAILABLE"])


def test_timeline_shows_the_cloud_change_that_filled_a_node_between_csi_calls(mockdriver):
    first, second = new_volume(mockdriver, "a"), new_volume(mockdriver, "b")
    try_publish(mockdriver, first, "i-1")
    mockdriver.cloud.attach("i-1", "manual")
    mockdriver.cloud.attach("i-2", "elsewhere")
    mockdriver.cloud.ChangeInstanceType(name="other", slots=9)
    try_publish(mockdriver, second, "i-1")
    with pytest.raises(ControlError):
        mockdriver.cloud.attach("i-1", "rejected", wait=True)

    node = mockdriver.timeline(node_id="i-1")

    assert rpcs(node) == ["ControllerPublishVolume", "Attach", "ControllerPublishVolume"]
    assert node.events[1].summary == "instance=i-1 disk=manual -> 2 of 2 slots in use"
    assert rpcs(mockdriver.timeline(second)) == [
        "CreateVolume",
        "Attach",
        "ControllerPublishVolume",
    ]
    assert rpcs(mockdriver.timeline(first)) == ["CreateVolume", "ControllerPublishVolume"]
    assert (mockdriver.calls().count, mockdriver.mark() - node.events[0].call.sequence) == (4, 1)


def test_removing_a_resource_appears_in_the_timelines_of_related_resources(mockdriver):
    mockdriver.cloud.attach("i-1", "a")
    mockdriver.cloud.attach("i-1", "b")
    mockdriver.cloud.RemoveDisk(id="a", force=True)
    mockdriver.cloud.RemoveInstance(id="i-1")

    assert rpcs(mockdriver.timeline(node_id="i-1"))[2:] == ["RemoveDisk", "RemoveInstance"]
    assert rpcs(mockdriver.timeline("b")) == ["Attach", "RemoveInstance"]


def test_timeline_shows_an_attach_request_that_is_still_waiting(mockdriver):
    mockdriver.cloud.SetTransitions(attach="held")
    pending = mockdriver.cloud.Attach.begin(instance="i-1", disk="slow", wait=True)
    wait_until(lambda: mockdriver.cloud.ListAttachments().attachments, "the attachment")
    assert rpcs(mockdriver.timeline("slow")) == ["SetTransitions", "Attach"]
    mockdriver.cloud.Release()
    pending.result()
    assert rpcs(mockdriver.timeline("slow")) == ["SetTransitions", "Attach", "Release"]


def test_node_timeline_shows_the_node_rpcs_that_it_served(mockdriver):
    mockdriver.csi.node.NodeGetInfo()

    assert rpcs(mockdriver.timeline(node_id="i-1")) == ["NodeGetInfo"]
    assert rpcs(mockdriver.timeline(node_id="i-2")) == []


def test_node_timeline_omits_a_fault_for_another_node(mockdriver):
    mockdriver.control.faults.CreateFault(
        fault={"name": "f", "rpc": "Node*", "node_id": "i-2", "code": "INTERNAL", "optional": True}
    )
    mockdriver.control.faults.DeleteFault(name="f")

    assert rpcs(mockdriver.timeline(node_id="i-1")) == []
    assert rpcs(mockdriver.timeline(node_id="i-2")) == ["CreateFault", "DeleteFault"]


def test_timeline_omits_a_fault_for_an_rpc_that_was_not_called(mockdriver):
    for rpc in ("CreateSnapshot", "ControllerGetNode*"):
        mockdriver.control.faults.CreateFault(
            fault={"rpc": rpc, "code": "INTERNAL", "calls": "9", "optional": True}
        )
    mockdriver.csi.controller.ControllerGetNodeInfo(node_id="i-1")

    fault, call = mockdriver.timeline(node_id="i-1").events
    assert "rpc=ControllerGetNode*" in fault.summary
    assert call.rpc == "ControllerGetNodeInfo"


def test_timeline_hides_polling_calls_unless_they_fail(mockdriver):
    mockdriver.csi.node.NodeGetCapabilities()
    mockdriver.csi.identity.Probe()
    mockdriver.csi.controller.ListVolumes()
    mockdriver.csi.controller.GetCapacity()
    with pytest.raises(CsiError):
        mockdriver.csi.node.NodeGetVolumeStats(volume_id="none", volume_path="/none")

    assert rpcs(mockdriver.timeline()) == ["NodeGetVolumeStats"]
    assert str(mockdriver.timeline()).endswith("(polling calls hidden: 4)")
    assert len(mockdriver.timeline(polling=True).events) == 5


@pytest.mark.parametrize(
    ("rpc", "fields", "remaining"),
    [
        ("Journal.ClearCalls", {}, []),
        ("State.Reset", {}, []),
        ("State.Reset", {"parts": ["journal"]}, []),
        ("State.RestoreSnapshot", {"name": "saved"}, []),
        ("State.LoadScenario", {"name": "three-zones"}, []),
        ("State.Reset", {"parts": ["cloud"]}, ["StopInstance", "Reset"]),
    ],
)
def test_clearing_the_journal_also_clears_recorded_control_api_changes(rpc, fields, remaining):
    server = SmallServer()
    server.call("State.SaveSnapshot", name="saved")
    server.call("Cloud.StopInstance", id="i-1")
    server.call(rpc, **fields)

    assert rpcs(server.call("Diagnostics.GetTimeline")) == remaining


def test_timeline_reports_when_old_control_api_changes_were_dropped(monkeypatch):
    monkeypatch.setattr(changes, "MAX_CHANGES", 3)
    server = SmallServer()
    for number in range(5):
        server.call("Cloud.AddDisk", id=f"d-{number}")

    timeline = server.call("Diagnostics.GetTimeline")

    assert [event.volume_id for event in timeline.events] == ["d-2", "d-3", "d-4"]
    assert timeline.incomplete == "2 older changes dropped"


def test_ctl_timeline_accepts_a_volume_or_a_node_and_escapes_its_output(mockdriver):
    def run(*args):
        return CliRunner().invoke(ctl, ["--endpoint", mockdriver.endpoint, "timeline", *args])

    mockdriver.fail("ControllerPublishVolume", code="INTERNAL", message="a\x1b[2J\nb", name="f")
    try_publish(mockdriver, new_volume(mockdriver, "pvc-1"), "i-1")

    assert "on i-1 -> INTERNAL: a\\x1b[2J\\nb\n" in run("pvc-1").stdout
    assert run("pvc-1").stdout.endswith(" fault: f\n")
    assert run("i-1").stdout.startswith("timeline of node i-1\n")
    assert json.loads(run("node_id=i-1", "limit=1", "-o", "json").stdout)["total"] == 2
    typo = run("pvc1", "--strict")
    assert (typo.exit_code, "pvc-1" in typo.stderr) == (1, True)
    assert run("limit=-1").exit_code == 2


def test_volume_name_or_snapshot_id_in_a_failure_message_selects_the_volumes_timeline(mockdriver):
    volume = new_volume(mockdriver, "pvc-1")
    response = mockdriver.csi.controller.CreateSnapshot(name="s", source_volume_id=volume)
    new_volume(mockdriver, "pvc-2")

    for name in ("pvc-1", "s", response.snapshot.snapshot_id):
        [timeline] = relevant_timelines(mockdriver.control.diagnostics, f"'{name}' remains \udc80")
        assert timeline.original.title == f"volume {volume} (pvc-1)"


def test_timelines_are_chosen_by_name_then_by_problem_then_by_latest_use(mockdriver):
    def chosen(**request):
        response = mockdriver.control.diagnostics.ChooseTimelines(**request)
        return [*response.volume_ids], [*response.node_ids]

    mockdriver.fail("ControllerPublishVolume", node_id="i-*", times=1, delay=0.001, enabled=False)
    assert chosen() == ([], [])
    mockdriver.csi.controller.ControllerGetNodeInfo(node_id="i-2")
    assert chosen() == ([], ["i-2"])
    a, b, c, d = (new_volume(mockdriver, name) for name in "abcd")
    assert chosen() == ([d, c, b], [])

    for volume in (a, b, c):  # The node has two slots.
        try_publish(mockdriver, volume, "i-1")

    assert chosen() == ([c], ["i-1"])
    assert chosen(failure=f'volume_id:\\"{a}\\" is not on i-2.') == ([a, c], ["i-2", "i-1"])
    assert chosen(after=mockdriver.mark()) == ([], [])


def test_search_calls_filters_the_journal_and_list_problems_groups_repeated_errors(mockdriver):
    diagnostics, volume = mockdriver.control.diagnostics, new_volume(mockdriver, "PVC-data")
    for node in ("i-8", "i-9", "i-1"):
        try_publish(mockdriver, volume, node)
    with pytest.raises(CsiError):
        mockdriver.csi.controller.DeleteVolume(volume_id=volume)

    assert diagnostics.SearchCalls(volume_id="pvc-DA").total == 5
    assert diagnostics.SearchCalls(only="errors", rpc="publish").total == 2
    assert diagnostics.SearchCalls(text="not_found", node_id="9").total == 1
    problems = diagnostics.ListProblems().problems
    assert (problems[0].kind, problems[0].rpc) == ("warning", "DeleteVolume")
    last = problems[-1]
    assert (last.name, last.count, last.node_id, last.volume_id) == ("NOT_FOUND", 2, "i-9", volume)
    with pytest.raises(ControlError, match=r"only: .*errors"):
        diagnostics.SearchCalls(only="error")


def test_instances_are_ranked_by_slot_usage():
    server = SmallServer()
    server.call("Cloud.AddNetworkInterface", instance="i-2", count=4)

    def search(**fields):
        return server.call("Diagnostics.SearchInstances", **fields)

    first = search(page_size=2)
    assert [item.id for item in first.instances] == ["i-2", "i-1"]
    assert [item.id for item in search(page_token=first.next_page_token).instances] == ["i-3"]
    assert [item.id for item in search(volume_id="MANU").instances] == ["i-1"]
    assert [item.id for item in search(unsorted=True).instances] == ["i-1", "i-2", "i-3"]
    usage = first.usage
    assert (usage.over_limit, usage.full, usage.unlimited, usage.slot_users) == (1, 1, 1, 9)


def test_every_cloud_rpc_except_the_reads_is_recorded_as_a_change():
    names = DESCRIPTORS["Cloud"].methods_by_name

    assert {name for name in names if not name.startswith(("Get", "List"))} == {
        *changes.CLOUD_CHANGES
    }


def test_reset_of_the_journal_in_any_letter_case_clears_the_changes():
    server = SmallServer()
    server.call("Cloud.Attach", instance="i-2", disk="free")

    server.call("State.Reset", parts=["Journal"])

    assert not server.call("Diagnostics.GetTimeline").events


def test_preset_hides_a_rule_only_where_verify_tolerates_it(mockdriver):
    controller, diagnostics = mockdriver.csi.controller, mockdriver.control.diagnostics
    # Both calls lack a required field, but only the first is a known deviation.
    controller.GetCapacity(volume_capabilities=[{"mount": {}}])
    with suppress(CsiError):
        controller.DeleteVolume()

    group = diagnostics.ListProblems(preset="Kubernetes").problems[0]

    assert (group.name, group.rpc, group.count) == ("required-field", "DeleteVolume", 1)
    assert diagnostics.SearchCalls(only="violations", preset="kubernetes").total == 1
    assert diagnostics.SearchCalls(only="violations").total == 2


def test_unknown_preset_is_rejected(mockdriver):
    with pytest.raises(ControlError, match=r"preset.*kubernets.*kubernetes"):
        mockdriver.control.diagnostics.ListProblems(preset="kubernets")


def test_calls_before_the_mark_identify_a_volume_that_the_cloud_has_lost():
    server = SmallServer(SCENARIO)
    volume = server.csi(create("pvc")).volume.volume_id
    request = csi_pb2.CreateSnapshotRequest(name="s", source_volume_id=volume)
    snapshot = server.csi(request).snapshot.snapshot_id
    server.call("State.Reset", parts=["cloud"])
    server.csi(csi_pb2.DeleteSnapshotRequest(snapshot_id=snapshot))

    timeline = server.call("Diagnostics.GetTimeline", volume_id="pvc", after=2)

    assert (timeline.title, timeline.warnings) == (f"volume {volume} (pvc)", [])
    assert rpcs(timeline) == ["Reset", "DeleteSnapshot"]


def test_failed_create_after_the_mark_belongs_to_the_volume_that_had_its_name():
    server = SmallServer(SCENARIO)
    first = server.csi(create("pvc")).volume.volume_id
    with pytest.raises(Aborted):
        server.csi(csi_pb2.CreateVolumeRequest(name="pvc"))
    server.csi(csi_pb2.DeleteVolumeRequest(volume_id=first))
    server.csi(create("pvc"))

    timeline = server.call("Diagnostics.GetTimeline", volume_id=first, after=1)

    assert [event.call.sequence for event in timeline.events] == [2, 3]


def test_deleted_volume_keeps_its_name_if_another_disk_takes_its_id():
    server = SmallServer(SCENARIO)
    volume = server.csi(create("pvc")).volume.volume_id
    server.csi(csi_pb2.DeleteVolumeRequest(volume_id=volume))
    server.call("Cloud.AddDisk", id=volume)

    timeline = server.call("Diagnostics.GetTimeline", volume_id=volume, after=1)

    assert timeline.title == f"volume {volume} (pvc)"
