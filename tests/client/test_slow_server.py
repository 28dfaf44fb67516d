"""Clients tolerate a slow connection handshake, as on a busy machine."""

from __future__ import annotations

import shutil
import socket
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from mockdriver.client import ControlClient
from tests.client.fake_control import fake_control
from tests.conftest import Serve

HANDSHAKE_DELAY_SECONDS = 0.6
"""A delay that exceeds the client's maximum reconnect backoff.

A client that used that backoff as its connect timeout would never complete the handshake.
"""


@contextmanager
def slow_proxy(path: Path) -> Iterator[Path]:
    """Yield the socket of a proxy to `path` that delays the start of each connection."""
    directory = Path(tempfile.mkdtemp(prefix="mockdriver-test-"))
    stopped = threading.Event()
    listener = socket.socket(socket.AF_UNIX)
    listener.bind(str(directory / "slow.sock"))
    listener.listen()

    def pump(source: socket.socket, target: socket.socket) -> None:
        try:
            while data := source.recv(65536):
                target.sendall(data)
        except OSError:
            pass
        target.close()

    def accept() -> None:
        while True:
            try:
                downstream, _ = listener.accept()
            except OSError:
                return
            stopped.wait(HANDSHAKE_DELAY_SECONDS)
            upstream = socket.socket(socket.AF_UNIX)
            upstream.connect(str(path))
            for ends in ((downstream, upstream), (upstream, downstream)):
                threading.Thread(target=pump, args=ends, daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()
    try:
        yield directory / "slow.sock"
    finally:
        stopped.set()
        listener.close()
        shutil.rmtree(directory)


def test_client_tolerates_a_slow_handshake() -> None:
    with fake_control() as fake, slow_proxy(fake.path) as path:
        client = ControlClient(path)
        assert not client.cloud.ListInstances().instances
        client.close()


def test_wait_command_tolerates_a_slow_handshake(serve: Serve) -> None:
    with slow_proxy(serve().path) as path:
        command = [sys.executable, "-m", "mockdriver", "wait", "--endpoint", str(path)]
        assert subprocess.run([*command, "--timeout", "30s"], check=False).returncode == 0
