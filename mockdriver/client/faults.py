"""Fault injection and barriers on a running server."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from secrets import token_hex  # noqa: TID251 - barrier names must differ between processes
from typing import Self, TypeVar, Unpack
from weakref import WeakValueDictionary

import grpc

from mockdriver.client import control_rpcs, deprecated
from mockdriver.client.control_rpcs import FaultFields
from mockdriver.client.encoding import ApiName, duration, fault_message
from mockdriver.client.errors import ControlError
from mockdriver.client.names_of_rpcs import RpcName, RpcPattern
from mockdriver.client.partial_results import EvidenceMissing
from mockdriver.client.rpc import Connection
from mockdriver.client.warning_reporter import (
    ZERO_TIMES_NOTICE,
    StrictModeError,
    WarningReporter,
    blank_warnings,
)
from mockdriver.control.v1 import faults_pb2
from mockdriver.deprecated import with_attributes
from mockdriver.validation.dropped_values import ignored

Target = RpcName | RpcPattern | ApiName
"""The target of a fault: a CSI RPC, a glob pattern of RPCs, or a cloud API."""

_Handle = TypeVar("_Handle", bound="ActiveFault")


@with_attributes(deprecated.FAULTS)
class Faults(control_rpcs.Faults):
    """The ordered list of faults. The first fault that matches a call acts on it."""

    def __init__(self, connection: Connection, warnings: WarningReporter | None = None) -> None:
        super().__init__(connection)
        self._warnings = warnings or WarningReporter()
        self._handles = WeakValueDictionary[str, ActiveFault]()
        self._get_server = control_rpcs.State(connection).GetServer

    @deprecated.accepts_cloud_api
    def add(self, rpc: Target, *, before: str = "", **fault: Unpack[FaultFields]) -> ActiveFault:
        """Append a fault, or insert it ahead of the fault named in `before`.

        `rpc` is a CSI RPC or a glob pattern. Lowercase names select cloud APIs.
        """
        return self._create(ActiveFault, rpc, fault, before)

    def hold(self, rpc: Target, **conditions: Unpack[FaultFields]) -> Held:
        """Block calls at a barrier until you release them or the `with` block exits."""
        barrier = f"{rpc}-{token_hex(4)}"
        if "hold" in conditions:
            self._warnings.report([ignored("hold", conditions["hold"])])
        return self._create(Held, rpc, {**conditions, "hold": barrier})

    def _create(
        self, kind: type[_Handle], rpc: str, fields: Mapping[str, object], before: str = ""
    ) -> _Handle:
        fault = fault_message(rpc, fields)
        self._warnings.report(blank_warnings(fields, is_fault=True))
        if fields.get("times") is not None and not fault.times:
            self._warnings.notify([ZERO_TIMES_NOTICE])
        run_id = "" if fault.name else self._get_server().run_id
        created = self.CreateFault(fault=fault, before=before)
        handle = kind(self, created)
        try:
            self._warnings.check(created)
        except StrictModeError:
            handle.remove()
            raise
        if not fault.name:
            # The server reuses generated names after a reset or a restart, so an older handle
            # with this name must not act on the new fault.
            if earlier := self._handles.get(handle.name):
                earlier._is_stale = lambda: True
            handle._is_stale = lambda: self._get_server().run_id != run_id
            self._handles[handle.name] = handle
        return handle


@with_attributes(deprecated.ACTIVE_FAULT)
class ActiveFault:
    """An injected fault. When used as a context manager, it is removed on exit."""

    def __init__(self, faults: control_rpcs.Faults, fault: faults_pb2.Fault) -> None:
        self._faults = faults
        self.name = fault.name
        self._is_stale: Callable[[], bool] = lambda: False

    def _current(self) -> faults_pb2.Fault:
        fault = self._faults.GetFault(name=self.name)
        if self._is_stale():
            raise EvidenceMissing(f"{self!r} was discarded, and a newer fault has its name")
        return fault

    @property
    def matched(self) -> int:
        """The number of calls that matched the fault's conditions.

        This includes calls that the fault skipped because of `calls`, `times` or `probability`.
        """
        return self._current().matched

    @property
    def acted(self) -> int:
        """The number of calls that the fault has acted on."""
        return self._current().acted

    def remove(self) -> None:
        """Remove the fault. This does nothing if the fault no longer exists."""
        if self._is_stale():
            return
        try:
            self._faults.DeleteFault(name=self.name)
        except ControlError as error:
            if error.code is not grpc.StatusCode.NOT_FOUND:
                raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        try:
            self.remove()
        except ControlError:
            # If the block raised, the server has probably exited. Do not mask that error.
            if error is None:
                raise

    def __repr__(self) -> str:
        return f"<fault {self.name}>"


class Held(ActiveFault):
    """A fault that blocks calls at a barrier.

    Leaving the `with` block or calling `remove()` releases all held calls and stops holding.
    """

    def __init__(self, faults: control_rpcs.Faults, fault: faults_pb2.Fault) -> None:
        super().__init__(faults, fault)
        self._barrier = fault.hold

    @property
    def count(self) -> int:
        """The number of calls that are currently held."""
        barriers = self._faults.ListBarriers().barriers
        return sum(barrier.held for barrier in barriers if barrier.name == self._barrier)

    def wait_for(self, calls: int = 1, *, timeout_seconds: float = 10.0) -> faults_pb2.Barrier:
        """Wait until at least `calls` calls are held.

        Raises ControlError with DEADLINE_EXCEEDED on timeout.
        """
        timeout = duration(timeout_seconds)
        return self._faults.WaitForHeld(barrier=self._barrier, calls=calls, timeout=timeout)

    def release(self, calls: int = 0) -> int:
        """Release the oldest `calls` calls, or all by default, and return how many were released.

        The barrier keeps holding later calls.
        """
        return self._faults.ReleaseBarrier(barrier=self._barrier, calls=calls).released
