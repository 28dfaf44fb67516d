"""How the driver retries a throttled cloud call."""

from __future__ import annotations

from collections.abc import Callable

from mockdriver.request_errors import PatienceExhausted

RETRY_TIMEOUT_SECONDS = 20.0
"""How long a throttled call is retried."""

FIRST_PAUSE_SECONDS = 0.1
LONGEST_PAUSE_SECONDS = 1.0


class Backoff:
    """Exponential backoff. Jitter spreads out callers that were throttled together."""

    def __init__(self, uniform: Callable[[float, float], float]) -> None:
        self._uniform = uniform
        self._seconds = FIRST_PAUSE_SECONDS

    def next_seconds(self) -> float:
        seconds = self._seconds * self._uniform(0.5, 1.0)
        self._seconds = min(self._seconds * 2, LONGEST_PAUSE_SECONDS)
        return seconds

    def reset(self) -> None:
        self._seconds = FIRST_PAUSE_SECONDS


def gave_up(api: str) -> PatienceExhausted:
    return PatienceExhausted(
        f"the cloud throttled {api} for {RETRY_TIMEOUT_SECONDS:g} s, and the driver gave up"
    )
