"""The handle through which a test controls a running driver."""

from __future__ import annotations

import json
from collections import Counter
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
    Timeline,
)
from mockdriver.client.control_client import DEADLINE_SECONDS, Clock, Cloud, LeakKind
from mockdriver.client.faults import Target
from mockdriver.client.marks import Numbering
from mockdriver.client.names_of_rpcs import RpcName, RpcPattern
from mockdriver.client.rpc import open_channel, reconnect
from mockdriver.client.warning_reporter import WarningReporter
from mockdriver.control.v1 import state_pb2
from mockdriver.deprecated import Attribute, with_attributes
from mockdriver.testing.csi_stubs import CsiStubs, socket_of
from mockdriver.testing.explored import ExploredProcess, NotExplored
from mockdriver.testing.options import (
    CONTROL_SOCKET,
    GRACE_SECONDS,
    NODE_SOCKETS,
    START_TIMEOUT_SECONDS,
    Scenario,
    ScenarioSource,
    ServeOptions,
    arguments,
    chosen_scenario,
    flag_value,
    known_options,
    scenario_source,
)
from mockdriver.testing.process import ServerProcess

_FLUSH_SECONDS = 5.0
"""The timeout for flushing the log, checking faults and reconnecting, in case the server hangs."""

Part = Literal["cloud", "driver", "faults", "journal", "clock"]
"""A part of the state that can be reset separately."""


def start(scenario: Scenario | None = None, **options: Unpack[ServeOptions]) -> Driver:
    """Start a driver and wait until it is ready. Use a `with` block or call `stop()`.

    `scenario` is the name of a built-in scenario, a path, a YAML string or a dict. The driver also
    stops when this process exits or is killed. Raises StartFailed with the server's log if startup
    fails, OSError for an unreadable file, and TypeError for an unknown option.
    """
    options = known_options(options)
    source = scenario_source(chosen_scenario(scenario, options))
    driver = explored_driver(source, options) or Driver(source, options)
    try:
        driver._check_scenario()
    except BaseException:
        driver._discard()
        raise
    return driver


_DEPRECATED = {
    "log_from": Attribute(
        "clear_log() and log",
        lambda driver: lambda start: driver.log.encode()[start:].decode(errors="replace"),
    ),
    "log_size": Attribute("clear_log() and log", lambda driver: len(driver.log.encode())),
    "options": Attribute("control.state.GetServer()", lambda driver: driver._options),
    "source": Attribute("control.state.GetScenario()", lambda driver: driver._source),
    "loaded": Attribute("control.state.GetScenario()"),
    "number": Attribute("endpoint or pid to tell drivers apart"),
}


