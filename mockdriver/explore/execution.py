"""Executes the user's commands for one run: the command, its action and its checks."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from datetime import UTC

from mockdriver.client import Call, ControlClient
from mockdriver.control.v1 import journal_pb2
from mockdriver.explore.call_identity import node
from mockdriver.explore.cloud_changes import filled_node
from mockdriver.explore.command import Exit, Process, started
from mockdriver.explore.driver_requests import DriverRequests
from mockdriver.explore.kinds import Injection, injected
from mockdriver.explore.rpcs import RPCS
from mockdriver.explore.run import ExploreError, Held, Timeout
from mockdriver.runtime import Event, WallRuntime

POLL_SECONDS = 0.02
_LONGEST_POLL_SECONDS = 0.25

REACTION_SECONDS = 0.1
"""How long a call stays held after the action, so that the driver notices a killed caller."""

BACKOFF_FACTOR = 5
"""The longest pause before a retry, as a multiple of the time until the last call.

With exponential backoff, each pause is proportional to the time that the CO has already waited.
"""


class Execution(ExitStack):
    """One run. Exiting the `with` block stops its background processes."""

    def __init__(
        self,
        control: ControlClient,
        fault_name: str,
        timeout: Timeout,
        stop: Event,
        variables: Mapping[str, str],
        requests: DriverRequests,
        after: int,
    ) -> None:
        super().__init__()
        self._control = control
        self._fault_name = fault_name
        self._timeout = timeout
        self._stop = stop
        self._clock = WallRuntime()
        self._began = self._clock.now()
        self._variables = {**_endpoint_variables(control), **variables}
        self.requests = requests
        self._faults = self.enter_context(ExitStack())
        self.after = after
        """The sequence number of the last call before the run."""
        self.held: Held | None = None
        """The call that was held, once the kind's action has been applied."""

    def inject(self, injection: Injection | None, lifetime: str) -> None:
        """Install the fault, which stays until `supervise` returns."""
        self._faults.enter_context(injected(self._control, injection, self._fault_name, lifetime))

    def start(self, command: Sequence[str]) -> Process:
        """Start the command, with this run's driver in its environment."""
        return self.enter_context(started(command, self._variables | self.requests.variables))

    def supervise(self, process: Process, injection: Injection | None) -> Exit:
        """Wait until the command exits or times out, and then remove the fault."""
        with self._faults as faults, ExitStack() as filling:
            self._variables["MOCKDRIVER_RUN_PID"] = str(process.pid)
            began, limit = self._clock.now(), self._timeout.seconds
            limit += injection.kind.extra_seconds if injection else 0
            if injection is not None and injection.kind.holds:
                limit += self._act_while_held(injection, process, began + limit, filling)
                faults.close()
                # A CO may wait forever for a free slot, so free the slots halfway to the timeout.
                self._wait(process, began + limit / 2)
                filling.close()
            elif injection is not None and injection.persists:
                # A CO may also retry forever, so leave it half of the time to finish.
                self._wait(process, began + limit / 2)
                faults.close()
            if not self._wait(process, began + limit) and self._timeout.is_flexible:
                self._wait(process, began + limit + BACKOFF_FACTOR * self._last_activity(began))
            return process.result(self._clock.now() - began)

    def run_check(self, script: str, exit_code: int) -> Exit:
        return self._shell(script, {"MOCKDRIVER_RUN_EXIT_CODE": str(exit_code)})

    def run_settle_command(self, script: str) -> None:
        result = self._shell(script, {})
        if result.code != 0:
            raise ExploreError(f"the --settle-command {result.with_output()}")

    def _act_while_held(
        self, injection: Injection, process: Process, deadline: float, filling: ExitStack
    ) -> float:
        """Wait until the call is held, and act. Return how many seconds the action took."""
        while not (call := self._held_call()):
            if self._wait(process, self._clock.now()) or self._clock.now() >= deadline:
                return 0.0
        began = self._clock.now()
        variables = _held_variables(call)
        if script := injection.kind.while_held:
            action = self._shell(script, variables)
            if action.code != 0:
                raise ExploreError(
                    f"at {injection}, the --while-held command {action.with_output()}"
                )
            self.held = Held(call.sequence, action)
            self._clock.wait(self._stop, self._clock.now() + REACTION_SECONDS)
        elif filling.enter_context(
            filled_node(self._control, variables["MOCKDRIVER_HELD_NODE"], self._fault_name)
        ):
            self.held = Held(call.sequence)
        return self._clock.now() - began

    def _held_call(self) -> Call | None:
        for barrier in self._control.faults.ListBarriers().barriers:
            if barrier.name == self._fault_name and barrier.calls:
                return Call(self._control.journal.GetCall(sequence=barrier.calls[0]))
        return None

    def _last_activity(self, began: float) -> float:
        """Return how many seconds after `began` the last call arrived, except for polling, or 0."""
        listed = self._control.journal.ListCalls(filter=journal_pb2.CallFilter(after=self.after))
        calls = [call for call in listed.calls if call.code != "OK" or call.rpc in RPCS]
        if not calls:
            return 0.0
        age = self._control.clock.GetClock().now.ToDatetime(tzinfo=UTC) - Call(calls[-1]).start
        return self._clock.now() - began - age.total_seconds()

    def _shell(self, script: str, variables: Mapping[str, str]) -> Exit:
        began = self._clock.now()
        process = self.enter_context(
            started(["sh", "-c", script], {**self._variables, **variables})
        )
        self._wait(process, began + self._timeout.seconds)
        return process.result(self._clock.now() - began)

    def _wait(self, process: Process, deadline: float) -> bool:
        """Wait for one poll interval or until `deadline`. Return whether the process has exited."""
        while not process.wait(self._poll_seconds()):
            raise_if_stopped(self._stop)
            self.requests.poll()
            if self._clock.now() >= deadline:
                return False
        return True

    def _poll_seconds(self) -> float:
        """Poll less often as a run goes on, unless its tests wait for responses to requests."""
        if self.requests.tests:
            return POLL_SECONDS
        return min(POLL_SECONDS + (self._clock.now() - self._began) / 10, _LONGEST_POLL_SECONDS)


def raise_if_stopped(stop: Event) -> None:
    if stop.is_set():
        raise ExploreError("the exploration was stopped")


def _endpoint_variables(control: ControlClient) -> dict[str, str]:
    # If the control API has its own socket, CSI_ENDPOINT must name the driver's other socket.
    server = control.state.GetServer()
    has_csi = control.endpoint != server.control_endpoint or not server.endpoint
    return {
        "CSI_ENDPOINT": control.endpoint if has_csi else server.endpoint,
        "MOCKDRIVER_ENDPOINT": control.endpoint,
    }


def _held_variables(call: Call) -> dict[str, str]:
    request = call.request
    volume = request.get("volume_id") or request.get("source_volume_id", "")
    values = {
        "RPC": call.rpc,
        "CALL": str(call.sequence),
        "NODE": node(call),
        "VOLUME": request.get("name", "") if call.rpc == "CreateVolume" else volume,
    }
    # An environment variable cannot contain NUL.
    return {f"MOCKDRIVER_HELD_{name}": text.replace("\0", "") for name, text in values.items()}
