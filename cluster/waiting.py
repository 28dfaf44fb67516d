"""Poll for a condition, with backoff and a timeout."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TypeVar

TIMEOUT_SECONDS = 120.0
"""The default timeout.

Most waits take under two seconds, but this allows for a busy machine and a few sidecar retries.
"""

_FIRST_POLL_SECONDS = 0.05
_MAX_POLL_SECONDS = 0.5

_Result = TypeVar("_Result")


class WaitTimeout(AssertionError):
    """A condition did not become true in time."""


def wait_until(
    condition: Callable[[], _Result | None], description: str, seconds: float = TIMEOUT_SECONDS
) -> _Result:
    """Return the first truthy result of `condition`. Raises WaitTimeout after `seconds`."""
    deadline = time.monotonic() + seconds
    interval = _FIRST_POLL_SECONDS
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise WaitTimeout(f"timed out after {seconds:g} s waiting for: {description}")
        time.sleep(interval)
        interval = min(1.1 * interval, _MAX_POLL_SECONDS)
    return result


def wait_for_value(
    read: Callable[[], _Result], accept: Callable[[_Result], object], description: str
) -> _Result:
    """Return the first value that is accepted. Raises WaitTimeout with the last value."""
    latest: list[_Result] = []

    def poll() -> object:
        latest[:] = [read()]
        return accept(latest[0])

    try:
        wait_until(poll, description)
    except WaitTimeout as error:
        raise WaitTimeout(f"{error}; last value: {latest[0]!r}") from None
    return latest[0]
