"""Error messages and exit codes of `mockdriver ctl`."""

from __future__ import annotations

import signal
import socket
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
import pytest

from mockdriver.control.v1 import journal_pb2
from tests.cli.ctl.runner import ctl
from tests.client.fake_control import FakeControl
from tests.serving import environment
from tests.waiting import wait_until

REJECTED, USAGE, UNREACHABLE, TIMED_OUT, INTERRUPTED = 1, 2, 3, 4, 130


def only_line(text: str) -> str:
    [line] = text.splitlines()
    return line


def test_unreachable_server_error_gives_cause_and_remedy(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    with socket.socket(socket.AF_UNIX) as stale:
        stale.bind(str(tmp_path / "stale"))
    reasons = {
        "none": "the socket does not exist",
        "stale": "no server is listening on the socket",
        "file": "the path is not a socket",
    }

    for name, reason in reasons.items():
        result = ctl("call", "GetServer", "--endpoint", str(tmp_path / name))

        assert result.exit_code == UNREACHABLE
        line = only_line(result.stderr)
        assert line.startswith(f"Error: cannot reach unix://{tmp_path}/{name}: {reason}; ")
        assert "mockdriver serve" in line


def test_server_without_control_api_is_reported(fake: FakeControl) -> None:
    fake.set_error("GetServer", grpc.StatusCode.UNIMPLEMENTED, "Method not found!")

    result = ctl("call", "GetServer", at=fake)

    assert result.exit_code == UNREACHABLE
    assert "has no control API" in only_line(result.stderr)


@pytest.mark.parametrize("endpoint", ["tcp://127.0.0.1", "unix:", "/" + "x" * 200])
def test_invalid_endpoint_is_a_usage_error(endpoint: str) -> None:
    result = ctl("call", "GetServer", "--endpoint", endpoint)

    assert result.exit_code == USAGE
    assert "Error: endpoint " in result.stderr


@pytest.mark.parametrize(
    ("code", "error", "exit_code"),
    [
        (grpc.StatusCode.RESOURCE_EXHAUSTED, "SlotsExhausted", REJECTED),
        (grpc.StatusCode.UNAVAILABLE, "Throttled", REJECTED),
        (grpc.StatusCode.INVALID_ARGUMENT, "Mistakes", USAGE),
        (grpc.StatusCode.DEADLINE_EXCEEDED, "CallsNotSeen", TIMED_OUT),
        (grpc.StatusCode.DEADLINE_EXCEEDED, None, TIMED_OUT),
    ],
)
def test_server_error_sets_message_and_exit_code(
    fake: FakeControl, code: grpc.StatusCode, error: str | None, exit_code: int
) -> None:
    fake.set_error("Attach", code, "a: wrong\nb: \x1b[31mred\u202e", error)

    result = ctl("attach", "i-1", "d", at=fake)

    assert (result.exit_code, result.stdout) == (exit_code, "")
    if error:  # If the server sends no error name, the client replaces the message with its own.
        assert result.stderr.splitlines() == ["Error: a: wrong", "b: \\x1b[31mred\\u202e"]


def test_unmet_expectation_prints_reason_and_exits_with_1(fake: FakeControl) -> None:
    fake.responses["ExpectCalls"] = journal_pb2.ExpectCallsResponse(
        met=False,
        count=1,
        problem="expected exactly 2 calls, found 1",
        nearest=[journal_pb2.Call(sequence=7, rpc="Probe", code="OK")],
    )

    result = ctl("expect", "Probe", "exactly=2", at=fake)

    assert result.exit_code == 1
    assert result.lines[0] == "expected exactly 2 calls, found 1"
    assert result.lines[2].startswith("7 ")


def test_met_expectation_exits_with_0(fake: FakeControl) -> None:
    fake.responses["ExpectCalls"] = journal_pb2.ExpectCallsResponse(met=True, count=2)

    assert ctl("expect", "Probe", "exactly=2", at=fake).exit_code == 0
    assert ctl("expect", "Probe", "exactly=2", "-o", "json", at=fake).data == {
        "met": True,
        "count": 2,
        "problem": "",
        "nearest": [],
        "warnings": [],
        "restart_gap": "",
        "unknown_names": [],
    }


@pytest.mark.parametrize("args", [["calls", "--follow"], ["call", "WaitForCalls"]])
def test_ctrl_c_exits_without_a_traceback(fake: FakeControl, args: list[str]) -> None:
    fake.close_streams = False
    finished = threading.Event()

    def wait(request: object) -> journal_pb2.WaitForCallsResponse:
        finished.wait(60)
        return journal_pb2.WaitForCallsResponse()

    fake.responses["WaitForCalls"] = wait
    process = subprocess.Popen(
        [sys.executable, "-m", "mockdriver", "ctl", *args, "--endpoint", str(fake.path)],
        env=environment(),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    )
    try:
        assert wait_until(lambda: fake.requests, "the request")
        process.send_signal(signal.SIGINT)
        _, errors = process.communicate(timeout=60)
    finally:
        finished.set()
        process.kill()
        process.communicate()

    assert (process.returncode, errors) == (INTERRUPTED, b"")


INTERRUPT_AT_THREAD_START = """
import signal, threading
from mockdriver.cli import main

def start(thread, original=threading.Thread.start):
    signal.raise_signal(signal.SIGINT)
    original(thread)

threading.Thread.start = start
signal.signal(signal.SIGINT, signal.{handler})
main()
"""


@pytest.mark.parametrize("args", [["calls", "--follow"], ["call", "WatchCalls"]])
@pytest.mark.parametrize(
    ("handler", "code"), [("default_int_handler", INTERRUPTED), ("SIG_IGN", 0)]
)
def test_ctrl_c_while_a_stream_starts(fake, args, handler, code):
    # gRPC sends the request first, and then starts the thread that receives the responses.
    program = INTERRUPT_AT_THREAD_START.format(handler=handler)
    command = [sys.executable, "-c", program, "ctl", *args, "--endpoint", str(fake.path)]

    result = subprocess.run(
        command, env=environment(), capture_output=True, timeout=60, check=False
    )

    assert (result.returncode, result.stderr) == (code, b"")


def test_follow_works_outside_the_main_thread(fake):
    with ThreadPoolExecutor() as pool:
        assert pool.submit(ctl, "calls", "--follow", at=fake).result().exit_code == 0
