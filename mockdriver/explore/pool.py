"""Runs tasks in parallel, each on a driver that no other task is using."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import AbstractContextManager, ExitStack
from queue import SimpleQueue
from typing import Self, TypeVar

from mockdriver.explore.runner import Runner
from mockdriver.runtime import Event, WallRuntime

OpenRunner = Callable[[Event], AbstractContextManager[Runner]]
"""Provides a runner with a driver of its own. Setting the event ends the runner's current run."""

_QUEUED_PER_JOB = 16
"""How far the other jobs can get ahead of a slow run."""

_Result = TypeVar("_Result")


class Pool:
    """Starts tasks in the order of submission. After one fails, the rest raise its error."""

    def __init__(self, open_runner: OpenRunner, size: int) -> None:
        self._open_runner = open_runner
        self._size = size
        self._stop = WallRuntime().event()
        self._drivers = ExitStack()
        self._threads = ThreadPoolExecutor(size)
        self._idle = SimpleQueue[Future[Runner]]()
        self._error: Exception | None = None

    def __enter__(self) -> Self:
        """Start the first driver. The others start while the first task runs."""
        first = Future[Runner]()
        first.set_result(self._open())
        self._idle.put(first)
        for _ in range(self._size - 1):
            self._idle.put(self._threads.submit(self._open))
        return self

    def __exit__(self, *error: object) -> None:
        """End the running tasks, wait until they have cleaned up, and stop the drivers."""
        with self._drivers:
            self._stop.set()
            self._threads.shutdown(cancel_futures=True)

    def run(self, task: Callable[[Runner], _Result]) -> _Result:
        return self._threads.submit(self._run, task).result()

    def map(self, tasks: Iterable[Callable[[Runner], _Result]]) -> Iterator[_Result]:
        """Yield the results in the order of the tasks.

        A task is taken only shortly before it can start, so their number does not affect memory.
        """
        pending = deque[Future[_Result]]()
        for task in tasks:
            pending.append(self._threads.submit(self._run, task))
            if len(pending) > _QUEUED_PER_JOB * self._size:
                yield pending.popleft().result()
        while pending:
            yield pending.popleft().result()

    def _open(self) -> Runner:
        return self._drivers.enter_context(self._open_runner(self._stop))

    def _run(self, task: Callable[[Runner], _Result]) -> _Result:
        if self._error is not None:
            raise self._error
        runner = self._idle.get()
        try:
            return task(runner.result())
        except Exception as error:
            self._error = error
            raise
        finally:
            self._idle.put(runner)