@with_attributes(_DEPRECATED)
class Driver(ServerProcess):
    """A mock CSI driver that a test has started or connected to."""

    def __init__(self, source: ScenarioSource, options: ServeOptions) -> None:
        super().__init__()
        self._options = options
        self._source = source
        self._starting_source = source
        """The scenario to which the server returns for the next test."""
        self._start_timeout_seconds = options.get("start_timeout_seconds", START_TIMEOUT_SECONDS)
        self._last_sequence = 0
        """The result of `mark()` when the previous test ended."""
        self._numbering = Numbering()
        self._control: ControlClient | None = None
        self._csi: CsiStubs | None = None
        self._channels: list[grpc.Channel] = []
        self._restarts = 0
        self._strict = options.get("strict")
        self._lost_faults: list[str] = []
        """The warnings about the faults that restarts have discarded before they fired."""
        self._reported_lost_faults = Counter[str]()
        try:
            self._start()
        except BaseException:
            self._remove()
            raise

    # ------------------------------------------------------------------------------------ endpoints

    @property
    def endpoint(self) -> str:
        """The CSI endpoint, for example `unix:///tmp/…/csi.sock`."""
        return f"unix://{self.socket}"

    @property
    def control_endpoint(self) -> str:
        """The control API endpoint. It equals `endpoint` unless `own_control_socket` is set."""
        separate = self._options.get("own_control_socket", False)
        return f"unix://{self._directory / CONTROL_SOCKET}" if separate else self.endpoint

    @property
    def node_sockets(self) -> Mapping[str, Path]:
        """The socket of each node that the `nodes` option selects, by node ID."""
        if "nodes" not in self._options:
            return {}
        index = self._directory / NODE_SOCKETS / "index.json"
        paths = json.loads(index.read_text(encoding="utf-8"))
        return {str(id): Path(path) for id, path in paths.items()}

    @property
    def dashboard_url(self) -> str:
        """The dashboard's URL. Raises LookupError unless the `dashboard` option is set."""
        flags = arguments(self._options, self._directory)
        if not flag_value(flags, "--dashboard"):
            raise LookupError("the dashboard is not running; start the driver with dashboard=True")
        ready_file = self._directory / flag_value(flags, "--ready-file")
        return str(json.loads(ready_file.read_text(encoding="utf-8"))["dashboard"])

    def channel(self, node_id: str | None = None) -> grpc.Channel:
        """Open a gRPC channel to the endpoint or to a node's socket, for your own stubs.

        The channel closes when the driver stops or the next test gets it. Raises LookupError if the
        node has no socket.
        """
        path = self.socket if node_id is None else socket_of(node_id, self.node_sockets)
        self._channels.append(open_channel(path))
        return self._channels[-1]

    # ------------------------------------------------------------------------ CSI calls and control

    @property
    def csi(self) -> CsiStubs:
        """Typed stubs for the CSI services.

        Raises CsiStubsConflict if the process has loaded another csi.proto. In that case, use your
        own stubs with `channel()`.
        """
        if self._csi is None:
            self._csi = CsiStubs(self.socket, lambda: self.node_sockets)
        return self._csi

    @property
    def control(self) -> ControlClient:
        """The control API client."""
        if self._control is None:
            self._control = self._new_client()
            self._control._numbering = self._numbering
        return self._control

    def _new_client(self, deadline_seconds: float = DEADLINE_SECONDS) -> ControlClient:
        return ControlClient(
            self.control_endpoint, deadline_seconds=deadline_seconds, strict=self._strict
        )

    @property
    def cloud(self) -> Cloud:
        """The simulated cloud: `driver.cloud.attach("i-worker-1", "vol-by-hand")`."""
        return self.control.cloud

    @property
    def clock(self) -> Clock:
        """The clock for transitions, rate limits and delays: `driver.clock.advance(30)`."""
        return self.control.clock

    def fail(self, rpc: Target, **fault: Unpack[FaultFields]) -> ActiveFault:
        """Inject a fault into a CSI RPC or a cloud API.

        `code="UNAVAILABLE"` returns an error, and `delay=0.2` adds latency. Select calls with
        `times=2`, `node_id="i-1"`, `calls="every 2"` or `request={"volume_id": "pvc-*"}`. With
        `when="after"`, the operation takes effect and only the response is lost. Lowercase names
        select cloud APIs: `driver.fail("attach", error="Throttled")`.
        """
        return self.control.faults.add(rpc, **fault)

    def hold(self, rpc: Target, **conditions: Unpack[FaultFields]) -> Held:
        """Block calls at a barrier until you release them or the `with` block exits."""
        return self.control.faults.hold(rpc, **conditions)

    def calls(self, rpc: RpcName | RpcPattern = "*", **filter: Unpack[CallConditions]) -> Calls:
        """Return the CSI calls that match an RPC name or glob pattern.

        Narrow the result with filters such as `code="!OK"`, `node_id="i-1"` or
        `request={"volume_id": "pvc-1"}`.
        """
        return self.control.calls(rpc, **filter)

    def timeline(
        self,
        volume_id: str = "",
        *,
        node_id: str = "",
        after: int = 0,
        limit: int = 0,
        polling: bool = False,
    ) -> Timeline:
        """Return the calls, faults and out-of-band changes of a volume or a node, in order.

        `volume_id` may also be the name that was passed to CreateVolume. `after` is a result of
        `mark()`, and `limit` defaults to the newest 1,000 events. Periodic calls such as
        NodeGetVolumeStats are included only with `polling`.
        """
        return self.control.timeline(
            volume_id, node_id=node_id, after=after, limit=limit, polling=polling
        )

    def verify_rules(
        self, *, ignore: Sequence[str] = (), preset: str = "", enable: Sequence[str] = ()
    ) -> None:
        """Raise CallsNotAsExpected, an AssertionError, if the CO has violated the CSI spec.

        `ignore` lists rules to tolerate, such as "unchanged-retry". `preset="kubernetes"` tolerates
        the documented deviations of Kubernetes. `enable` lists optional checks, such as
        "no-backoff" or "all". They report warnings, so they raise only in strict mode.
        """
        self.control.verify_rules(ignore=ignore, preset=preset, enable=enable)

    def mark(self) -> int:
        """Return the newest call's sequence number, or -1 if there is none, to pass as `after`."""
        return self.control.mark()

    def expect_no_leaks(
        self, *, after: int = 0, timeout_seconds: float = 0, ignore: Sequence[LeakKind] = ()
    ) -> None:
        """Raise CallsNotAsExpected if resources that CSI calls created still exist.

        Only calls since `after`, a result of `mark()`, count. `timeout_seconds` is how long to wait
        for the CO to clean up, and `ignore` lists the kinds of resource to tolerate.
        """
        self.control.expect_no_leaks(after=after, timeout_seconds=timeout_seconds, ignore=ignore)

    def check_faults(self) -> None:
        """Warn about each fault that has not fired, even if it was removed.

        The fixtures, `stop()` and the end of a `with` block call this.
        """
        WarningReporter(self._strict).report(self._unfired_faults())

    def _unfired_faults(self) -> list[str]:
        """Return the warnings about unfired faults. One that a restart discarded appears once."""
        warnings = Counter(self._query_unfired())
        warnings -= self._reported_lost_faults
        self._reported_lost_faults = Counter(self._lost_faults)
        return list(warnings.elements())

    def _query_unfired(self, *, added_only: bool = False) -> list[str]:
        """Return the warnings about unfired faults, even if the server has crashed."""
        self._forget_closed_clients()
        # A channel that the test has closed raises ValueError.
        with suppress(ControlError, ValueError):
            check = self.control.faults.CheckFaults.within(_FLUSH_SECONDS)
            return list(check(added_only=added_only).warnings)
        try:  # See state/evidence.py.
            return list(json.loads((self._directory / "evidence/faults").read_bytes())["warnings"])
        except FileNotFoundError:  # There was no fault, or the driver has already been stopped.
            pass
        except (OSError, ValueError) as error:
            self.control.warnings.notify([f"the faults were not checked: {error}"])
        return []

    # ------------------------------------------------------------------------------- between tests

    def _set_strict(self, strict: bool | None) -> None:
        self._strict = strict
        self.control.warnings.set_strict(strict)

    def _check_scenario(self) -> None:
        """Report the warnings about the scenario that the test starts with."""
        try:
            server = self.control.state.GetServer()
        except ControlError as error:  # `serve_options` can move the control API.
            self.control.warnings.notify([f"the scenario was not checked for warnings: {error}"])
        else:
            self._report_scenario(server.scenario_notices, server.scenario_warnings)

    def _report_scenario(self, notices: Sequence[str], warnings: Sequence[str]) -> None:
        self.control.warnings.notify([self._source.with_path(text) for text in notices])
        self.control.warnings.report([self._source.with_path(text) for text in warnings])

    def _end_test(self) -> None:
        """Clear the faults, which releases any held calls. Raises ControlError."""
        self._forget_closed_clients()
        self._last_sequence = self.control.journal.CountCalls().last_sequence
        self.control.faults.ClearFaults()

    def _begin_test(self, source: ScenarioSource) -> None:
        """Return to the starting state of a scenario after `_end_test`. Raises ControlError."""
        test = state_pb2.NextTest(last_sequence=self._last_sequence)
        if source != self._starting_source:
            test.scenario.name, test.scenario.yaml = source.name, source.yaml
        self.control.state.Reset.within(self._start_timeout_seconds)(next_test=test)
        while self._channels:
            self._channels.pop().close()
        self._numbering.earlier_calls += max(self._last_sequence, 0)
        self._source = self._starting_source = source
        self._log_start = self._log.stat().st_size
        self._restarts = 0
        self._lost_faults, self._reported_lost_faults = [], Counter()

    # --------------------------------------------------------------------------------------- state

    def reset(self, *parts: Part) -> None:
        """Restore the scenario's initial state, for the given parts or for all of them."""
        self.control.state.Reset(parts=parts)

    def load(self, scenario: Scenario | ScenarioSource) -> None:
        """Load a scenario, replacing all state without restarting the process.

        Raises ControlError with the validation errors if the scenario is invalid.
        """
        source = scenario if isinstance(scenario, ScenarioSource) else scenario_source(scenario)
        unfired = set(self._query_unfired())
        try:
            response = self.control.state.LoadScenario(name=source.name, yaml=source.yaml)
        except ControlError as error:
            error.message = source.with_path(error.message)
            raise
        self._source = source
        # The check at the end of the test omits the faults of a replaced scenario.
        self.control.warnings.notify(sorted(unfired.difference(self._query_unfired())))
        self._report_scenario(response.notices, response.warnings)

    def remove_leftovers(self) -> None:
        """Remove what connected tests have left behind, for example because they were killed.

        This also affects running tests, so call it before any of them starts.
        """
        self.control.warnings.check(self.control.state.RemoveLeftovers())

    # ------------------------------------------------------------------------------------- process

    @property
    def log(self) -> str:
        """The server's log. For a fixture, it starts at the beginning of the test."""
        self._flush_log()
        return super().log

    def clear_log(self) -> None:
        """Drop everything that has been logged so far from `log`."""
        self._flush_log()
        self._log_start = self._log.stat().st_size

    forget_log = clear_log
    """The name of `clear_log` in earlier releases, kept for compatibility."""

    def _flush_log(self) -> None:
        """Make the server flush its log, if it is running and reachable."""
        if self.is_running:
            # Use a separate client, because the test may have closed `self.control`.
            with suppress(ControlError), self._new_client(_FLUSH_SECONDS) as control:
                control.state.FlushLog()

    def restart(self) -> None:
        """Restart the process on the same sockets. This discards all state unless --state is set.

        Stubs and channels keep working, and added faults are lost. To restart only the driver and
        keep the cloud, call `driver.control.state.RestartDriver()`.
        """
        self._shut_down()
        self._restarts += 1
        self._start()
        self._forget_closed_clients()
        stub_channels = self._csi._channels() if self._csi else []
        for channel in (self.control.channel, *stub_channels, *self._channels):
            reconnect(channel, _FLUSH_SECONDS)
        self._lost_faults = self._query_unfired(added_only=True)

    def stop(self) -> None:
        """Check the faults, stop the process and remove its directory. This is idempotent.

        A connected driver removes what it added instead, and leaves the server running.
        """
        try:
            self.check_faults()
        finally:
            self._discard()

    def _discard(self) -> None:
        for connection in (self._control, self._csi, *self._channels):
            if connection is not None:
                connection.close()
        self._forget_closed_clients()
        self._shut_down()
        self._remove()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        # A strict mode failure must not replace the error that ended the block.
        try:
            WarningReporter(self._strict).report(self._unfired_faults(), may_raise=not any(error))
        finally:
            self._discard()

    def __repr__(self) -> str:
        return f"<mockdriver {self._source} at {self.endpoint}>"

    def _start(self) -> None:
        flags = arguments(self._options, self._directory)
        file = self._source.name or self._source.file
        if file is None:
            file = self._directory / "scenario.yaml"
            file.write_text(self._source.yaml, encoding="utf-8")
        flags += [f"--restarts={self._restarts}", f"--evidence-dir={self._directory / 'evidence'}"]
        self._launch([*flags, "--scenario", str(file)], self._start_timeout_seconds)
        self._starting_source = self._source

    def _shut_down(self) -> None:
        self._terminate(self._options.get("grace_seconds", GRACE_SECONDS))

    def _forget_closed_clients(self) -> None:
        """Make `control` and `csi` return new clients if the test has closed them."""
        if self._control is not None and self._control._is_closed:
            self._control = None
        if self._csi is not None and self._csi._is_closed:
            self._csi = None


class ExploredDriver(Driver, ExploredProcess):
    """A driver whose process belongs to `mockdriver explore`."""

    def _query_unfired(self, *, added_only: bool = False) -> list[str]:
        # The fault that explore injects may never fire, or may keep the test's own from firing.
        return []


def explored_driver(source: ScenarioSource, options: ServeOptions) -> Driver | None:
    """Return the driver that `mockdriver explore` provides for the running test, if any."""
    with suppress(NotExplored):
        return ExploredDriver(source, options)
    return None
