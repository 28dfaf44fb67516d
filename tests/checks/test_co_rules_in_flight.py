"""Rule violations and leaks are still detected while a fault holds a call at a barrier."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

import pytest

from mockdriver.runtime import WallRuntime
from tests.control.small_server import SmallServer
from tests.driver.model_orchestrator import Client


@pytest.fixture
def co(tmp_path):
    client = Client(tmp_path)
    client.control_server = SmallServer(
        "{scenario: s, cloud: {instances: [{id: n1, zone: a}]}}", WallRuntime()
    )
    client.state = client.control_server.server.state
    client.driver = client.state.driver
    return client


@contextmanager
def holding(co, rpc, call, *arguments):
    co.inject(rpc, hold="gate")
    with ThreadPoolExecutor() as pool:
        held = pool.submit(call, *arguments)
        try:
            co.control("Faults.WaitForHeld", barrier="gate", timeout="1m")
            yield
        finally:
            co.state.faults.release()
        held.result()


def test_detach_while_the_volume_is_being_staged_is_a_violation(co):
    volume = co.volume_of(co.provision())
    co.step("ControllerPublishVolume", volume)

    with holding(co, "NodeStageVolume", co.step, "NodeStageVolume", volume):
        co.step("ControllerUnpublishVolume", volume)

    assert co.verdict().problem.endswith("call 3, NodeStageVolume, is still in flight")


def test_leak_check_includes_a_call_in_flight_when_the_journal_was_cleared(co):
    with holding(co, "CreateVolume", co.provision):
        co.send("Probe")
        co.control("Journal.ClearCalls")
        assert co.control("Journal.ExpectNoLeaks").warnings == [
            "call 1 is still in flight and may create a resource"
        ]

    verdict = co.control("Journal.ExpectNoLeaks")
    assert [leak.description for leak in verdict.leaks] == [verdict.problem]
    assert verdict.problem.endswith("created by call 1, CreateVolume")


def fail_during_a_later_call(co, code, first, second):
    """Start two calls, each an RPC and a function, and end them in the order of their starts."""
    with ThreadPoolExecutor() as pool:
        co.inject(first[0], hold="first", code=code)
        failing = pool.submit(first[1])
        co.control("Faults.WaitForHeld", barrier="first", timeout="1m")
        with holding(co, *second):
            co.state.faults.release("first")
            assert failing.result().code == code


def test_call_that_began_before_the_error_is_not_a_retry(co):
    call = "ListVolumes", lambda: co.send("ListVolumes")

    fail_during_a_later_call(co, "INVALID_ARGUMENT", call, call)

    assert co.verdict().violations == {}


def test_listing_that_began_before_a_timeout_does_not_resolve_it(co):
    volume = co.volume_of(co.provision())
    attach = "ControllerPublishVolume", lambda: co.step("ControllerPublishVolume", volume)
    listing = "ListVolumes", lambda: co.send("ListVolumes")

    fail_during_a_later_call(co, "DEADLINE_EXCEEDED", attach, listing)
    co.send("DeleteVolume", volume_id=volume.id)

    assert co.verdict().reported_warnings == {"delete-in-use": 1}
