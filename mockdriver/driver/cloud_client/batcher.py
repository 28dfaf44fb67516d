"""Combines concurrent lookups into one cloud call (KEP-6011, Story 3).

There is no timer and no background thread. A lookup that finds the batcher idle is sent at once.
Lookups that arrive during a call, or during backoff, queue up, and the first of them then sends one
call for all. A lookup never joins a call that has already started, so its result reflects every
change that completed before it arrived.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import chain, islice, takewhile
from typing import Generic, TypeVar

from mockdriver.cloud.errors import (
    CallerGone,
    InstanceNotFound,
    InstanceTypeNotFound,
    Throttled,
    TooManyIds,
)
from mockdriver.driver.cloud_client.backoff import RETRY_TIMEOUT_SECONDS, Backoff, gave_up
from mockdriver.driver.in_flight import RpcContext
from mockdriver.journal import CloudCall
from mockdriver.runtime import Runtime

_MAX_RETRY_SPEEDUP = 20

_Result = TypeVar("_Result")


@dataclass(eq=False, slots=True)
class _Lookup(Generic[_Result]):
    id: str
    caller: RpcContext
    outcome: _Result | Exception | None = None
    give_up_at: float | None = None
    """Set when the lookup is first held up by throttling."""
    is_survivor: bool = False
    """Whether this lookup's last batch failed because of another lookup's unknown id."""
    sender: RpcContext | None = None
    """The RPC that sends this lookup's batch."""


_Batch = dict[str, list[_Lookup[_Result]]]


