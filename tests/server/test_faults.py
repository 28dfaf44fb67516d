"""Fault injection through a real server. A delayed or held call does not block other calls."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import grpc
import pytest

from csi_spec import csi_pb2
from mockdriver.co.calling import call
from mockdriver.co.csi_client import CsiClient
from mockdriver.driver.in_flight import MAX_WAITING
from mockdriver.faults.errors import ERROR_DETAILS_KEY
from mockdriver.faults.fault_model import FaultModel
from mockdriver.server.mock_server import MockServer
from tests.conftest import Serve
from tests.faults.calls import decode_status, make_fault
from tests.requests import begin_publish, is_ready, published_ids
from tests.server.in_process import make
from tests.serving import environment
from tests.waiting import TIMEOUT_SECONDS, wait_until

HELD_CALLS = 200
CLOUD = f"""
scenario: faulty
cloud:
  instances: [{{id: i-1}}]
  disks: [{", ".join(f"{{id: vol-{n}}}" for n in range(HELD_CALLS))}]
"""
GET_INFO = csi_pb2.ControllerGetNodeInfoRequest(node_id="i-1")
GATE = make_fault(name="gate", rpc="ControllerPublishVolume", hold="gate")


def scenario(*faults: dict[str, Any]) -> str:
    """Return a scenario with these faults."""
    return f"{CLOUD}faults: {json.dumps(faults, ensure_ascii=False)}\n"


@contextmanager
def serve_with_faults(*faults: FaultModel) -> Iterator[tuple[MockServer, CsiClient, CsiClient]]:
    """Run an in-process server with faults, and yield it with two clients."""
    server = make(CLOUD)
    server.faults.load(faults)
    # pytest's tmp_path can be too long for a Unix socket path.
    with tempfile.TemporaryDirectory(prefix="mockdriver-test-") as directory:
        path = Path(directory) / "csi.sock"
        try:
            server.listen(path, "i-1")
            with CsiClient(path) as client, CsiClient(path) as other:
                yield server, client, other
        finally:
            server.stop(0)


def held_count(server: MockServer) -> int:
    return sum(barrier.held for barrier in server.faults.barriers())


# -------------------------------------------------------------------------------- over the socket


def test_fault_message_and_details_reach_the_client(serve: Serve) -> None:
    message = "kein Platz: 💽\n100 % voll"
    detail = {"@type": "google.rpc.QuotaFailure", "violations": [{"subject": "zone z"}]}
    fault = {
        "rpc": "*",
        "request": {"node_id": "i-1"},
        "code": "RESOURCE_EXHAUSTED",
        "message": message,
        "details": [detail],
    }
    server = serve(scenario=scenario(fault))
    with server.connect() as client:
        with pytest.raises(grpc.RpcError) as caught:
            client.controller.ControllerGetNodeInfo(GET_INFO, timeout=TIMEOUT_SECONDS)
        error: Any = caught.value
        assert (error.code(), error.details()) == (grpc.StatusCode.RESOURCE_EXHAUSTED, message)
        metadata = dict(error.trailing_metadata())
        status = decode_status(metadata[ERROR_DETAILS_KEY])
        assert (status["code"], status["message"]) == (8, message)
        assert status["details"][0]["violations"][0]["subject"] == "zone z"


@pytest.mark.parametrize("message", ["m" * 7_000, "ö" * 1_100, "\x00%" * 1_100, "💽" * 580])
def test_maximum_length_fault_message_reaches_the_client(serve: Serve, message: str) -> None:
    fault = {"rpc": "ControllerGetNodeInfo", "code": "ABORTED", "message": message}
    server = serve(scenario=scenario(fault))
    with server.connect() as client:
        # Repeat the call, because gRPC rejects only a random share of the responses that exceed its
        # soft limit on metadata size.
        for _ in range(20):
            result = call(client.controller.ControllerGetNodeInfo, GET_INFO)
            assert (result.code, result.message) == ("ABORTED", message)


def test_delayed_calls_do_not_block_shutdown(serve: Serve) -> None:
    fault = {"rpc": "ControllerPublishVolume", "delay": "1h"}
    server = serve("--grace-seconds", "0.2", scenario=scenario(fault))
    with server.connect() as client:
        pending = [begin_publish(client, f"vol-{n}", "i-1") for n in range(20)]
        assert is_ready(client)
        assert server.stop() == 0
        assert all(future.code() is not grpc.StatusCode.OK for future in pending)


# ------------------------------------------------------------------------------------- barriers


def test_held_calls_do_not_starve_other_calls() -> None:
    with serve_with_faults(GATE) as (server, client, other):
        calls = [begin_publish(client, f"vol-{n}", "i-1") for n in range(HELD_CALLS)]
        wait_until(lambda: held_count(server) == HELD_CALLS, "all calls to be held")

        assert all(is_ready(other) for _ in range(50))
        assert published_ids(other, "i-1") == []
        assert not any(item.done() for item in calls)

        assert server.faults.release("gate", 50) == 50
        wait_until(lambda: sum(item.done() for item in calls) == 50, "50 calls to finish")
        assert len(published_ids(other, "i-1")) == 50
        assert held_count(server) == HELD_CALLS - 50

        server.faults.clear()
        assert Counter(item.code().name for item in calls) == {"OK": HELD_CALLS}


@pytest.mark.extended
@pytest.mark.slow
def test_call_beyond_the_blocked_call_limit_is_unavailable() -> None:
    fault = make_fault(name="slow", rpc="ControllerGetNodeInfo", hold="gate")
    with serve_with_faults(fault) as (server, client, other):
        method: Any = client.controller.ControllerGetNodeInfo
        calls = [method.future(GET_INFO, timeout=TIMEOUT_SECONDS) for _ in range(MAX_WAITING)]
        wait_until(lambda: held_count(server) == MAX_WAITING, "all calls to be held")

        rejected = call(other.controller.ControllerGetNodeInfo, GET_INFO)
        assert rejected.code == "UNAVAILABLE"
        assert rejected.message.startswith(f"{MAX_WAITING} calls are already blocked")
        assert is_ready(other)

        assert server.faults.release() == MAX_WAITING
        assert {item.code().name for item in calls} == {"OK"}


# ------------------------------------------------------------------------------------- process exit


def test_exit_fault_ends_the_process_without_cleanup(serve: Serve) -> None:
    fault = {"name": "die", "rpc": "ControllerPublishVolume", "when": "after", "exit": 137}
    journal = "journal.jsonl"
    server = serve("--journal", journal, scenario=scenario(fault))
    with server.connect() as client:
        pending = begin_publish(client, "vol-0", "i-1")
        assert pending.code() is grpc.StatusCode.UNAVAILABLE
    assert server.exit_code() == 137
    assert server.path.is_socket(), "a crash must leave the socket behind"
    assert "fault die ends the process with exit code 137" in server.log()
    assert "ControllerPublishVolume UNAVAILABLE" in server.log()
    lines = (server.directory / journal).read_text(encoding="utf-8").splitlines()
    last = json.loads(lines[-1])
    assert (last["rpc"], last["faults"]) == ("ControllerPublishVolume", ["die"])

    serve("--endpoint", server.path)
    with CsiClient(server.path) as client:
        assert is_ready(client)


@pytest.mark.extended_except(every=2)
@pytest.mark.parametrize("exit_code", [9, 0], ids=["exit-fault", "SIGTERM"])
def test_stalled_log_reader_does_not_prevent_exit(
    exit_code: int,
) -> None:
    with tempfile.TemporaryDirectory(prefix="mockdriver-test-") as directory, full_pipe() as log:
        file, path = Path(directory) / "scenario.yaml", Path(directory) / "csi.sock"
        action = {"exit": exit_code} if exit_code else {"code": "ABORTED"}
        file.write_text(scenario({"rpc": "NodeGetInfo", **action}), encoding="utf-8")
        command = [sys.executable, "-m", "mockdriver", "serve", "--scenario", str(file)]
        process = subprocess.Popen(
            [*command, "--endpoint", str(path)],
            env=environment(),
            stdout=subprocess.PIPE,
            stderr=log,
        )
        try:
            assert process.stdout is not None
            assert process.stdout.readline()
            with CsiClient(path) as client:
                result = call(client.node.NodeGetInfo, csi_pb2.NodeGetInfoRequest())
                assert result.code == ("UNAVAILABLE" if exit_code else "ABORTED")
            if exit_code == 0:
                process.terminate()
            assert process.wait(TIMEOUT_SECONDS) == exit_code
        finally:
            process.kill()
            process.communicate()


@contextmanager
def full_pipe() -> Iterator[int]:
    """Yield the write end of a full pipe that is never read."""
    read_end, write_end = os.pipe()
    try:
        os.set_blocking(write_end, False)
        with suppress(BlockingIOError):
            while os.write(write_end, b"x" * 4_096):
                pass
        os.set_blocking(write_end, True)
        yield write_end
    finally:
        os.close(read_end)
        os.close(write_end)
