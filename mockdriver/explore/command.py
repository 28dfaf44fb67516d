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
            env={**os.environ, **variables},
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


def _stop_group(process: subprocess.Popen[bytes]) -> None:
    with suppress(ProcessLookupError, subprocess.TimeoutExpired):
        os.killpg(process.pid, signal.SIGTERM)
        process.wait(_GRACE_SECONDS)
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()
