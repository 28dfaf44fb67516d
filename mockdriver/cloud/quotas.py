"""The rate limit of one cloud API, and the token bucket that enforces it."""

from __future__ import annotations

from dataclasses import dataclass
from math import inf


@dataclass(frozen=True, slots=True)
class Quota:
    """The limits of one cloud API. None means unlimited.

    The bucket holds at most `burst` tokens and gains `per_second` tokens each second. Without
    `per_second`, it never refills. `max_ids` limits the ids in one call, and each call waits
    `delay_seconds` before it takes effect. With `per_instance`, attach and detach use a separate
    bucket for each instance.
    """

    burst: int | None = None
    per_second: float | None = None
    max_ids: int | None = None
    delay_seconds: float = 0.0
    per_instance: bool = False


UNLIMITED = Quota()


@dataclass(slots=True)
class Meter:
    """The call counters and token bucket of one cloud API."""

    name: str
    calls: int = 0
    throttled: int = 0
    tokens: float = inf  # starts full; take() caps it at the burst size
    refilled_at_seconds: float = 0.0

    def take(self, quota: Quota, now_seconds: float) -> bool:
        """Consume one token. Return False if the bucket is empty."""
        if quota.burst is None:
            return True
        gained = (now_seconds - self.refilled_at_seconds) * (quota.per_second or 0.0)
        self.tokens = min(quota.burst, self.tokens + gained)
        self.refilled_at_seconds = now_seconds
        # Tolerate floating-point rounding in the elapsed time.
        if self.tokens < 1.0 - 1e-9:
            return False
        self.tokens = max(0.0, self.tokens - 1.0)
        return True
