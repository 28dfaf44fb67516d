"""A running mock, as a test holds it."""

from __future__ import annotations

import json
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Literal, Self, Unpack

import grpc

from mockdriver.client import (
    ActiveFault,
    CallConditions,
    Calls,
    ControlClient,
    ControlError,
    FaultFields,
    Held,
)
from mockdriver.client.control_client import Clock, Cloud
from mockdriver.client.faults import Target
from mockdriver.client.names_of_rpcs import RpcName, RpcPattern
from mockdriver.client.rpc import open_channel
from mockdriver.deprecated import Attribute, with_attributes
from mockdriver.testing.csi_stubs import CsiStubs, socket_of
from mockdriver.testing.options import (
    CONTROL_SOCKET,
    DEFAULT_SCENARIO,
    GRACE_SECONDS,
    NODE_SOCKETS,
    START_TIMEOUT_SECONDS,
    Scenario,
    ScenarioSource,
    ServeOptions,
    arguments,
    known_options,
    scenario_source,
)
from mockdriver.testing.process import ServerProcess

_FLUSH_SECONDS = 5.0
"""How long the log of a server that hangs is waited for."""

Part = Literal["cloud", "driver", "faults", "journal", "clock"]
"""What can be reset apart from the rest."""


def start(scenario: Scenario = DEFAULT_SCENARIO, **options: Unpack[ServeOptions]) -> Driver:
    """Start a mock and return it when it answers; leave its `with` block, or `stop()` it.

    `scenario` is the name of a shipped one, a file, the text of one, or the same as a dict. The
    mock also ends when this process ends, however that comes about. Raises StartFailed with the
    log of a server that does not start, OSError for a file that cannot be read, TypeError for an
    option that does not exist.
    """
    return Driver(scenario_source(scenario), known_options(options))


_DEPRECATED = {
    "log_from": Attribute(
        "forget_log() and log",
        lambda driver: lambda start: driver.log.encode()[start:].decode(errors="replace"),
    ),
    "log_size": Attribute("forget_log() and log", lambda driver: len(driver.log.encode())),
    "options": Attribute("control.state.GetServer()", lambda driver: driver._options),
    "source": Attribute("control.state.GetScenario()", lambda driver: driver._source),
    "loaded": Attribute("control.state.GetScenario()"),
    "number": Attribute("endpoint or pid to tell drivers apart"),
}


