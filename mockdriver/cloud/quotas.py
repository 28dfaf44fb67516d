"""The quota of one cloud API, and its meter: a bucket of tokens that fills at a steady rate."""

from __future__ import annotations

from dataclasses import dataclass
from math import inf


@dataclass(frozen=True, slots=True)
class Quota:
    """Limits of one cloud API; what is None is not limited.

    `burst` tokens at most, `per_second` new ones (without it none ever comes back), `max_ids` ids
    in one call, and `delay_seconds` that each call takes before it has its effect. With
    `per_instance`, attach and detach use a separate bucket for each instance.
    """

    burst: int | None = None
    per_second: float | None = None
    max_ids: int | None = None
    delay_seconds: float = 0.0
    per_instance: bool = False


UNLIMITED = Quota()


@dataclass(slots=True)
class Meter:
    """One API: how many calls it got, how many of these it throttled, and its bucket."""

    name: str
    calls: int = 0
    throttled: int = 0
    tokens: float = inf  # as many as the quota lets it hold
    filled_seconds: float = 0.0

    def take(self, quota: Quota, now_seconds: float) -> bool:
        """Take a token for a call; tell whether there was one."""
        if quota.burst is None:
            return True
        gained = (now_seconds - self.filled_seconds) * (quota.per_second or 0.0)
        self.tokens = min(quota.burst, self.tokens + gained)
        self.filled_seconds = now_seconds
        # A token that is whole but for rounding is whole: the clock adds up in binary fractions.
        if self.tokens < 1.0 - 1e-9:
            return False
        self.tokens = max(0.0, self.tokens - 1.0)
        return True
