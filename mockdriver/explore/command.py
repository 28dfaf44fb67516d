"""Runs one of the user's commands in a session of its own."""

from __future__ import annotations

import os
import signal
import subprocess
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import IO, NamedTuple

from mockdriver.explore.leftovers import owned_session
from mockdriver.message_text import printable

MAX_OUTPUT_BYTES = 1024 * 1024
SHOWN_OUTPUT_LINES = 20

_CRASH_SIGNALS = (signal.SIGSEGV, signal.SIGABRT, signal.SIGBUS, signal.SIGFPE, signal.SIGILL)
_SHELL_SIGNAL_BASE = 128
"""A shell exits with this number plus the signal that ended its last command."""
_GO_PANIC_CODE, _GO_PANIC = 2, "panic: runtime error:"
"""Go turns SIGSEGV and SIGFPE into a panic, which ends the program with this code and text."""

_OTHER_ENDPOINT_VARIABLES = {
    "MOCKDRIVER_CONTROL_ENDPOINT": "MOCKDRIVER_ENDPOINT",
    "MOCKDRIVER_EXPLORE_ENDPOINT": "MOCKDRIVER_ENDPOINT",
    "MOCKDRIVER_PLAY_ENDPOINT": "MOCKDRIVER_ENDPOINT",
    "MOCKDRIVER_CONTROLLER_ENDPOINT": "CSI_ENDPOINT",
    "MOCKDRIVER_NODE_ENDPOINT": "CSI_ENDPOINT",
    "MOCKDRIVER_CSI_ADDRESS": "CSI_ENDPOINT",
    "MOCKDRIVER_CONTROLLER": None,
}
"""Other variables that tell a mockdriver command which server to use.

If the user has set one for another server, a `mockdriver ctl` inside the command would miss the
explored driver. Each therefore gets the value of the variable that it maps to. None removes it.
"""


class Exit(NamedTuple):
    """The result of a command.

    `code` is None if the command timed out, and negative if a signal ended it. `output` is the end
    of its stdout and stderr.
    """

    code: int | None
    output: str
    seconds: float

    def __str__(self) -> str:
        if self.code is None:
            return f"did not exit within {self.seconds:.0f} s"
        if self.code < 0:
            names = {number.value: number.name for number in signal.Signals}
            return f"died of {names.get(-self.code, f'signal {-self.code}')}"
        return f"exited with {self.code}"

    @property
    def crashed(self) -> bool:
        """Whether the command died of its own error, as opposed to being killed."""
        if self.code == _GO_PANIC_CODE:
            return _GO_PANIC in self.output
        return any(self.code in (-n, _SHELL_SIGNAL_BASE + n) for n in _CRASH_SIGNALS)

    def with_output(self, lines: int = SHOWN_OUTPUT_LINES) -> str:
        """Describe the result, followed by the last lines of the output."""
        last_lines = self.output.expandtabs().splitlines()[-lines:]
        return "\n".join([str(self), *map(printable, last_lines)])


class Process:
    def __init__(self, process: subprocess.Popen[bytes], log: IO[bytes]) -> None:
        self._process = process
        self._log = log
        self.pid = process.pid

    def wait(self, seconds: float) -> bool:
        """Wait for the process to exit, and return whether it has."""
        with suppress(subprocess.TimeoutExpired):
            self._process.wait(seconds)
        return self._process.returncode is not None

    def result(self, seconds: float) -> Exit:
        """Return the exit code and the output after the process has run for `seconds`."""
        start = max(0, os.fstat(self._log.fileno()).st_size - MAX_OUTPUT_BYTES)
        output = os.pread(self._log.fileno(), MAX_OUTPUT_BYTES, start)
        return Exit(self._process.returncode, output.decode(errors="replace"), seconds)


@contextmanager
def started(command: Sequence[str], variables: Mapping[str, str]) -> Iterator[Process]:
    """Start a command. Raises OSError if it cannot start.

    The command's session is terminated only when the `with` block exits. Until then,
    background processes that it started can go on cleaning up volumes.
    """
    with tempfile.TemporaryFile() as log:
        process = subprocess.Popen(  # noqa: S603 - running this command is the purpose
            command,
            env=_environment(variables),
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        )
        with owned_session(process):
            yield Process(process, log)


def _environment(variables: Mapping[str, str]) -> dict[str, str]:
    inherited = {
        name: value for name, value in os.environ.items() if name not in _OTHER_ENDPOINT_VARIABLES
    }
    redirected = {
        name: variables[source]
        for name, source in _OTHER_ENDPOINT_VARIABLES.items()
        if os.environ.get(name) and source is not None
    }
    return {**inherited, **redirected, **variables}
