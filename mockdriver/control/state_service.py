"""The control API's State and Clock services. The RPCs are documented in state.proto."""

from __future__ import annotations

import logging

from google.protobuf.timestamp_pb2 import Timestamp

import mockdriver
from mockdriver.cloud import CallContext
from mockdriver.control.errors import ScenarioRefused
from mockdriver.control.export import export
from mockdriver.control.journal_service import Mark
from mockdriver.control.messages import required
from mockdriver.control.starting_warnings import starting_warnings
from mockdriver.control.v1 import state_pb2 as pb
from mockdriver.faults.pattern import Pattern
from mockdriver.mounts.mount_table import MountRecord
from mockdriver.runtime.utc import LAST_SECOND
from mockdriver.scenario import shipped
from mockdriver.scenario.document.source import decode, read_text
from mockdriver.scenario.flags import Flags
from mockdriver.scenario.garbage import collector_paused
from mockdriver.scenario.loader import loads
from mockdriver.scenario.model import LoadedScenario
from mockdriver.state.server_state import ServerState, StateSnapshot
from mockdriver.validation.errors import InvalidInput, ScenarioErrors, not_allowed, unknown_name
from mockdriver.validation.field_types import Id, Seconds
from mockdriver.validation.models import validate

MAX_CLOCK_SECONDS = 100 * 365 * 86_400
"""100 years. This keeps timestamps well below their upper limit, the year 9999."""

_CLOCK_RANGE = "a total of at most 100 years since the server started"


class StateService:
    def __init__(self, server_state: ServerState) -> None:
        self._state = server_state

    def GetServer(self, request: pb.GetServerRequest, caller: CallContext) -> pb.Server:
        server_state = self._state
        config, endpoints = server_state.driver.config, server_state.endpoints
        warnings, notices = starting_warnings(server_state)
        return pb.Server(
            version=mockdriver.__version__,
            driver_name=config.name,
            endpoint=endpoints.endpoint,
            node_endpoints=endpoints.nodes,
            capabilities=map(str, config.capabilities),
            scenario=server_state.loaded.name,
            node_id=endpoints.node_id or "",
            serves_nodes=endpoints.serves_nodes,
            control_endpoint=endpoints.control,
            shipped_scenarios=shipped.names(),
            scenario_warnings=warnings,
            scenario_notices=notices,
            run_id=server_state.runtime.id,
        )

    def GetScenario(self, request: pb.GetScenarioRequest, caller: CallContext) -> pb.Scenario:
        loaded = self._state.loaded
        return pb.Scenario(name=loaded.name, yaml=loaded.text)

    def LoadScenario(
        self, request: pb.LoadScenarioRequest, caller: CallContext
    ) -> pb.LoadScenarioResponse:
        with collector_paused():
            loaded = _load_scenario(request, self._state.loaded.flags)
            kept = self._state.load(loaded, caller)
        warnings, notices = starting_warnings(self._state)
        return pb.LoadScenarioResponse(
            name=loaded.name, warnings=[*warnings, *self._missing_nodes(), *kept], notices=notices
        )

    def ExportScenario(self, request: pb.ExportScenarioRequest, caller: CallContext) -> pb.Scenario:
        name = request.name or self._state.loaded.name
        return pb.Scenario(name=name, yaml=export(name, *self._state.current()))

    def Reset(self, request: pb.ResetRequest, caller: CallContext) -> pb.ResetResponse:
        if not request.HasField("next_test"):
            return pb.ResetResponse(warnings=self._state.reset(request.parts, caller))
        if request.parts:
            raise InvalidInput(("parts",), "next_test resets every part, so omit parts")
        test = request.next_test
        last_sequence = validate(Mark, test.last_sequence, "next_test", "last_sequence")
        with collector_paused():
            try:
                flags = self._state.loaded.flags
                scenario = (
                    _load_scenario(test.scenario, flags) if test.HasField("scenario") else None
                )
            except InvalidInput as error:
                raise error.inside("next_test", "scenario") from None
            self._state.begin_test(scenario, last_sequence, caller)
        _flush_log()
        return pb.ResetResponse()

    def SaveSnapshot(self, request: pb.SaveSnapshotRequest, caller: CallContext) -> pb.Snapshot:
        required(request, "name")
        validate(Id, request.name, "name")
        return self._snapshot(request.name, self._state.save(request.name))

    def RestoreSnapshot(
        self, request: pb.RestoreSnapshotRequest, caller: CallContext
    ) -> pb.Snapshot:
        required(request, "name")
        return self._snapshot(request.name, self._state.restore(request.name, caller))

    def ListSnapshots(
        self, request: pb.ListSnapshotsRequest, caller: CallContext
    ) -> pb.ListSnapshotsResponse:
        snapshots = self._state.snapshots().items()
        return pb.ListSnapshotsResponse(
            snapshots=[self._snapshot(name, snapshot) for name, snapshot in snapshots]
        )

    def DeleteSnapshot(self, request: pb.DeleteSnapshotRequest, caller: CallContext) -> None:
        required(request, "name")
        self._state.delete(request.name)

    def ListMounts(
        self, request: pb.ListMountsRequest, caller: CallContext
    ) -> pb.ListMountsResponse:
        records = self._mount_records(request)
        return pb.ListMountsResponse(mounts=[pb.Mount(**item._asdict()) for item in records])

    def ClearMounts(
        self, request: pb.ClearMountsRequest, caller: CallContext
    ) -> pb.ClearMountsResponse:
        records = self._mount_records(request)
        for record in records:
            self._state.mounts.forget(record, self._state.driver.targets)
        return pb.ClearMountsResponse(mounts=[pb.Mount(**item._asdict()) for item in records])

    def FlushLog(self, request: pb.FlushLogRequest, caller: CallContext) -> None:
        _flush_log()

    def RestartDriver(self, request: pb.RestartDriverRequest, caller: CallContext) -> None:
        self._state.restart_driver(caller)

    def _mount_records(
        self, request: pb.ListMountsRequest | pb.ClearMountsRequest
    ) -> list[MountRecord]:
        node, volume = Pattern(request.node_id or "*"), Pattern(request.volume_id or "*")
        return [
            record
            for record in self._state.mounts.records()
            if node.matches(record.node_id) and volume.matches(record.volume_id)
        ]

    def _snapshot(self, name: str, snapshot: StateSnapshot) -> pb.Snapshot:
        taken = _timestamp(self._state.runtime.epoch_seconds + snapshot.taken_seconds)
        return pb.Snapshot(name=name, taken=taken)

    def _missing_nodes(self) -> list[str]:
        """Warn about each node that has an endpoint, but that the new scenario does not define."""
        endpoints = self._state.endpoints
        served = [endpoints.node_id, *endpoints.nodes, *self._state.agents.nodes]
        instances = self._state.cloud.inspect(lambda store: {item.id for item in store.instances})
        return [
            f"the scenario must define instance {node_id!r}, which this server serves"
            for node_id in dict.fromkeys(served)
            if node_id is not None and node_id not in instances
        ]


