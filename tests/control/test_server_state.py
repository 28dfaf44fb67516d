"""Resets, state snapshots, scenario loads and driver restarts, also with calls in flight."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Any

import grpc
import pytest

from csi_spec import csi_pb2
from mockdriver.mounts.contents import Contents
from mockdriver.server.mock_server import DriverOverrides
from tests.control.live_server import LiveServer, run_live_server
from tests.requests import (
    CAPABILITY,
    begin_publish,
    call_ok,
    create,
    is_ready,
    publish,
    published_ids,
)
from tests.waiting import wait_until

NO_STAGING = """\
scenario: without staging
driver: {capabilities: {node: {STAGE_UNSTAGE_VOLUME: false}}}
cloud:
  instances: [{id: i-1, published: [pvc]}, {id: i-2}]
  disks: [{id: vol}]
"""


@pytest.fixture
def server(tmp_path: Path) -> Iterator[LiveServer]:
    with run_live_server(tmp_path) as server:
        yield server


@pytest.fixture
def unstaged_server(tmp_path: Path) -> Iterator[LiveServer]:
    with run_live_server(tmp_path, NO_STAGING) as server:
        yield server


def code_of(call: Any) -> str:
    error = call.exception()
    return "OK" if error is None else str(error.code().name)


def mount(server: LiveServer, path: Path, volume_id: str = "pvc", *, block: bool = False) -> None:
    capability = csi_pb2.VolumeCapability()
    capability.CopyFrom(CAPABILITY)
    if block:
        capability.block.SetInParent()
    call_ok(
        server.csi.node.NodePublishVolume,
        csi_pb2.NodePublishVolumeRequest(
            volume_id=volume_id, target_path=str(path), volume_capability=capability
        ),
    )


def unmount(server: LiveServer, path: Path, volume_id: str = "pvc") -> None:
    call_ok(
        server.csi.node.NodeUnpublishVolume,
        csi_pb2.NodeUnpublishVolumeRequest(volume_id=volume_id, target_path=str(path)),
    )


# -------------------------------------------------------------------------------------- reset


def test_reset_returns_to_the_loaded_scenario(server: LiveServer) -> None:
    server.call("Cloud.RemoveInstance", id="i-1")
    server.call("Cloud.AddInstance", id="i-9")
    server.call("Cloud.SetTransitions", attach="held")
    server.call("Faults.CreateFault", fault={"name": "f", "rpc": "Probe", "code": "INTERNAL"})
    server.call("Clock.StopClock")
    call_ok(server.csi.controller.CreateVolume, create("pvc-1"))
    server.call("State.Reset")
    assert [item.id for item in server.call("Cloud.ListInstances").instances] == [
        "i-1", "i-2", "i-3",
    ]  # fmt: skip
    assert server.call("Cloud.GetTransitions").attach == "immediately"
    assert list(server.call("Faults.ListFaults").faults) == []
    assert not server.call("Clock.GetClock").stopped
    assert server.call("Journal.CountCalls").count == 0
    assert published_ids(server.csi, "i-1") == ["boot-1", "manual", "pvc"]


@pytest.mark.parametrize("part", ["cloud", "driver", "faults", "journal", "clock"])
def test_partial_reset_affects_only_the_named_part(server: LiveServer, part: str) -> None:
    server.call("Cloud.RemoveInstance", id="i-2")
    server.call("Faults.CreateFault", fault={"name": "f", "rpc": "GetCapacity", "code": "INTERNAL"})
    is_ready(server.csi)
    server.call("Clock.StopClock")
    driver = server.server.state.driver
    server.call("State.Reset", parts=[part])
    assert (server.call("Cloud.GetCloud").instances == 3) == (part == "cloud")
    assert (len(server.call("Faults.ListFaults").faults) == 0) == (part == "faults")
    assert (server.call("Journal.CountCalls").count == 0) == (part == "journal")
    assert (not server.call("Clock.GetClock").stopped) == (part == "clock")
    assert (server.server.state.driver is not driver) == (part == "driver")


def test_reset_with_an_unknown_part_changes_nothing(server: LiveServer) -> None:
    server.call("Cloud.RemoveInstance", id="i-2")
    code, message, name = server.call_error("State.Reset", parts=["cloud", "clok"])
    assert (code, name) == ("INVALID_ARGUMENT", "InvalidInput")
    assert message.startswith('InvalidInput: parts[1]: unknown part "clok", did you mean "clock"')
    assert 'did you mean "clock"?' in message
    assert server.call("Cloud.GetCloud").instances == 2


# ----------------------------------------------------------------------------- calls in flight


def test_reset_ends_waiting_calls_with_unavailable(server: LiveServer) -> None:
    server.call("Cloud.SetTransitions", attach="held")
    calls = [begin_publish(server.csi, "free", "i-2")]
    server.wait_until_in_flight("ControllerPublishVolume")
    server.call("State.Reset")
    assert [code_of(call) for call in calls] == ["UNAVAILABLE"]
    assert "try again" in calls[0].exception().details()
    assert published_ids(server.csi, "i-2") == []


def test_call_held_at_a_barrier_has_no_effect_after_a_reset(server: LiveServer) -> None:
    fault = {"name": "f", "rpc": "ControllerPublishVolume", "hold": "gate"}
    server.call("Faults.CreateFault", fault=fault)
    call = begin_publish(server.csi, "free", "i-2")
    server.call("Faults.WaitForHeld", barrier="gate")
    server.call("State.Reset")
    assert code_of(call) == "UNAVAILABLE"
    assert published_ids(server.csi, "i-2") == []
    assert [entry.rpc for entry in server.entries()] == ["ControllerGetNodeInfo"]


def test_cloud_reset_ends_waiting_attach_and_detach_requests(server: LiveServer) -> None:
    server.call("Cloud.SetTransitions", attach="held", detach="held")
    attaching = server.begin("Cloud.Attach", instance="i-2", disk="new", wait=True)
    detaching = server.begin("Cloud.Detach", instance="i-1", disk="pvc", wait=True)

    def both_are_pending() -> bool:
        attachments = server.call("Cloud.ListAttachments").attachments
        return len([item for item in attachments if item.state != "attached"]) == 2

    wait_until(both_are_pending, "both transitions")
    server.call("State.Reset", parts=["cloud"])
    assert code_of(attaching) == "ABORTED"
    attachment = detaching.result().attachment
    assert attachment.state == "attached"


# ------------------------------------------------------------------------------------- driver


def test_driver_restart_ends_calls_in_flight_with_unavailable(server: LiveServer) -> None:
    server.call("Cloud.SetTransitions", attach="held")
    calls = [begin_publish(server.csi, f"d-{n}", "i-3") for n in range(5)]
    for n in range(5):
        server.call("Cloud.AddDisk", id=f"e-{n}", zone="zone-b")
    calls += [begin_publish(server.csi, f"e-{n}", "i-3") for n in range(5)]
    server.wait_until_in_flight("ControllerPublishVolume", 5)
    server.call("State.RestartDriver")
    assert sorted(code_of(call) for call in calls) == ["NOT_FOUND"] * 5 + ["UNAVAILABLE"] * 5
    # The attaches are still in progress in the cloud. The restart ended the original call, so a
    # retry waits for its attach instead of being rejected as a concurrent duplicate.
    again = begin_publish(server.csi, "e-0", "i-3")
    server.wait_until_in_flight("ControllerPublishVolume")
    assert server.call("Cloud.Release").released == 5
    assert code_of(again) == "OK"


def test_probe_during_a_driver_restart_does_not_hang(
    server: LiveServer,
) -> None:
    for _ in range(20):
        restart = server.begin("State.RestartDriver")
        method: Any = server.csi.identity.Probe
        code = code_of(method.future(csi_pb2.ProbeRequest(), timeout=60))
        assert code in ("OK", "UNAVAILABLE")
        restart.result()
        assert is_ready(server.csi)


# ---------------------------------------------------------------------------------- snapshots


def test_snapshot_restores_cloud_and_faults_and_clears_the_journal(server: LiveServer) -> None:
    server.call("Faults.CreateFault", fault={"name": "f", "rpc": "GetCapacity", "code": "INTERNAL"})
    saved = server.call("State.SaveSnapshot", name="before")
    call_ok(server.csi.controller.ControllerPublishVolume, publish("free", "i-2"))
    server.call("Cloud.RemoveInstance", id="i-1")
    server.call("Faults.ClearFaults")
    restored = server.call("State.RestoreSnapshot", name="before")
    assert restored == saved
    assert published_ids(server.csi, "i-1") == ["boot-1", "manual", "pvc"]
    assert published_ids(server.csi, "i-2") == []
    assert [fault.name for fault in server.call("Faults.ListFaults").faults] == ["f"]
    assert server.call("Journal.CountCalls").count == 2


def test_snapshots_can_be_listed_replaced_restored_and_deleted(server: LiveServer) -> None:
    server.call("State.SaveSnapshot", name="a")
    server.call("State.SaveSnapshot", name="b")
    server.call("Cloud.RemoveInstance", id="i-1")
    server.call("State.SaveSnapshot", name="a")
    listed = server.call("State.ListSnapshots").snapshots
    assert [item.name for item in listed] == ["b", "a"]
    assert listed[0].taken.ToNanoseconds() <= listed[1].taken.ToNanoseconds()
    server.call("State.RestoreSnapshot", name="b")
    assert server.call("Cloud.GetCloud").instances == 3
    server.call("State.RestoreSnapshot", name="a")
    assert server.call("Cloud.GetCloud").instances == 2
    server.call("State.DeleteSnapshot", name="a")
    for rpc in ("State.RestoreSnapshot", "State.DeleteSnapshot"):
        assert server.call_error(rpc, name="a") == (
            "NOT_FOUND",
            "SnapshotNotFound: there is no state snapshot named 'a'",
            "SnapshotNotFound",
        )


# -------------------------------------------------------------------------------------- mounts


def test_reset_removes_mounts_and_target_directories(
    unstaged_server: LiveServer, tmp_path: Path
) -> None:
    target = tmp_path / "target"
    mount(unstaged_server, target)
    (target / "data").write_text("x")
    unstaged_server.call("State.Reset")
    assert not target.exists()
    mount(unstaged_server, target)  # The path can be reused.
    assert target.is_dir()


def test_restore_removes_new_target_paths_and_recreates_saved_target_paths(
    unstaged_server: LiveServer, tmp_path: Path
) -> None:
    old, new = tmp_path / "old", tmp_path / "new"
    mount(unstaged_server, old)
    unstaged_server.call("State.SaveSnapshot", name="a")
    unmount(unstaged_server, old)
    call_ok(unstaged_server.csi.controller.ControllerPublishVolume, publish("vol", "i-1"))
    mount(unstaged_server, new, "vol")
    unstaged_server.call("State.RestoreSnapshot", name="a")
    assert (old.is_dir(), new.exists()) == (True, False)
    unmount(unstaged_server, old)
    assert not old.exists()


def test_removing_an_instance_removes_its_target_paths(
    unstaged_server: LiveServer, tmp_path: Path
) -> None:
    mount(unstaged_server, tmp_path / "target")
    unstaged_server.call("Cloud.RemoveInstance", id="i-1")
    assert not (tmp_path / "target").exists()


class FakeContents(Contents):
    """Tracks which disks have data, as the volumes directory does."""

    def __init__(self, *ids: str) -> None:
        super().__init__()
        self.ids = set(ids)

    def remove(self, id: str) -> None:
        self.ids.remove(id)

    def keep_only(self, ids: Collection[str]) -> None:
        self.ids &= set(ids)


def test_volume_data_is_removed_with_its_disk(tmp_path: Path) -> None:
    files = FakeContents("pvc", "vol", "new", "of-a-former-cloud")
    with run_live_server(tmp_path, NO_STAGING, overrides=DriverOverrides(contents=files)) as server:
        server.server.state.remove_orphaned_data()
        assert files.ids == {"pvc", "vol"}
        server.call("State.SaveSnapshot", name="a")
        server.call("Cloud.RemoveDisk", id="vol")
        assert files.ids == {"pvc"}
        files.ids.add("new")
        server.call("State.RestoreSnapshot", name="a")
        assert files.ids == {"pvc"}
        server.call("State.Reset", parts=["faults"])
        assert files.ids == {"pvc"}
        server.call("State.Reset")
        # A full reset also erases the data of the disks that the scenario defines.
        assert files.ids == set()


# ------------------------------------------------------------------------------------ scenarios


def test_loading_a_scenario_replaces_all_state(server: LiveServer) -> None:
    server.call("State.SaveSnapshot", name="a")
    is_ready(server.csi)
    server.call("Clock.StopClock")
    text = "scenario: other\ncloud: {instances: [{id: n-1, published: 2}]}\n"
    loaded = server.call("State.LoadScenario", yaml=text)
    assert (loaded.name, list(loaded.warnings)) == ("other", [])
    scenario = server.call("State.GetScenario")
    assert (scenario.name, scenario.yaml) == ("other", text)
    assert published_ids(server.csi, "n-1") == ["n-1-published-1", "n-1-published-2"]
    assert list(server.call("State.ListSnapshots").snapshots) == []
    assert not server.call("Clock.GetClock").stopped
    assert server.call("Journal.CountCalls").count == 1
    server.call("Cloud.RemoveInstance", id="n-1")
    server.call("State.Reset")
    assert server.call("Cloud.GetCloud").instances == 1


def test_loading_a_scenario_updates_driver_config_and_node_id(server: LiveServer) -> None:
    request = csi_pb2.NodeGetInfoRequest()
    assert call_ok(server.csi.node.NodeGetInfo, request).node_id == "i-1"
    server.call(
        "State.LoadScenario",
        yaml="scenario: other\n"
        "driver: {name: other.example.com, capabilities: {controller: {GET_CAPACITY: false}}}\n"
        "cloud: {instances: [{id: n-1}]}\n",
    )
    info = call_ok(server.csi.identity.GetPluginInfo, csi_pb2.GetPluginInfoRequest())
    assert info.name == "other.example.com"
    assert call_ok(server.csi.node.NodeGetInfo, request).node_id == "n-1"
    with pytest.raises(grpc.RpcError) as caught:
        call_ok(server.csi.controller.GetCapacity, csi_pb2.GetCapacityRequest())
    assert caught.value.code() is grpc.StatusCode.UNIMPLEMENTED
    actual = server.call("State.GetServer")
    assert (actual.driver_name, actual.scenario, actual.node_id) == (
        "other.example.com", "other", "n-1",
    )  # fmt: skip
    assert "controller.GET_CAPACITY" not in actual.capabilities


def test_command_line_flags_override_a_loaded_scenario(tmp_path: Path) -> None:
    overrides = DriverOverrides(name="mine.example.com")
    with run_live_server(tmp_path, follow=False, overrides=overrides) as server:
        loaded = server.call(
            "State.LoadScenario",
            yaml="scenario: other\ndriver: {name: other}\ncloud: {instances: [{id: n-1}]}\n",
        )
        assert server.call("State.GetServer").driver_name == "mine.example.com"
        with pytest.raises(grpc.RpcError) as caught:
            call_ok(server.csi.node.NodeGetInfo, csi_pb2.NodeGetInfoRequest())
        assert caught.value.code() is grpc.StatusCode.NOT_FOUND
        assert loaded.name == "other"
        assert list(loaded.warnings) == [
            "the scenario must define instance 'i-1', which this server serves"
        ]


@pytest.mark.parametrize(
    ("fields", "name", "expected"),
    [
        ({}, "InvalidInput", "name: exactly one of name and yaml is required, got neither"),
        (
            {"name": "a", "yaml": "b"},
            "InvalidInput",
            "name: exactly one of name and yaml is required, got both",
        ),
        ({"name": __file__}, "InvalidInput", 'name: unknown built-in scenario "/'),
        ({"name": "../scenarios/three-zones.yaml"}, "InvalidInput", "name: unknown built-in"),
        ({"name": "three-zone"}, "InvalidInput", 'did you mean "three-zones"?'),
        ({"yaml": "a: 1"}, "ScenarioRefused", "scenario:1:1: a: unknown key"),
        ({"yaml": "scenario: x\ncloud: 7"}, "ScenarioRefused", "scenario:2:1: cloud: 7 is not"),
        ({"yaml": "{" * 1000}, "ScenarioRefused", "scenario:1:"),
        ({"yaml": "a" * 34_000_000}, "ScenarioRefused", "the limit of 32 MiB"),
    ],
)
def test_invalid_scenario_is_rejected_and_changes_nothing(
    server: LiveServer, fields: dict[str, Any], name: str, expected: str
) -> None:
    code, message, error = server.call_error("State.LoadScenario", **fields)
    assert (code, error) == ("INVALID_ARGUMENT", name)
    assert expected in message
    assert server.call("State.GetScenario").name == "small"
    assert published_ids(server.csi, "i-1") == ["boot-1", "manual", "pvc"]


# --------------------------------------------------------------------------------------- export


def test_exported_scenario_loads_to_the_same_state(server: LiveServer, tmp_path: Path) -> None:
    call_ok(server.csi.controller.CreateVolume, create('pvc "1"\n'))
    call_ok(server.csi.controller.ControllerPublishVolume, publish("free", "i-2"))
    server.call("Cloud.SetTransitions", attach="held", detach="after 2s")
    server.call("Cloud.Attach", instance="i-3", disk="slow")
    server.call("Cloud.SetQuota", api="attach", quota={"burst": 9, "per_second": 0.25})
    server.call(
        "Faults.CreateFault",
        fault={"name": "f", "rpc": "Probe", "code": "INTERNAL", "times": 3, "lifetime": "1h"},
    )
    exported = server.call("State.ExportScenario", name="again")
    assert exported.name == "again"
    server.call("State.LoadScenario", yaml=exported.yaml)
    second = server.call("State.ExportScenario", name="again")
    first_lines = [line for line in exported.yaml.splitlines() if "lifetime" not in line]
    assert (
        first_lines[1:] == [line for line in second.yaml.splitlines() if "lifetime" not in line][1:]
    )
    again = call_ok(server.csi.controller.CreateVolume, create('pvc "1"\n')).volume
    assert again.volume_id == "vol-00000001"
    assert server.call("Cloud.GetAttachment", instance="i-3", disk="slow").waits_for == "held"


def test_export_lists_omitted_state_in_comments(
    unstaged_server: LiveServer, tmp_path: Path
) -> None:
    mount(unstaged_server, tmp_path / "target")
    unstaged_server.call(
        "Faults.CreateFault", fault={"name": "f", "rpc": "Probe", "code": "INTERNAL"}
    )
    with pytest.raises(grpc.RpcError):
        is_ready(unstaged_server.csi)
    comments = [
        line
        for line in unstaged_server.call("State.ExportScenario").yaml.splitlines()
        if line.startswith("#")
    ]
    assert comments[-2:] == [
        "# Not exported: the counters of fault f (matched 1, acted 1).",
        "# Not exported: volumes staged or published on nodes (1).",
    ]


def test_export_fails_if_no_scenario_can_express_the_state(server: LiveServer) -> None:
    long_id = "i" * 256
    server.call("Cloud.AddInstance", id=long_id, network_interface_count=2)
    server.call("Cloud.RemoveNetworkInterface", instance=long_id, id=f"{long_id}-eni-1")
    code, message, name = server.call_error("State.ExportScenario")
    assert (code, name) == ("FAILED_PRECONDITION", "StateNotSayable")
    assert "network_interfaces[0]" in message


# ---------------------------------------------------------------------------------------- clock


def test_stopped_clock_blocks_a_transition_until_advanced(server: LiveServer) -> None:
    server.call("Clock.StopClock")
    server.call("Cloud.SetTransitions", attach="after 1h")
    call = begin_publish(server.csi, "free", "i-2")
    # The transition starts a moment after the call arrives.
    wait_until(
        lambda: any(it.disk == "free" for it in server.call("Cloud.ListAttachments").attachments),
        "the attachment",
    )
    reading = server.call("Clock.AdvanceClock", by="59m")
    assert reading.stopped
    assert server.call("Cloud.GetAttachment", instance="i-2", disk="free").waits_for == "60s"
    server.call("Clock.AdvanceClock", by="1m")
    assert code_of(call) == "OK"


def test_advance_clock_rejects_invalid_durations(server: LiveServer) -> None:
    for by in ("", "1", "-1s", "9000h", "x" * 10_000):
        code, message, name = server.call_error("Clock.AdvanceClock", by=by)
        assert (code, name) == ("INVALID_ARGUMENT", "InvalidInput")
        assert message.startswith("InvalidInput: by: ")
        assert len(message) < 400
