"""Queries and assertions on the journal of CSI calls."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import UTC
from functools import partial
from itertools import takewhile
from typing import Any, TypeAlias, cast, get_args

from google.protobuf.json_format import MessageToDict

from mockdriver.client.control_rpcs import CallConditions, Journal
from mockdriver.client.encoding import (
    Encoders,
    as_strings,
    code,
    duration,
    encoded,
    normalize_struct,
    one_of,
    rpc_name,
    watch_warnings,
)
from mockdriver.client.errors import CallsNotAsExpected as CallsNotAsExpected  # noqa: PLC0414 - its import path in earlier releases
from mockdriver.client.names_of_rpcs import RpcName, RpcPattern
from mockdriver.client.partial_results import (
    CountSinceRestart,
    EvidenceMissing,
    PartialCount,
    PartialList,
)
from mockdriver.client.warning_reporter import WarningReporter, blank_warnings
from mockdriver.control.v1 import journal_pb2
from mockdriver.deprecated import warn

_REPLAY_SECONDS = 120.0
"""The deadline for reading the calls that do not fit in one response."""


class CallFilter(CallConditions, total=False):
    """Selects calls. A call must match every field that is set."""

    rpc: RpcName | RpcPattern


class Call:
    """One CSI call from the journal."""

    def __init__(self, call: journal_pb2.Call) -> None:
        self.original = call
        """The message that the control API returned."""
        self.sequence = call.sequence
        """The position in arrival order, starting at 1."""
        self.start = call.start.ToDatetime(tzinfo=UTC)
        self.duration_seconds = call.duration_seconds
        self.peer = call.peer
        self.service = call.service
        self.rpc = call.rpc
        self.node_id = call.node_id
        """The node that served the call, for Node service RPCs."""
        self.request: dict[str, Any] = normalize_struct(MessageToDict(call.request))
        """The request, with the field names of csi.proto and secrets redacted."""
        self.response: dict[str, Any] = normalize_struct(MessageToDict(call.response))
        self.code = call.code
        """The name of the status code, or "RUNNING" while the call is in flight."""
        self.timed_out = call.timed_out
        """Whether the client saw DEADLINE_EXCEEDED instead of `code`."""
        self.message = call.message
        self.faults = tuple(call.faults)
        """The names of the faults that acted."""
        self.calls_in_flight = call.calls_in_flight
        """How many other calls were in flight when this one arrived."""
        self.cloud_calls = tuple(call.cloud_calls)
        """The cloud API calls that the driver made to serve this call."""
        self.warnings = tuple(call.warnings)
        """Problems that are not spec violations, such as dangerous behavior of the CO."""
        self.notes = tuple(call.notes)
        """Descriptions of the spec violations in this call."""

    @classmethod
    def of(cls, call: journal_pb2.Call) -> Call:
        """Return `Call(call)`. Deprecated."""
        warn("Call.of(message)", "Call(message)")
        return cls(call)

    def __str__(self) -> str:
        location = f" at node {self.node_id}" if self.node_id else ""
        if self.code == "RUNNING":
            result = "in flight"
        elif self.code == "OK":
            result = f"OK {_json(self.response)}" if self.response else "OK"
        else:
            result = f"{self.code} {self.message}"
        if self.timed_out:
            result += "  [client timed out]"
        elapsed = "" if self.code == "RUNNING" else f"  [{self.duration_seconds * 1000:.1f} ms]"
        faults = f"  [faults: {', '.join(self.faults)}]" if self.faults else ""
        notes = "".join(f"  [spec violation: {note}]" for note in self.notes)
        notes += "".join(f"  [warning: {warning}]" for warning in self.warnings)
        line = f"#{self.sequence} {self.rpc}{location} {_json(self.request)} -> {result}{elapsed}"
        return f"{line}{faults}{notes}"

    def __repr__(self) -> str:
        return f"<{self}>"


def _json(value: object) -> str:
    return json.dumps(value, ensure_ascii=False, separators=(",", ":"))


class Calls:
    """The calls that match a filter. Every access queries the server again.

    `bool`, `len`, `in` and iteration work as they do on a list. If the journal has lost calls that
    could change the result, `bool`, `len` and `in` raise EvidenceMissing, and iteration warns.
    """

    def __init__(
        self, journal: Journal, filter: CallFilter, warnings: WarningReporter | None = None
    ) -> None:
        """Create the query. Raises TypeError if the filter has an unknown field."""
        self._journal = journal
        self._conditions = filter
        self._message = filter_message(filter)
        self._is_mark_lost: Callable[[], bool] = lambda: False
        self._warnings = warnings or WarningReporter()
        self._warnings.report(blank_warnings(filter))

    @property
    def _filter(self) -> journal_pb2.CallFilter:
        if self._is_mark_lost():
            self._message.after = 0
        return self._message

    @property
    def count(self) -> int:
        """The number of matching calls, including calls in flight.

        If the journal has dropped calls, the count may be too low, so reading it warns. The checks
        `==`, `<`, `<=` and `not` then raise EvidenceMissing instead of returning True, because the
        real count may be higher. After a restart, only a check that the earlier calls could change
        warns.
        """
        response = self._count()
        if response.restart_gap and not response.incomplete:
            self._check(response, has_match=True)
            count = CountSinceRestart(response.count)
            count.warn = partial(self._warnings.report, [response.restart_gap])
            return count
        self._check(response)
        problem = self._warn_if_incomplete(response.incomplete)
        return PartialCount(response.count, problem) if problem else response.count

    def list(self, limit: int = 0) -> _Calls:
        """Return the newest `limit` calls, or all calls if `limit` is 0, oldest first.

        If the journal has dropped calls, the list may be incomplete, so this method warns.
        Comparing the list with `==` then raises EvidenceMissing instead of returning True. If the
        list is empty, `len` and `bool` raise it too.
        """
        calls, reason = self._fetch(limit)
        problem = self._warn_if_incomplete(reason)
        return PartialList(calls, problem) if problem else calls

    def _count(self) -> journal_pb2.CountCallsResponse:
        return self._journal.CountCalls(filter=self._filter)

    def _check(self, response: Any, *, has_match: bool = False) -> None:
        """Report a response's warnings. Calls that a restart lost cannot disprove a match."""
        harmless = response.restart_gap if has_match else None
        self._warnings.report([text for text in response.warnings if text != harmless])

    def _fetch(
        self, limit: int, is_wanted: Callable[[Call], bool] | None = None
    ) -> tuple[_Calls, str]:
        """Return the newest `limit` calls, and why some of them may be missing, or "".

        Pass `is_wanted` if the caller only needs to know whether one such call exists.
        """
        response = self._journal.ListCalls(filter=self._filter, limit=limit)
        calls = [Call(call) for call in response.calls]
        has_gap = response.has_gap
        if 0 < len(calls) < min(response.total, limit or response.total):
            # A response has a size limit, so the older calls come from a stream.
            first = calls[0].sequence
            with self._stream(from_start=True, timeout_seconds=_REPLAY_SECONDS) as stream:
                calls[:0] = takewhile(lambda call: call.sequence < first, stream)
            calls = calls[-limit:]
            has_gap = bool(response.incomplete) and self._has_dropped_since(calls[0])
        self._check(response, has_match=is_wanted is not None and any(map(is_wanted, calls)))
        return calls, "" if 0 < limit == len(calls) and not has_gap else response.incomplete

    def _has_dropped_since(self, call: Call) -> bool:
        """Return whether the journal has dropped a later call that could match."""
        later = filter_message({**self._conditions, "after": call.sequence})
        return bool(self._journal.CountCalls(filter=later).incomplete)

    def _warn_if_incomplete(self, reason: str) -> str:
        """Warn that calls may be missing, unless the server's `reason` is empty.

        Return the message for the EvidenceMissing that comparisons on the result must raise, or ""
        if those comparisons are still valid.
        """
        if not reason:
            return ""
        self._warnings.report([self._problem(reason)])
        # Comparisons remain valid for a query that has no filter or selects calls in flight. Such a
        # query is about the journal's current contents, so dropped calls do not matter.
        if self._message.code == "RUNNING" or not self._message.ListFields():
            return ""
        return self._problem(reason)

    def _problem(self, reason: str) -> str:
        return f"{self!r} may be incomplete: {reason}"

    def __iter__(self) -> Iterator[Call]:
        return iter(self.list())

    def __bool__(self) -> bool:
        response = self._count()
        self._check(response, has_match=response.count > 0)
        if response.incomplete and not response.count:
            raise EvidenceMissing(self._problem(response.incomplete))
        return response.count > 0

    def __len__(self) -> int:
        response = self._count()
        self._check(response)
        if response.incomplete:
            raise EvidenceMissing(self._problem(response.incomplete))
        return response.count

    def __contains__(self, item: Call | RpcName) -> bool:
        """Return whether a call, or any call of an RPC, matches the filter."""
        if not isinstance(item, Call):
            one_of("RPC", str(item), get_args(RpcName))

        def is_wanted(call: Call) -> bool:
            return call.sequence == item.sequence if isinstance(item, Call) else call.rpc == item

        calls, reason = self._fetch(0, is_wanted)
        found = any(map(is_wanted, calls))
        if reason and not found:
            raise EvidenceMissing(self._problem(reason))
        return found

    def __eq__(self, other: object) -> bool:
        """Reject comparisons such as `calls != []`, which would always be true."""
        if isinstance(other, int | list | tuple):
            raise TypeError(f"cannot compare {self!r} with {other!r}; use .count or .list()")
        return NotImplemented

    __hash__ = object.__hash__

    def last(self) -> Call:
        """Return the newest call. Raises LookupError if there is none, or if it may be lost."""
        calls, reason = self._fetch(1)
        if calls and not reason:
            return calls[0]
        self._warn_if_incomplete(reason)
        if calls:
            raise LookupError(f"the newest match for {self!r} may be missing ({reason})")
        suffix = f" ({reason})" if reason else ""
        raise LookupError(f"the journal has no match for {self!r}{suffix}")

    def wait(
        self, count: int = 1, *, timeout_seconds: float = 10.0, arrived: bool = False
    ) -> _Calls:
        """Wait until `count` calls have finished, and return them.

        With `arrived`, calls in flight count too. On timeout, raises ControlError with
        DEADLINE_EXCEEDED and lists the closest calls.
        """
        response = self._journal.WaitForCalls(
            filter=self._filter, count=count, timeout=duration(timeout_seconds), arrived=arrived
        )
        return [Call(call) for call in self._warnings.check(response).calls]

    def expect(
        self,
        *,
        exactly: int | None = None,
        at_least: int | None = None,
        at_most: int | None = None,
        never: bool = False,
        in_this_order: Sequence[CallFilter | RpcName | RpcPattern] = (),
    ) -> None:
        """Assert the number or order of calls. Raises CallsNotAsExpected, an AssertionError.

        Pass exactly one argument. Each item of `in_this_order` is a filter or an RPC name, and
        other calls may occur between the items.
        """
        self._warnings.report(expectation_warnings(at_least, in_this_order))
        response = self._journal.ExpectCalls(
            filter=self._filter,
            exactly=exactly,
            at_least=at_least,
            at_most=at_most,
            never=never,
            in_this_order=order_messages(in_this_order),
        )
        if not self._warnings.check(response).met:
            nearest = [f"  {Call(call)}" for call in response.nearest]
            raise CallsNotAsExpected("\n".join([response.problem, *nearest]))

    @contextmanager
    def watch(
        self, *, from_start: bool = False, timeout_seconds: float | None = None
    ) -> Iterator[Iterator[Call]]:
        """Stream calls in a `with` block. A call appears when it arrives and when it finishes.

        `from_start` replays the journal first. By default, the stream has no timeout.
        """
        self._warnings.report(watch_warnings(self._count()))
        with self._stream(from_start, timeout_seconds) as calls:
            yield calls

    @contextmanager
    def _stream(self, from_start: bool, timeout_seconds: float | None) -> Iterator[Iterator[Call]]:
        watch = self._journal.WatchCalls.within(timeout_seconds)
        with watch(filter=self._filter, from_start=from_start) as stream:
            yield map(Call, stream)

    def __repr__(self) -> str:
        filters = [f"{key}={value!r}" for key, value in self._conditions.items() if key != "rpc"]
        suffix = f" with {', '.join(filters)}" if filters else ""
        return f"<calls of {self._conditions.get('rpc', '*')}{suffix}>"


