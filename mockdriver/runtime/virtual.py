"""The runtime for stories: real threads, and a clock that skips ahead when all work is waiting."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from random import Random

from mockdriver.runtime.contract import Event, Lock, Runtime, Thread

EPOCH_SECONDS = 1_767_225_600.0
"""Virtual time begins at 2026-01-01T00:00:00Z, so that two runs print the same times."""


@dataclass(eq=False, slots=True)
class _Waiter:
    event: _VirtualEvent
    until: float | None
    woken: threading.Event = field(default_factory=threading.Event)


@dataclass(eq=False, slots=True)
class _VirtualEvent:
    runtime: VirtualRuntime
    flag: bool = False
    waiters: list[_Waiter] = field(default_factory=list)

    def set(self) -> None:
        self.runtime._set_event(self)

    def clear(self) -> None:
        self.flag = False

    def is_set(self) -> bool:
        return self.flag


class VirtualRuntime(Runtime):
    """A clock that is paused while any work runs, and otherwise skips to the next deadline.

    Each `working` block increments a counter of active work, and each wait decrements it while it
    blocks. The clock therefore moves only when nothing else can happen.

    Every wait needs a matching `working` block. Otherwise, the counter could reach zero while
    other work is still running. The block can be in another thread: for example, a client's block
    covers the waits of the RPC handler that serves its call.

    Moving the clock and waking threads is atomic: two threads with the same deadline both count
    as active before either runs.
    """

    def __init__(self, seed: int = 0) -> None:
        self.epoch_seconds = EPOCH_SECONDS
        self._seed = seed
        self._mutex = threading.Lock()
        self._now = 0.0
        self._active_work = 0
        self._stopped = False
        self._waiters: dict[_Waiter, None] = {}
        self._settling: list[threading.Event] = []

    def now(self) -> float:
        return self._now

    def advance(self, seconds: float) -> None:
        with self._mutex:
            self._move_to(self._now + max(0.0, seconds))

    def stop_clock(self) -> None:
        with self._mutex:
            self._stopped = True

    def start_clock(self) -> None:
        with self._mutex:
            self._stopped = False
            self._jump_if_idle()

    def clock_is_stopped(self) -> bool:
        return self._stopped

    def lock(self) -> Lock:
        return threading.Lock()

    def event(self) -> Event:
        return _VirtualEvent(self)

    def wait(self, event: Event, until: float | None = None) -> bool:
        """Wait for the event or the deadline. Reaching the deadline takes no real time."""
        assert isinstance(event, _VirtualEvent)
        with self._mutex:
            if event.flag or (until is not None and until <= self._now):
                return event.flag
            waiter = _Waiter(event, until)
            event.waiters.append(waiter)
            self._waiters[waiter] = None
            self._active_work -= 1
            self._jump_if_idle()
        waiter.woken.wait()
        return event.flag

    def settle(self) -> None:
        """Block until all other work is waiting or has finished.

        Call this inside a `working` block. The clock does not skip ahead during the call.
        """
        with self._mutex:
            if self._active_work <= 1:
                return
            settled = threading.Event()
            self._settling.append(settled)
            self._active_work -= 1
        settled.wait()

    def start(self, target: Callable[[], None], name: str) -> Thread:
        """Start a daemon thread. It counts as active work only inside a `working` block."""
        thread = threading.Thread(target=target, name=name, daemon=True)
        thread.start()
        return thread

    @contextmanager
    def working(self) -> Iterator[None]:
        """Keep the clock paused during the block, except while the block waits."""
        with self._mutex:
            self._active_work += 1
        try:
            yield
        finally:
            with self._mutex:
                self._active_work -= 1
                self._jump_if_idle()

    def random(self, purpose: str) -> Random:
        return Random(f"{self._seed}:{purpose}")

    def _set_event(self, event: _VirtualEvent) -> None:
        with self._mutex:
            event.flag = True
            for waiter in tuple(event.waiters):
                self._wake(waiter)

    def _wake(self, waiter: _Waiter) -> None:
        del self._waiters[waiter]
        waiter.event.waiters.remove(waiter)
        # Count the thread as active before it runs, or the clock could skip ahead in between.
        self._active_work += 1
        waiter.woken.set()

    def _jump_if_idle(self) -> None:
        if self._active_work > 0 or self._stopped:
            return
        if self._settling:
            self._active_work += len(self._settling)
            for settled in self._settling:
                settled.set()
            self._settling.clear()
            return
        times = [waiter.until for waiter in self._waiters if waiter.until is not None]
        if times:
            self._move_to(min(times))

    def _move_to(self, seconds: float) -> None:
        self._now = max(self._now, seconds)
        for waiter in tuple(self._waiters):
            if waiter.until is not None and waiter.until <= self._now:
                self._wake(waiter)
