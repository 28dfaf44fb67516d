"""Server shutdown: signals, draining calls in flight and cleanup."""

from __future__ import annotations

import os
import re
import signal
from collections.abc import Callable
from pathlib import Path
from typing import IO

import grpc
import pytest

from csi_spec import csi_pb2
from mockdriver.client import ControlClient
from mockdriver.co.calling import call
from tests.conftest import Serve
from tests.requests import begin_publish, is_ready, published_ids
from tests.waiting import wait_until

Code = grpc.StatusCode


def attach_scenario(transition: str) -> str:
    """Return a scenario with one instance, one disk and the given attach transition."""
    return f"""
        scenario: attaching
        cloud:
          instances: [{{id: i-1}}]
          disks: [{{id: vol-1}}]
          transitions: {{attach: {transition}}}
    """


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT, signal.SIGHUP])
def test_signal_causes_a_clean_shutdown(number: signal.Signals, serve: Serve) -> None:
    server = serve()

    server.send(number)

    assert server.exit_code() == 0
    assert not server.path.exists()
    assert f"{number.name}: shutting down" in server.log()
    assert server.log().endswith(" INFO stopped\n")


def test_call_in_flight_finishes_within_the_grace_period(serve: Serve) -> None:
    server = serve(scenario=attach_scenario("after 1s"))
    with server.connect() as client:
        publishing = begin_publish(client, "vol-1", "i-1")
        wait_until(lambda: published_ids(client, "i-1"), "the publish to start")

        # Two signals that arrive together, as from timeout(1), count as one, so they must not cut
        # the grace period short. SIGSTOP and SIGCONT make SIGTERM and SIGINT arrive together.
        for number in (signal.SIGSTOP, signal.SIGTERM, signal.SIGINT, signal.SIGCONT):
            server.send(number)

        assert publishing.result() == csi_pb2.ControllerPublishVolumeResponse()
    assert server.exit_code() == 0
    assert not server.path.exists()


def test_call_is_cancelled_after_the_grace_period(serve: Serve) -> None:
    server = serve("--grace-seconds", "0.2", scenario=attach_scenario("held"))
    with server.connect() as client:
        publishing = begin_publish(client, "vol-1", "i-1")
        wait_until(lambda: published_ids(client, "i-1"), "the publish to start")

        server.send(signal.SIGTERM)

        assert publishing.code() in (Code.CANCELLED, Code.UNAVAILABLE)
    assert server.exit_code() == 0
    assert not server.path.exists()
    # The driver stops right after gRPC cancels the call, and the handler can notice either first.
    assert re.search(
        "ControllerPublishVolume (CANCELLED|UNAVAILABLE .*the driver stopped)", server.log()
    )


def test_journal_watcher_does_not_delay_shutdown(serve: Serve) -> None:
    server = serve("--grace-seconds", "3600")
    with ControlClient(server.path) as control, control.journal.WatchCalls():
        assert server.stop() == 0


def test_draining_server_rejects_new_calls(serve: Serve) -> None:
    server = serve("--grace-seconds", "3600", scenario=attach_scenario("held"))
    with server.connect() as client:
        publishing = begin_publish(client, "vol-1", "i-1")
        wait_until(lambda: published_ids(client, "i-1"), "the publish to start")

        server.send(signal.SIGTERM)
        wait_until(lambda: not server.path.exists(), "the socket to be removed")

        # The code is CANCELLED if the call was sent before the client received GOAWAY.
        late = call(client.identity.Probe, csi_pb2.ProbeRequest())
        assert late.code in ("UNAVAILABLE", "CANCELLED")
        with server.connect() as new_client:
            assert call(new_client.identity.Probe, csi_pb2.ProbeRequest()).code == "UNAVAILABLE"
        assert not publishing.done(), "the call must still be in flight"

        publishing.cancel()
    assert server.exit_code() == 0, "the server must exit once no call is in flight"


@pytest.mark.parametrize("first", [signal.SIGTERM, signal.SIGINT])
@pytest.mark.parametrize("second", [signal.SIGTERM, signal.SIGINT])
def test_second_signal_exits_immediately(
    first: signal.Signals, second: signal.Signals, serve: Serve
) -> None:
    server = serve("--grace-seconds", "3600", scenario=attach_scenario("held"))
    with server.connect() as client:
        publishing = begin_publish(client, "vol-1", "i-1")
        wait_until(lambda: published_ids(client, "i-1"), "the publish to start")

        server.send(first)
        wait_until(lambda: "shutting down" in server.log(), "shutdown to start")

        assert server.signal_until_exit(second) == 128 + second
        assert publishing.code() is Code.UNAVAILABLE
    assert not server.path.exists()


def full_disk() -> IO[bytes]:
    return Path("/dev/full").open("wb")


def pipe_without_reader() -> IO[bytes]:
    reader, writer = os.pipe()
    os.close(reader)
    return os.fdopen(writer, "wb")


@pytest.mark.parametrize("output", [full_disk, pipe_without_reader])
def test_server_tolerates_unwritable_stdout(output: Callable[[], IO[bytes]], serve: Serve) -> None:
    with output() as broken_output:
        server = serve(ready=False, stdout=broken_output)
        wait_until(server.path.exists, "the socket")
        with server.connect() as client:
            assert is_ready(client, wait_for_ready=True)

        assert server.stop() == 0
    assert not server.path.exists()
    assert "Traceback" not in server.log()


def test_server_exits_with_an_error_if_its_socket_is_deleted(serve: Serve) -> None:
    server = serve()
    server.path.unlink()

    assert server.exit_code() == 1
    assert f"socket {server.path} was removed or replaced" in server.log()
