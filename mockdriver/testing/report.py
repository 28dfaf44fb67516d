"""The sections that a failed test's report shows for a driver: its CSI calls and its log."""

from __future__ import annotations

from mockdriver.client import Call, ControlClient, ControlError
from mockdriver.testing.driver import Driver

MAX_CALLS = 50
MAX_LINE = 500
MAX_LOG_CHARACTERS = 10_000
_DEADLINE_SECONDS = 5.0
"""Keeps a hung driver from blocking the report."""


def sections(driver: Driver) -> list[tuple[str, str]]:
    return [
        (f"calls of {driver!r}", _calls(driver)),
        (f"log of {driver!r}", _tail(driver.log)),
    ]


def _calls(driver: Driver) -> str:
    if not driver.is_running:
        return f"unavailable: the driver exited with code {driver.exit_code}"
    # Use a separate client, because the test may have closed `driver.control`.
    try:
        with ControlClient(driver.control_endpoint, deadline_seconds=_DEADLINE_SECONDS) as control:
            response = control.journal.ListCalls(limit=MAX_CALLS)
    except ControlError as error:
        return f"cannot read the journal: {error}"
    calls = [Call(call) for call in response.calls]
    older = response.total - len(calls)
    lines = [f"(older calls omitted: {older})"] if older > 0 else []
    lines += [_truncate(str(call)) for call in calls]
    return "\n".join(lines) or "none"


def _truncate(line: str) -> str:
    return line if len(line) <= MAX_LINE else f"{line[:MAX_LINE]}…({len(line)} characters)"


def _tail(log: str) -> str:
    if len(log) <= MAX_LOG_CHARACTERS:
        return log
    return f"…({len(log)} characters)\n{log[-MAX_LOG_CHARACTERS:]}"
