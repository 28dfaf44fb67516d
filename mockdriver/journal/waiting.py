"""Waiting until calls have come, and watching them come. Nobody polls."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import nullcontext
from itertools import chain

from mockdriver.cloud import CallContext
from mockdriver.journal.entry import RUNNING, Entry
from mockdriver.journal.filters import CallFilter
from mockdriver.journal.journal import Journal
from mockdriver.runtime import Runtime
from mockdriver.validation.errors import InvalidInput, not_allowed, plural


class CallsNotSeen(Exception):
    """The calls that were waited for did not come in time; the text names the nearest ones."""


class TooFarBehind(Exception):
    """Whoever watches is so slow that he has missed calls."""


def wait_for_calls(
    journal: Journal,
    wanted: CallFilter,
    caller: CallContext,
    runtime: Runtime,
    *,
    count: int = 1,
    timeout_seconds: float = 10.0,
    arrived: bool = False,
) -> list[Entry]:
    """Wait until `count` calls match, those of before included; return them, oldest first.

    A call counts when it has ended. With `arrived`, and where the filter's code is RUNNING, it
    counts as soon as it matches, and no longer than it does: 5 calls with the code RUNNING are 5
    at the same time. The timeout is on the runtime's clock. Raises CallsNotSeen when it is over,
    CallerGone when the caller leaves, and InvalidInput for a count that the record cannot hold.
    """
    if not 1 <= count <= journal.capacity:
        allowed = f"1 to {journal.capacity}, the size of the journal"
        raise InvalidInput(("count",), not_allowed(count, allowed))
    at_once = arrived or wanted.code == RUNNING
    until_seconds = runtime.now() + timeout_seconds
    while True:
        found: dict[int, Entry] = {}
        try:
            for call in chain.from_iterable(_follow(journal, caller, runtime, until_seconds)):
                if (call.ended or at_once) and wanted.matches(call):
                    found[call.sequence] = call
                    if len(found) == count:
                        return [found[sequence] for sequence in sorted(found)]
                else:
                    found.pop(call.sequence, None)
        except TooFarBehind:
            continue  # the record has what was missed, or has lost it
        _, words = wanted.nearest(journal.calls(), without=found.values())
        raise CallsNotSeen(
            f"timed out after {timeout_seconds:g} s: "
            f"found {len(found)} of {plural(count, 'call')}{wanted}; "
            f"{words}"
        )


def watch_calls(
    journal: Journal,
    wanted: CallFilter,
    caller: CallContext,
    runtime: Runtime,
    *,
    from_start: bool = False,
) -> Iterator[Entry]:
    """Return an iterator of each call that matches, as it arrives and again as it ends.

    It misses nothing from now on, and ends when the caller leaves. With `from_start` those in the
    record come first, each once. Calls never wait for a reader: one that is more than
    `journal.MAX_BEHIND` messages behind gets TooFarBehind. Raises CallerGone.
    """
    following = _follow(journal, caller, runtime, None, from_start=from_start)
    present = next(following)  # from this moment on nothing is missed
    calls = chain(present, chain.from_iterable(following))
    return (call for call in calls if wanted.matches(call))


def _follow(
    journal: Journal,
    caller: CallContext,
    runtime: Runtime,
    until_seconds: float | None,
    *,
    from_start: bool = True,
) -> Iterator[Iterable[Entry]]:
    """Yield the calls in the record, and then what arrives and ends, until then."""
    with journal.following(caller, from_start=from_start) as (present, take):
        last = journal.sequence
        yield present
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
                # No call of a story waits for one who only watches: that is no wait of theirs.
                with runtime.working() if until_seconds is None else nullcontext():
                    caller.wait(until_seconds)
