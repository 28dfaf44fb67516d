"""Runs the user's command in a process group of its own."""

from __future__ import annotations

import os
import signal
import subprocess
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import NamedTuple

MAX_OUTPUT_BYTES = 1024 * 1024
_GRACE_SECONDS = 2.0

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

An inherited value may name another server. It is replaced with the value of the variable on the
right, or removed.
"""


class Exit(NamedTuple):
    """The result of a command.

    `code` is None if the command timed out. `output` is the end of its stdout and stderr.
    """

    code: int | None
    output: str


@contextmanager
def finished(
    command: Sequence[str], variables: Mapping[str, str], timeout_seconds: float
) -> Iterator[Exit]:
    """Run a command until it exits or times out. Raises OSError if it cannot start.

    The command's process group is terminated only when the `with` block exits. Until then,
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
        try:
            try:
                code = process.wait(timeout_seconds)
            except subprocess.TimeoutExpired:
                code = None
            start = max(0, os.fstat(log.fileno()).st_size - MAX_OUTPUT_BYTES)
            output = os.pread(log.fileno(), MAX_OUTPUT_BYTES, start)
            yield Exit(code, output.decode(errors="replace"))
        finally:
            _stop_group(process)


def _environment(variables: Mapping[str, str]) -> dict[str, str]:
    environment = {**os.environ, **variables}
    for name, replacement in _OTHER_ENDPOINT_VARIABLES.items():
        if environment.pop(name, None) and replacement and replacement in variables:
            environment[name] = variables[replacement]
    return environment


def _stop_group(process: subprocess.Popen[bytes]) -> None:
    with suppress(ProcessLookupError, subprocess.TimeoutExpired):
        os.killpg(process.pid, signal.SIGTERM)
        process.wait(_GRACE_SECONDS)
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()
