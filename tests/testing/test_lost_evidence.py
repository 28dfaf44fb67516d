"""A check whose evidence is gone fails, warns or prints a notice."""

import logging

import pytest

from csi_spec import csi_pb2
from mockdriver.co.csi_client import CsiClient
from mockdriver.testing import CallsNotAsExpected, StrictModeError, connect, start
from tests.server.in_process import make


@pytest.fixture
def restart(tmp_path):
    """Return a function that replaces the server, probes it once and returns its socket."""
    path, servers = tmp_path / "s", []

    def restart(known_restarts=0):
        if servers:
            servers.pop().stop(0)
        servers.append(make())
        servers[0].journal.skip_earlier_processes(known_restarts)
        servers[0].listen(path, "i-1")
        with CsiClient(path) as client:
            client.identity.Probe(csi_pb2.ProbeRequest(), wait_for_ready=True)
        return path

    yield restart
    servers.pop().stop(0)


@pytest.fixture
def messages(caplog, monkeypatch):
    logger = logging.getLogger("mockdriver.client.warnings")
    monkeypatch.setattr(logger, "handlers", [caplog.handler])
    return caplog


def test_mark_from_before_a_restart_without_state_hides_no_call(restart, messages):
    with connect(restart(), strict=True) as driver:
        mark = driver.mark()
        probes = driver.calls("Probe", after=mark)
        probes.expect(never=True)
        restart()

        probes.expect(at_least=1)
        for check in (
            lambda: probes.expect(at_most=1),
            lambda: driver.expect_no_leaks(after=mark),
            lambda: driver.timeline(after=mark),
        ):
            with pytest.raises(StrictModeError, match="the server restarted"):
                check()
        assert driver.mark() == mark
        driver.calls("Probe", after=driver.mark()).expect(never=True)

    assert "notice: after: the mark is from before a restart" in messages.text
    assert "earlier faults were not checked" in messages.text


def test_server_that_knows_of_its_restart_judges_an_earlier_mark(restart, messages):
    with connect(restart()) as driver:
        mark = driver.mark()
        restart(known_restarts=1)

        with pytest.raises(CallsNotAsExpected, match="restarted after call 1"):
            driver.calls("DeleteVolume", after=mark).expect(never=True)

    assert "notice" not in messages.text


@pytest.mark.usefixtures("forked_drivers")
def test_driver_without_a_control_api_names_the_checks_that_it_skips(messages):
    with start(serve_options=["--control-endpoint=off"], strict=True) as driver:
        driver.check_faults()
        [message] = messages.messages
        assert message.startswith("notice: the scenario was not checked")
        (driver.socket.parent / "evidence/faults").write_text("{")

    assert "notice: the faults were not checked" in messages.text


def test_replaced_scenario_names_its_unfired_faults(mockdriver, messages):
    mockdriver.load({"faults": [{"rpc": "Probe", "code": "INTERNAL"}]})
    mockdriver.fail("NodeGetInfo", code="INTERNAL")

    mockdriver.load("three-zones")

    [message] = messages.messages
    assert message.startswith('notice: fault "fault-1" on Probe never fired')
