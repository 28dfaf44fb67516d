"""The context of one call to the cloud: waiting, wake-ups and cancellation."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Protocol

from mockdriver.cloud.errors import CallerGone
from mockdriver.runtime import Event, Runtime


class Peer(Protocol):
    """The client that waits for the response. grpc.ServicerContext implements this protocol."""

    def add_callback(self, callback: Callable[[], None]) -> bool:
        """Register `callback` to run when the call ends. Return False if it has already ended."""


class CallContext:
    """The wait state of one call, which is canceled when its `peer` disconnects or times out."""

    latency_start: float | None = None
    """When this call, or the attempt that it resumes, first waited for an API's latency."""
    _head_start_seconds = 0.0

    def __init__(self, runtime: Runtime, peer: Peer | None = None) -> None:
        self._runtime = runtime
        self.peer = peer
        # One event per nested wait. A wake-up sets all of them, and `wait` blocks on the last. The
        # tuple is replaced rather than mutated, so other threads can read it without a lock.
        self._events: tuple[Event, ...] = ()
        self._reason: CallerGone | None = None
        self.gone = False
        """Whether a driver restart or the callback of `watch_peer` has told this call to stop."""
        self.finished_after_cancel = False
        """Whether `work_until` finished after the peer had left, so nobody gets the response."""

    def resume_from(self, latency_start: float) -> None:
        """Count the time since an earlier attempt toward the latency of this call's requests."""
        self.latency_start = latency_start
        self._head_start_seconds = self._runtime.now() - latency_start

    def remaining_latency(self, seconds: float) -> float:
        """Return how much of an API's latency this call must wait for."""
        if self.latency_start is None:
            self.latency_start = self._runtime.now()
        passed = min(seconds, self._head_start_seconds)
        self._head_start_seconds -= passed
        return seconds - passed

    def wake(self) -> None:
        """Interrupt the current wait, if there is one."""
        for event in self._events:
            event.set()

    def cancel(self, reason: CallerGone | None = None) -> None:
        """Cancel the call. Its wait raises `reason`, or a generic CallerGone."""
        self._reason = self._reason or reason
        self.gone = True
        self.wake()

    def watch_peer(self) -> None:
        """Arrange for this call to be canceled when the peer disconnects.

        Most calls never block, so this is deferred until `reserve` sets up the first wait.
        """
        if self.peer is not None and not self.peer.add_callback(self.cancel):
            self.cancel()

    def reserve(self) -> None:
        """Set this call up for waiting.

        For a CSI call, `watch_peer` also counts it toward the server's limit on blocked calls, and
        raises at that limit. So call this before committing a change that will be waited for, while
        the change can still be rolled back.
        """
        if not self._events:
            self.watch_peer()
            self._events = (self._runtime.event(),)

    def prepare(self) -> None:
        """Discard earlier wake-ups. Any later wake-up interrupts the next wait.

        Call this before checking the awaited state, so that no change is missed.
        """
        self.reserve()
        self._events[-1].clear()
        self.raise_if_canceled()

    def wait(self, until_seconds: float | None) -> None:
        """Block until a wake-up, or until the clock reaches `until_seconds`.

        Raises CallerGone if the call is canceled.
        """
        assert self._events, "prepare() comes first"
        self._runtime.wait(self._events[-1], until_seconds)
        self.raise_if_canceled()

    def sleep_until(self, moment_seconds: float) -> None:
        """Sleep until the clock reaches `moment_seconds`. Raises CallerGone if canceled."""
        while self._runtime.now() < moment_seconds:
            self.prepare()
            self.wait(moment_seconds)

    def work_until(
        self, moment_seconds: float, is_needed: Callable[[], bool] = lambda: True
    ) -> None:
        """Sleep until the given time, ignoring a peer disconnect while `is_needed()` is true.

        `cancel(reason)` always interrupts. `is_needed` is checked after each wake-up.
        """
        self.reserve()
        while self._runtime.now() < moment_seconds:
            self._events[-1].clear()
            if self._reason is not None:
                raise self._reason
            if self.gone and not is_needed():
                self.raise_if_canceled()
            self._runtime.wait(self._events[-1], moment_seconds)
        self.finished_after_cancel = self.gone

    @contextmanager
    def nested_wait(self) -> Iterator[None]:
        """Allow an inner wait between the `prepare()` and the `wait()` of an outer one.

        A wake-up during the block also interrupts the outer wait. Otherwise, `prepare()` inside the
        block would discard that wake-up.
        """
        outer = self._events
        if outer:
            self._events = (*outer, self._runtime.event())
        try:
            yield
        finally:
            # Without an outer wait, keep any event that the block created.
            if outer:
                self._events = outer

    def raise_if_canceled(self) -> None:
        if self.gone:
            raise self._reason or CallerGone("the request was canceled or timed out")
