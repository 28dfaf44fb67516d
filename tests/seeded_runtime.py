"""The runtime for race tests: it runs one thread at a time, in an order that a seed determines."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from random import Random
from types import TracebackType

from mockdriver.runtime import Runtime
from mockdriver.runtime.contract import Event, Lock, Thread
from mockdriver.runtime.virtual import EPOCH_SECONDS


class Deadlock(Exception):
    """All threads are blocked, and neither an event nor the clock can wake any of them."""


class _Task:
    """A thread that runs only when the scheduler releases its semaphore."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.semaphore = threading.Semaphore(0)
        self.finished = False
        self.blocked_on: object | None = None
        self.until: float | None = None


class _SeededThread:
    def __init__(self, runtime: SeededRuntime, task: _Task) -> None:
        self._runtime = runtime
        self._task = task

    def join(self) -> None:
        self._runtime._block_while(lambda: not self._task.finished, self._task)


class _SeededEvent:
    def __init__(self, runtime: SeededRuntime) -> None:
        self._runtime = runtime
        self.flag = False

    def set(self) -> None:
        self.flag = True
        self._runtime._unblock(self)
        self._runtime._switch()

    def clear(self) -> None:
        self.flag = False

    def is_set(self) -> bool:
        return self.flag


class _SeededLock:
    def __init__(self, runtime: SeededRuntime) -> None:
        self._runtime = runtime
        self._held = False

    def __enter__(self) -> object:
        self._runtime._switch()
        self._runtime._block_while(lambda: self._held, self)
        self._held = True
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self._held = False
        self._runtime._unblock(self)
        self._runtime._switch()


class SeededRuntime(Runtime):
    """A cooperative scheduler. Every lock, event, wait and thread start is a scheduling point.

    The same seed and program give the same schedule, so races are reproducible. The clock is
    virtual and skips to the next deadline when all threads are blocked.
    """

    def __init__(self, seed: int) -> None:
        self.epoch_seconds = EPOCH_SECONDS
        self._seed = seed
        self._order = Random(f"{seed}:order")
        self._now = 0.0
        self._stopped = False
        self._tasks: list[_Task] = []
        self._current: _Task | None = None
        self._idle = threading.Semaphore(0)
        self._error: BaseException | None = None

    def run(self, *targets: Callable[[], None]) -> None:
        """Run `targets` as threads until they, and all threads that they start, have finished.

        Raises the first exception from any thread, or `Deadlock` if no thread can run.
        """
        for number, target in enumerate(targets):
            self.start(target, f"task-{number}")
        self._schedule_next()
        self._idle.acquire()
        self._current = None
        if self._error is not None:
            error, self._error = self._error, None
            raise error

    def now(self) -> float:
        return self._now

    def advance(self, seconds: float) -> None:
        self._now += max(0.0, seconds)
        self._switch()

    def stop_clock(self) -> None:
        """Stop the clock. A thread that waits only for a deadline then stays blocked."""
        self._stopped = True
        self._switch()

    def start_clock(self) -> None:
        self._stopped = False
        self._switch()

    def clock_is_stopped(self) -> bool:
        return self._stopped

    def lock(self) -> Lock:
        return _SeededLock(self)

    def event(self) -> Event:
        return _SeededEvent(self)

    def wait(self, event: Event, until: float | None = None) -> bool:
        """Yield to other threads until the event is set or the clock reaches `until`."""
        assert isinstance(event, _SeededEvent)
        self._switch()
        self._block_while(
            lambda: not event.flag and (until is None or self._now < until), event, until
        )
        return event.flag

    def start(self, target: Callable[[], None], name: str) -> Thread:
        """Add a thread. The seed determines when it first runs."""
        task = _Task(name)
        self._tasks.append(task)

        def body() -> None:
            task.semaphore.acquire()
            try:
                target()
            except BaseException as error:  # run() re-raises it.
                self._error = self._error or error
            task.finished = True
            self._tasks.remove(task)
            self._unblock(task)
            self._schedule_next()

        threading.Thread(target=body, name=name, daemon=True).start()
        self._switch()
        return _SeededThread(self, task)

    @contextmanager
    def working(self) -> Iterator[None]:
        """Do nothing, because this runtime already tracks every thread."""
        yield

    def random(self, purpose: str) -> Random:
        return Random(f"{self._seed}:{purpose}")

    def _switch(self) -> None:
        """Yield to the scheduler, which may pick this thread again."""
        task = self._current
        if task is not None:
            self._schedule_next()
            task.semaphore.acquire()

    def _block_while(
        self, condition: Callable[[], bool], on: object, until: float | None = None
    ) -> None:
        while condition():
            task = self._current
            if task is None:
                raise Deadlock("a wait outside run() would never end")
            task.blocked_on, task.until = on, until
            self._schedule_next()
            task.semaphore.acquire()

    def _unblock(self, on: object) -> None:
        for task in self._tasks:
            if task.blocked_on is on:
                task.blocked_on = task.until = None

    def _schedule_next(self) -> None:
        """Resume a runnable thread. If there is none, first skip to the next deadline."""
        if not self._tasks:
            self._idle.release()
            return
        ready = [task for task in self._tasks if self._can_run(task)]
        if not ready:
            times = [task.until for task in self._tasks if task.until is not None]
            if not times or self._stopped:
                waiting = ", ".join(task.name for task in self._tasks)
                self._error = self._error or Deadlock(f"all threads are blocked: {waiting}")
                self._idle.release()
                return
            self._now = max(self._now, min(times))
            ready = [task for task in self._tasks if self._can_run(task)]
        task = self._order.choice(ready)
        task.blocked_on = task.until = None
        self._current = task
        task.semaphore.release()

    def _can_run(self, task: _Task) -> bool:
        due = task.until is not None and task.until <= self._now
        return task.blocked_on is None or due
