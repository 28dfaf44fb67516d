"""Faults and barriers of a running mock."""

from __future__ import annotations

import itertools
from collections.abc import Mapping
from typing import Self, Unpack

import grpc

from mockdriver.client import control_rpcs, deprecated
from mockdriver.client.control_rpcs import FaultFields
from mockdriver.client.encoding import ApiName, duration, fault_message
from mockdriver.client.errors import ControlError
from mockdriver.client.names_of_rpcs import RpcName, RpcPattern
from mockdriver.control.v1 import faults_pb2
from mockdriver.deprecated import with_attributes

Target = RpcName | RpcPattern | ApiName
"""What a fault is about: an RPC of CSI, several of them, or an API of the cloud."""


@with_attributes(deprecated.FAULTS)
class Faults(control_rpcs.Faults):
    """What goes wrong on purpose: an ordered list of named faults, the first match wins."""

    @deprecated.accepts_cloud_api
    def add(self, rpc: Target, *, before: str = "", **fault: Unpack[FaultFields]) -> ActiveFault:
        """Add a fault at the end of the list, or before the one that is named.

        It is about an RPC of CSI, or an API of the cloud, which has a name in small letters.
        """
        return ActiveFault(self, self._create(rpc, fault, before))

    def hold(self, rpc: Target, **conditions: Unpack[FaultFields]) -> Held:
        """Hold calls of an RPC at a barrier until they are released, or the `with` block ends."""
        barrier = f"{rpc}-{next(_HOLDS)}"
        return Held(self, self._create(rpc, {**conditions, "hold": barrier}))

    def _create(self, rpc: str, fields: Mapping[str, object], before: str = "") -> faults_pb2.Fault:
        return self.CreateFault(fault=fault_message(rpc, fields), before=before)


_HOLDS = itertools.count(1)


@with_attributes(deprecated.ACTIVE_FAULT)
class ActiveFault:
    """A fault of a running mock. In a `with` block it is removed at the end of it."""

    def __init__(self, faults: control_rpcs.Faults, fault: faults_pb2.Fault) -> None:
        self._faults = faults
        self.name = fault.name

    @property
    def matched(self) -> int:
        """How many calls it matched so far, its count, times and chance aside."""
        return self._faults.GetFault(name=self.name).matched

    @property
    def acted(self) -> int:
        """How many calls it acted on so far."""
        return self._faults.GetFault(name=self.name).acted

    def remove(self) -> None:
        """Remove it; one that is not there any more is no mistake."""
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
            # A server that has died is why the block failed, and no more than that.
            if error is None:
                raise

    def __repr__(self) -> str:
        return f"<fault {self.name}>"


class Held(ActiveFault):
    """Calls that are held at a barrier: those that come until the block ends, or until `remove()`.

    Then those that are still held go on.
    """

    def __init__(self, faults: control_rpcs.Faults, fault: faults_pb2.Fault) -> None:
        super().__init__(faults, fault)
        self._barrier = fault.hold

    @property
    def count(self) -> int:
        """How many calls are held now."""
        barriers = self._faults.ListBarriers().barriers
        return sum(barrier.held for barrier in barriers if barrier.name == self._barrier)

    def wait_for(self, calls: int = 1, *, timeout_seconds: float = 10.0) -> faults_pb2.Barrier:
        """Return once so many calls are held.

        Raises ControlError with DEADLINE_EXCEEDED if they are not in time.
        """
        timeout = duration(timeout_seconds)
        return self._faults.WaitForHeld(barrier=self._barrier, calls=calls, timeout=timeout)

    def release(self, calls: int = 0) -> int:
        """Let calls go on, the longest held first: so many, or all; return how many.

        Those that come later are held as before.
        """
        return self._faults.ReleaseBarrier(barrier=self._barrier, calls=calls).released
