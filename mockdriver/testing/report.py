"""The sections that a failed test's report shows for a driver: timelines, calls and its log."""

from __future__ import annotations

from mockdriver.client import Call, ControlError
from mockdriver.client.timeline import relevant_timelines
from mockdriver.message_text import truncated
from mockdriver.testing.connected import ConnectedDriver
from mockdriver.testing.driver import Driver

MAX_CALLS = 50
MAX_TIMELINE_EVENTS = 30
MAX_LINE = 500
MAX_LOG_CHARACTERS = 10_000
_DEADLINE_SECONDS = 5.0
"""Keeps a hung driver from blocking the report."""


def sections(driver: Driver, failure: str = "") -> list[tuple[str, str]]:
    """Return each section's title and text.

    `failure` is the test's failure message, which is used to select the relevant timelines.
    """
    timelines = _timelines(driver, failure)
    has_log = not isinstance(driver, ConnectedDriver)
    return [
        *([(f"timelines of {driver!r}", timelines)] if timelines else []),
        (f"calls of {driver!r}", _calls(driver)),
        *([(f"log of {driver!r}", _tail(driver.log))] if has_log else []),
    ]


def _timelines(driver: Driver, failure: str) -> str:
    """Return the timelines, or "" if the driver is unreachable, which `_calls` reports."""
    if not driver.is_running:
        return ""
    try:
        with driver._new_client(_DEADLINE_SECONDS) as control:
            timelines = relevant_timelines(control.diagnostics, failure, limit=MAX_TIMELINE_EVENTS)
    except ControlError:
        return ""
    return "\n".join(map(_truncate, "\n\n".join(map(str, timelines)).splitlines()))


def _calls(driver: Driver) -> str:
    if not driver.is_running:
        return f"unavailable: the driver exited with code {driver.exit_code}"
    # Use a separate client, because the test may have closed `driver.control`.
    try:
        with driver._new_client(_DEADLINE_SECONDS) as control:
            response = control.journal.ListCalls(limit=MAX_CALLS)
    except ControlError as error:
        return f"cannot read the journal: {error}"
    calls = [Call(call) for call in response.calls]
    older = response.total - len(calls)
    lines = [f"(older calls omitted: {older})"] if older > 0 else []
    lines += [_truncate(str(call)) for call in calls]
    return "\n".join(lines) or "none"


def _truncate(line: str) -> str:
    return truncated(line, MAX_LINE, "…({} characters)")


def _tail(log: str) -> str:
    if len(log) <= MAX_LOG_CHARACTERS:
        return log
    return f"…({len(log)} characters)\n{log[-MAX_LOG_CHARACTERS:]}"
