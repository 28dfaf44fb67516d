"""Detects a call for a volume while the CO still waits for a conflicting one."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from mockdriver.checks.steps import Call
from mockdriver.driver.in_flight import InFlightKey, RpcContext
from mockdriver.driver.rpcs import RPCS
from mockdriver.journal.violations import OptionalCheck, Violations

_LOCKS = {rpc.name: rpc.key for rpc in RPCS if rpc.key is not None and "Snapshot" not in rpc.name}
VOLUME_RPCS = frozenset(_LOCKS)

_INDEPENDENT = frozenset({"ControllerExpandVolume", "ControllerModifyVolume", "NodeExpandVolume"})
"""The RPCs that may overlap with any other, because Kubernetes sends them from separate queues."""


class Concurrency:
    """Relates each call that the driver aborted to the call that held the volume's lock.

    A CO may retry as soon as it has given up on a call, and the server can notice that late. So an
    overlap counts only if the CO still waits for the earlier call when it ends or is checked.
    """

    def __init__(self) -> None:
        self.running: dict[int, tuple[Call, RpcContext]] = {}
        """The calls that hold a volume's lock, by sequence number. Each access is atomic."""
        self._overlaps: dict[int, Violations] = {}
        """The calls that were aborted, by the sequence number of the running call."""

    def abort(self, call: Call) -> None:
        """Record that the driver rejected a call because its volume was locked."""
        if call.rpc not in VOLUME_RPCS:
            return
        key = _LOCKS[call.rpc](call.request)
        for sequence, (other, _) in self.running.copy().items():
            is_related = call.rpc == other.rpc or _INDEPENDENT.isdisjoint((call.rpc, other.rpc))
            if is_related and _conflict(key, _LOCKS[other.rpc](other.request)):
                detail = f"the CO still waits for call {sequence}, {other.rpc}, on the same volume"
                tally = self._overlaps.get(sequence) or Violations(
                    OptionalCheck.CONCURRENT_CALLS, 0, call.sequence, call.rpc, detail
                )
                self._overlaps[sequence] = tally._replace(times=tally.times + 1)
                return

    def end(self, call: Call) -> Violations | None:
        """Forget a call, and return the overlaps with it that count."""
        running = self.running.pop(call.sequence, None)
        overlaps = self._overlaps.pop(call.sequence, None)
        return overlaps if overlaps and running and _is_awaited(running[1]) else None

    def in_flight(self) -> Iterator[Violations]:
        """Yield the overlaps with the calls that the CO is waiting for now."""
        for sequence, overlaps in self._overlaps.items():
            if _is_awaited(self.running[sequence][1]):
                yield overlaps


def _conflict(first: InFlightKey, second: InFlightKey) -> bool:
    same_part = first.part == second.part or None in (first.part, second.part)
    return same_part and (first.kind, first.id) == (second.kind, second.id)


def _is_awaited(caller: RpcContext) -> bool:
    deadline = caller.entry.deadline
    if deadline is None:  # An in-process caller has no gRPC context.
        return not caller.gone
    context: Any = caller.peer
    return bool(context.is_active()) and not deadline.has_passed()
