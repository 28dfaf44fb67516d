"""Gets a test's driver from `mockdriver explore`, if the test runs under it.

`explore` examines the driver after the test has exited, so it must own the server process. A
fixture sends it the flags of `mockdriver serve` instead of running that command. The messages are
defined in `mockdriver.explore.driver_requests`.
"""

from __future__ import annotations

import inspect
import json
import os
import socket
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NoReturn

from mockdriver.testing.process import ServerProcess, StartFailed

SOCKET_VARIABLE = "MOCKDRIVER_RUN_SOCKET"


class NotExplored(Exception):
    """The test must start its own driver."""


class ExploredProcess(ServerProcess):
    """A server that `explore` starts and stops. Raises NotExplored if there is none."""

    def __init__(self) -> None:
        self._requests = os.environ.get(SOCKET_VARIABLE, "")
        # A process that outlives its run still has the variable, but the socket is gone.
        if not Path(self._requests).is_socket():
            raise NotExplored
        # The server's other sockets are created here, so only `explore` may remove the directory.
        super().__init__(Path(tempfile.mkdtemp(prefix="", dir=Path(self._requests).parent)))
        self._test = _pytest_test() or _unittest_test()
        self._pid = 0
        self._exit_code: int | None = None

    def _launch(
        self,
        arguments: Sequence[str],
        timeout_seconds: float,
        working_directory: Path | None = None,
    ) -> None:
        if self._pid:
            self._refuse("it restarts the driver")
        try:
            response = self._send(
                arguments=[os.fspath(argument) for argument in arguments],
                start_timeout_seconds=timeout_seconds,
            )
        except (ConnectionRefusedError, FileNotFoundError):  # `explore` was killed.
            raise NotExplored from None
        if "skip" in response:
            _skip(response["skip"])
        if "endpoint" not in response:
            raise NotExplored
        self.socket = Path(response["endpoint"].removeprefix("unix://"))
        self._log = Path(response["log"])
        self._pid = response["pid"]

    @property
    def pid(self) -> int:
        return self._pid

    @property
    def exit_code(self) -> int | None:
        return self._exit_code

    def wait(self, timeout_seconds: float = 10.0) -> int | None:
        if self.is_running:
            self._refuse("it waits for the driver to exit")
        return self._exit_code

    def kill(self) -> None:
        self._refuse("it kills the driver")

    def _terminate(self, grace_seconds: float) -> None:
        self._exit_code = 0

    def _refuse(self, reason: str) -> NoReturn:
        self._send(refusal=reason)
        raise StartFailed(reason)

    def _send(self, **request: object) -> dict[str, Any]:
        """Send a request and return the response. Raises StartFailed if that is an error."""
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(self._requests)
            connection.sendall(json.dumps({"test": self._test, **request}).encode() + b"\n")
            with connection.makefile("rb") as stream:
                line = stream.readline()
        response: dict[str, Any] = json.loads(line) if line else {"error": "the run has ended"}
        if "error" in response:
            raise StartFailed(f"mockdriver explore: {response['error']}")
        return response


def _skip(reason: str) -> None:
    if _pytest_test():
        sys.modules["pytest"].skip(reason)
    raise sys.modules["unittest"].SkipTest(reason)


def _unittest_test() -> str:
    """Return the ID of the running unittest test, or "". unittest does not publish it."""
    unittest = sys.modules.get("unittest")
    frame = inspect.currentframe()
    while unittest is not None and frame is not None:
        if isinstance(test := frame.f_locals.get("self"), unittest.TestCase):
            return str(test.id())
        frame = frame.f_back
    return ""


def _pytest_test() -> str:
    """Return the ID of the running pytest test, or "" in any other program."""
    # A child of pytest inherits the variable, whose value is like "test_a.py::test_b (setup)".
    current = os.environ.get("PYTEST_CURRENT_TEST", "") if "pytest" in sys.modules else ""
    return current.rpartition(" ")[0]
