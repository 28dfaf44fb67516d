"""Waiting for what real programs will do, without sleeping blindly."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TypeVar

TIMEOUT_SECONDS = 120.0
"""Long enough for a busy machine and a few retries of a sidecar. Most waits end within two."""

_FIRST_POLL_SECONDS = 0.05
_MAX_POLL_SECONDS = 0.5

_Found = TypeVar("_Found")


class NotSeen(AssertionError):
    """What was waited for did not happen."""


def wait_until(
    look: Callable[[], _Found | None], what: str, seconds: float = TIMEOUT_SECONDS
) -> _Found:
    """Return the first true thing that `look` finds; raises NotSeen with `what` after `seconds`."""
    give_up_at = time.monotonic() + seconds
    interval = _FIRST_POLL_SECONDS
    while not (found := look()):
        if time.monotonic() > give_up_at:
            raise NotSeen(f"timed out after {seconds:g} s waiting for: {what}")
        time.sleep(interval)
        interval = min(1.1 * interval, _MAX_POLL_SECONDS)
    return found
