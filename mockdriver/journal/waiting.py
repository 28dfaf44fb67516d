"""Waits for and streams matching calls, using journal subscriptions instead of polling."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import nullcontext
from itertools import chain

from mockdriver.cloud import CallContext
from mockdriver.journal.entry import RUNNING, Entry
from mockdriver.journal.expectations import gap_hint
from mockdriver.journal.filters import CallFilter
from mockdriver.journal.journal import Journal
from mockdriver.message_text import plural
from mockdriver.runtime import Runtime
from mockdriver.validation.errors import InvalidInput, not_allowed


class CallsNotSeen(Exception):
    """The expected calls did not arrive in time. The message lists the closest matches."""


class TooFarBehind(Exception):
    """A subscriber read too slowly and missed events."""


def wait_for_calls(
    journal: Journal,
    call_filter: CallFilter,
    caller: CallContext,
    runtime: Runtime,
    *,
    count: int = 1,
    timeout_seconds: float = 10.0,
    arrived: bool = False,
) -> list[Entry]:
    """Wait until `count` calls match, including earlier calls, and return them oldest first.

    By default, only completed calls count. If `arrived` is true or the filter's code is RUNNING,
    calls in flight count too, but stop counting if they no longer match when they end. Waiting for
    5 RUNNING calls therefore means 5 concurrent calls.

    The timeout uses the runtime's clock. Raises CallsNotSeen on timeout, CallerGone on
    cancellation, and InvalidInput if `count` exceeds the journal's capacity.
    """
    if not 1 <= count <= journal.capacity:
        allowed = f"1 to {journal.capacity}, the size of the journal"
        raise InvalidInput(("count",), not_allowed(count, allowed))
    include_running = arrived or call_filter.code == RUNNING
    until_seconds = runtime.now() + timeout_seconds
    while True:
        matches: dict[int, Entry] = {}
        try:
            batches = _follow(journal, caller, runtime, until_seconds, after=call_filter.after)
            for call in chain.from_iterable(batches):
                if (call.ended or include_running) and call_filter.matches(call):
                    matches[call.sequence] = call
                    if len(matches) == count:
                        return [matches[sequence] for sequence in sorted(matches)]
                else:
                    matches.pop(call.sequence, None)
        except TooFarBehind:
            continue  # start over from the calls that the journal still has
        _, description = call_filter.nearest(
            journal.calls(call_filter.after), without=matches.values()
        )
        gap = journal.gap(call_filter.after, call_filter.could_match)
        raise CallsNotSeen(
            f"timed out after {timeout_seconds:g} s: "
            f"found {len(matches)} of {plural(count, 'call')}{call_filter}{gap_hint(gap)}; "
            f"{description}"
        )


def watch_calls(
    journal: Journal,
    call_filter: CallFilter,
    caller: CallContext,
    runtime: Runtime,
    *,
    from_start: bool = False,
) -> Iterator[Entry]:
    """Stream each matching call twice: when it arrives and when it ends.

    The subscription starts before this function returns. With `from_start`, the existing calls come
    first, once each. RPCs never block on a slow reader. Instead, the iterator raises TooFarBehind
    once it lags by more than `journal.MAX_BUFFERED_EVENTS` events. It raises CallerGone on
    cancellation.
    """
    batches = _follow(
        journal, caller, runtime, None, after=call_filter.after, from_start=from_start
    )
    existing = next(batches)  # subscribes now, so that no later event is missed
    calls = chain(existing, chain.from_iterable(batches))
    return (call for call in calls if call_filter.matches(call))


def _follow(
    journal: Journal,
    caller: CallContext,
    runtime: Runtime,
    until_seconds: float | None,
    *,
    after: int,
    from_start: bool = True,
) -> Iterator[Iterable[Entry]]:
    """Yield the existing calls, then batches of new events until `until_seconds`."""
    with journal.subscribe(caller, from_start=from_start, after=after) as (existing, take):
        last = journal.sequence
        yield existing
        while True:
            caller.prepare()
            calls, missed = take()
            if missed:
                raise TooFarBehind(
                    f"this reader is too slow and has missed {missed} messages; resume with "
                    f"after={last}"
                )
            yield calls
            last = calls[-1].sequence if calls else last
            if not calls and until_seconds is not None and runtime.now() >= until_seconds:
                return
            if not calls:
                # A virtual clock advances when as many threads wait as are marked as working. A
                # WatchCalls stream belongs to no story step, so nothing has marked it. Mark it
                # here, or its wait would advance the clock while a step is still running.
                with runtime.working() if until_seconds is None else nullcontext():
                    caller.wait(until_seconds)
