"""Assertions see the DEADLINE_EXCEEDED that the client saw, whatever the driver returned."""

import threading

import pytest

from csi_spec import csi_pb2
from mockdriver.client import CsiError
from mockdriver.co.csi_client import CsiClient
from mockdriver.driver.identity import IdentityService
from tests.assertions.outcomes import assert_outcomes, outcome
from tests.requests import create
from tests.server.in_process import listening, make
from tests.waiting import wait_until

TIMEOUT_SECONDS = 1.0


def time_out(rpc, *request):
    with pytest.raises(CsiError, match="DEADLINE_EXCEEDED"):
        rpc.within(TIMEOUT_SECONDS)(*request)


def after_one_timeout(rpc):
    return {
        f"expect {rpc} code=DEADLINE_EXCEEDED never": "fails",
        f"expect {rpc} code=DeadlineExceeded exactly=1": "passes",
        f"expect {rpc} code=DEADLINE* at_most=0": "fails",
        f"expect {rpc} code=!DEADLINE_EXCEEDED never": "passes",
        f"expect {rpc} code=!OK never": "fails",
        f"expect {rpc} code=OK": "fails",
    }


@pytest.mark.parametrize(
    ("target", "fault"),
    [
        ("CreateVolume", {"no_answer": True}),
        ("CreateVolume", {"hold": "barrier"}),
        ("CreateVolume", {"delay": "1h", "when": "after"}),
        ("create_disk", {"delay": "1h"}),
    ],
)
def test_call_that_timed_out_matches_deadline_exceeded(mockdriver, target, fault):
    mockdriver.fail(target, **fault)
    time_out(mockdriver.csi.controller.CreateVolume, create("pvc-1"))

    [call] = mockdriver.calls(code="DEADLINE_EXCEEDED").wait()
    mockdriver.csi.identity.Probe()

    assert (call.code, call.timed_out) == ("CANCELLED", True)
    assert "client timed out" in str(call)
    assert "client timed out" in str(mockdriver.timeline("pvc-1"))
    assert_outcomes(
        mockdriver.endpoint,
        {
            **after_one_timeout("CreateVolume"),
            "expect CreateVolume code=CANCELLED exactly=1": "passes",
            "expect CreateVolume code=!CANCELLED never": "passes",
            "expect CreateVolume code=DEADLINE_EXCEEDED then Probe": "passes",
            "expect Probe code=DEADLINE_EXCEEDED never": "passes",
        },
    )


def test_call_that_the_cloud_still_works_on_matches_deadline_exceeded(mockdriver):
    mockdriver.cloud.SetQuota(api="create_disk", quota={"delay": "1h"})
    time_out(mockdriver.csi.controller.CreateVolume, create("pvc-1"))

    wait_until(lambda: mockdriver.calls(code="DEADLINE_EXCEEDED"), "the timeout is noticed")

    assert mockdriver.calls(code="RUNNING").count == 1
    assert_outcomes(mockdriver.endpoint, after_one_timeout("CreateVolume"))


def test_call_that_the_client_canceled_has_not_timed_out(mockdriver):
    held = mockdriver.hold("Probe")
    pending = mockdriver.csi.identity.Probe.within(600).begin()
    held.wait_for()
    pending.cancel()

    [call] = mockdriver.calls("Probe").wait()

    assert (call.code, call.timed_out) == ("CANCELLED", False)
    assert 500 < call.original.deadline_seconds < 700
    assert outcome(mockdriver.endpoint, "expect Probe code=DEADLINE_EXCEEDED never") == "passes"


def test_call_that_succeeds_after_its_deadline_does_not_match_ok(tmp_path, monkeypatch):
    client_gave_up = threading.Event()

    def slow_probe(self, request, caller):
        client_gave_up.wait()
        wait_until(lambda: not caller.peer.is_active(), "the call is canceled")
        return csi_pb2.ProbeResponse()

    monkeypatch.setattr(IdentityService, "Probe", slow_probe)
    with listening(tmp_path / "s") as client:
        future = client.identity.Probe.future(csi_pb2.ProbeRequest(), timeout=TIMEOUT_SECONDS)
        assert future.code().name == "DEADLINE_EXCEEDED"
        client_gave_up.set()

        assert outcome(tmp_path / "s", "call WaitForCalls Probe") == "passes"
        assert_outcomes(tmp_path / "s", after_one_timeout("Probe"))


def test_call_that_timed_out_in_the_queue_causes_a_warning(tmp_path):
    server, socket = make(), tmp_path / "s"
    server.threads.pause()
    try:
        server.listen(socket, "i-1")
        with CsiClient(socket) as client:
            future = client.identity.Probe.future(csi_pb2.ProbeRequest(), timeout=TIMEOUT_SECONDS)
            assert future.code().name == "DEADLINE_EXCEEDED"
        server.threads.resume()
        never = "expect Probe code=DEADLINE_EXCEEDED never"
        wait_until(lambda: outcome(socket, never) != "passes", "the call leaves the queue")

        assert_outcomes(
            socket,
            {
                "expect Probe code=ABORTED never": "passes",
                "expect NodeGetInfo code=DEADLINE_EXCEEDED never": "passes",
                "reset journal": "passes",
                never: "passes",
            },
        )
    finally:
        server.stop(0)
