"""The journal over the control API: the service Journal of journal.proto."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from typing import Any

from mockdriver.cloud import CallContext
from mockdriver.control.errors import CallNotFound
from mockdriver.control.messages import DEFAULT_TIMEOUT, MAX_ANSWER_BYTES, message, to_dict
from mockdriver.control.v1 import journal_pb2 as pb
from mockdriver.journal import Journal
from mockdriver.journal.entry import Entry
from mockdriver.journal.expectations import Verdict, check_count, in_this_order
from mockdriver.journal.filters import CallFilter
from mockdriver.journal.records import record
from mockdriver.journal.violations import Rule
from mockdriver.journal.waiting import wait_for_calls, watch_calls
from mockdriver.runtime import Runtime
from mockdriver.validation.errors import InvalidInput, unknown_name_error
from mockdriver.validation.field_types import Count, Seconds
from mockdriver.validation.models import validate

DEFAULT_LIMIT = 1_000
"""How many calls are listed where the request does not say."""

_EXACT_IN_DOUBLE = 2**53
"""Numbers in a Struct are doubles; a larger integer goes as text, as in the JSON of protobuf."""


class JournalService:
    def __init__(self, journal: Journal, runtime: Runtime) -> None:
        self._journal = journal
        self._runtime = runtime
        # All who watch are told of a call by one object, and its message is made once for them.
        self._told = lru_cache(maxsize=100)(self._call)

    def ListCalls(self, request: pb.ListCallsRequest, caller: CallContext) -> pb.ListCallsResponse:
        wanted = _filter(request.filter, "filter")
        limit = validate(Count, request.limit, "limit") or DEFAULT_LIMIT
        calls, lost = self._journal.view()
        matching = wanted.matching(calls)
        shown = self._newest(matching, limit)
        return pb.ListCallsResponse(calls=shown, total=len(matching), forgotten=lost)

    def GetCall(self, request: pb.GetCallRequest, caller: CallContext) -> pb.Call:
        calls = self._journal.calls()
        for call in calls:
            if call.sequence == request.sequence:
                return self._call(call)
        known = f"{calls[0].sequence} to {calls[-1].sequence}" if calls else "none"
        raise CallNotFound(
            f"call {request.sequence} is not in the journal; retained calls: {known}"
        )

    def CountCalls(
        self, request: pb.CountCallsRequest, caller: CallContext
    ) -> pb.CountCallsResponse:
        matching = _filter(request.filter, "filter").matching(self._journal.calls())
        return pb.CountCallsResponse(count=len(matching))

    def ExpectCalls(
        self, request: pb.ExpectCallsRequest, caller: CallContext
    ) -> pb.ExpectCallsResponse:
        verdict = _judged(request, self._journal)
        # Best first, so that a cut takes the least near ones.
        return message(pb.ExpectCallsResponse, verdict, nearest=self._fitting(verdict.nearest))

    def VerifyRules(
        self, request: pb.VerifyRulesRequest, caller: CallContext
    ) -> pb.VerifyRulesResponse:
        rules = [rule.value for rule in Rule]
        for index, name in enumerate(request.ignore):
            if name not in rules:
                raise InvalidInput(("ignore", index), unknown_name_error("rule", name, rules))
        violations, calls = self._journal.violations()
        lines = [str(item) for item in violations if item.rule not in request.ignore]
        return pb.VerifyRulesResponse(
            met=not lines,
            count=calls,
            problem="\n".join(lines),
            violations={item.rule.value: item.times for item in violations},
        )

    def WaitForCalls(
        self, request: pb.WaitForCallsRequest, caller: CallContext
    ) -> pb.WaitForCallsResponse:
        calls = wait_for_calls(
            self._journal,
            _filter(request.filter, "filter"),
            caller,
            self._runtime,
            count=request.count or 1,
            timeout_seconds=validate(Seconds, request.timeout or DEFAULT_TIMEOUT, "timeout"),
            arrived=request.arrived,
        )
        return pb.WaitForCallsResponse(calls=self._newest(calls, len(calls)))

    def WatchCalls(self, request: pb.WatchCallsRequest, caller: CallContext) -> Iterator[pb.Call]:
        # Checked here, not at the first step of the stream.
        wanted = _filter(request.filter, "filter")
        calls = watch_calls(
            self._journal, wanted, caller, self._runtime, from_start=request.from_start
        )
        return map(self._told, calls)

    def ClearCalls(
        self, request: pb.ClearCallsRequest, caller: CallContext
    ) -> pb.ClearCallsResponse:
        return pb.ClearCallsResponse(forgotten=self._journal.clear())

    def _newest(self, calls: Sequence[Entry], limit: int) -> list[pb.Call]:
        """Return the newest calls, at most `limit` and at most so many as fit, oldest first."""
        newest_first = reversed(calls[max(0, len(calls) - limit) :])
        return self._fitting(newest_first)[::-1]

    def _fitting(self, calls: Iterable[Entry]) -> list[pb.Call]:
        """Return the first calls whose messages fit into an answer, one at the least."""
        fitting: list[pb.Call] = []
        room = MAX_ANSWER_BYTES
        for call in calls:
            shown = self._call(call)
            room -= shown.ByteSize()
            if room < 0 and fitting:
                break
            fitting.append(shown)
        return fitting

    def _call(self, call: Entry) -> pb.Call:
        fields = record(call, self._runtime.epoch_seconds)
        start, request, response = (fields.pop(name) for name in ("start", "request", "response"))
        shown = pb.Call(**fields)
        shown.start.FromJsonString(start)
        shown.request.update(_for_struct(request))
        shown.response.update(_for_struct(response))
        return shown


def _filter(wanted: pb.CallFilter, *place: str | int) -> CallFilter:
    """Return a filter; mistakes in it are told with its place."""
    try:
        return CallFilter(**to_dict(wanted))
    except InvalidInput as invalid:
        raise invalid.inside(*place) from None


def _judged(request: pb.ExpectCallsRequest, journal: Journal) -> Verdict:
    given = to_dict(request, "filter")
    if len(given) != 1:
        kinds = ", ".join(name for name in request.DESCRIPTOR.fields_by_name if name != "filter")
        found = " and ".join(given) or "none"
        words = f"exactly one of {kinds} is required, got {found}"
        raise InvalidInput(("expectation",), words)
    wanted = _filter(request.filter, "filter")
    if request.in_this_order:
        places = [
            _filter(place, "in_this_order", at) for at, place in enumerate(request.in_this_order)
        ]
        return in_this_order(journal, wanted, places)
    ((kind, number),) = given.items()
    if kind == "never":
        return check_count(journal, wanted, at_most=0)
    validate(Count, number, kind)
    at_least = 0 if kind == "at_most" else number
    return check_count(journal, wanted, at_least, None if kind == "at_least" else number)


def _for_struct(value: Any) -> Any:
    """Return plain data with integers that a double cannot hold as text."""
    if isinstance(value, dict):
        return {key: _for_struct(item) for key, item in value.items()}
    if isinstance(value, list):
        return [_for_struct(item) for item in value]
    if isinstance(value, int) and abs(value) > _EXACT_IN_DOUBLE:
        return str(value)
    return value
