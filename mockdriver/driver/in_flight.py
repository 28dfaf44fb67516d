"""Tracks calls in flight: their context, the limit on blocked calls, and per-object locks."""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from mockdriver.cloud import CallContext
from mockdriver.journal import Entry
from mockdriver.message_text import single_quoted
from mockdriver.mounts.targets import Targets
from mockdriver.request_errors import OperationPending, TooManyWaiting
from mockdriver.runtime import Runtime

MAX_WAITING = 800
"""The maximum number of CSI calls that can be blocked at once.

Each occupies one of the server's 1,000 threads. The rest stay free for calls that do not block.
"""

_log = logging.getLogger("mockdriver.driver")


class WaitingCalls:
    """The calls that have blocked on a fault, a transition or a slow cloud.

    A call counts against MAX_WAITING until it ends, because it may block again.
    """

    def __init__(self, runtime: Runtime) -> None:
        self._lock = runtime.lock()
        self.callers: set[CallContext] = set()
        self._rejected = 0

    def add(self, caller: CallContext) -> None:
        """Count a call as blocked. Raises TooManyWaiting at the limit."""
        with self._lock:
            if len(self.callers) < MAX_WAITING:
                self.callers.add(caller)
                return
            self._rejected += 1
            if self._rejected == 1:
                _log.warning("%d calls are blocked; rejecting further blocking calls", MAX_WAITING)
        raise TooManyWaiting(
            f"{MAX_WAITING} calls are already blocked on the cloud or on faults; try again later"
        )

    def remove(self, caller: CallContext) -> None:
        with self._lock:
            self.callers.discard(caller)
            # Log the number of rejected calls only after the blocked calls have dropped to half the
            # limit. Otherwise sustained overload would flood the log.
            if self._rejected and len(self.callers) <= MAX_WAITING // 2:
                _log.warning("calls rejected because too many were blocked: %d", self._rejected)
                self._rejected = 0


class RpcContext(CallContext):
    """The context of one CSI call. Its cloud calls and faults are recorded in `entry`."""

    entry: Entry
    waiting: WaitingCalls
    targets: Targets | None = None
    """The calling node's file system, or None to use the local file system."""
    end_process: Callable[[str, int], None] | None = None
    """Ends the calling node's agent for an `exit` fault, instead of this process."""
    on_block: Callable[[], None] | None = None
    """A callback that runs before this call blocks for the first time."""

    def bind(self, entry: Entry, waiting: WaitingCalls) -> None:
        self.entry, self.waiting = entry, waiting

    is_batched = False
    """Whether this call's cloud lookups go through a `Batcher`.

    Such calls do not count toward MAX_WAITING, because a separate thread pool limits their number.
    """
    is_awaited: Callable[[], bool] | None = None
    """A callback that is set while this RPC makes a batched cloud call on behalf of other RPCs.

    It returns whether any of them still waits for the result. If so, canceling this RPC does not
    stop the cloud call.
    """

    def raise_if_abandoned(self) -> None:
        """Raise CallerGone if the client has given up, even if this call has never blocked.

        The client's next call may have overtaken this one, which must not undo it. For example, a
        queued unpublish would detach a volume that the CO has since published again.
        """
        if self.entry.is_abandoned():
            self.cancel()
            self.raise_if_canceled()

    def watch_peer(self) -> None:
        if not self.is_batched:
            self.waiting.add(self)
        if self.on_block is not None:
            self.on_block()
        super().watch_peer()

    def sleep_until(self, moment_seconds: float) -> None:
        if self.is_awaited is not None:
            self.work_until(moment_seconds, self.is_awaited)
        else:
            super().sleep_until(moment_seconds)


class InFlightKey(NamedTuple):
    """Identifies what a call locks: one part of an object, or the whole object if `part` is None.

    For example, the object can be a volume, and the part its attachment to one node. Different
    parts can be locked concurrently. A lock on the whole object conflicts with every part.
    """

    kind: str
    id: str
    part: str | None = None


class InFlight:
    """Allows one mutating call per object at a time. A conflicting call fails with ABORTED."""

    def __init__(self, runtime: Runtime) -> None:
        self._lock = runtime.lock()
        self._held: dict[tuple[str, str], set[str | None]] = {}

    @contextmanager
    def holding(self, key: InFlightKey) -> Iterator[None]:
        """Lock `key` during the block. Raises OperationPending if a conflicting key is locked."""
        kind, id, part = key
        with self._lock:
            parts = self._held.setdefault((kind, id), set())
            if parts and (part is None or part in parts or None in parts):
                raise OperationPending(
                    f"another call on the {kind} {single_quoted(id)} is in flight"
                )
            parts.add(part)
        try:
            yield
        finally:
            with self._lock:
                parts.remove(part)
                if not parts:
                    del self._held[kind, id]