@with_attributes(_DEPRECATED)
class Driver(ServerProcess):
    """A mock CSI driver in a process of its own."""

    def __init__(self, source: ScenarioSource, options: ServeOptions) -> None:
        super().__init__()
        self._options = options
        self._source = source
        self._control: ControlClient | None = None
        self._csi: CsiStubs | None = None
        self._channels: list[grpc.Channel] = []
        try:
            self._start()
        except BaseException:
            self._remove()
            raise

    # ------------------------------------------------------------------------------- where it is

    @property
    def endpoint(self) -> str:
        """Where it listens, as drivers are told it: `unix:///tmp/…/csi.sock`."""
        return f"unix://{self.socket}"

    @property
    def control_endpoint(self) -> str:
        """Where the control API listens: at the endpoint, or at a socket of its own."""
        own = self._options.get("own_control_socket", False)
        return f"unix://{self._folder / CONTROL_SOCKET}" if own else self.endpoint

    @property
    def node_sockets(self) -> Mapping[str, Path]:
        """The sockets of nodes that have one of their own, by node id; see the option `nodes`."""
        if "nodes" not in self._options:
            return {}
        index = self._folder / NODE_SOCKETS / "index.json"
        named = json.loads(index.read_text(encoding="utf-8"))
        return {str(id): Path(path) for id, path in named.items()}

    def channel(self, node_id: str | None = None) -> grpc.Channel:
        """Return a new connection, for stubs of one's own: to the endpoint, or to a node's socket.

        It is closed when the mock stops. Raises LookupError for a node without a socket.
        """
        path = self.socket if node_id is None else socket_of(node_id, self.node_sockets)
        self._channels.append(open_channel(path))
        return self._channels[-1]

    # ---------------------------------------------------------------------------- asking, steering

    @property
    def csi(self) -> CsiStubs:
        """Typed stubs of the CSI services.

        Raises CsiStubsCollide if the interpreter holds another csi.proto; then `channel()` serves
        the stubs that belong to it.
        """
        if self._csi is None:
            self._csi = CsiStubs(self.socket, lambda: self.node_sockets)
        return self._csi

    @property
    def control(self) -> ControlClient:
        """The client of the whole control API."""
        if self._control is None:
            self._control = ControlClient(self.control_endpoint)
        return self._control

    @property
    def cloud(self) -> Cloud:
        """The simulated cloud: `driver.cloud.attach("i-worker-1", "vol-by-hand")`."""
        return self.control.cloud

    @property
    def clock(self) -> Clock:
        """The clock that transitions, quotas and delays go by: `driver.clock.advance(30)`."""
        return self.control.clock

    def fail(self, rpc: Target, **fault: Unpack[FaultFields]) -> ActiveFault:
        """Have calls of an RPC go wrong: all, or those that are said.

        `code="UNAVAILABLE"` ends them with a status code, `delay=0.2` lets them wait; `times=2`,
        `node_id="i-1"`, `calls="every 2"`, `request={"volume_id": "pvc-*"}` say which. With
        `when="after"` the work is done, and only the answer lost. An API of the cloud fails in the
        same way: `driver.fail("attach", error="Throttled")`.
        """
        return self.control.faults.add(rpc, **fault)

    def hold(self, rpc: Target, **conditions: Unpack[FaultFields]) -> Held:
        """Hold calls of an RPC at a barrier until they are released, or the `with` block ends."""
        return self.control.faults.hold(rpc, **conditions)

    def calls(self, rpc: RpcName | RpcPattern = "*", **filter: Unpack[CallConditions]) -> Calls:
        """Return the calls that the driver was asked: those of an RPC (`*`, `?` as in a shell).

        `driver.calls("NodeGetInfo").count`, or with a filter: `code="!OK"`, `node_id="i-1"`,
        `request={"volume_id": "pvc-1"}`.
        """
        return self.control.calls(rpc, **filter)

    def verify_rules(self, *, ignore: Sequence[str] = ()) -> None:
        """Raise CallsNotAsExpected, an AssertionError, if the CO has broken a rule of CSI.

        `ignore` lists rules to tolerate, such as "unchanged-retry".
        """
        self.control.verify_rules(ignore=ignore)

    # --------------------------------------------------------------------------------------- state

    def reset(self, *parts: Part) -> None:
        """Go back to the scenario, in the parts that are named; in all without any."""
        self.control.state.Reset(parts=parts)

    def load(self, scenario: Scenario | ScenarioSource) -> None:
        """Load another scenario in the place of everything, without a new process.

        Raises ControlError with the mistakes of one that is not right.
        """
        source = scenario if isinstance(scenario, ScenarioSource) else scenario_source(scenario)
        self.control.state.LoadScenario(name=source.name, yaml=source.yaml)
        self._source = source

    # ------------------------------------------------------------------------------------- process

    @property
    def log(self) -> str:
        """What it has logged, a line a call; of a fixture's driver, since the test began."""
        self._flush_log()
        return super().log

    def forget_log(self) -> None:
        """Let `log` begin here."""
        self._flush_log()
        self._log_start = self._log.stat().st_size

    def _flush_log(self) -> None:
        """Have the server write what it has still to log, if it can."""
        if self.is_running:
            # By a client of its own: the test may have closed the driver's.
            with (
                suppress(ControlError),
                ControlClient(self.control_endpoint, deadline_seconds=_FLUSH_SECONDS) as control,
            ):
                control.state.FlushLog()

    def restart(self) -> None:
        """Start the process again, at the same sockets, from the scenario; stop it if it runs.

        To restart the driver and keep its cloud: `driver.control.state.RestartDriver()`.
        """
        self._finish()
        self._start()

    def stop(self) -> None:
        """Stop the process, and remove its folder. Doing so twice is no mistake."""
        self._finish()
        self._remove()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.stop()

    def __repr__(self) -> str:
        return f"<mockdriver {self._source} at {self.endpoint}>"

    def _start(self) -> None:
        words = arguments(self._options, self._folder)
        file = self._source.name or self._source.file
        if file is None:
            file = self._folder / "scenario.yaml"
            file.write_text(self._source.yaml, encoding="utf-8")
        timeout = self._options.get("start_timeout_seconds", START_TIMEOUT_SECONDS)
        self._launch([*words, "--scenario", str(file)], timeout)

    def _finish(self) -> None:
        for connection in (self._control, self._csi, *self._channels):
            if connection is not None:
                connection.close()
        self._control = self._csi = None
        self._channels.clear()
        self._terminate(self._options.get("grace_seconds", GRACE_SECONDS))
