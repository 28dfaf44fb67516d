"""Which calls somebody asks about: conditions that a call must meet, all of them."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from heapq import nlargest
from typing import Any

from mockdriver.faults.matching import Condition, parse_conditions, size_problems
from mockdriver.faults.pattern import Pattern
from mockdriver.faults.targets import rpc_matcher
from mockdriver.journal.entry import RUNNING, Entry, decoded
from mockdriver.validation.errors import (
    not_allowed,
    quoted,
    raise_if_any,
    unknown_code,
)
from mockdriver.validation.status_codes import STATUS_CODES, code_name

NO_FIELDS: Mapping[str, str] = {}

NEAREST = 5
"""How many calls are shown to somebody whose expectation is not met."""

_IN_WORDS = 3


class CallFilter:
    """Conditions of calls; what is left empty is none. In texts, `*` and `?` are as in a shell.

    `node_id` is the node that the request names, else the one whose Node service was asked.
    `code` is the name of a status code, RUNNING, or `!` and a name: ended with another code.
    `request` and `response` are texts by path, as faults have them (`faults.field_paths`).
    `message` is somewhere in the message, `note` in one of the notes. `after` is a sequence number:
    it is no condition, it says which calls are looked at.
    Raises InvalidInput for an RPC, service, code, field or value that CSI does not have.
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
    ) -> None:
        service = service.removeprefix("csi.v1.")
        self.code, self.after = code_name(code), after
        of_fields, problems = parse_conditions(rpc, service, request, response)
        problems += size_problems(node_id=node_id, code=code, fault=fault, message=message, note=note)
        if after < 0:
            problems.append((("after",), not_allowed(after, "0 or more")))
        bare_code = self.code.removeprefix("!")
        if Pattern(bare_code).is_exact and bare_code not in ("", *STATUS_CODES, RUNNING):
            problems.append((("code",), unknown_code(bare_code, RUNNING)))
        raise_if_any(problems)
        # Those that take the longest come last.
        texts: list[tuple[str, str, Callable[[Any], Iterable[str | None]]]] = [
            ("rpc", rpc, lambda call: [call.rpc]),
            ("service", service, lambda call: [call.service]),
            ("code", self.code, lambda call: [call.code]),
            ("fault", fault, lambda call: call.faults),
            ("message", message, lambda call: [call.message]),
            ("note", note, lambda call: call.notes),
            ("node_id", node_id, _node_id),
        ]
        self.conditions = [
            Condition(name, text, _like(name, text), found) for name, text, found in texts if text
        ]
        self.conditions += of_fields

    def matches(self, call: Entry) -> bool:
        if call.sequence <= self.after:
            return False
        return all(condition.is_met(call) for condition in self.conditions)

    def matching(self, calls: Iterable[Entry]) -> list[Entry]:
        return [call for call in calls if self.matches(call)]

    def __str__(self) -> str:
        """Return what belongs after the word "calls": ` with code="OK" after call 17`."""
        wanted = ", ".join(f"{item.name}={quoted(item.expected)}" for item in self.conditions)
        with_these = f" with {wanted}" if wanted else ""
        return f"{with_these} after call {self.after}" if self.after else with_these

    def nearest(
        self, calls: Iterable[Entry], without: Iterable[Entry] = ()
    ) -> tuple[tuple[Entry, ...], str]:
        """Return the calls that meet the most conditions, and of those the newest; best first.

        Only calls that the filter looks at, and none of those in `without`. Beside them words: what
        each has instead of what is wanted.
        """
        left_out = {call.sequence for call in without}

        def likeness(call: Entry) -> tuple[int, int]:
            return sum(item.is_met(call) for item in self.conditions), call.sequence

        others = (call for call in calls if call.sequence > self.after)
        found = nlargest(
            NEAREST, (call for call in others if call.sequence not in left_out), key=likeness
        )
        lines = "; ".join(map(self._lacking, found[:_IN_WORDS]))
        return tuple(found), f"nearest: {lines}" if found else "there are no other calls"

    def _lacking(self, call: Entry) -> str:
        lacking = [
            f"its {condition.name} is {_texts(condition.redacted_values(call))}"
            for condition in self.conditions
            # The line has these three anyway.
            if condition.name not in ("rpc", "code", "note") and not condition.is_met(call)
        ]
        line = f"call {call.sequence}, {call.rpc} {call.code}"
        if lacking:
            line += f" ({', '.join(lacking)})"
        return f"{line} [{'; '.join(call.notes)}]" if call.notes else line


def _texts(texts: Iterable[str | None]) -> str:
    there = [quoted(text) for text in texts if text is not None]
    more = len(there) - _IN_WORDS
    shown = ", ".join(there[:_IN_WORDS]) + (f" and {more} more" if more > 0 else "")
    return shown or "not set"


def _like(name: str, text: str) -> Callable[[str | None], bool]:
    if name == "rpc":
        return rpc_matcher(text)
    if name == "code" and text.startswith("!"):
        # A call in flight has no code yet, so it has no other one either.
        other = Pattern(text[1:])
        return lambda code: code != RUNNING and not other.matches(code)
    return Pattern(f"*{text}*" if name in ("message", "note") else text).matches


def _node_id(call: Entry) -> list[str | None]:
    request = decoded(call.request_type, call.request_bytes)
    return [getattr(request, "node_id", "") or call.node_id]
