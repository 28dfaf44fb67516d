"""Transitions, which control how long an attach, a detach or a snapshot takes.

A transition ends immediately, after a duration, after a number of reads (describe calls that return
the resource), or when the cloud administrator releases it.

Nothing runs in the background. A transition is stored on its resource as `Pending`, and is
evaluated lazily when the cloud is next accessed.
"""

from __future__ import annotations

from dataclasses import dataclass, replace


@dataclass(frozen=True, slots=True)
class Transition:
    """The condition that ends a transition. With no field set, it ends immediately."""

    after_seconds: float | None = None
    after_reads: int | None = None
    held: bool = False

    def begin(self, now_seconds: float) -> Pending | None:
        """Start the transition. Return its pending state, or None if it ends immediately."""
        if self.held:
            return Pending(held=True)
        if self.after_reads:
            return Pending(reads_left=self.after_reads)
        if self.after_seconds:
            return Pending(due_seconds=now_seconds + self.after_seconds)
        return None


IMMEDIATELY = Transition()


@dataclass(frozen=True, slots=True)
class Transitions:
    attach: Transition = IMMEDIATELY
    detach: Transition = IMMEDIATELY
    snapshot: Transition = IMMEDIATELY


NO_WAITING = Transitions()


@dataclass(frozen=True, slots=True)
class Pending:
    """The remaining wait of a transition in progress.

    `due_seconds` is a time on the runtime's clock. `reads_left` is the number of describe responses
    that will still show the resource in its old state.
    """

    due_seconds: float | None = None
    reads_left: int | None = None
    held: bool = False

    def remaining(self, now_seconds: float) -> Transition:
        """Return a transition whose duration equals the remaining wait.

        The duration is at least a nanosecond, so an unfinished transition never becomes immediate.
        """
        if self.held or self.due_seconds is None:
            return Transition(held=self.held, after_reads=self.reads_left)
        return Transition(after_seconds=max(1e-9, self.due_seconds - now_seconds))

    def postponed(self, seconds: float) -> Pending:
        """Return a copy whose due time is postponed by `seconds`."""
        if self.due_seconds is None:
            return self
        return replace(self, due_seconds=self.due_seconds + seconds)
