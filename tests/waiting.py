"""Polls for a condition that another process or thread will satisfy."""

from __future__ import annotations

import time
from collections.abc import Callable
from contextlib import suppress
from typing import TypeVar

TIMEOUT_SECONDS = 60.0
"""Long enough for a busy machine. Only a failing test waits this long."""

_POLL_SECONDS = 0.01

_Result = TypeVar("_Result")


def wait_until(condition: Callable[[], _Result], description: str) -> _Result:
    """Poll `condition` and return its first truthy result. Fails with `description` on timeout."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not (result := condition()):
        assert time.monotonic() < deadline, f"timed out after {TIMEOUT_SECONDS:g} s: {description}"
        time.sleep(_POLL_SECONDS)
    return result


def with_short_deadline(attempt: Callable[[float], _Result]) -> _Result:
    """Call `attempt` with a deadline in seconds, and retry with longer ones if an assertion fails.

    This is for tests that wait for one call to time out. On a busy machine, a short deadline can
    also expire before the call arrives, or during a call that should succeed.
    """
    for seconds in (0.3, 3.0):
        with suppress(AssertionError):
            return attempt(seconds)
    return attempt(15.0)
