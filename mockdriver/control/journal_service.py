"""The control API's Journal service. The RPCs are documented in journal.proto."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from functools import lru_cache, partial
from typing import Annotated, Any

from mockdriver.cloud import CallContext
from mockdriver.control.errors import CallNotFound
from mockdriver.control.messages import DEFAULT_TIMEOUT, message, to_dict
from mockdriver.control.session_scope import Session
from mockdriver.control.truncation import MAX_RESPONSE_BYTES, while_fitting
from mockdriver.control.v1 import journal_pb2 as pb
from mockdriver.journal import Journal
from mockdriver.journal.entry import Entry
from mockdriver.journal.expectations import Verdict, check_count, in_this_order
from mockdriver.journal.filters import CallFilter
from mockdriver.journal.journal import BEFORE_FIRST_CALL
from mockdriver.journal.records import record
from mockdriver.journal.waiting import wait_for_calls, watch_calls
from mockdriver.runtime import Runtime
from mockdriver.validation.errors import InvalidInput
from mockdriver.validation.field_types import INT64_MAX, Count, Integer, Seconds
from mockdriver.validation.models import validate

Mark = Annotated[int, Integer(BEFORE_FIRST_CALL, INT64_MAX)]

DEFAULT_LIMIT = 1_000
"""The number of calls that ListCalls returns if the request sets no limit."""

_EXACT_IN_DOUBLE = 2**53
"""Struct numbers are doubles, so larger integers are sent as strings, as in protobuf JSON."""


class JournalService:
    """The queries and assertions on calls. `verdict_rpcs.py` has the other Journal RPCs."""

    def __init__(self, journal: Journal, runtime: Runtime) -> None:
        self._journal = journal
        self._runtime = runtime
        # Every WatchCalls stream receives the same Entry object when a call starts or ends. The
        # cache converts that object once for all streams.
        self._cached_message = lru_cache(maxsize=100)(partial(call_to_message, runtime=runtime))

    def ListCalls(self, request: pb.ListCallsRequest, caller: CallContext) -> pb.ListCallsResponse:
        call_filter = _parse_filter(request.filter, "filter")
        limit = validate(Count, request.limit, "limit") or DEFAULT_LIMIT
        entries, dropped = self._journal.view(call_filter.after)
        matching = call_filter.select(entries) if call_filter.conditions else entries
        messages = newest_calls(matching, limit, self._runtime)
        return pb.ListCallsResponse(
            calls=messages,
            total=len(matching),
            forgotten=dropped,
            incomplete=self._journal.gap(call_filter.after, call_filter.could_match),
            has_gap=bool(messages)
            and self._journal.has_dropped(messages[0].sequence, call_filter.could_match),
        )

    def GetCall(self, request: pb.GetCallRequest, caller: CallContext) -> pb.Call:
        later = self._journal.entries(after=request.sequence - 1)
        if later and later[0].sequence == request.sequence:
            return call_to_message(later[0].snapshot(ended=later[0].ended), self._runtime)
        calls = self._journal.entries()
        retained = f"{calls[0].sequence} to {calls[-1].sequence}" if calls else "none"
        if calls and self._journal.has_dropped(calls[0].sequence):
            retained = f"some of {retained}"
        raise CallNotFound(
            f"call {request.sequence} is not in the journal; retained calls: {retained}"
        )

    def CountCalls(
        self, request: pb.CountCallsRequest, caller: CallContext
    ) -> pb.CountCallsResponse:
        call_filter = _parse_filter(request.filter, "filter")
        entries = self._journal.entries(call_filter.after)
        return pb.CountCallsResponse(
            count=len(call_filter.select(entries) if call_filter.conditions else entries),
            incomplete=self._journal.gap(call_filter.after, call_filter.could_match),
            last_sequence=self._journal.sequence or BEFORE_FIRST_CALL,
            cleared=bool(self._journal.outside_window(call_filter.after)),
        )

    def ExpectCalls(
        self, request: pb.ExpectCallsRequest, caller: CallContext, session: Session | None = None
    ) -> pb.ExpectCallsResponse:
        verdict = _evaluate(request, self._journal, is_shared=session is not None)
        # `nearest` lists the calls that almost matched, closest first, so the size limit drops the
        # least useful ones.
        return message(
            pb.ExpectCallsResponse,
            verdict,
            nearest=_within_size_limit(verdict.nearest, self._runtime),
            warnings=(),
            unknown_names=(),
            restart_gap="",
        )

    def WaitForCalls(
        self, request: pb.WaitForCallsRequest, caller: CallContext, session: Session | None = None
    ) -> pb.WaitForCallsResponse:
        calls = wait_for_calls(
            self._journal,
            _parse_filter(request.filter, "filter", is_shared=session is not None),
            caller,
            self._runtime,
            count=request.count or 1,
            timeout_seconds=validate(Seconds, request.timeout or DEFAULT_TIMEOUT, "timeout"),
            arrived=request.arrived,
        )
        return pb.WaitForCallsResponse(calls=newest_calls(calls, len(calls), self._runtime))

    def WatchCalls(self, request: pb.WatchCallsRequest, caller: CallContext) -> Iterator[pb.Call]:
        # Validate the filter now, not when the stream is first read.
        call_filter = _parse_filter(request.filter, "filter")
        calls = watch_calls(
            self._journal, call_filter, caller, self._runtime, from_start=request.from_start
        )
        return map(self._cached_message, calls)

    def ClearCalls(
        self, request: pb.ClearCallsRequest, caller: CallContext
    ) -> pb.ClearCallsResponse:
        return pb.ClearCallsResponse(forgotten=self._journal.clear())


def newest_calls(calls: Sequence[Entry], limit: int, runtime: Runtime) -> list[pb.Call]:
    """Return up to `limit` of the newest calls that fit in a response, oldest first."""
    newest_first = reversed(calls[max(0, len(calls) - limit) :])
    snapshots = (call.snapshot(ended=call.ended) for call in newest_first)
    return _within_size_limit(snapshots, runtime)[::-1]


def _within_size_limit(calls: Iterable[Entry], runtime: Runtime) -> list[pb.Call]:
    return while_fitting((call_to_message(call, runtime) for call in calls), MAX_RESPONSE_BYTES)


def call_to_message(call: Entry, runtime: Runtime) -> pb.Call:
    fields = record(call, runtime.epoch_seconds)
    start, request, response = (fields.pop(name) for name in ("start", "request", "response"))
    converted = pb.Call(**fields)
    converted.start.FromDatetime(datetime.fromisoformat(start))
    converted.request.update(_for_struct(request))
    converted.response.update(_for_struct(response))
    return converted


def _parse_filter(
    proto: pb.CallFilter, *location: str | int, is_shared: bool = False
) -> CallFilter:
    """Parse a filter. Validation errors are reported under `location`."""
    try:
        return CallFilter(**to_dict(proto), is_shared=is_shared)
    except InvalidInput as invalid:
        raise invalid.inside(*location) from None


def _evaluate(request: pb.ExpectCallsRequest, journal: Journal, *, is_shared: bool) -> Verdict:
    expectations = to_dict(request, "filter")
    if len(expectations) != 1:
        kinds = ", ".join(name for name in request.DESCRIPTOR.fields_by_name if name != "filter")
        actual = " and ".join(expectations) or "none"
        problem = f"exactly one of {kinds} is required, got {actual}"
        raise InvalidInput(("expectation",), problem)
    call_filter = _parse_filter(request.filter, "filter", is_shared=is_shared)
    if request.in_this_order:
        steps = [
            _parse_filter(step, "in_this_order", index, is_shared=is_shared)
            for index, step in enumerate(request.in_this_order)
        ]
        return in_this_order(journal, call_filter, steps)
    ((kind, number),) = expectations.items()
    if kind == "never":
        return check_count(journal, call_filter, at_most=0)
    validate(Count, number, kind)
    at_least = 0 if kind == "at_most" else number
    return check_count(journal, call_filter, at_least, None if kind == "at_least" else number)


def _for_struct(value: Any) -> Any:
    """Recursively convert integers that a double cannot represent to strings."""
    if isinstance(value, dict):
        return {key: _for_struct(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_for_struct(item) for item in value]
    if isinstance(value, int) and abs(value) > _EXACT_IN_DOUBLE:
        return str(value)
    return value