class ClockService:
    """Controls the monotonic clock used by transitions, rate limits and delays."""

    def __init__(self, server_state: ServerState) -> None:
        self._state = server_state
        self._runtime = server_state.runtime

    def GetClock(self, request: pb.GetClockRequest, caller: CallContext) -> pb.ClockReading:
        return self._reading()

    def AdvanceClock(self, request: pb.AdvanceClockRequest, caller: CallContext) -> pb.ClockReading:
        required(request, "by")
        by_seconds = validate(Seconds, request.by, "by")
        if self._reading().seconds + by_seconds > MAX_CLOCK_SECONDS:
            raise InvalidInput(("by",), not_allowed(request.by, _CLOCK_RANGE))
        self._runtime.advance(by_seconds)
        return self._reading()

    def StopClock(self, request: pb.StopClockRequest, caller: CallContext) -> pb.ClockReading:
        self._runtime.stop_clock()
        return self._reading()

    def StartClock(self, request: pb.StartClockRequest, caller: CallContext) -> pb.ClockReading:
        self._runtime.start_clock()
        return self._reading()

    def _reading(self) -> pb.ClockReading:
        seconds = self._runtime.now()
        return pb.ClockReading(
            now=_timestamp(self._runtime.epoch_seconds + seconds),
            seconds=seconds - self._state.started_seconds,
            stopped=self._runtime.clock_is_stopped(),
        )


def _flush_log() -> None:
    for handler in logging.getLogger().handlers:
        handler.flush()


def _timestamp(epoch_seconds: float) -> Timestamp:
    epoch_seconds = min(epoch_seconds, LAST_SECOND)
    return Timestamp(
        seconds=int(epoch_seconds // 1), nanos=min(999_999_999, round(epoch_seconds % 1 * 1e9))
    )


def _load_scenario(request: pb.LoadScenarioRequest, flags: Flags) -> LoadedScenario:
    """Load the requested scenario. `name` selects a built-in scenario and is never a file path."""
    if bool(request.name) == bool(request.yaml):
        actual = "both" if request.name else "neither"
        raise InvalidInput(("name",), f"exactly one of name and yaml is required, got {actual}")
    try:
        if not request.name:
            text = decode(request.yaml.encode(), "scenario")
            return loads(text, "scenario", flags)
        if request.name not in (known := shipped.names()):
            raise InvalidInput(("name",), unknown_name("built-in scenario", request.name, known))
        path, file = shipped.shipped_file(request.name)
        return loads(read_text(path, file), file, flags)
    except ScenarioErrors as errors:
        raise ScenarioRefused(str(errors)) from None
