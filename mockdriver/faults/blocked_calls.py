"""Tracks the calls that faults block with `delay`, `hold` or `no_answer`."""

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
    is_reset: bool

    @property
    def name(self) -> str: ...


class Barrier(NamedTuple):
    """A named point at which calls are held until they are released.

    `calls` holds their journal sequence numbers, oldest first. A call that is not journaled has the
    number 0.
    """

    name: str
    calls: tuple[int, ...] = ()

    @property
    def held(self) -> int:
        return len(self.calls)


@dataclass(eq=False, slots=True)
class _Wait:
    """A blocked call. `barrier` is empty unless the call is held at a barrier."""

    caller: CallContext
    fault: BlockingFault
    barrier: str
    call_number: int


class BlockedCalls:
    """The blocked calls, in order of arrival. Also owns the fault engine's lock."""

    def __init__(self, runtime: Runtime) -> None:
        self.runtime = runtime
        self._lock = runtime.lock()
        self._waits: dict[_Wait, None] = {}
        self._watchers: dict[CallContext, None] = {}
        self._to_wake: list[CallContext] = []

    @contextmanager
    def locked(self) -> Iterator[None]:
        """Hold the lock, and wake any unblocked calls only after releasing the lock."""
        to_wake: list[CallContext] = []
        try:
            with self._lock:
                self._to_wake = to_wake
                yield
        finally:
            # Wake outside the lock, because each woken thread immediately acquires it.
            for caller in to_wake:
                caller.wake()

    def block(
        self,
        caller: CallContext,
        fault: BlockingFault,
        until_seconds: float | None,
        barrier: str = "",
        call_number: int = 0,
    ) -> None:
        """Block a call until `until_seconds`, or until it is released.

        Raises CallerGone if the request is canceled, and StateReplaced if the faults are reset.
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
                # If the call was released before it was canceled, let it continue.
                if wait in self._waits:
                    raise
            finally:
                with self._lock:
                    self._waits.pop(wait, None)
        if fault.is_reset:
            raise StateReplaced(fault.name)

    def _enter(self, wait: _Wait) -> None:
        with self.locked():
            # If the fault was reset or removed after it triggered on this call, do not block,
            # because nothing would release the call.
            if wait.fault.is_reset or (wait.barrier and wait.fault.is_removed):
                return
            self._waits[wait] = None
            if wait.barrier:
                self._to_wake += self._watchers

    # ------------------------------------------------------------------- methods that need the lock

    def end_holds(self, fault: BlockingFault) -> None:
        """Release the calls that a fault holds."""
        self._end([wait for wait in self._waits if wait.fault is fault and wait.barrier])

    def end_all(self) -> None:
        self._end(list(self._waits))

    def release(self, barrier: str, calls: int) -> int:
        """Release the oldest `calls` calls at a barrier, and return the number released.

        If `calls` is 0, all are released. An empty `barrier` selects every barrier.
        """
        held = [wait for wait in self._waits if wait.barrier and barrier in ("", wait.barrier)]
        return self._end(held[:calls] if calls else held)

    def barriers(self, names: Iterable[str | None]) -> tuple[Barrier, ...]:
        """Return the barriers in `names`, and any others that still hold calls."""
        held: dict[str, list[int]] = {name: [] for name in names if name}
        for wait in self._waits:
            if wait.barrier:
                held.setdefault(wait.barrier, []).append(wait.call_number)
        return tuple([Barrier(name, tuple(numbers)) for name, numbers in held.items()])

    def _end(self, waits: Collection[_Wait]) -> int:
        for wait in waits:
            del self._waits[wait]
        self._to_wake += [*(wait.caller for wait in waits), *self._watchers]
        return len(waits)

    # ------------------------------------------------------------------------------------- watchers

    @contextmanager
    def watched_by(self, caller: CallContext) -> Iterator[None]:
        """Wake `caller` whenever a call is held or released, or a fault is removed."""
        with self._lock:
            self._watchers[caller] = None
        try:
            yield
        finally:
            with self._lock:
                del self._watchers[caller]
