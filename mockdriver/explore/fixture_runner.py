"""Runs a test that gets its driver from the pytest fixtures or the Go helpers.

Such a test chooses its own scenario and flags. Each run therefore starts the command first, and
starts a driver when the test requests one. The test continues once the fault is installed.
"""

from __future__ import annotations

from contextlib import ExitStack

from mockdriver.client import ControlClient, ControlError
from mockdriver.control.v1.faults_pb2 import Fault
from mockdriver.explore.command import Command, Process, started
from mockdriver.explore.driver_requests import DriverRequests, Request, respond
from mockdriver.explore.execution import POLL_SECONDS, raise_if_stopped
from mockdriver.explore.kinds import Injection
from mockdriver.explore.leftovers import removed_if_killed
from mockdriver.explore.run import (
    FIRST_RUN_TIMEOUT_SECONDS,
    ExploreError,
    Run,
    Settings,
    Timeout,
)
from mockdriver.explore.runner import ExploredDriver, Runner
from mockdriver.runtime import Event, WallRuntime
from mockdriver.testing.options import GRACE_SECONDS, flag_value
from mockdriver.testing.process import ServerProcess

_MARKER = Fault(name="explore-0", rpc="Probe", code="INTERNAL", enabled=False)
"""A fault that never fires. If it disappears, the test would remove an injected fault too."""


class _RequestedServer(ServerProcess):
    """The server that a test requested."""

    def start(self, request: Request) -> str:
        """Start the server, and return its control endpoint. Raises StartFailed."""
        arguments = request.arguments or []
        self._launch(arguments, request.start_timeout_seconds, request.directory)
        return flag_value(arguments, "--control-endpoint") or self.endpoint

    @property
    def endpoint(self) -> str:
        return f"unix://{self.socket}"

    @property
    def response(self) -> dict[str, object]:
        return {"endpoint": self.endpoint, "log": str(self._log), "pid": self.pid}

    def close(self) -> None:
        if self._processes:
            self._terminate(GRACE_SECONDS)
        self._remove()


class FixtureRunner(Runner):
    """Runs one of the command's tests. The others are skipped."""

    failure_hint = (
        "The test passed with a driver of its own. This time the other tests were skipped, and "
        "the driver kept running even if the test stopped it."
    )

    def __init__(self, test: str, command: Command, settings: Settings, stop: Event) -> None:
        super().__init__(settings, stop, test)
        self._command = command

    def _run(self, injection: Injection | None, timeout: Timeout, variables: dict[str, str]) -> Run:
        requests, server = self._requests, _RequestedServer()
        self._latest_run.enter_context(removed_if_killed(server.socket.parent))
        self._latest_run.callback(server.close)
        endpoints = dict.fromkeys(("CSI_ENDPOINT", "MOCKDRIVER_ENDPOINT"), server.endpoint)
        words, directory, own_variables = self._command
        environment = {**own_variables, **variables, **endpoints, **requests.variables}
        with ExitStack() as command:
            process = command.enter_context(started(words, environment, directory))
            self._wait_for_request(requests, process, timeout)
            assert requests.pending is not None
            request, connection = requests.pending
            control = self._latest_run.enter_context(
                ControlClient(server.start(request), strict=False)
            )
            self._driver = ExploredDriver(control, server.socket.parent)
            self._watch_driver()
            if injection is None:
                control.faults.CreateFault(fault=_MARKER)
            try:
                with self._prepared(injection, timeout, variables) as execution:
                    execution.enter_context(command.pop_all())
                    respond(connection, **server.response)
                    run = self._observe(execution, process, injection)
            except (ControlError, ExploreError):
                self._require_explorable(requests, server, injection)
                raise
        self._require_explorable(requests, server, injection)
        return run

    def _wait_for_request(
        self, requests: DriverRequests, process: Process, timeout: Timeout
    ) -> None:
        """Wait while the command compiles or runs other tests, which no fault can affect."""
        clock = WallRuntime()
        began = clock.now()
        while requests.pending is None:
            has_exited = process.wait(POLL_SECONDS)
            seconds = clock.now() - began
            if has_exited or seconds > max(timeout.seconds, FIRST_RUN_TIMEOUT_SECONDS):
                raise ExploreError(
                    "it did not start a driver this time. A test must have the same name in each "
                    "run, and must not depend on other tests, which are skipped. "
                    f"The command {process.result(seconds).with_output()}"
                )
            raise_if_stopped(self._stop)
            requests.poll()

    def _require_explorable(
        self, requests: DriverRequests, server: ServerProcess, injection: Injection | None
    ) -> None:
        if requests.refusal:
            raise ExploreError(requests.refusal)
        try:
            faults = self._control.faults.ListFaults().faults
        except ControlError:
            if server.wait(GRACE_SECONDS) is None:
                raise
            raise ExploreError(f"it makes the driver exit, with code {server.exit_code}") from None
        if injection is not None:
            return
        if _MARKER.name not in [fault.name for fault in faults]:
            raise ExploreError(
                "it resets the driver, loads a scenario or clears the faults, which would remove "
                "the injected fault; choose the scenario when the test starts its driver"
            )
        self._control.faults.DeleteFault(name=_MARKER.name)
