"""Filters that select journaled calls."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from heapq import nlargest
from typing import Any

from csi_spec import csi_pb2
from mockdriver.faults.field_paths import parse_condition
from mockdriver.faults.matching import Condition, parse_conditions, size_problems
from mockdriver.faults.pattern import Pattern
from mockdriver.faults.targets import rpc_matcher
from mockdriver.journal.entry import RUNNING, TIMED_OUT, Entry, parse_message
from mockdriver.journal.journal import BEFORE_FIRST_CALL
from mockdriver.journal.older_calls import DroppedKind
from mockdriver.message_text import quoted
from mockdriver.validation.errors import not_allowed, raise_if_any, unknown_code
from mockdriver.validation.id_fields import selects_volume
from mockdriver.validation.keys import keyword
from mockdriver.validation.status_codes import STATUS_CODES, code_name

NO_FIELDS: Mapping[str, str] = {}

MAX_NEAREST = 5
"""The number of closest matches to report when an expectation fails."""

_MAX_DESCRIBED = 3

_STEPS = {"node_id": ("request", "node_id")}
"""The request field that a filter's own field also selects."""


class CallFilter:
    """Selects the calls that meet every non-empty condition. Strings support `*` and `?`.

    `node_id` matches the node in the request, or else the node that served the call. `code` is a
    status code name, RUNNING, or a negation such as `!OK`, which matches only completed calls. A
    call whose client timed out also matches DEADLINE_EXCEEDED (see `Entry.codes`).
    `request` and `response` map field paths to patterns (see `faults.field_paths`). `message` and
    `note` match substrings. Calls with a sequence number up to `after` are ignored entirely.
    `is_shared` means that the journal also has the calls of other tests.

    Raises InvalidInput for an RPC, service, code, field or value that CSI does not define.
    """

    def __init__(
        self,
        *,
        rpc: str = "",
        service: str = "",
        node_id: str = "",
        code: str = "",
        request: Mapping[str, str] = NO_FIELDS,
        response: Mapping[str, str] = NO_FIELDS,
        fault: str = "",
        after: int = 0,
        message: str = "",
        note: str = "",
        is_shared: bool = False,
    ) -> None:
        service = keyword(service.removeprefix("csi.v1."), csi_pb2.DESCRIPTOR.services_by_name)
        self.code, self.after = keyword(code_name(code), (RUNNING, f"!{RUNNING}")), after
        field_conditions, problems = parse_conditions(rpc, service, request, response)
        problems += size_problems(
            node_id=node_id, code=code, fault=fault, message=message, note=note
        )
        if after < BEFORE_FIRST_CALL:
            problems.append((("after",), not_allowed(after, "a sequence number or a mark")))
        bare_code = self.code.removeprefix("!")
        if Pattern(bare_code).is_exact and bare_code not in ("", *STATUS_CODES, RUNNING):
            problems.append((("code",), unknown_code(bare_code, RUNNING)))
        raise_if_any(problems)
        # The most expensive conditions come last.
        patterns: list[tuple[str, str, Callable[[Any], Iterable[Any]]]] = [
            ("rpc", rpc, lambda call: [call.rpc]),
            ("service", service, lambda call: [call.service]),
            ("code", self.code, lambda call: [call.codes]),
            ("fault", fault, lambda call: call.faults),
            ("message", message, lambda call: [call.message]),
            # A bare wildcard asks for any violation, so it does not select warnings.
            ("note", note, _named_notes if note.strip("*") else lambda call: call.notes),
            ("node_id", node_id, _node_id),
        ]
        self.conditions = [
            Condition(name, text, _predicate(name, text), values, _STEPS.get(name, ()))
            for name, text, values in patterns
            if text
        ]
        self.conditions += field_conditions
        self._request, self._response = request, response
        self._is_shared = is_shared

    def matches(self, call: Entry) -> bool:
        if call.sequence <= self.after:
            return False
        return all(condition.is_met(call) for condition in self.conditions)

    def matching(self, calls: Iterable[Entry]) -> list[Entry]:
        return [call for call in calls if self.matches(call)]

    def select(self, entries: list[Entry]) -> list[Entry]:
        """Return snapshots of the live entries that match, and copy none of another RPC."""
        for condition in self.conditions:
            if condition.name == "rpc":
                rpcs = set(filter(condition.matches, {entry.rpc for entry in entries}))
                entries = [entry for entry in entries if entry.rpc in rpcs]
        return self.matching(entry.snapshot(ended=entry.ended) for entry in entries)

    def could_match(self, dropped: DroppedKind) -> bool:
        """Return whether a dropped call could have met the conditions, apart from `after`."""
        known: dict[str, list[Any]] = {"rpc": [dropped.rpc], "service": [dropped.service]}
        if dropped.uneventful:
            known |= {"code": [("OK",)], "message": [""], "fault": [], "note": []}
        relevant = (item for item in self.conditions if item.name in known)
        if not all(any(map(item.matches, known[item.name])) for item in relevant):
            return False
        # A condition on a field matches only the RPCs that have that field.
        sides: list[tuple[Mapping[str, str], Any]] = [
            (self._request, dropped.request_type.DESCRIPTOR),
            (self._response, dropped.response_type.DESCRIPTOR),
        ]
        return all(
            parse_condition(path, expected, {dropped.rpc: schema})[0]
            for fields, schema in sides
            for path, expected in fields.items()
        )

    def selects_timeouts_of(self, rpc: str) -> bool:
        """Return whether the filter selects by status code, and a timeout of `rpc` could match."""
        values: dict[str, Any] = {"rpc": rpc, "code": (TIMED_OUT,)}
        relevant = (item for item in self.conditions if item.name in values)
        return bool(self.code) and all(item.matches(values[item.name]) for item in relevant)

    def __str__(self) -> str:
        """Return text to append to the word "calls", such as ` with code="OK" after call 17`."""
        conditions = ", ".join(f"{item.name}={quoted(item.expected)}" for item in self.conditions)
        suffix = f" with {conditions}" if conditions else ""
        return f"{suffix} after call {self.after}" if self.after > 0 else suffix

    def nearest(
        self, calls: Iterable[Entry], without: Iterable[Entry] = ()
    ) -> tuple[tuple[Entry, ...], str]:
        """Return the closest matches, best first, and a description of how they differ.

        Calls are ranked by the number of conditions they meet, then by recency. Calls in `without`
        and calls up to `after` are excluded. So are those that probably belong to another test.
        """
        excluded = {call.sequence for call in without}
        none_found = "there are no other calls"
        if self._is_shared and (own := self._own_resource()):
            calls = filter(own.is_met, calls)
            none_found += f" of that RPC with that {own.name}"

        def rank(call: Entry) -> tuple[int, int]:
            return sum(item.is_met(call) for item in self.conditions), call.sequence

        candidates = (call for call in calls if call.sequence > self.after)
        closest = nlargest(
            MAX_NEAREST, (call for call in candidates if call.sequence not in excluded), key=rank
        )
        lines = "; ".join(map(self._describe_mismatch, closest[:_MAX_DESCRIBED]))
        return tuple(closest), f"nearest: {lines}" if closest else none_found

    def _own_resource(self) -> Condition | None:
        """Return the condition on the request's volume, or else the one on its node."""
        for item in self.conditions:
            side, _, field = item.name.partition(".")
            if side == "request" and selects_volume(field):
                return item
        return next((item for item in self.conditions if item.name == "node_id"), None)

    def _describe_mismatch(self, call: Entry) -> str:
        unmet = [condition for condition in self.conditions if not condition.is_met(call)]
        if any(condition.name in ("rpc", "service") for condition in unmet):
            # A condition on a field reads only the selected RPCs, so it would report "not set".
            unmet = [item for item in unmet if not item.name.startswith(("request.", "response."))]
        mismatches = [
            f"its {condition.name} is {_format_values(condition.redacted_values(call))}"
            for condition in unmet
            # Skip the RPC, the code and the notes, which the result always shows.
            if condition.name not in ("rpc", "code", "note")
        ]
        line = f"call {call.sequence}, {call.rpc} {call.code}"
        if call.timed_out:
            line += ", client timed out"
        if mismatches:
            line += f" ({', '.join(mismatches)})"
        return f"{line} [{'; '.join(call.notes)}]" if call.notes else line


def _format_values(values: Iterable[str | None]) -> str:
    present = [quoted(text) for text in values if text is not None]
    more = len(present) - _MAX_DESCRIBED
    listing = ", ".join(present[:_MAX_DESCRIBED]) + (f" and {more} more" if more > 0 else "")
    return listing or "not set"


def _predicate(name: str, text: str) -> Callable[[Any], bool]:
    if name == "rpc":
        return rpc_matcher(text)
    if name == "code":
        matches = Pattern(text.removeprefix("!")).matches
        if text.startswith("!"):
            # A call in flight has no status code yet, so a negation does not match it.
            return lambda codes: codes != (RUNNING,) and not any(map(matches, codes))
        return lambda codes: any(map(matches, codes))
    return Pattern(f"*{text}*" if name in ("message", "note") else text).matches


def _named_notes(call: Entry) -> tuple[str, ...]:
    return *call.notes, *call.former_notes


def _node_id(call: Entry) -> list[str | None]:
    request = parse_message(call.request_type, call.request_bytes)
    return [getattr(request, "node_id", "") or call.node_id]