# Inside `Calls`, the method `list` shadows the built-in type.
_Calls: TypeAlias = list[Call]


def expectation_warnings(
    at_least: int | None, steps: Sequence[CallFilter | RpcName | RpcPattern]
) -> list[str]:
    """Return warnings about conditions that check nothing, such as `at_least=0`.

    `steps` are the items of `in_this_order`. A blank step matches every call.
    """
    warnings = ["at_least=0 is always true"] if at_least == 0 else []
    for number, step in enumerate(steps, start=1):
        fields: Mapping[str, object] = {"rpc": step} if isinstance(step, str) else step
        fields = fields or {"rpc": ""}
        warnings += [f"step {number}: {warning}" for warning in blank_warnings(fields)]
    return warnings


def order_messages(
    steps: Sequence[CallFilter | RpcName | RpcPattern],
) -> list[journal_pb2.CallFilter]:
    filters = [{"rpc": step} if isinstance(step, str) else step for step in steps]
    return [filter_message(cast(CallFilter, item)) for item in filters]


def filter_message(filter: CallFilter) -> journal_pb2.CallFilter:
    encoders: Encoders = {
        "rpc": rpc_name,
        "code": code,
        "request": as_strings,
        "response": as_strings,
    }
    known = CallFilter.__annotations__
    message = encoded(journal_pb2.CallFilter(), "filter", filter, known, encoders)
    message.rpc = message.rpc if message.rpc != "*" else ""
    return message
