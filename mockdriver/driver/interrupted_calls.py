"""Lets a retry continue where its timed-out attempt stopped (CSI spec, Timeouts).

Suppose that the cloud needs 20 seconds, and the client's deadline is 15. If each retry started
over, none would succeed. Instead, the time since the first attempt counts toward the latency.
"""

from __future__ import annotations

from google.protobuf.message import Message

from mockdriver.driver.in_flight import InFlightKey, RpcContext
from mockdriver.runtime import Runtime

MAX_OBJECTS = 10_000


class InterruptedCalls:
    """Remembers when each abandoned request first waited for the cloud, by the object it locks."""

    def __init__(self, runtime: Runtime) -> None:
        self._lock = runtime.lock()
        self._starts: dict[InFlightKey, dict[int, float]] = {}

    def resume(self, key: InFlightKey, request: Message, caller: RpcContext) -> bool:
        """Continue a request's earlier attempt. Return whether the object has any such attempt."""
        starts = self._starts.get(key)
        if starts and (start := starts.get(_digest(request))) is not None:
            caller.resume_from(start)
        return bool(starts)

    def clear(self) -> None:
        with self._lock:
            self._starts.clear()

    def end(self, key: InFlightKey, request: Message, caller: RpcContext) -> None:
        """Remember an abandoned call. After a response, the object's next call starts over."""
        with self._lock:
            starts = self._starts.pop(key, {})
            if caller.gone and caller.latency_start is not None:
                self._starts[key] = {_digest(request): caller.latency_start, **starts}
            if len(self._starts) > MAX_OBJECTS:
                del self._starts[next(iter(self._starts))]


def _digest(request: Message) -> int:
    return hash((type(request), request.SerializeToString(deterministic=True)))
