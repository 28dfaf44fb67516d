"""Thread helpers with timeouts, so that a lost wakeup fails a test instead of hanging it."""

from __future__ import annotations

import os
import threading
from collections.abc import Callable

from mockdriver.runtime import Thread

JOIN_TIMEOUT_SECONDS = 60.0
"""Far longer than any test thread needs. Only a broken runtime reaches it."""

MAX_SPINS = 5_000_000


def join_all(*threads: Thread) -> None:
    """Join the threads, and fail if one does not finish in time."""
    for thread in threads:
        assert isinstance(thread, threading.Thread)
        thread.join(JOIN_TIMEOUT_SECONDS)
        assert not thread.is_alive(), f"thread {thread.name} did not finish"


def spin_until(condition: Callable[[], bool]) -> None:
    """Busy-wait for a condition, so that the runtime never sees this thread as waiting."""
    for _ in range(MAX_SPINS):
        if condition():
            return
        os.sched_yield()
    raise AssertionError("the condition never became true")
