"""The interfaces that every runtime implements."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from random import Random
from typing import Protocol

Lock = AbstractContextManager[object]
"""A non-reentrant lock, held for the duration of a ``with`` block."""


class Event(Protocol):
    """A flag that threads can wait for, like `threading.Event`."""

    def set(self) -> None:
        """Set the flag and wake all waiting threads."""

    def clear(self) -> None:
        """Clear the flag, so that the next wait blocks."""

    def is_set(self) -> bool:
        """Return whether the flag is set."""


class Thread(Protocol):
    def join(self) -> None:
        """Wait until the thread has ended."""


class Runtime(Protocol):
    """Provides the clock, waiting, locks, threads and randomness, so tests can replace them."""

    epoch_seconds: float
    """The Unix time at which `now` returned 0."""
    id: str = ""
    """Identifies this run. It is empty if the run is reproducible."""

    def now(self) -> float:
        """Return the monotonic seconds since this runtime was created."""

    def advance(self, seconds: float) -> None:
        """Move the clock forward by `seconds`, and wake the threads whose deadlines have passed."""

    def stop_clock(self) -> None:
        """Stop the clock. Only `advance` moves it, so timed waits do not expire on their own."""

    def start_clock(self) -> None:
        """Resume the clock from its current reading."""

    def reset_date(self) -> None:
        """Change `epoch_seconds` so that stopping and advancing no longer affect the date.

        `now` stays monotonic. By default this does nothing, as a simulated clock has no real date.
        """
        return

    def clock_is_stopped(self) -> bool:
        """Return whether the clock is stopped."""

    def lock(self) -> Lock:
        """Create a lock."""

    def event(self) -> Event:
        """Create an event that is not set."""

    def wait(self, event: Event, until: float | None = None) -> bool:
        """Block until the event is set or `now` reaches `until`. Return whether it is set.

        Without `until`, there is no deadline.
        """

    def sleep(self, seconds: float) -> None:
        """Block until `now` has advanced by `seconds`."""
        self.wait(self.event(), self.now() + seconds)

    def start(self, target: Callable[[], None], name: str) -> Thread:
        """Start a daemon thread that runs `target`."""

    def working(self) -> AbstractContextManager[None]:
        """Mark the block as active work.

        A virtual clock does not skip ahead until all active work is waiting or has finished.
        """

    def random(self, purpose: str) -> Random:
        """Return a new random generator, seeded with the runtime's seed and `purpose`."""
