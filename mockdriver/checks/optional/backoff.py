"""Detects a loop that retries a failing request without backoff."""

from __future__ import annotations

from dataclasses import dataclass, field
from statistics import median

from mockdriver.checks.retries import MAX_FAILURES, request_key
from mockdriver.checks.steps import BoundedDict, Call
from mockdriver.cloud.errors import CallerGone
from mockdriver.journal import Journal
from mockdriver.runtime import Runtime, WallRuntime

BURST_RETRIES = 3
BURST_SECONDS = 0.004
"""A CO that makes `BURST_RETRIES` retries in a row, each within this time, does not pause at all.

Even a backoff that doubles from one millisecond is slower by then.
"""

LOOP_RETRIES = 10
LOOP_SECONDS = 0.5
"""A retry after this time never counts as a loop. It is the kubelet's first backoff."""

GROWTH = 2
"""By this factor, the intervals of a loop must have grown to count as a backoff."""


@dataclass(slots=True)
class _Streak:
    """The consecutive failures of one request."""

    first_call: int
    newest_call: int = 0
    """The journal's sequence number at the last failure. Calls up to it are not retries."""
    failed_at: tuple[float, float] = (0.0, 0.0)
    """The time of the last failure, on the runtime's clock and in real time."""
    retries: int = 0
    initial_seconds: float = LOOP_SECONDS
    """The shortest of the first `BURST_RETRIES` intervals."""
    intervals: list[float] = field(default_factory=list)
    """The seconds between the latest failures, for at most `LOOP_RETRIES` retries."""

    def add(self, seconds: float) -> None:
        self.retries += 1
        if self.retries <= BURST_RETRIES:
            self.initial_seconds = min(self.initial_seconds, seconds)
        self.intervals = [*self.intervals[1 - LOOP_RETRIES :], seconds]

    def lacks_backoff(self) -> bool:
        if self.retries >= BURST_RETRIES and max(self.intervals[-BURST_RETRIES:]) < BURST_SECONDS:
            return True
        if self.retries < LOOP_RETRIES:
            return False
        # The median ignores the few retries that a busy machine delays.
        recent_seconds = median(self.intervals[-LOOP_RETRIES // 2 :])
        return recent_seconds < min(LOOP_SECONDS, GROWTH * self.initial_seconds)


class Backoff:
    """Times the retries of failed requests. Not thread-safe."""

    def __init__(self, runtime: Runtime, journal: Journal) -> None:
        self._runtime = runtime
        self._real_time = WallRuntime()
        self._journal = journal
        self.streaks: dict[str, BoundedDict[int, _Streak]] = {}
        """The requests whose last call failed, by RPC."""
        self._refreshes_due = BoundedDict[str, int](MAX_FAILURES)
        """By node, the lookups that RESOURCE_EXHAUSTED calls for. They are not retries."""

    def succeed(self, call: Call) -> None:
        if streaks := self.streaks.get(call.rpc):
            streaks.pop(request_key(call), None)
            if not streaks:
                del self.streaks[call.rpc]

    def fail(self, call: Call, error: Exception, code: str) -> str:
        """Record a failure. Return a description if its call was a retry without backoff."""
        if self._is_refresh(call, code):
            return ""
        streaks = self.streaks.setdefault(call.rpc, BoundedDict(MAX_FAILURES))
        key, now = request_key(call), (self._runtime.now(), self._real_time.now())
        streak = streaks.get(key)
        # A CO that has waited for its deadline may retry at once.
        if streak is None or isinstance(error, CallerGone):
            streak = _Streak(call.sequence)
        is_retry = call.sequence > max(streak.newest_call, streak.first_call)
        if is_retry:
            streak.add(self._elapsed_seconds(streak.failed_at, now))
        streak.failed_at, streak.newest_call = now, self._journal.sequence
        streaks[key] = streak
        if is_retry and streak.lacks_backoff():
            return (
                f"the request has failed {streak.retries + 1} times since call "
                f"{streak.first_call}, and the retries do not slow down"
            )
        return ""

    def _is_refresh(self, call: Call, code: str) -> bool:
        """Count the lookups that KEP-6011 asks for, and return whether this call is one."""
        due = self._refreshes_due.get(call.node_id, 0)
        if call.rpc == "ControllerPublishVolume" and code == "RESOURCE_EXHAUSTED":
            self._refreshes_due[call.node_id] = due + 1
        elif due and call.rpc in ("ControllerGetNodeInfo", "NodeGetInfo"):
            self._refreshes_due[call.node_id] = due - 1
            return True
        return False

    def _elapsed_seconds(self, start: tuple[float, float], end: tuple[float, float]) -> float:
        # A CO in another process backs off in real time, even while the server's clock is stopped.
        real_seconds = end[1] - start[1] if self._runtime.clock_is_stopped() else 0.0
        return max(end[0] - start[0], real_seconds)
