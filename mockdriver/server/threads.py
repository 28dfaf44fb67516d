"""The thread pools that run RPCs."""

from __future__ import annotations

import logging
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from queue import SimpleQueue
from typing import Any

from mockdriver.endpoint import EndpointError
from mockdriver.message_text import plural
from mockdriver.runtime import Runtime, Thread, WallRuntime
from mockdriver.runtime.wall import current_thread
from mockdriver.server.call_queue import Call, CallQueue

CSI_THREADS = 1_000
"""The size of each CSI pool. A call keeps its thread while a fault or the cloud blocks it."""

CSI_CONCURRENCY = 2
"""The number of calls that a CSI pool runs at once while none is blocked.

Python runs one thread at a time, so further calls would only compete for the GIL. The second call
runs while gRPC delivers the request of the first. This limit gives about 30% more RPCs per second
in the `lookups` and `cycle` benchmarks.
"""

CHECK_SECONDS = 0.01
"""How often a pool with queued calls checks whether its running calls are blocked."""

CONTROL_THREADS = 200
"""The size of the control API's pool. Each waiting RPC and each stream occupies a thread."""

MAX_CALLS = 100_000
"""The maximum number of running and queued RPCs per pool."""

BACKLOG_CALLS = 32
"""Behind fewer queued calls than this, a call starts within tens of milliseconds."""

MAX_IDLE_THREADS = 32
"""The number of idle threads that each pool keeps. Extra threads exit when an RPC ends."""

_STARTUP_THREADS = 32
"""The server refuses to start unless it can create this many threads. That is more than an idle
server uses, even on a machine with many cores."""

_DONE: Future[None] = Future()
_DONE.set_result(None)

_log = logging.getLogger("mockdriver")


