"""With --until-stdin-closes, a server does not outlive its parent process."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.conftest import Serve
from tests.requests import is_ready
from tests.serving import environment
from tests.waiting import TIMEOUT_SECONDS, wait_until

PARENT_SCRIPT = """
import subprocess, sys, threading
def start():
    global server
    server = subprocess.Popen(
        [sys.executable, "-m", "mockdriver", "serve", "--until-stdin-closes", *sys.argv[1:]],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    )
thread = threading.Thread(target=start)
thread.start()
thread.join()
server.stdout.readline()
print(server.pid, flush=True)
threading.Event().wait()
"""
"""A script that starts a server from a short-lived thread, and prints its PID once it is ready."""


@contextmanager
def start_server(directory: Path) -> Iterator[subprocess.Popen[bytes]]:
    """Start a server whose standard input is a pipe from the test."""
    process = subprocess.Popen(
        [
            *(sys.executable, "-m", "mockdriver", "serve", "--until-stdin-closes"),
            *("--endpoint", str(directory / "csi.sock")),
        ],
        env=environment(),
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
    )
    assert process.stdin
    assert process.stdout
    try:
        assert b"is ready" in process.stdout.readline()
        yield process
    finally:
        process.kill()
        process.communicate()


def test_server_exits_cleanly_when_stdin_closes(tmp_path: Path) -> None:
    with start_server(tmp_path) as process:
        _, log = process.communicate(timeout=TIMEOUT_SECONDS)  # closes standard input

    assert process.returncode == 0
    assert b"standard input is closed: shutting down" in log
    assert b"SIGTERM" not in log
    assert list(tmp_path.iterdir()) == []


def test_server_keeps_running_if_stdin_is_not_a_pipe(serve: Serve) -> None:
    server = serve("--until-stdin-closes")  # stdin is /dev/null, as in a background job.

    wait_until(lambda: "standard input is not a pipe" in server.log(), "the warning")
    with server.connect() as client:
        assert is_ready(client)
    assert server.stop() == 0


def test_server_exits_with_its_parent_process_not_its_parent_thread(
    tmp_path: Path,
) -> None:
    path = tmp_path / "csi.sock"
    parent = subprocess.Popen(
        [sys.executable, "-c", PARENT_SCRIPT, "--endpoint", str(path)],
        env=environment(),
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
    )
    assert parent.stdout
    pid = int(parent.stdout.readline())
    os.kill(pid, 0)
    assert path.is_socket()

    parent.send_signal(signal.SIGKILL)
    parent.communicate()

    # The server is not this process's child, so wait for its last action: removing the socket.
    wait_until(lambda: not path.exists(), "the server to exit")