class Batcher(Generic[_Result]):
    """Batches one cloud API. `describe` returns one result for each id, in order."""

    def __init__(
        self,
        runtime: Runtime,
        api: str,
        describe: Callable[[Sequence[str], RpcContext], Sequence[_Result]],
        max_ids: Callable[[], int],
        backoff: Backoff,
    ) -> None:
        self._runtime = runtime
        self._api = api
        self._describe = describe
        self._max_ids = max_ids
        self._backoff = backoff
        self._lock = runtime.lock()
        self._queue: OrderedDict[str, list[_Lookup[_Result]]] = OrderedDict()
        self._calls_in_flight = 0
        self._retry_at = 0.0

    def get(self, id: str, caller: RpcContext) -> _Result:
        """Look up one id. Raises its not-found error, PatienceExhausted or CallerGone."""
        lookup: _Lookup[_Result] = _Lookup(id, caller)
        caller.is_batched = True
        with self._lock:
            self._queue.setdefault(id, []).append(lookup)
            if len(self._queue) == self._max_ids():
                self._wake_first()
        try:
            while lookup.outcome is None:
                self._send_or_wait(lookup)
        except CallerGone as gone:
            with self._lock:
                self._fail(lookup, gone)
                # Wake the sender, which abandons its call if no other lookup is waiting.
                if lookup.sender is not None:
                    lookup.sender.wake()
                self._wake_first()
        if isinstance(lookup.outcome, Exception):
            raise lookup.outcome
        assert lookup.outcome is not None
        return lookup.outcome

    def _send_or_wait(self, lookup: _Lookup[_Result]) -> None:
        lookup.caller.prepare()
        batch, wake_at = None, None
        with self._lock:
            if lookup.outcome is not None:
                return
            if lookup is self._first():
                if self._runtime.now() < self._retry_at:
                    wake_at = self._retry_at
                # A full batch gains nothing by waiting for the calls in flight.
                elif not self._calls_in_flight or len(self._queue) >= self._max_ids():
                    batch = self._take_batch(lookup)
        if batch is None:
            lookup.caller.wait(wake_at)
        else:
            self._send(batch, lookup.caller)

    def _send(self, batch: _Batch[_Result], sender: RpcContext) -> None:
        lookups = [lookup for same_id in batch.values() for lookup in same_id]
        began_at, results, failure = self._runtime.now(), {}, None
        # The sender's deadline must not cancel a call that others depend on.
        if len(lookups) > 1:
            sender.is_awaited = lambda: any(not lookup.caller.gone for lookup in lookups)
        try:
            results = dict(zip(batch, self._describe(list(batch), sender), strict=True))
        except Exception as error:
            failure = error
        sender.is_awaited = None
        error_name = "" if failure is None else type(failure).__name__
        record = CloudCall(self._api, tuple(batch), self._runtime.now() - began_at, error_name)
        with self._lock:
            self._calls_in_flight -= 1
            waiting = [lookup for lookup in lookups if lookup.outcome is None]
            for lookup in waiting:
                shared = record._replace(ids=(lookup.id,), sent_by=sender.entry.sequence)
                lookup.caller.entry.cloud_calls.append(
                    record if lookup.caller is sender else shared
                )
            if failure is None:
                self._backoff.reset()
                for lookup in waiting:
                    lookup.outcome = results[lookup.id]
                    lookup.caller.wake()
            else:
                self._handle_failure(waiting, failure)
            self._wake_first()

    # The methods below run with the lock held.

    def _take_batch(self, first: _Lookup[_Result]) -> _Batch[_Result]:
        ids = list(islice(self._queue, self._max_ids()))
        # Retry the survivors of a failed batch without new lookups. Otherwise a stream of unknown
        # ids could fail every batch.
        if first.is_survivor:
            ids = list(takewhile(lambda key: self._queue[key][0].is_survivor, ids))
        batch = {id: self._queue.pop(id) for id in ids}
        for lookup in chain.from_iterable(batch.values()):
            lookup.sender = first.caller
        self._calls_in_flight += 1
        self._wake_first()
        return batch

    def _handle_failure(self, lookups: list[_Lookup[_Result]], error: Exception) -> None:
        """Return the lookups to the front of the queue, and fail those that cannot succeed."""
        for lookup in reversed(lookups):
            self._queue.setdefault(lookup.id, []).insert(0, lookup)
            self._queue.move_to_end(lookup.id, last=False)
        if isinstance(error, Throttled):
            self._back_off()
        elif unknown := _errors_by_id(error):
            for lookup in lookups:
                lookup.is_survivor = True
                if lookup.id in unknown:
                    self._fail(lookup, unknown[lookup.id])
        elif isinstance(error, TooManyIds) and len({item.id for item in lookups}) > 1:
            pass  # The limit was lowered. The next batch respects it.
        elif not isinstance(error, CallerGone):
            for lookup in lookups:
                self._fail(lookup, error)

    def _back_off(self) -> None:
        """Pause the whole queue. A backlog of several batches retries proportionally sooner."""
        now = self._runtime.now()
        speedup = min(max(1, len(self._queue) // self._max_ids()), _MAX_RETRY_SPEEDUP)
        self._retry_at = now + self._backoff.next_seconds() / speedup
        for lookup in [lookup for same_id in self._queue.values() for lookup in same_id]:
            if lookup.give_up_at is None:
                lookup.give_up_at = now + RETRY_TIMEOUT_SECONDS
            elif lookup.give_up_at < self._retry_at:
                self._fail(lookup, gave_up(self._api))

    def _fail(self, lookup: _Lookup[_Result], error: Exception) -> None:
        lookup.outcome = error
        lookup.caller.wake()
        same_id = self._queue.get(lookup.id, [])
        if lookup in same_id:
            same_id.remove(lookup)
            if not same_id:
                del self._queue[lookup.id]
        # With the queue empty, the next lookup must not inherit the backoff delay.
        if not self._queue:
            self._retry_at = 0.0
            self._backoff.reset()

    def _first(self) -> _Lookup[_Result] | None:
        return next(iter(self._queue.values()))[0] if self._queue else None

    def _wake_first(self) -> None:
        if first := self._first():
            first.caller.wake()


def _errors_by_id(error: Exception) -> dict[str, Exception]:
    """Split a batch's not-found error into one error for each unknown id."""
    if isinstance(error, InstanceNotFound):
        return {id: InstanceNotFound([id]) for id in error.ids}
    if isinstance(error, InstanceTypeNotFound):
        return {error.name: error}
    return {}
