"""Whoever calls the cloud: someone who can wait, be woken, and leave."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Protocol

from mockdriver.cloud.errors import CallerGone
from mockdriver.runtime import Event, Runtime


class Peer(Protocol):
    """Whoever waits for the answer, as grpc.ServicerContext knows them."""

    def add_callback(self, callback: Callable[[], None]) -> bool:
        """Run `callback` when the call ends; False if it has ended."""


class CallContext:
    """One call's way to wait. It leaves when its `peer` hangs up or has no more time."""

    def __init__(self, runtime: Runtime, peer: Peer | None = None) -> None:
        self._runtime = runtime
        self.peer = peer
        # What a wake-up sets; the last one is waited for. Replaced whole, never changed: another
        # thread sees it as it was or as it is.
        self._events: tuple[Event, ...] = ()
        self._reason: CallerGone | None = None
        self.gone = False
        self.abandoned = False
        """Whether work went on after the peer left."""

    def wake(self) -> None:
        """End the wait that this caller is in, if it is in one."""
        for event in self._events:
            event.set()

    def cancel(self, reason: CallerGone | None = None) -> None:
        """Mark the caller as gone and end its wait, with `reason` if it is given."""
        self._reason = self._reason or reason
        self.gone = True
        self.wake()

    def watch_peer(self) -> None:
        """Learn from now on whether the peer hangs up. Most calls never wait, and need not know."""
        if self.peer is not None and not self.peer.add_callback(self.cancel):
            self.cancel()

    def reserve(self) -> None:
        """Claim the right to wait, which an overloaded server refuses by raising.

        Call this before committing a change that will be waited for.
        """
        if not self._events:
            self.watch_peer()
            self._events = (self._runtime.event(),)

    def prepare(self) -> None:
        """Forget earlier wake-ups; what happens from now on ends the next wait.

        Called before looking at the state that the wait is for, so that no change is missed.
        """
        self.reserve()
        self._events[-1].clear()
        self.raise_if_canceled()

    def wait(self, until_seconds: float | None) -> None:
        """Wait until woken or until the clock reads `until_seconds`.

        Raises CallerGone if the caller has left.
        """
        assert self._events, "prepare() comes first"
        self._runtime.wait(self._events[-1], until_seconds)
        self.raise_if_canceled()

    def sleep_until(self, moment_seconds: float) -> None:
        """Let time pass until the clock reads `moment_seconds`; raises CallerGone."""
        while self._runtime.now() < moment_seconds:
            self.prepare()
            self.wait(moment_seconds)

    def work_until(self, moment_seconds: float) -> None:
        """Like `sleep_until`, but continue if the peer leaves. Only `leave(reason)` interrupts."""
        self.reserve()
        while self._runtime.now() < moment_seconds:
            self._events[-1].clear()
            if self._reason is not None:
                raise self._reason
            self._runtime.wait(self._events[-1], moment_seconds)
        self.abandoned = self.gone

    @contextmanager
    def nested_wait(self) -> Iterator[None]:
        """Let the caller wait for something else in the midst of another wait, after its look.

        Wake-ups that come while the block runs end the other wait too: without that, `prepare()`
        in the block would forget them.
        """
        outer = self._events
        if outer:
            self._events = (*outer, self._runtime.event())
        try:
            yield
        finally:
            if outer:  # else nothing around the block has looked at anything yet
                self._events = outer

    def raise_if_canceled(self) -> None:
        if self.gone:
            raise self._reason or CallerGone("the request was canceled or timed out")
