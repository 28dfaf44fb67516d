"""Starts and stops the server subprocess and reads its log."""

from __future__ import annotations

import os
import select
import subprocess
import sys
import tempfile
import weakref
from collections.abc import Sequence
from pathlib import Path

from mockdriver.endpoint import socket_temp_root
from mockdriver.mounts.private_directory import VOLUMES_LINK, remove_private_directory
from mockdriver.testing.options import flag_value

STOP_SECONDS = 5.0
"""How long the server may take to exit after the grace period for calls in flight."""

_MAX_TEMP_ROOT_BYTES = 60
"""The longest usable path for the parent of the temporary directory.

A Unix socket path is limited to 107 bytes, and the sockets are created below that directory.
"""

_LOG_TAIL_CHARACTERS = 4_000
_READ_BYTES = 65536


class StartFailed(RuntimeError):
    """The server exited or timed out during startup. The message includes its log."""


class ServerProcess:
    """Runs `mockdriver serve` in a temporary directory.

    Garbage collection of this object stops the server, and removes the directory unless the caller
    provided it. The volumes that are stored in that directory are unmounted first.
    This class does not poll. The first line on stdout signals readiness, and EOF signals exit.
    """

    def __init__(self, directory: Path | None = None) -> None:
        parent = socket_temp_root(_MAX_TEMP_ROOT_BYTES)
        self._directory = directory or Path(tempfile.mkdtemp(prefix="mockdriver-", dir=parent))
        self.socket = self._directory / "csi.sock"
        """The path of the CSI socket."""
        self._log_start = 0
        """The byte offset in the log file at which `log` starts."""
        self._log = self._directory / "log"
        self._log.touch()
        self._processes: list[subprocess.Popen[bytes]] = []
        self._finalizer = weakref.finalize(
            self, _clean_up, self._processes, None if directory else self._directory, os.getpid()
        )

    def _launch(
        self,
        arguments: Sequence[str],
        timeout_seconds: float,
        working_directory: Path | None = None,
    ) -> None:
        """Start the server and wait until it is ready. Raises StartFailed."""
        with self._log.open("ab") as log:
            process = subprocess.Popen(  # noqa: S603 - our own program
                [
                    # Without -P, a module in the working directory could shadow an import.
                    *(sys.executable, "-P", "-m", "mockdriver", "serve"),
                    *("--endpoint", str(self.socket)),
                    "--until-stdin-closes",
                    *arguments,
                ],
                cwd=working_directory or self._directory,
                env=environment_without_settings(),
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                bufsize=0,  # poll() cannot see data in Python's read buffer
                # Ctrl-C must reach only the tests, whose teardown may still need the server.
                process_group=0,
            )
        self._processes[:] = [process]
        output = b""
        while b"\n" not in output:
            chunk = self._read(timeout_seconds)
            if not chunk:
                self.kill()
                problem = "exited before it was ready"
                if chunk is None:
                    problem = f"was not ready within {timeout_seconds:g} s"
                raise StartFailed(
                    f"mockdriver serve {problem}; its log:\n{self.log[-_LOG_TAIL_CHARACTERS:]}"
                )
            output += chunk
        self._link_volumes(arguments, working_directory or self._directory)

    def _link_volumes(self, arguments: Sequence[str], working_directory: Path) -> None:
        """Create VOLUMES_LINK, unless a later server or an agent can still use the volumes."""
        link = self._directory / VOLUMES_LINK
        if link.is_symlink():
            link.unlink()
        volumes = flag_value(arguments, "--volumes-dir")
        is_shared = flag_value(arguments, "--state") or flag_value(arguments, "--agents")
        if volumes and not is_shared and not link.exists():
            link.symlink_to((working_directory / volumes).absolute())

    @property
    def is_running(self) -> bool:
        """Whether the process is still running."""
        return self.exit_code is None

    @property
    def pid(self) -> int:
        """The process ID."""
        return self._processes[0].pid

    @property
    def exit_code(self) -> int | None:
        """The exit code, or None while the process runs. -N means that signal N killed it."""
        return self._processes[0].poll()

    @property
    def log(self) -> str:
        """The server's log, starting at `_log_start`."""
        try:
            with self._log.open("rb") as log:
                log.seek(self._log_start)
                return log.read().decode("utf-8", "replace")
        except FileNotFoundError:
            return ""

    def wait(self, timeout_seconds: float = 10.0) -> int | None:
        """Wait for the process to exit and return its exit code, or None on timeout."""
        while chunk := self._read(timeout_seconds):
            del chunk  # discard the rest of the startup banner
        if chunk is not None:
            self._processes[0].wait()
        return self.exit_code

    def kill(self) -> None:
        """Simulate a crash with SIGKILL, which leaves a stale socket. See `restart`."""
        _kill(self._processes)

    def _terminate(self, grace_seconds: float) -> None:
        """Send SIGTERM, and then SIGKILL if the server does not exit in time."""
        self._processes[0].terminate()
        self.wait(grace_seconds + STOP_SECONDS)
        self.kill()

    def _remove(self) -> None:
        """Kill the server if it is still running, and remove its directory."""
        self._finalizer()

    def _read(self, timeout_seconds: float) -> bytes | None:
        """Return the next chunk of stdout, b"" at EOF, or None on timeout."""
        out = self._processes[0].stdout
        assert out is not None
        if out.closed:
            return b""
        poll = select.poll()
        poll.register(out, select.POLLIN)
        return os.read(out.fileno(), _READ_BYTES) if poll.poll(timeout_seconds * 1000) else None


def _kill(processes: Sequence[subprocess.Popen[bytes]]) -> None:
    for process in processes:
        process.kill()
        process.wait()
        for pipe in (process.stdin, process.stdout):
            if pipe is not None:
                pipe.close()


def _clean_up(
    processes: Sequence[subprocess.Popen[bytes]], directory: Path | None, owner_pid: int
) -> None:
    # A forked child inherits the finalizer, but must not stop its parent's server.
    if os.getpid() == owner_pid:
        _kill(processes)
        if directory is not None:
            remove_private_directory(directory)


def environment_without_settings() -> dict[str, str]:
    """Return the current environment without the variables that configure the server."""
    return {
        name: value
        for name, value in os.environ.items()
        if not name.startswith("MOCKDRIVER_") and name != "CSI_ENDPOINT"
    }
