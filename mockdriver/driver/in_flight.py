"""A call in flight: who waits for its answer, whether it may wait itself, and what it holds."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from mockdriver.cloud import CallContext
from mockdriver.cloud.errors import quoted
from mockdriver.driver.errors import OperationPending, TooManyWaiting
from mockdriver.driver.mounts.targets import Targets
from mockdriver.journal import Entry
from mockdriver.runtime import Runtime

MAX_WAITING = 800
"""Each call that waits keeps a thread, of 1,000: the rest are for calls that are to be answered."""

_log = logging.getLogger("mockdriver.driver")


class WaitingCalls:
    """The calls that have begun to wait, whatever for: a fault, a transition, a slow cloud.

    A call keeps its place until it ends, since it may have to wait again.
    """

    def __init__(self, runtime: Runtime) -> None:
        self._lock = runtime.lock()
        self.callers: set[CallContext] = set()
        self._refused = 0

    def add(self, caller: CallContext) -> None:
        """Give a caller a place; raises TooManyWaiting."""
        with self._lock:
            if len(self.callers) < MAX_WAITING:
                self.callers.add(caller)
                return
            self._refused += 1
            if self._refused == 1:
                _log.warning("%d calls are blocked; rejecting further blocking calls", MAX_WAITING)
        raise TooManyWaiting(
            f"{MAX_WAITING} calls are already blocked on the cloud or on faults; try again later"
        )

    def remove(self, caller: CallContext) -> None:
        with self._lock:
            self.callers.discard(caller)
            # Not at the first free place, which the next one takes at once.
            if self._refused and len(self.callers) <= MAX_WAITING // 2:
                _log.warning("calls rejected because too many were blocked: %d", self._refused)
                self._refused = 0


class RpcContext(CallContext):
    """The caller of a CSI call. What the call causes is recorded in its `entry` of the journal."""

    entry: Entry
    waiting: WaitingCalls
    targets: Targets | None = None
    """The file system of the calling node, if that is not the local one."""
    end_process: Callable[[str, int], None] | None = None
    """Ends the calling node's agent for an `exit` fault, instead of this process."""

    def bind(self, entry: Entry, waiting: WaitingCalls) -> None:
        self.entry, self.waiting = entry, waiting

    is_batched = False
    """Batched lookups are exempt from MAX_WAITING. Their own thread pool bounds them."""
    serves_others = False
    """Whether the current cloud call must finish even if the peer leaves."""

    def watch_peer(self) -> None:
        if not self.is_batched:
            self.waiting.add(self)
        super().watch_peer()

    def sleep_until(self, moment_seconds: float) -> None:
        if self.serves_others:
            self.work_until(moment_seconds)
        else:
            super().sleep_until(moment_seconds)


class InFlightKey(NamedTuple):
    """What a call holds while it runs: a part of one object, or all of it if `part` is None.

    Two parts of one object get along; the whole gets along with none of its parts.
    """

    kind: str
    id: str
    part: str | None = None


class InFlight:
    """Lets one call at a time change an object; a second one is answered ABORTED."""

    def __init__(self, runtime: Runtime) -> None:
        self._lock = runtime.lock()
        self._held: dict[tuple[str, str], set[str | None]] = {}

    @contextmanager
    def holding(self, key: InFlightKey) -> Iterator[None]:
        """Hold the key in the block; raises OperationPending if a call in flight is in the way."""
        kind, id, part = key
        with self._lock:
            parts = self._held.setdefault((kind, id), set())
            if parts and (part is None or part in parts or None in parts):
                raise OperationPending(f"another call on the {kind} {quoted(id)} is in flight")
            parts.add(part)
        try:
            yield
        finally:
            with self._lock:
                parts.remove(part)
                if not parts:
                    del self._held[kind, id]
