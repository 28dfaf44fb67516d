"""The rate limit of one cloud API, and the token bucket that enforces it."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from math import inf


@dataclass(frozen=True, slots=True)
class Quota:
    """The limits of one cloud API. None means unlimited.

    The bucket holds at most `burst` tokens and gains `per_second` tokens each second. Without
    `per_second`, it never refills. `max_ids` limits the ids in one call, and each call waits
    `delay_seconds` before it takes effect. With `per_instance` or `per_disk`, each instance or disk
    has a bucket of its own, and a call takes a token from every bucket that it involves.
    """

    burst: int | None = None
    per_second: float | None = None
    max_ids: int | None = None
    delay_seconds: float = 0.0
    per_instance: bool = False
    per_disk: bool = False


UNLIMITED = Quota()


BucketKey = tuple[str, int]
"""The kind of a resource and its position, which differs for a new resource with the same id."""


@dataclass(slots=True)
class Meter:
    """The call counters and token bucket of one cloud API.

    `buckets` holds the separate buckets of instances and disks. A missing one is full.
    """

    name: str
    calls: int = 0
    throttled: int = 0
    tokens: float = inf  # starts full; take() caps it at the burst size
    refilled_at_seconds: float = 0.0
    buckets: dict[BucketKey, Meter] = field(default_factory=dict)

    def take(self, quota: Quota, now_seconds: float, keys: Sequence[BucketKey] = ()) -> bool:
        """Consume one token from each bucket in `keys`, or else from the API's own bucket.

        If any of the buckets is empty, consume nothing and return False.
        """
        if quota.burst is None:
            return True
        buckets = [self.buckets.setdefault(key, Meter(self.name)) for key in keys] or [self]
        for bucket in buckets:
            gained = (now_seconds - bucket.refilled_at_seconds) * (quota.per_second or 0.0)
            bucket.tokens = min(quota.burst, bucket.tokens + gained)
            bucket.refilled_at_seconds = now_seconds
        # Tolerate floating-point rounding in the elapsed time.
        if any(bucket.tokens < 1.0 - 1e-9 for bucket in buckets):
            return False
        for bucket in buckets:
            bucket.tokens = max(0.0, bucket.tokens - 1.0)
        return True

    def keep_buckets(self, is_needed: Callable[[BucketKey], bool]) -> None:
        self.buckets = {key: item for key, item in self.buckets.items() if is_needed(key)}

    def copy(self, later_seconds: float = 0.0) -> Meter:
        """Return an independent copy whose buckets do not refill for `later_seconds`."""
        return replace(
            self,
            refilled_at_seconds=self.refilled_at_seconds + later_seconds,
            buckets={key: bucket.copy(later_seconds) for key, bucket in self.buckets.items()},
        )
