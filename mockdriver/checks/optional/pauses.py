"""Tells a retry loop from a backoff, by the pauses between the failures of one request.

Immediate retries are counted apart from the real pauses. A backoff therefore still shows when a
controller sometimes repeats a call at once, or when several workers send the same request.
"""

from __future__ import annotations

from dataclasses import dataclass
from math import inf
from statistics import median

IMMEDIATE_SECONDS = 0.004
"""A shorter pause is no pause. A backoff that doubles from 1 ms reaches it at the third retry."""

SLOW_SECONDS = 0.5
"""A pause this long is never part of a loop. It is the kubelet's first backoff."""

GROWTH = 1.8
"""Pauses that grow by this factor are a backoff. It is below 2, since latency adds to each one."""

BURST_RETRIES, LOOP_RETRIES, LONG_LOOP_RETRIES = 3, 10, 20

_BURST_MEAN_SECONDS = 0.01
"""The longest mean pause of a loop without pauses. A busy machine delays some of its calls."""

_BURST_SHARE = 0.75
"""The share of immediate retries in bursts of `BURST_RETRIES`, with one pause between them."""

_OUTLIERS = 2
"""How many of `LOOP_RETRIES` fixed pauses a busy machine may prolong."""

_BACKOFF_SECONDS = 0.25
"""Two pauses in a row must be this long to be attributed to a backoff and not to a busy machine."""

_SPREAD_AFTER_BACKOFF, _EARLY_SPREAD, _LATE_SPREAD = 1.1, 1.3, 1.5
"""The factor by which a fixed pause may differ from the median.

A backoff with jitter often draws several similar pauses. The less likely it is that the CO has one,
the more jitter a loop may have. A streak is late after `LONG_LOOP_RETRIES` retries.
"""


@dataclass(slots=True)
class Pauses:
    """A summary, of constant size, of the pauses before each retry of a request."""

    count: int = 0
    _total_seconds: float = 0.0
    _immediate: int = 0
    _run: int = 0
    """The number of immediate retries since the last real pause."""
    _first_run: int = 0
    """The immediate retries before the first real pause, which may be other workers' calls."""
    _has_burst: bool = False
    _recent: tuple[float, ...] = ()
    """The last `LOOP_RETRIES` real pauses."""
    _initial_seconds: float = inf
    """The shortest of the first three real pauses."""
    _longest_seconds: float = 0.0
    _reached_seconds: float = 0.0
    """The longest time that two real pauses in a row both lasted."""
    _is_fixed: bool = False
    _times_fixed: int = 0
    """After how many real pauses `_is_fixed` was true."""

    def add(self, seconds: float) -> None:
        self.count += 1
        self._total_seconds += seconds
        if seconds < IMMEDIATE_SECONDS:
            self._immediate += 1
            self._run += 1
            self._has_burst |= self._run >= BURST_RETRIES
            return
        if self._recent:
            self._reached_seconds = max(self._reached_seconds, min(self._recent[-1], seconds))
        else:
            self._first_run = self._run
        if len(self._recent) < BURST_RETRIES:
            self._initial_seconds = min(self._initial_seconds, seconds)
        self._run = 0
        self._longest_seconds = max(self._longest_seconds, seconds)
        self._recent = (*self._recent[1 - LOOP_RETRIES :], seconds)
        self._is_fixed = self._ends_with_fixed_pauses()
        self._times_fixed += self._is_fixed

    def has_paused(self) -> bool:
        return bool(self._recent)

    def is_loop(self) -> bool:
        """Return whether the streak, as it stands, lacks a backoff. Later pauses can change it."""
        ends_without_pauses = self._run >= min(LOOP_RETRIES + self._first_run, LONG_LOOP_RETRIES)
        return ends_without_pauses or self._is_fixed or self._consists_of_bursts()

    def is_long_loop(self) -> bool:
        """Return whether a loop has lasted so long that a later backoff does not excuse it."""
        fixed_pauses = LOOP_RETRIES - 1 + self._times_fixed
        return max(self._run, fixed_pauses) >= LONG_LOOP_RETRIES

    def _consists_of_bursts(self) -> bool:
        if not self._has_burst:
            return False
        if self._total_seconds < self.count * _BURST_MEAN_SECONDS:
            return True
        has_grown = self._longest_seconds >= GROWTH * self._initial_seconds
        is_repeated = self._immediate >= max(2 * BURST_RETRIES, _BURST_SHARE * self.count)
        return is_repeated and not has_grown

    def _ends_with_fixed_pauses(self) -> bool:
        """Return whether the recent pauses are short and alike, and are not a backoff's cap."""
        if len(self._recent) < LOOP_RETRIES:
            return False
        typical = median(self._recent)
        has_fallen = self._reached_seconds >= max(GROWTH * typical, _BACKOFF_SECONDS)
        has_grown = typical >= GROWTH * self._initial_seconds
        if typical >= SLOW_SECONDS or (has_grown and not has_fallen):
            return False
        spread = _EARLY_SPREAD if self.count < LONG_LOOP_RETRIES else _LATE_SPREAD
        if has_fallen:
            spread = _SPREAD_AFTER_BACKOFF
        prolonged = sum(seconds > typical * spread + IMMEDIATE_SECONDS for seconds in self._recent)
        return prolonged <= _OUTLIERS and min(self._recent) >= typical / spread
