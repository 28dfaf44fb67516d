"""The layers around a service method: journal, status, gate and checks, in-flight guard."""

from __future__ import annotations

import logging

import pytest

from csi_spec import csi_pb2
from mockdriver.driver.capabilities import (
    ALL,
    CREATE_DELETE_VOLUME,
    LIST_SNAPSHOTS,
    Capability,
)
from mockdriver.driver.controller import ControllerService
from mockdriver.driver.rpcs import RPCS, SERVICE_NEEDS
from tests.driver.small_driver import SmallDriver, assert_ok

ALL_RPCS = [rpc.name for rpc in RPCS]


def small_driver() -> SmallDriver:
    driver = SmallDriver()
    driver.region.add_instance(slots=3)
    return driver


# -------------------------------------------------------------------------------- capability gate


@pytest.mark.parametrize("off", ALL, ids=str)
def test_off_is_unimplemented_and_nothing_else_is(off: Capability) -> None:
    driver = SmallDriver(switches={off: False})
    driver.region.add_instance(slots=3)
    answers = {rpc.name: driver.call(rpc.name) for rpc in RPCS}
    needing = [rpc.name for rpc in RPCS if off in (rpc.needs, SERVICE_NEEDS.get(rpc.service))]
    assert [name for name, item in answers.items() if item.code == "UNIMPLEMENTED"] == needing
    for name in needing:
        assert answers[name].message == f"{name} needs the capability {off}, which is off"


def test_the_gate_is_before_the_checks() -> None:
    driver = SmallDriver(switches={CREATE_DELETE_VOLUME: False})
    assert driver.call_with_bytes("CreateVolume", b"\xff").code == "UNIMPLEMENTED"


# ------------------------------------------------------------------------------- bytes and fields


@pytest.mark.parametrize(
    "hostile",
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
def test_bytes_that_are_no_request_are_an_invalid_argument(rpc: str, hostile: bytes) -> None:
    answer = small_driver().call_with_bytes(rpc, hostile)
    assert answer.code == "INVALID_ARGUMENT"
    assert answer.message == f"request: cannot parse {len(hostile)} bytes as csi.v1.{rpc}Request"


# ----------------------------------------------------------------------------------------- status


def test_a_bug_of_ours_is_internal_and_its_text_stays_here(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    def broken(*_: object) -> csi_pb2.DeleteVolumeResponse:
        raise ZeroDivisionError("a detail of ours")

    monkeypatch.setattr(ControllerService, "DeleteVolume", broken)
    driver = small_driver()
    with caplog.at_level(logging.ERROR):
        answer = driver.delete("vol-1")
    assert answer.code == "INTERNAL"
    assert "a detail of ours" not in answer.message
    assert "a detail of ours" in caplog.text
    assert driver.codes() == ["INTERNAL"]


# ---------------------------------------------------------------------------------------- journal


def test_every_call_is_in_the_journal_with_what_it_was_answered() -> None:
    driver = SmallDriver(switches={LIST_SNAPSHOTS: False})
    driver.region.add_instance(slots=3)
    driver.call("Probe")
    driver.delete("vol-unknown")
    driver.publish("vol-unknown")
    driver.call("ListSnapshots")
    driver.call_with_bytes("DeleteVolume", b"\xff")
    seen = [(entry.rpc, entry.code, entry.code_number) for entry in driver.journal.entries()]
    assert seen == [
        ("Probe", "OK", 0),
        ("DeleteVolume", "OK", 0),
        ("ControllerPublishVolume", "NOT_FOUND", 5),
        ("ListSnapshots", "UNIMPLEMENTED", 12),
        ("DeleteVolume", "INVALID_ARGUMENT", 3),
    ]


def test_an_entry_knows_the_node_that_the_call_arrived_on() -> None:
    driver = SmallDriver(node="i-2")
    driver.region.add_instance("i-2", slots=3)
    driver.call("NodeGetInfo")
    driver.call("Probe")
    assert [entry.node_id for entry in driver.journal.entries()] == ["i-2", None]


# --------------------------------------------------------------------------------------- restart


def test_a_second_driver_over_the_same_cloud_goes_on_where_the_first_one_stopped() -> None:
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
