"""The RPC pipeline: capability gate, request parsing, status mapping and journal."""

from __future__ import annotations

import logging
from unittest.mock import Mock

import pytest

from csi_spec import csi_pb2
from mockdriver.driver.capabilities import ALL, CREATE_DELETE_VOLUME, LIST_SNAPSHOTS, Capability
from mockdriver.driver.controller import ControllerService
from mockdriver.driver.in_flight import RpcContext
from mockdriver.driver.rpcs import RPCS, SERVICE_CAPABILITIES
from tests.driver.request_fields import ALL_RPCS
from tests.driver.small_driver import Aborted, Peer, SmallDriver, assert_ok
from tests.driver.small_node import SmallNode
from tests.faults.calls import make_fault


def small_driver() -> SmallDriver:
    driver = SmallDriver()
    driver.region.add_instance(slots=3)
    return driver


# -------------------------------------------------------------------------------- capability gate


@pytest.mark.parametrize("off", ALL, ids=str)
def test_disabled_capability_makes_only_its_rpcs_unimplemented(off: Capability) -> None:
    driver = SmallDriver(switches={off: False})
    driver.region.add_instance(slots=3)
    results = {rpc.name: driver.call(rpc.name) for rpc in RPCS}
    dependent = [
        rpc.name for rpc in RPCS if off in (rpc.needs, SERVICE_CAPABILITIES.get(rpc.service))
    ]
    assert [name for name, item in results.items() if item.code == "UNIMPLEMENTED"] == dependent
    for name in dependent:
        assert results[name].message == f"{name} needs the capability {off}, which is off"


def test_capability_is_checked_before_the_request_is_parsed() -> None:
    driver = SmallDriver(switches={CREATE_DELETE_VOLUME: False})
    assert driver.call_with_bytes("CreateVolume", b"\xff").code == "UNIMPLEMENTED"


# ---------------------------------------------------------------------------------- request parsing


@pytest.mark.parametrize(
    "malformed",
    [
        b"\xff",
        b"\x0a",
        b"\x0a\xff",
        b"\x08" * 11,
        b"\x0b" * 200,
        bytes(range(256)),
        b"\x0a\x05vol",
    ],
    ids=lambda body: body[:8].hex(),
)
@pytest.mark.parametrize("rpc", ALL_RPCS)
def test_malformed_request_bytes_return_invalid_argument(rpc: str, malformed: bytes) -> None:
    result = small_driver().call_with_bytes(rpc, malformed)
    assert result.code == "INVALID_ARGUMENT"
    assert result.message == f"request: cannot parse {len(malformed)} bytes as csi.v1.{rpc}Request"


# ----------------------------------------------------------------------------------------- status


def test_unexpected_exception_returns_internal_and_logs_its_details(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    def broken(*_: object) -> csi_pb2.DeleteVolumeResponse:
        raise ZeroDivisionError("internal detail")

    monkeypatch.setattr(ControllerService, "DeleteVolume", broken)
    driver = small_driver()
    with caplog.at_level(logging.ERROR):
        result = driver.delete("vol-1")
    assert result.code == "INTERNAL"
    assert "internal detail" not in result.message
    assert "internal detail" in caplog.text
    assert driver.codes() == ["INTERNAL"]


# ---------------------------------------------------------------------------------------- journal


def test_journal_records_every_call_with_its_status() -> None:
    driver = SmallDriver(switches={LIST_SNAPSHOTS: False})
    driver.region.add_instance(slots=3)
    driver.call("Probe")
    driver.delete("vol-unknown")
    driver.publish("vol-unknown")
    driver.call("ListSnapshots")
    driver.call_with_bytes("DeleteVolume", b"\xff")
    recorded = [(entry.rpc, entry.code, entry.code_number) for entry in driver.journal.entries()]
    assert recorded == [
        ("Probe", "OK", 0),
        ("DeleteVolume", "OK", 0),
        ("ControllerPublishVolume", "NOT_FOUND", 5),
        ("ListSnapshots", "UNIMPLEMENTED", 12),
        ("DeleteVolume", "INVALID_ARGUMENT", 3),
    ]


def test_journal_records_the_node_that_received_the_call() -> None:
    driver = SmallDriver(node="i-2")
    driver.region.add_instance("i-2", slots=3)
    driver.call("NodeGetInfo")
    driver.call("Probe")
    assert [entry.node_id for entry in driver.journal.entries()] == ["i-2", None]


# --------------------------------------------------------------------------------------- restart


def test_new_driver_continues_from_the_state_in_the_cloud() -> None:
    first = small_driver()
    created = assert_ok(first.create("pvc-1")).volume
    assert first.publish(created.volume_id).ok
    second = SmallDriver(first.region)
    assert assert_ok(second.create("pvc-1")).volume == created
    assert second.publish(created.volume_id).ok
    assert second.publish(created.volume_id, readonly=True).code == "ALREADY_EXISTS"
    assert second.node_info().max_volumes_per_node == 3
    assert second.unpublish(created.volume_id).ok
    assert second.delete(created.volume_id).ok


def test_relayed_call_uses_the_files_and_the_process_of_its_agent(tmp_path) -> None:
    node, peer = SmallNode(tmp_path), Peer()
    node.driver.faults.create(make_fault(name="die", rpc="Node*", when="after", exit=3))
    agent = RpcContext(node.driver.runtime, peer)
    agent.targets, agent.end_process = Mock(), Mock()
    request = csi_pb2.NodeUnpublishVolumeRequest(volume_id="vol-1", target_path=str(node.target))
    handler = node.driver.driver.handlers("i-1")["Node"]["NodeUnpublishVolume"]
    with pytest.raises(Aborted):
        handler(request.SerializeToString(), peer, agent)
    agent.targets.unpublish.assert_called_once()
    agent.end_process.assert_called_once_with("die", 3)
