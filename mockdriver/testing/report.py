"""The sections that a failed test's report shows for a driver: timelines, calls and its log."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator

from mockdriver.client import Call, ControlClient, ControlError, Timeline
from mockdriver.client.timeline import INDENT, choose, chosen_timelines, event_lines
from mockdriver.control.v1 import diagnostics_pb2, journal_pb2
from mockdriver.message_text import printable, truncated
from mockdriver.testing.connected import ConnectedDriver
from mockdriver.testing.driver import Driver

MAX_CALLS = 50
MAX_OTHER_CALLS = 10
MAX_TIMELINE_EVENTS = 30
MAX_LINE = 500
MAX_LOG_CHARACTERS = 10_000
_DEADLINE_SECONDS = 5.0
"""Keeps a hung driver from blocking the report."""

_UNCERTAIN = ", possibly from other tests,"
_LOGGED_CALL = re.compile(r'\S+ \w+ [A-Z_]+ [\d.]+ms |{"time":"[^"]*","call":|gRPCCall: ')


def sections(driver: Driver, failure: str = "", fixtures: str = "") -> list[tuple[str, str]]:
    """Return the title and text of each section that is not empty.

    `failure` is the test's failure message, which is used to select the relevant timelines. On a
    shared server, so is `fixtures`, a description of the test's arguments.
    """
    if isinstance(driver, ConnectedDriver):
        failure += f"\n{fixtures}"
    report = _Report()
    if driver.is_running:
        # Use a separate client, because the test may have closed `driver.control`.
        try:
            with driver._new_client(_DEADLINE_SECONDS) as control:
                report.read(control, failure, is_shared=isinstance(driver, ConnectedDriver))
        except ControlError as error:
            report.texts["calls"] = f"cannot read the journal: {error}"
    else:
        report.texts["calls"] = f"unavailable: the driver exited with code {driver.exit_code}"
    if not isinstance(driver, ConnectedDriver):
        report.texts["log"] = _tail(_without_last_calls(driver.log, report.ended_calls))
    return [(f"{name} of {driver!r}", text) for name, text in report.texts.items() if text]


class _Report:
    """Formats timelines and calls, and shows each event only once."""

    def __init__(self) -> None:
        self.texts: dict[str, str] = {}
        self.ended_calls = 0
        self._shown: set[object] = set()
        self._last_fields: dict[tuple[str, ...], str] = {}

    def read(self, control: ControlClient, failure: str, *, is_shared: bool) -> None:
        chosen = choose(control.diagnostics, failure)
        timelines = chosen_timelines(control.diagnostics, chosen, limit=MAX_TIMELINE_EVENTS)
        label = _UNCERTAIN if is_shared and not chosen.HasField("own_calls") else ""
        self.texts[f"timelines{label}"] = "\n\n".join(filter(None, map(self._timeline, timelines)))
        if chosen.HasField("own_calls"):
            self.texts["calls"] = self._calls(chosen.own_calls)
            if any(call.code != "OK" for call in chosen.own_calls.calls):
                return
            # The cause may be a volume that the test has never named.
            errors = journal_pb2.CallFilter(code="!OK")
            failed = control.journal.ListCalls(filter=errors, limit=MAX_OTHER_CALLS)
            self.texts[f"failed calls{_UNCERTAIN}"] = self._calls(failed)
        else:
            listed = control.journal.ListCalls(limit=MAX_CALLS)
            self.texts[f"calls{label}"] = self._calls(listed)
            self.ended_calls = listed.total - sum(call.code == "RUNNING" for call in listed.calls)

    def _timeline(self, timeline: Timeline) -> str:
        repeated = sum(_key(event) in self._shown for event in timeline.events)
        if repeated == len(timeline.events) and (repeated or not timeline.original.incomplete):
            return ""
        lines = list(timeline._lines(self._event_lines))
        if repeated:
            lines.append(f"(events shown above: {repeated})")
        self._shown.update(map(_key, timeline.events))
        return _join(lines)

    def _event_lines(self, event: diagnostics_pb2.TimelineEvent) -> Iterator[str]:
        """Add the fields that the event's summary lacks, unless a retry only repeats them."""
        if _key(event) in self._shown:
            return
        yield from event_lines(event)
        call = Call(event.call)
        for side, fields in (("request", call.request), ("response", call.response)):
            rest = {name: fields[name] for name in fields if name not in ("volume_id", "node_id")}
            text = json.dumps(rest, ensure_ascii=False, separators=(",", ":"), sort_keys=True)
            key = event.rpc, event.volume_id, event.node_id, side
            if rest and self._last_fields.get(key) != text:
                self._last_fields[key] = text
                yield f"{INDENT}{side}: {text}"

    def _calls(self, listed: journal_pb2.ListCallsResponse) -> str:
        lines = [str(Call(call)) for call in listed.calls if call.sequence not in self._shown]
        self._shown.update(call.sequence for call in listed.calls)
        if lines and (older := listed.total - len(listed.calls)):
            lines.insert(0, f"(older calls omitted: {older})")
        return _join(lines)


def _key(event: diagnostics_pb2.TimelineEvent) -> object:
    return event.call.sequence or (event.time.ToNanoseconds(), event.rpc, event.summary)


def _join(lines: Iterable[str]) -> str:
    return "\n".join(truncated(printable(line), MAX_LINE, "…({} characters)") for line in lines)


def _without_last_calls(log: str, count: int) -> str:
    """Drop the lines of the journal's calls. Those from before a restart or a reset stay."""
    kept = []
    for line in reversed(log.splitlines()):
        if count and _LOGGED_CALL.match(line):
            count -= 1
        else:
            kept.append(line)
    return "\n".join(reversed(kept))


def _tail(log: str) -> str:
    if len(log) <= MAX_LOG_CHARACTERS:
        return log
    return f"…({len(log)} characters)\n{log[-MAX_LOG_CHARACTERS:]}"
