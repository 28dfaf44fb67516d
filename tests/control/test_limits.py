"""However much there is, and however many wait: answers fit, and others are answered."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import grpc
import pytest
from google.protobuf import message_factory

from mockdriver.cloud import Disk, InstanceType, NetworkInterface, Zone
from mockdriver.control.messages import MAX_ANSWER_BYTES, fitting
from mockdriver.control.services import DESCRIPTORS, PLACES
from mockdriver.control.v1 import faults_pb2, journal_pb2
from mockdriver.faults.fault_model import FaultModel
from mockdriver.runtime.utc import timestamp
from tests.control.live_server import LiveServer, live_world
from tests.control.test_hostile_requests import SCENARIO, UNARY, sensible
from tests.waiting import wait_until

MANY = 16_000
LONG = "x" * 200

RPCS: list[tuple[str, str]] = sorted(
    (item for item in UNARY if item[1] != "ExportScenario"), key=lambda item: "Re" in item[1]
)
"""RPCs that remove or restore state come last. An export is never truncated, so it has no bound."""


@pytest.fixture(scope="module")
def full(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LiveServer]:
    """A world of which nothing fits into an answer."""
    with live_world(tmp_path_factory.mktemp("full"), SCENARIO) as world:
        with world.server.cloud.core as store:
            store.disks.put(Disk("vol", "region-1a", tags={f"{LONG}{n}": "" for n in range(MANY)}))
            for n in range(MANY):
                store.zones.put(Zone(f"{LONG}{n}"))
                store.instance_types.put(InstanceType(f"{LONG}{n}"))
                store.network_interfaces.put(NetworkInterface(f"{LONG}{n}", "i-1"))
                store.disks.put(Disk(f"disk-{n}", f"{LONG}{n}"))
                store.add_attachment(store.disks[f"disk-{n}"], "i-1", {"note": LONG}, None)
        for _ in range(700):
            fault = FaultModel(rpc="Probe", code="ABORTED", message="m" * 6_500)
            world.server.world.faults.create(fault)
        yield world


def test_all_pages_together_have_everything(full: LiveServer) -> None:
    found: list[str] = []
    page = full.call("Cloud.ListZones")
    while page.next_page_token:
        found += [zone.name for zone in page.zones]
        page = full.call("Cloud.ListZones", page_token=page.next_page_token)
    found += [zone.name for zone in page.zones]
    assert len(set(found)) == len(found) == page.total > MANY


@pytest.mark.slow
@pytest.mark.parametrize(("service", "rpc"), RPCS)
def test_every_answer_fits(full: LiveServer, service: str, rpc: str) -> None:
    kind = message_factory.GetMessageClass(DESCRIPTORS[service].methods_by_name[rpc].input_type)
    stub: Any = full.channel.unary_unary(f"/{DESCRIPTORS[service].full_name}/{rpc}")
    try:
        stub(sensible(kind).SerializeToString())
        refused = ""
    except grpc.RpcError as error:
        trailing: Any = error.trailing_metadata()
        refused = dict(trailing).get("mockdriver-error", f"by gRPC: {error.details()}")
    assert not refused.startswith("by gRPC")


def test_what_is_largest_in_a_message_loses_its_end() -> None:
    call = journal_pb2.Call(rpc="ListVolumes", notes=["a note"])
    entries: Any = [{"id": f"{LONG}{n}"} for n in range(MANY)]
    call.response.update({"entries": entries, "next": "7"})
    shown: Any = fitting(call)
    assert shown.ByteSize() <= MAX_ANSWER_BYTES
    assert (shown.rpc, list(shown.notes), shown.response["next"]) == (
        "ListVolumes", ["a note"], "7",
    )  # fmt: skip
    assert shown.response["entries"][0]["id"] == f"{LONG}0"
    text = fitting(faults_pb2.Fault(name="f", reply={"a": "x" * 9_000_000, "b": "1"}))
    assert (text.name, dict(text.reply)) == ("f", {"b": "1"})


WAIT = journal_pb2.WaitForCallsRequest(count=9, timeout="1h").SerializeToString()


def test_those_who_wait_leave_threads_for_others(tmp_path: Any) -> None:
    with live_world(tmp_path, SCENARIO) as world:
        watch: Any = world.channel.unary_stream("/mockdriver.control.v1.Journal/WatchCalls")
        streams = [watch(b"") for _ in range(PLACES["watch"])]
        wait: Any = world.channel.unary_unary("/mockdriver.control.v1.Journal/WaitForCalls")
        streams += [wait.future(WAIT) for _ in range(PLACES["wait"])]
        control = world.server.control
        wait_until(lambda: control._taken == PLACES, "all wait")
        code, message, name = world.refused("Journal.WaitForCalls")
        assert (code, name) == ("RESOURCE_EXHAUSTED", "TooManyWaiting")
        assert message == "TooManyWaiting: at most 150 calls can wait at the same time"
        with pytest.raises(grpc.RpcError, match="TooManyWaiting"):
            next(watch(b""))
        assert world.call("Cloud.Attach", instance="i-1", disk="new").state == "attached"
        for stream in streams:
            stream.cancel()
        wait_until(lambda: not any(control._taken.values()), "their end")


def test_a_clock_is_not_moved_beyond_a_hundred_years(tmp_path: Any) -> None:
    with live_world(tmp_path, SCENARIO) as world:
        for _ in range(99):
            world.call("Clock.AdvanceClock", by="8760h")
        code, message, _ = world.refused("Clock.AdvanceClock", by="8760h")
        assert code == "INVALID_ARGUMENT"
        assert "at most 100 years since the server started" in message
        assert world.call("Journal.CountCalls").count == 0
    assert timestamp(1e12) == "9999-12-31T23:59:59.000Z"  # in a story that waits for that long
