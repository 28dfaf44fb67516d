"""Detects a loop that retries a failing request without backoff.

`Backoff` measures the pause before each retry, and `Pauses` judges the pauses of one streak of
failures. Jitter makes some pauses short by chance, so a short loop is only suspected. It is
reported if the streak ends in it, and forgotten if the streak slows down again.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable
from dataclasses import dataclass, field

from mockdriver.checks.optional.pauses import SLOW_SECONDS, Pauses
from mockdriver.checks.retries import request_key
from mockdriver.checks.steps import MAX_RECORDS, Call
from mockdriver.checks.tables import BoundedDict
from mockdriver.cloud.errors import CallerGone
from mockdriver.journal import Journal
from mockdriver.journal.violations import OptionalCheck, Violations
from mockdriver.runtime import Runtime, WallRuntime

_LOOKUPS = ("ControllerGetNodeInfo", "NodeGetInfo")
_ATTACHES = ("ControllerPublishVolume", "NodeStageVolume")

_MIN_STREAKS = 10_000
"""How many streaks are followed for each RPC, unless the journal holds more calls than that."""

_Time = tuple[float, float]
"""A time on the runtime's clock and in real time."""


@dataclass(slots=True)
class _Streak:
    """The consecutive failures of one request."""

    first_call: int
    newest_call: int = 0
    """The journal's sequence number at the last failure. Calls up to it are not retries."""
    failed_at: _Time = (0.0, 0.0)
    retried_at: _Time | None = None
    """When the first call after the last failure began."""
    pauses: Pauses = field(default_factory=Pauses)


class Backoff:
    """Times the retries of failed requests, and passes findings to `report`. Not thread-safe."""

    def __init__(
        self, runtime: Runtime, journal: Journal, report: Callable[[Violations], None]
    ) -> None:
        self._runtime = runtime
        self._real_time = WallRuntime()
        self._journal = journal
        self._report = report
        self.followed_rpcs: set[str] = set()
        """The RPCs whose calls must be passed to `start` and `succeed`."""
        self._streaks: dict[str, OrderedDict[int, _Streak]] = {}
        """The requests whose last call failed, by RPC."""
        self._suspicions: dict[int, Violations] = {}
        """By a streak's first call, the finding to report unless its retries slow down."""
        self._refreshes_due = BoundedDict[str, int](MAX_RECORDS)
        """By node, the lookups that RESOURCE_EXHAUSTED calls for. They are not retries."""

    def start(self, call: Call) -> None:
        streaks = self._streaks.get(call.rpc)
        streak = streaks.get(request_key(call)) if streaks else None
        if streak and streak.retried_at is None and call.sequence > streak.newest_call:
            streak.retried_at = self._now()

    def succeed(self, call: Call) -> None:
        self._take_refresh(call)
        streaks = self._streaks.get(call.rpc)
        if streaks and (streak := streaks.pop(request_key(call), None)):
            if streak.first_call in self._suspicions and call.sequence > streak.newest_call:
                self._judge_last_pause(streak)
            self._end(streak)
        if not streaks and not (call.rpc in _LOOKUPS and self._refreshes_due):
            self.followed_rpcs.discard(call.rpc)

    def fail(self, call: Call, error: Exception, code: str) -> None:
        if call.rpc in _ATTACHES and code == "RESOURCE_EXHAUSTED":
            self._refreshes_due[call.node_id] = self._refreshes_due.get(call.node_id, 0) + 1
            self.followed_rpcs.update(_LOOKUPS)
        self.followed_rpcs.add(call.rpc)
        streaks, key = self._streaks.setdefault(call.rpc, OrderedDict()), request_key(call)
        if self._take_refresh(call):
            if key in streaks:
                streaks[key].retried_at = None
            return
        streak = streaks.pop(key, None)
        if streak is None:
            streak = _Streak(call.sequence)
        elif isinstance(error, CallerGone):  # A CO that waited for its deadline may retry at once.
            self._end(streak)
            streak = _Streak(call.sequence)
        elif call.sequence > streak.newest_call:
            self._judge_retry(call, streak)
        streak.failed_at, streak.retried_at = self._now(), None
        streak.newest_call = self._journal.sequence
        streaks[key] = streak
        if len(streaks) > max(_MIN_STREAKS, self._journal.capacity):
            self._end(streaks.popitem(last=False)[1])

    def suspicions(self) -> list[Violations]:
        """Return the findings that the unfinished streaks would have if they ended now."""
        return list(self._suspicions.values())

    def _judge_retry(self, call: Call, streak: _Streak) -> None:
        pauses, earlier = streak.pauses, self._suspicions.pop(streak.first_call, None)
        pauses.add(self._pause_seconds(streak))
        if not pauses.is_loop():
            return
        if earlier and earlier.sequence > self._journal.cleared_through:
            finding = earlier._replace(times=earlier.times + 1)
        else:
            detail = (
                f"the request has failed {pauses.count + 1} times since call "
                f"{streak.first_call}, and the retries do not slow down"
            )
            finding = Violations(OptionalCheck.NO_BACKOFF, 1, call.sequence, call.rpc, detail)
        if pauses.is_long_loop():
            self._report(finding)
        else:
            self._suspicions[streak.first_call] = finding

    def _judge_last_pause(self, streak: _Streak) -> None:
        """Drop a suspicion if the pause before the successful call shows a backoff."""
        seconds = self._pause_seconds(streak)
        # A CO that never paused has given up, and this call belongs to a later operation.
        if seconds >= SLOW_SECONDS and not streak.pauses.has_paused():
            return
        streak.pauses.add(seconds)
        if not streak.pauses.is_loop():
            del self._suspicions[streak.first_call]

    def _end(self, streak: _Streak) -> None:
        if finding := self._suspicions.pop(streak.first_call, None):
            self._report(finding)

    def _take_refresh(self, call: Call) -> bool:
        """Return whether a call is a lookup that KEP-6011 asks for, and count it as made."""
        if call.rpc not in _LOOKUPS or call.node_id not in self._refreshes_due:
            return False
        if remaining := self._refreshes_due.pop(call.node_id) - 1:
            self._refreshes_due[call.node_id] = remaining
        return True

    def _pause_seconds(self, streak: _Streak) -> float:
        """Return how long the CO waited before the call that has just ended.

        The response time counts only if it makes the retries slow, whatever the CO does.
        """
        now = self._now()
        interval = self._elapsed_seconds(streak.failed_at, now)
        if interval >= SLOW_SECONDS or streak.retried_at is None:
            return interval
        return self._elapsed_seconds(streak.failed_at, streak.retried_at)

    def _now(self) -> _Time:
        return self._runtime.now(), self._real_time.now()

    def _elapsed_seconds(self, start: _Time, end: _Time) -> float:
        # A CO in another process backs off in real time, even while the server's clock is stopped.
        real_seconds = end[1] - start[1] if self._runtime.clock_is_stopped() else 0.0
        return max(end[0] - start[0], real_seconds)
