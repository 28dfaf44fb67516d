"""Receives the requests with which the pytest and Go fixtures get their drivers.

`explore` starts those drivers, so that it can check their journals after the test process exits.

A fixture that finds MOCKDRIVER_RUN_SOCKET in its environment connects to that socket, sends a
`Request` as one line of JSON, and reads one of these responses:

* `{}`: start your own driver.
* `{"endpoint": ..., "log": ..., "pid": ...}`: use this driver, and leave it running.
* `{"skip": REASON}`: skip the test, because another one is being explored.
* `{"error": REASON}`: fail the test.
"""

from __future__ import annotations

import json
import os
import socket
import struct
from contextlib import ExitStack, suppress
from pathlib import Path

from pydantic import BaseModel, ValidationError

from mockdriver.endpoint import socket_temp_root
from mockdriver.explore.leftovers import owned_directory
from mockdriver.testing.explored import SOCKET_VARIABLE
from mockdriver.testing.options import START_TIMEOUT_SECONDS

_SECOND_DRIVER = (
    "it starts more than one driver; if the suite runs in several processes, as with "
    "`ginkgo --procs`, run it serially and pass --jobs to explore instead"
)

_MAX_TEMP_ROOT_BYTES = 50
"""Leaves room for the sockets that a fixture asks for, which are two directories further down."""
_MAX_REQUEST_BYTES = 1024 * 1024
_READ_SECONDS = 10.0
_UCRED = struct.Struct("iII")


class Request(BaseModel):
    test: str
    """The test's name. It is empty in a program that cannot skip a test."""
    arguments: list[str] | None = None
    """The flags of `mockdriver serve`."""
    directory: Path | None = None
    """The test's working directory, to which the flags are relative."""
    start_timeout_seconds: float = START_TIMEOUT_SECONDS
    repeated: bool = False
    """Whether a test of this name has already ended, as happens with `go test -count=2`."""
    refusal: str = ""
    """If set, the test already has a driver, and this is why it cannot be explored."""

    @property
    def name(self) -> str:
        """The test's name. A Go test in a subdirectory gets a prefix, as in `pkg/a:TestB`."""
        if self.directory and Path.cwd() in self.directory.resolve().parents:
            return f"{self.directory.resolve().relative_to(Path.cwd())}:{self.test}"
        return self.test

    def is_nested_with(self, name: str) -> bool:
        """Return whether one of this Go test and the named one is a subtest of the other."""
        shorter, longer = sorted((self.name, name), key=len)
        return self.directory is not None and longer.startswith(f"{shorter}/")


class DriverRequests(ExitStack):
    """The socket of one run. Without `explored`, every test is told to start its own driver."""

    def __init__(self, explored: str | None = None) -> None:
        super().__init__()
        self._explored = explored
        parent = socket_temp_root(_MAX_TEMP_ROOT_BYTES)
        self.directory = self.enter_context(owned_directory(parent))
        self.variables = {SOCKET_VARIABLE: f"{self.directory}/requests.sock"}
        self._listener = self.enter_context(socket.socket(socket.AF_UNIX))
        self._listener.bind(self.variables[SOCKET_VARIABLE])
        self._listener.listen()
        self._listener.settimeout(0)
        self.tests: dict[str, Path | None] = {}
        """The tests that have sent a request. A Go test maps to the directory of its package."""
        self.pending: tuple[Request, socket.socket] | None = None
        """The explored test's request, and the connection on which it waits for its driver."""
        self.refusal = ""
        """Why the test cannot be explored, or empty."""

    def poll(self) -> None:
        """Handle the requests that have arrived, without waiting for more."""
        with suppress(BlockingIOError):
            while True:
                connection, _ = self._listener.accept()
                self._handle(self.enter_context(connection))

    def _handle(self, connection: socket.socket) -> None:
        connection.settimeout(_READ_SECONDS)
        try:
            with connection.makefile("rb") as stream:
                request = Request.model_validate_json(stream.readline(_MAX_REQUEST_BYTES))
        except (OSError, ValidationError) as error:
            respond(connection, error=f"invalid request: {error}")
            return
        self.tests[request.name] = request.directory and _starting_directory(connection)
        if request.name != self._explored:
            # Skipping a parent would skip the explored subtest, and a parent may need its subtests.
            if self._explored is None or not request.test or request.is_nested_with(self._explored):
                respond(connection)
            else:
                respond(connection, skip="mockdriver explore is exploring another test")
        elif self.pending is None:
            self.pending = request, connection
        elif request.repeated and request.test:
            respond(connection, skip="mockdriver explore runs each test once")
        else:
            self.refusal = self.refusal or request.refusal or _SECOND_DRIVER
            respond(connection, error=f"cannot explore this test: {self.refusal}")


def _starting_directory(connection: socket.socket) -> Path | None:
    """Return the PWD with which the peer started. `go test` sets it to the package's directory.

    The working directory would not do, because a test can change it. Without Linux's /proc, the
    result is None, and each run repeats the whole `go test` command.
    """
    with suppress(OSError, AttributeError):  # macOS has no SO_PEERCRED.
        credentials = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _UCRED.size)
        pid, _user, _group = _UCRED.unpack(credentials)
        for variable in Path(f"/proc/{pid}/environ").read_bytes().split(b"\0"):
            if variable.startswith(b"PWD="):
                return Path(os.fsdecode(variable.removeprefix(b"PWD=")))
    return None


def respond(connection: socket.socket, **response: object) -> None:
    """Send a response and close the connection. The test may already have exited."""
    with connection, suppress(OSError):
        connection.sendall(json.dumps(response).encode() + b"\n")