class ThreadPool(ThreadPoolExecutor):
    """A pool that shrinks after a burst and survives a failure to start a thread.

    The standard pool does neither. It is the base class because grpcio checks for that type.
    """

    def __init__(self, runtime: Runtime, name: str, max_threads: int, max_calls: int = 0) -> None:
        super().__init__(max_threads)
        self.running = runtime.event()
        """While this event is cleared, new threads wait instead of running calls."""
        self.running.set()
        self._runtime = runtime
        self._name = name
        self._max_threads = max_threads
        self._max_calls = max(max_threads, max_calls)
        self._rejected = 0
        self._lock = runtime.lock()
        self._calls = CallQueue(max_threads)
        self._started: SimpleQueue[Call | None] = SimpleQueue()
        """Idle threads wait here for a call to run. None tells one of them to exit."""
        self._size = 0
        """The number of threads that can run calls. It excludes those that were told to exit."""
        self._threads_to_join: dict[object, Thread] = {}
        """Only `shutdown` reads this. Each thread removes itself when it exits."""
        self._clock = WallRuntime()  # Users can stop the server's clock.
        self._has_queued = self._clock.event()

    @property
    def calls(self) -> int:
        """The number of running and queued calls."""
        return len(self._calls)

    @property
    def has_backlog(self) -> bool:
        """Whether a new call may have to wait long enough to time out."""
        return (
            len(self._calls.queued) >= BACKLOG_CALLS
            or len(self._calls) >= self._max_threads
            or not self.running.is_set()
        )

    def limit_concurrency(self, concurrency: int) -> None:
        """Run only this many calls at once, and more while some are blocked.

        Queued calls still get a thread on arrival, so that they can always start later.
        """
        # Without the watcher, a blocked call could stall the queue.
        with suppress(RuntimeError):
            self._runtime.start(self._watch, f"{self._name}-watch")
            self._calls.concurrency = concurrency

    def start_thread(self) -> bool:
        """Add a thread. Return False if the operating system refuses."""
        key = object()
        try:
            thread = self._runtime.start(partial(self._work, key), self._name)
        except RuntimeError:
            return False
        self._threads_to_join[key] = thread
        self._size += 1
        return True

    def admits(self) -> bool:
        """Return whether the pool has capacity for another call. Nothing is reserved."""
        with self._lock:
            if len(self._calls) >= self._max_calls or not self._grow():
                if not self._rejected:
                    _log.warning("the %s thread pool is exhausted; rejecting calls", self._name)
                self._rejected += 1
                return False
            if self._rejected:
                message = "the %s thread pool recovered after rejecting %s"
                _log.warning(message, self._name, plural(self._rejected, "call"))
                self._rejected = 0
            return True

    def submit(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        """Queue a call, and return a future that is already done.

        grpcio needs the future only for `maximum_concurrent_rpcs`, which is not set. A real one
        would make each thread compete for the gRPC server's lock once more.
        """
        with self._lock:
            self._grow()
            self._calls.queued.append(partial(function, *args, **kwargs))
            self._start_calls()
        return _DONE

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """End the threads after all queued calls have run."""
        self.running.set()
        with self._lock:
            threads = list(self._threads_to_join.values())
            for call in self._calls.start_all():
                self._started.put(call)
            self._shrink_to(0)
            self._has_queued.set()
        if wait:
            for thread in threads:
                thread.join()

    def _grow(self) -> bool:
        """Start a thread if none is idle and the limit allows it. Return False if that fails."""
        size = self._size
        return size > len(self._calls) or size >= self._max_threads or self.start_thread()

    def _shrink_to(self, size: int) -> None:
        while self._size > size:
            self._size -= 1
            self._started.put(None)

    def _start_calls(self) -> None:
        while call := self._calls.start_next(self._size):
            self._started.put(call)
        if self._calls.queued and not self._has_queued.is_set():
            self._has_queued.set()

    def _block(self, call: Call) -> None:
        with self._lock:
            self._calls.block(call)
            self._start_calls()

    def _watch(self) -> None:
        """Find calls that are blocked outside the runtime, such as in a mount or by a client."""
        while True:
            self._clock.wait(self._has_queued)
            with self._lock:
                if not self._size:
                    return
                self._has_queued.clear()
                self._calls.check()
                self._start_calls()
            self._clock.sleep(CHECK_SECONDS)

    def _work(self, key: object) -> None:
        if not self.running.is_set():
            self._runtime.wait(self.running)
        call: Call | None
        while call := self._started.get():
            while call is not None:
                call = self._run_and_take_next(call)
        with self._lock:
            del self._threads_to_join[key]

    def _run_and_take_next(self, call: Call) -> Call | None:
        """Run a call, and return the next one if it may start. That spares waking a thread."""
        current_thread.before_wait = partial(self._block, call)
        try:
            call()
        except Exception:
            _log.exception("a call in the %s thread pool failed", self._name)
        current_thread.before_wait = None  # An idle thread must not keep the request alive.
        with self._lock:
            self._calls.finish(call)
            next_call = self._calls.start_next(self._size)
            if self._size > MAX_IDLE_THREADS:
                self._shrink_to(len(self._calls) + MAX_IDLE_THREADS)
        return next_call


def require_threads(runtime: Runtime) -> None:
    """Raise EndpointError if the process cannot start enough threads.

    Without this check, gRPC would keep trying to start its own threads forever.
    """
    with ThreadPool(runtime, "spare", _STARTUP_THREADS) as spare:
        if not all(spare.start_thread() for _ in range(_STARTUP_THREADS)):
            raise EndpointError(
                f"the server cannot start {_STARTUP_THREADS} threads; raise the container's pids "
                "limit or the user's process limit (ulimit -u)"
            )


class ServerThreads:
    """One pool per kind of RPC, so that blocked calls of one kind never starve another."""

    def __init__(self, runtime: Runtime) -> None:
        self.csi = ThreadPool(runtime, "csi", CSI_THREADS, MAX_CALLS)
        self.lookups = ThreadPool(runtime, "lookup", CSI_THREADS, MAX_CALLS)
        """Runs ControllerGetNodeInfo calls, which can fill a pool while waiting for a batch."""
        self.identity = ThreadPool(runtime, "identity", CSI_THREADS, MAX_CALLS)
        self.agents = ThreadPool(runtime, "agents", CSI_THREADS, MAX_CALLS)
        self.control = ThreadPool(runtime, "control", CONTROL_THREADS, MAX_CALLS)
        self.health = ThreadPool(runtime, "health", 100, MAX_CALLS)
        """Runs health checks and kubelet registration calls, which time out after one second."""
        self.reflection = ThreadPool(runtime, "reflection", 100)
        self.rejections = ThreadPool(runtime, "rejection", 1)
        """gRPC's default pool, which rejects calls to unknown methods and calls whose own pool is
        full. It has one thread, so its handlers must not block."""
        self._pools: tuple[ThreadPool, ...] = tuple(vars(self).values())

    def start(self) -> None:
        """Start one thread per pool, in case none can be started later."""
        for pool in self._pools:
            pool.start_thread()
        # A thread stays busy briefly after it sends a response, so back-to-back calls need a second
        # thread.
        for pool in (self.control, self.identity, self.health):
            pool.start_thread()

    def limit_concurrency(self) -> None:
        """Run few CSI calls at once, which raises throughput. This needs a real-time runtime."""
        for pool in (self.csi, self.lookups):
            pool.limit_concurrency(CSI_CONCURRENCY)

    def pause(self) -> None:
        """Queue all RPCs until `resume`. Call this before the first listener opens."""
        for pool in self._pools:
            pool.running.clear()

    def resume(self) -> None:
        for pool in self._pools:
            pool.running.set()

    def are_idle(self) -> bool:
        """Return whether no CSI call is in flight.

        Other calls, such as control API streams, are ignored so that they do not delay shutdown.
        """
        return self.csi.calls == self.lookups.calls == self.identity.calls == self.agents.calls == 0

    def close(self) -> None:
        for pool in self._pools:
            pool.shutdown()
