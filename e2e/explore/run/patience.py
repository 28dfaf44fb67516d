"""Wait for a step of a run, and tell a step that is stuck from one that is slow."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Hashable, Iterable, Sequence
from pathlib import Path
from typing import TypeVar

from cluster.waiting import WaitTimeout
from mockdriver.client import Call

PATIENCE_VARIABLE = "MOCKDRIVER_E2E_PATIENCE_SECONDS"
PATIENCE_SECONDS = 15
"""How long a step may make no progress on an idle machine."""

_MAX_INJECTED_ERRORS = 5
"""A fault that fails this many calls does not end by itself, so waiting longer is pointless."""

_QUIET_SECONDS = 2.0
"""How long a step is quiet before its objects are listed, which takes several requests."""

_FIRST_POLL_SECONDS = 0.1
_MAX_POLL_SECONDS = 1.0
_MAX_PAUSE_SECONDS = 1.5
"""A busy machine is polled less often, but at least this often."""
_MAX_COUNTED_SECONDS = 3.0
"""The most that one poll counts as waiting. A longer one was blocked, by an action for example."""

_NORMAL_THREADS_PER_CPU = 3
"""The patience allows for this many runnable threads. More of them extend it."""
_MAX_SLOWDOWN = 8

_Result = TypeVar("_Result")


class Patience:
    """Waits for as long as a run makes progress.

    `calls` returns the run's CSI calls so far, and `states` the state of each of its API objects.
    Progress is a call in flight, a call that succeeds for the first time, or a state that is new.
    Retries that fail and repeated calls are no progress, so every wait ends.
    """

    def __init__(
        self, calls: Callable[[], Sequence[Call]], states: Callable[[], Iterable[Hashable]] = tuple
    ) -> None:
        self._calls = calls
        self._states = states
        self._seconds = float(os.environ.get(PATIENCE_VARIABLE) or PATIENCE_SECONDS)

    def wait_until(
        self,
        condition: Callable[[], _Result | None],
        description: str,
        milestones: Callable[[], Iterable[Hashable]] = tuple,
        backoff_seconds: float = 0,
    ) -> _Result:
        """Return the first truthy result of `condition`. Raises WaitTimeout if the step is stuck.

        A value that `milestones` yields for the first time is also progress. `backoff_seconds`
        extends the wait, for a step that a correct component may pause.
        """
        seconds = self._seconds + backoff_seconds
        reached: set[Hashable] = set()
        earlier_errors = _injected_errors(self._calls())
        waited, interval, now = 0.0, _FIRST_POLL_SECONDS, time.monotonic()
        while not (result := condition()):
            calls = self._calls()
            current = {*milestones(), *(_subject(call) for call in calls if call.code == "OK")}
            if waited >= _QUIET_SECONDS:
                current.update(self._states())
            if not current <= reached or any(call.code == "RUNNING" for call in calls):
                waited = 0.0
            reached |= current
            if _injected_errors(calls) - earlier_errors >= _MAX_INJECTED_ERRORS:
                raise WaitTimeout(f"the fault keeps failing calls while waiting for: {description}")
            if waited >= seconds:
                raise WaitTimeout(f"no progress in {seconds:g} s waiting for: {description}")
            factor = slowdown()
            time.sleep(min(interval * factor, _MAX_PAUSE_SECONDS))
            previous, now = now, time.monotonic()
            waited += min(now - previous, _MAX_COUNTED_SECONDS) / factor
            interval = min(1.2 * interval, _MAX_POLL_SECONDS)
        return result


def slowdown() -> float:
    """Return the factor by which the machine's current load extends a wait."""
    runnable = int(Path("/proc/loadavg").read_text(encoding="ascii").split()[3].partition("/")[0])
    normal = _NORMAL_THREADS_PER_CPU * (os.cpu_count() or 1)
    return min(max(1.0, runnable / normal), _MAX_SLOWDOWN)


def _subject(call: Call) -> Hashable:
    fields = ("name", "volume_id", "snapshot_id", "group_snapshot_id", "node_id", "target_path")
    return (call.rpc, call.node_id, *(call.request.get(field) for field in fields))


def _injected_errors(calls: Sequence[Call]) -> int:
    """Count the calls that a fault has failed. A delayed call that fails by itself is not one."""
    return sum(
        any({"code", "no_answer"} & set(fault.actions) for fault in call.original.applied_faults)
        for call in calls
        if call.code not in ("OK", "RUNNING")
    )
