"""How commands end: one clear line, and an exit code that a script can tell apart."""

from __future__ import annotations

import signal
import socket
import subprocess
import sys
import threading
from pathlib import Path

import grpc
import pytest

from mockdriver.control.v1 import journal_pb2
from tests.cli.ctl.running import ctl
from tests.client.fake_control import FakeControl
from tests.serving import environment
from tests.waiting import wait_until

REFUSED, USAGE, UNREACHABLE, TOO_LATE, INTERRUPTED = 1, 2, 3, 4, 130


def only_line(text: str) -> str:
    """Return the one line of an output."""
    [line] = text.splitlines()
    return line


def test_why_nobody_answers_is_told_with_what_to_do(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    with socket.socket(socket.AF_UNIX) as left:
        left.bind(str(tmp_path / "left"))
    reasons = {
        "none": "the socket does not exist",
        "left": "no server is listening on the socket",
        "file": "the path is not a socket",
    }

    for name, reason in reasons.items():
        done = ctl("call", "GetServer", "--endpoint", str(tmp_path / name))

        assert done.exit_code == UNREACHABLE
        line = only_line(done.stderr)
        assert line.startswith(f"Error: cannot reach unix://{tmp_path}/{name}: {reason}; ")
        assert "mockdriver serve" in line


def test_a_server_without_the_control_api_is_told(fake: FakeControl) -> None:
    fake.refuse("GetServer", grpc.StatusCode.UNIMPLEMENTED, "Method not found!")

    done = ctl("call", "GetServer", at=fake)

    assert done.exit_code == UNREACHABLE
    assert "has no control API" in only_line(done.stderr)


@pytest.mark.parametrize("endpoint", ["tcp://127.0.0.1", "unix:", "/" + "x" * 200])
def test_an_endpoint_that_cannot_be_is_a_mistake_of_usage(endpoint: str) -> None:
    done = ctl("call", "GetServer", "--endpoint", endpoint)

    assert done.exit_code == USAGE
    assert "Error: endpoint " in done.stderr


@pytest.mark.parametrize(
    ("code", "error", "exit_code"),
    [
        (grpc.StatusCode.RESOURCE_EXHAUSTED, "SlotsExhausted", REFUSED),
        (grpc.StatusCode.UNAVAILABLE, "Throttled", REFUSED),
        (grpc.StatusCode.INVALID_ARGUMENT, "Mistakes", USAGE),
        (grpc.StatusCode.DEADLINE_EXCEEDED, "CallsNotSeen", TOO_LATE),
        (grpc.StatusCode.DEADLINE_EXCEEDED, None, TOO_LATE),
    ],
)
def test_a_refusal_has_its_words_and_its_exit_code(
    fake: FakeControl, code: grpc.StatusCode, error: str | None, exit_code: int
) -> None:
    fake.refuse("Attach", code, "a: wrong\nb: \x1b[31mred\u202e", error)

    done = ctl("attach", "i-1", "d", at=fake)

    assert (done.exit_code, done.stdout) == (exit_code, "")
    if error:  # else it is not the server that speaks
        assert done.stderr.splitlines() == ["Error: a: wrong", "b: \\x1b[31mred\\u202e"]


def test_an_expectation_that_is_not_met_prints_why_and_exits_with_1(fake: FakeControl) -> None:
    fake.answers["ExpectCalls"] = journal_pb2.ExpectCallsResponse(
        met=False,
        count=1,
        problem="expected exactly 2 calls, found 1",
        nearest=[journal_pb2.Call(sequence=7, rpc="Probe", code="OK")],
    )

    done = ctl("expect", "Probe", "exactly=2", at=fake)

    assert done.exit_code == 1
    assert done.lines[0] == "expected exactly 2 calls, found 1"
    assert done.lines[2].startswith("7 ")


def test_an_expectation_that_is_met_exits_with_0(fake: FakeControl) -> None:
    fake.answers["ExpectCalls"] = journal_pb2.ExpectCallsResponse(met=True, count=2)

    assert ctl("expect", "Probe", "exactly=2", at=fake).exit_code == 0
    assert ctl("expect", "Probe", "exactly=2", "-o", "json", at=fake).data == {
        "met": True,
        "count": 2,
        "problem": "",
        "nearest": [],
    }


@pytest.mark.parametrize("words", [["calls", "--follow"], ["call", "WaitForCalls"]])
def test_ctrl_c_ends_without_a_traceback(fake: FakeControl, words: list[str]) -> None:
    fake.streams_have_an_end = False
    over = threading.Event()

    def wait(request: object) -> journal_pb2.WaitForCallsResponse:
        over.wait(60)
        return journal_pb2.WaitForCallsResponse()

    fake.answers["WaitForCalls"] = wait
    process = subprocess.Popen(
        [sys.executable, "-m", "mockdriver", "ctl", *words, "--endpoint", str(fake.path)],
        env=environment(),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    )
    try:
        assert wait_until(lambda: fake.asked, "the request")
        process.send_signal(signal.SIGINT)
        _, errors = process.communicate(timeout=60)
    finally:
        over.set()
        process.kill()
        process.communicate()

    assert (process.returncode, errors) == (INTERRUPTED, b"")
