"""Polls for a condition that another process or thread will satisfy."""

from __future__ import annotations

import time
from collections.abc import Callable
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
