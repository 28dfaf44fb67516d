"""The control API's limits on response size, concurrent blocking requests and the clock."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import grpc
import pytest
from google.protobuf import message_factory

from mockdriver.cloud import Disk, InstanceType, NetworkInterface, Zone
from mockdriver.control.services import CONCURRENCY_LIMITS, DESCRIPTORS
from mockdriver.control.truncation import MAX_RESPONSE_BYTES, truncate_to_fit
from mockdriver.control.v1 import faults_pb2, journal_pb2
from mockdriver.faults.fault_model import FaultModel
from mockdriver.runtime.utc import timestamp
from tests.control.live_server import LiveServer, run_live_server
from tests.control.valid_requests import SCENARIO, UNARY, valid_request
from tests.waiting import wait_until

MANY = 16_000
LONG = "x" * 200

RPCS: list[tuple[str, str]] = sorted(
    (item for item in UNARY if item[1] != "ExportScenario"), key=lambda item: "Re" in item[1]
)
"""The RPCs whose response size is checked.

RPCs that discard the test data, such as Reset and RemoveDisk, must run last, so the sort key looks
for "Re" in the name. ExportScenario is left out because its response is never truncated.
"""


@pytest.fixture(scope="module")
def large_server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LiveServer]:
    """A server whose resource lists all exceed the response size limit."""
    with run_live_server(tmp_path_factory.mktemp("full"), SCENARIO) as live:
        with live.server.cloud.core as store:
            store.disks.put(Disk("vol", "region-1a", tags={f"{LONG}{n}": "" for n in range(MANY)}))
            for n in range(MANY):
                store.zones.put(Zone(f"{LONG}{n}"))
                store.instance_types.put(InstanceType(f"{LONG}{n}"))
                store.network_interfaces.put(NetworkInterface(f"{LONG}{n}", "i-1"))
                store.disks.put(Disk(f"disk-{n}", f"{LONG}{n}"))
                store.add_attachment(store.disks[f"disk-{n}"], "i-1", {"note": LONG}, None)
        for _ in range(700):
            fault = FaultModel(rpc="Probe", code="ABORTED", message="m" * 6_500)
            live.server.state.faults.create(fault)
        yield live


@pytest.mark.slow
def test_pagination_returns_every_record_exactly_once(large_server: LiveServer) -> None:
    names: list[str] = []
    page = large_server.call("Cloud.ListZones")
    while page.next_page_token:
        names += [zone.name for zone in page.zones]
        page = large_server.call("Cloud.ListZones", page_token=page.next_page_token)
    names += [zone.name for zone in page.zones]
    assert len(set(names)) == len(names) == page.total > MANY


@pytest.mark.extended_except(every=4)
@pytest.mark.slow
@pytest.mark.parametrize(("service", "rpc"), RPCS)
def test_every_response_fits_the_grpc_message_limit(
    large_server: LiveServer, service: str, rpc: str
) -> None:
    request_type = message_factory.GetMessageClass(
        DESCRIPTORS[service].methods_by_name[rpc].input_type
    )
    stub: Any = large_server.channel.unary_unary(f"/{DESCRIPTORS[service].full_name}/{rpc}")
    try:
        stub(valid_request(request_type).SerializeToString())
        error_name = ""
    except grpc.RpcError as error:
        trailing: Any = error.trailing_metadata()
        error_name = dict(trailing).get("mockdriver-error", f"by gRPC: {error.details()}")
    assert not error_name.startswith("by gRPC")


def test_truncation_shortens_only_the_largest_field() -> None:
    call = journal_pb2.Call(rpc="ListVolumes", notes=["a note"])
    entries: Any = [{"id": f"{LONG}{n}"} for n in range(MANY)]
    call.response.update({"entries": entries, "next": "7"})
    truncated: Any = truncate_to_fit(call)
    assert truncated.ByteSize() <= MAX_RESPONSE_BYTES
    assert (truncated.rpc, list(truncated.notes), truncated.response["next"]) == (
        "ListVolumes", ["a note"], "7",
    )  # fmt: skip
    assert truncated.response["entries"][0]["id"] == f"{LONG}0"
    fault = truncate_to_fit(faults_pb2.Fault(name="f", reply={"a": "x" * 9_000_000, "b": "1"}))
    assert (fault.name, dict(fault.reply)) == ("f", {"b": "1"})


WAIT = journal_pb2.WaitForCallsRequest(count=9, timeout="1h").SerializeToString()


def test_concurrency_limits_leave_threads_for_other_requests(tmp_path: Any) -> None:
    with run_live_server(tmp_path, SCENARIO) as live:
        watch: Any = live.channel.unary_stream("/mockdriver.control.v1.Journal/WatchCalls")
        streams = [watch(b"") for _ in range(CONCURRENCY_LIMITS["watch"])]
        wait: Any = live.channel.unary_unary("/mockdriver.control.v1.Journal/WaitForCalls")
        streams += [wait.future(WAIT) for _ in range(CONCURRENCY_LIMITS["wait"])]
        control = live.server.control
        wait_until(lambda: control._active == CONCURRENCY_LIMITS, "all requests to block")
        code, message, name = live.call_error("Journal.WaitForCalls")
        assert (code, name) == ("RESOURCE_EXHAUSTED", "TooManyWaiting")
        assert message == "TooManyWaiting: at most 150 calls can wait at the same time"
        with pytest.raises(grpc.RpcError, match="TooManyWaiting"):
            next(watch(b""))
        assert live.call("Cloud.Attach", instance="i-1", disk="new").state == "attached"
        for stream in streams:
            stream.cancel()
        wait_until(lambda: not any(control._active.values()), "all requests to end")


def test_clock_cannot_advance_beyond_100_years(tmp_path: Any) -> None:
    with run_live_server(tmp_path, SCENARIO) as live:
        for _ in range(99):
            live.call("Clock.AdvanceClock", by="8760h")
        code, message, _ = live.call_error("Clock.AdvanceClock", by="8760h")
        assert code == "INVALID_ARGUMENT"
        assert "at most 100 years since the server started" in message
        assert live.call("Journal.CountCalls").count == 0
    # The limit does not apply to waits in a story, which can take the clock past the year 9999.
    # Such times are formatted as the last second of that year.
    assert timestamp(1e12) == "9999-12-31T23:59:59.000Z"
