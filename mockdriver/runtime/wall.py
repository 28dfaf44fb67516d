"""The runtime for a real server: real time and real threads."""

from __future__ import annotations

import os
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from random import Random

from mockdriver.runtime.contract import Event, Lock, Runtime, Thread


class _CurrentThread(threading.local):
    before_wait: Callable[[], None] | None = None
    """Called when this thread is about to wait, so that its pool can start another call."""


current_thread = _CurrentThread()


class _WallEvent:
    """An event with one wakeup signal per waiter, so a clock change wakes only timed waits."""

    __slots__ = ("flag", "waiters")

    def __init__(self) -> None:
        self.flag = False
        self.waiters: list[threading.Event] = []

    def set(self) -> None:
        self.flag = True
        for waiter in tuple(self.waiters):
            waiter.set()

    def clear(self) -> None:
        self.flag = False

    def is_set(self) -> bool:
        return self.flag


class WallRuntime(Runtime):
    """Real time that can also be stopped and advanced."""

    def __init__(self, seed: int = 0) -> None:
        self.epoch_seconds = time.time()
        self.id = os.urandom(3).hex()
        """Identifies this run. It is random and independent of the seed."""
        self._start = time.monotonic()
        self._offset = 0.0
        self._stopped_at: float | None = None
        self._is_adjusted = False
        """Whether the clock has ever been stopped or advanced."""
        self._seed = seed
        self._mutex = threading.Lock()
        self._timed_waiters: set[threading.Event] = set()
        self._null_context: AbstractContextManager[None] = nullcontext()

    def now(self) -> float:
        """Return the seconds since this runtime was created, adjusted for advances and stops.

        Every RPC reads the clock several times, so it takes no lock until the first adjustment.
        """
        # Read the time before the flag, so that the result is never later than a concurrent stop.
        seconds = time.monotonic() - self._start
        if not self._is_adjusted:
            return seconds
        with self._mutex:
            return self._read()

    def advance(self, seconds: float) -> None:
        with self._changing():
            if self._stopped_at is None:
                self._offset += max(0.0, seconds)
            else:
                self._stopped_at += max(0.0, seconds)

    def stop_clock(self) -> None:
        with self._changing():
            self._stopped_at = self._read()

    def start_clock(self) -> None:
        if not self._is_adjusted:  # Every reset calls this, and must not slow `now` down.
            return
        with self._changing():
            if self._stopped_at is not None:
                self._offset = self._stopped_at - (time.monotonic() - self._start)
                self._stopped_at = None

    def reset_date(self) -> None:
        self.epoch_seconds = time.time() - self.now()

    def clock_is_stopped(self) -> bool:
        return self._stopped_at is not None

    def _read(self) -> float:
        stopped_at = self._stopped_at
        return time.monotonic() - self._start + self._offset if stopped_at is None else stopped_at

    @contextmanager
    def _changing(self) -> Iterator[None]:
        """Guard a change to the clock, then wake timed waits so that they recheck it."""
        with self._mutex:
            self._is_adjusted = True
            yield
            timed = tuple(self._timed_waiters)
        for waiter in timed:
            waiter.set()

    def lock(self) -> Lock:
        return threading.Lock()

    def event(self) -> Event:
        return _WallEvent()

    def wait(self, event: Event, until: float | None = None) -> bool:
        assert isinstance(event, _WallEvent)
        waiter = threading.Event()
        event.waiters.append(waiter)
        if until is not None:
            with self._mutex:
                self._timed_waiters.add(waiter)
        try:
            # The waiter is registered before the flag is checked, so no set() can be missed.
            while not event.flag:
                remaining = None if until is None else until - self.now()
                if remaining is not None and remaining <= 0:
                    break
                if current_thread.before_wait is not None:
                    current_thread.before_wait()
                if remaining is None or self._stopped_at is not None:
                    waiter.wait()
                else:
                    waiter.wait(min(remaining, threading.TIMEOUT_MAX))
                waiter.clear()
            return event.flag
        finally:
            event.waiters.remove(waiter)
            if until is not None:
                with self._mutex:
                    self._timed_waiters.discard(waiter)

    def start(self, target: Callable[[], None], name: str) -> Thread:
        thread = threading.Thread(target=target, name=name, daemon=True)
        thread.start()
        return thread

    def working(self) -> AbstractContextManager[None]:
        """Do nothing, because real time passes regardless of active work."""
        return self._null_context

    def random(self, purpose: str) -> Random:
        return Random(f"{self._seed}:{purpose}")
