"""Calls that wait because of faults: delayed, held at a barrier, or left without an answer."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import NamedTuple, Protocol

from mockdriver.cloud import CallContext
from mockdriver.cloud.errors import CallerGone
from mockdriver.faults.errors import StateReplaced
from mockdriver.runtime import Runtime


class BlockingFault(Protocol):
    """What a blocked call needs to know about the fault that blocks it."""

    is_removed: bool
    is_set_back: bool

    @property
    def name(self) -> str: ...


class Barrier(NamedTuple):
    """Where calls are held.

    `calls` are their numbers in the record of calls, longest held first; 0 for one that is not
    recorded.
    """

    name: str
    calls: tuple[int, ...] = ()

    @property
    def held(self) -> int:
        return len(self.calls)


@dataclass(eq=False, slots=True)
class _Wait:
    """One call's wait; `barrier` is empty unless it is held at one."""

    caller: CallContext
    fault: BlockingFault
    barrier: str
    call_number: int


class Waiting:
    """Who waits now, in the order in which they began; with the lock of the list of faults."""

    def __init__(self, runtime: Runtime) -> None:
        self.runtime = runtime
        self._lock = runtime.lock()
        self._waits: dict[_Wait, None] = {}
        self._watchers: dict[CallContext, None] = {}
        self._woken: list[CallContext] = []

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Have the lock; those whose waits end meanwhile are woken after it."""
        woken: list[CallContext] = []
        try:
            with self._lock:
                self._woken = woken
                yield
        finally:
            # Without the lock: whoever wakes up takes it first of all.
            for caller in woken:
                caller.wake()

    def stay(
        self,
        caller: CallContext,
        fault: BlockingFault,
        until_seconds: float | None,
        barrier: str = "",
        call_number: int = 0,
    ) -> None:
        """Let a call wait until then, or until it is released.

        Raises CallerGone, StateReplaced.
        """
        wait = _Wait(caller, fault, barrier, call_number)
        with caller.nested_wait():
            caller.prepare()
            self._enter(wait)
            try:
                while wait in self._waits and (
                    until_seconds is None or self.runtime.now() < until_seconds
                ):
                    caller.wait(until_seconds)
                    caller.prepare()
            except CallerGone:
                if wait in self._waits:  # else it was released before, and waits for nothing
                    raise
            finally:
                with self._lock:
                    self._waits.pop(wait, None)
        if fault.is_set_back:
            raise StateReplaced(fault.name)

    def _enter(self, wait: _Wait) -> None:
        with self.locked():
            # Whoever removed the fault has released those who waited then, and not this call.
            if wait.fault.is_set_back or (wait.barrier and wait.fault.is_removed):
                return
            self._waits[wait] = None
            if wait.barrier:
                self._woken += self._watchers

    # ------------------------------------------------------------------ those who have the lock

    def end_holds(self, fault: BlockingFault) -> None:
        """Release the calls that a fault holds."""
        self._end([wait for wait in self._waits if wait.fault is fault and wait.barrier])

    def end_all(self) -> None:
        self._end(list(self._waits))

    def release(self, barrier: str, calls: int) -> int:
        """Release the longest held `calls` at a barrier, 0 for all; "" is every barrier."""
        held = [wait for wait in self._waits if wait.barrier and barrier in ("", wait.barrier)]
        return self._end(held[:calls] if calls else held)

    def barriers(self, named: Iterable[str | None]) -> tuple[Barrier, ...]:
        """Return the barriers that have a name in `named`, and those at which calls are held."""
        held: dict[str, list[int]] = {name: [] for name in named if name}
        for wait in self._waits:
            if wait.barrier:
                held.setdefault(wait.barrier, []).append(wait.call_number)
        return tuple([Barrier(name, tuple(numbers)) for name, numbers in held.items()])

    def _end(self, waits: Collection[_Wait]) -> int:
        for wait in waits:
            del self._waits[wait]
        self._woken += [*(wait.caller for wait in waits), *self._watchers]
        return len(waits)

    # ------------------------------------------------------------------ those who wait for them

    @contextmanager
    def watched_by(self, caller: CallContext) -> Iterator[None]:
        """Wake `caller` whenever a call comes to a barrier or leaves, or a fault is gone."""
        with self._lock:
            self._watchers[caller] = None
        try:
            yield
        finally:
            with self._lock:
                del self._watchers[caller]
