"""Starts and stops the server subprocess and reads its log."""

from __future__ import annotations

import os
import select
import shutil
import subprocess
import sys
import tempfile
import weakref
from collections.abc import Sequence
from pathlib import Path

from mockdriver.endpoint import socket_temp_root

STOP_SECONDS = 5.0
"""How long it may take to end, beyond the grace that calls in flight have."""

_LONGEST_FOLDER = 60
"""A folder of more bytes leaves too few of the 107 that a Unix socket's path has."""

_SHOWN_CHARACTERS = 4_000
_READ_BYTES = 65536


class StartFailed(RuntimeError):
    """The server exited or timed out during startup. The message includes its log."""


class ServerProcess:
    """`mockdriver serve` in a private folder, which goes when nobody holds this object any more.

    Nothing here polls: what the process prints tells when it is ready, and the end of its output
    when it has ended.
    """

    def __init__(self) -> None:
        place = socket_temp_root(_LONGEST_FOLDER)
        self._folder = Path(tempfile.mkdtemp(prefix="mockdriver-", dir=place))
        self.socket = self._folder / "csi.sock"
        """The path of the CSI socket."""
        self._log_start = 0
        """From which byte on `log` tells."""
        self._log = self._folder / "log"
        self._log.touch()
        self._started: list[subprocess.Popen[bytes]] = []
        self._end = weakref.finalize(self, _clean_up, self._started, self._folder, os.getpid())

    def _launch(self, arguments: Sequence[str], timeout_seconds: float) -> None:
        """Start it, and return once it is ready; raises StartFailed."""
        with self._log.open("ab") as log:
            process = subprocess.Popen(  # noqa: S603 - our own program
                [
                    *(sys.executable, "-m", "mockdriver", "serve"),
                    *("--endpoint", str(self.socket)),
                    "--until-stdin-closes",
                    *arguments,
                ],
                # A folder of the user's may hold a module with the name of one that we import.
                cwd=self._folder,
                env=environment_without_settings(),
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                bufsize=0,  # poll() knows nothing of what Python has read already
                # Ctrl-C at the terminal is for the tests; what they do then may need the server.
                process_group=0,
            )
        self._started[:] = [process]
        printed = b""
        while b"\n" not in printed:
            piece = self._read(timeout_seconds)
            if not piece:
                self.kill()
                problem = "exited before it was ready"
                if piece is None:
                    problem = f"was not ready within {timeout_seconds:g} s"
                raise StartFailed(
                    f"mockdriver serve {problem}; its log:\n{self.log[-_SHOWN_CHARACTERS:]}"
                )
            printed += piece

    @property
    def is_running(self) -> bool:
        """Whether the process is still running."""
        return self.exit_code is None

    @property
    def pid(self) -> int:
        """The process ID."""
        return self._started[0].pid

    @property
    def exit_code(self) -> int | None:
        """The exit code, or None while the process runs. -N means that signal N killed it."""
        return self._started[0].poll()

    @property
    def log(self) -> str:
        """What it has logged, from `_log_start` on."""
        try:
            with self._log.open("rb") as log:
                log.seek(self._log_start)
                return log.read().decode("utf-8", "replace")
        except FileNotFoundError:
            return ""

    def wait(self, timeout_seconds: float = 10.0) -> int | None:
        """Wait for the process to exit and return its exit code, or None on timeout."""
        while piece := self._read(timeout_seconds):
            del piece  # what else it prints is for people at a terminal
        if piece is not None:
            self._started[0].wait()
        return self.exit_code

    def kill(self) -> None:
        """Simulate a crash with SIGKILL, which leaves a stale socket. See `restart`."""
        _kill(self._started)

    def _terminate(self, grace_seconds: float) -> None:
        """Have it end as by SIGTERM; kill it if it takes too long."""
        self._started[0].terminate()
        self.wait(grace_seconds + STOP_SECONDS)
        self.kill()

    def _remove(self) -> None:
        """Kill it, if it has not ended, and remove its folder."""
        self._end()

    def _read(self, timeout_seconds: float) -> bytes | None:
        """Return what it prints next; empty at the end, None if there is nothing in time."""
        out = self._started[0].stdout
        assert out is not None
        if out.closed:
            return b""
        poll = select.poll()
        poll.register(out, select.POLLIN)
        return os.read(out.fileno(), _READ_BYTES) if poll.poll(timeout_seconds * 1000) else None


def _kill(started: Sequence[subprocess.Popen[bytes]]) -> None:
    for process in started:
        process.kill()
        process.wait()
        for pipe in (process.stdin, process.stdout):
            if pipe is not None:
                pipe.close()


def _clean_up(started: Sequence[subprocess.Popen[bytes]], folder: Path, owner: int) -> None:
    # A fork of the process that started it has its copy of the object, and it is not theirs to end.
    if os.getpid() == owner:
        _kill(started)
        shutil.rmtree(folder, ignore_errors=True)


def environment_without_settings() -> dict[str, str]:
    """Return our environment without what would steer a server behind the test's back."""
    return {
        name: value
        for name, value in os.environ.items()
        if not name.startswith("MOCKDRIVER_") and name != "CSI_ENDPOINT"
    }
