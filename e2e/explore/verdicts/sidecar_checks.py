"""Check the sidecars themselves: they must not modify their caches, and must not spin."""

from __future__ import annotations

import json
import re
import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import psutil

from e2e.explore.run import components
from mockdriver.client import Call

DETECTOR_VARIABLE = "KUBE_CACHE_MUTATION_DETECTOR"
"""Makes client-go panic if a sidecar modifies an object in an informer's cache."""

DETECTOR_SECONDS = 1.1
"""How long the detector needs to notice a modification. It compares the objects every second."""

_MAX_LOG_REPEATS = 1000
_MAX_REQUEST_REPEATS = 100
_MAX_CALL_REPEATS = 30
_LIMIT_SECONDS = 20
"""The limits apply to a run of up to this length. They grow in proportion for a longer one."""

_MAX_CPU_SECONDS = 3
"""How much CPU time a sidecar may use without a pause, after a run's work is done."""
_POLL_SECONDS = 0.05
_MAX_POLLS = 1200


def mutated_caches(logs: Mapping[Path, bytes]) -> dict[str, str]:
    """Return the type of the cached object that each sidecar has modified, if any."""
    return {
        path.stem: match[1].decode()
        for path, log in logs.items()
        if (match := re.search(rb"panic: cache .*?(\w+) modified", log))
    }


def repetitions(
    logs: Mapping[str, bytes], requests: Mapping[str, int], calls: Sequence[Call], seconds: float
) -> Iterator[tuple[str, str]]:
    """Yield each sidecar that repeats something too often to be backing off, and what it repeats.

    `logs` has the sidecars' logs by name, and `requests` the API proxy's counts.
    """
    scale = max(1.0, seconds / _LIMIT_SECONDS)
    for name, log in logs.items():
        for statement, count in Counter(re.findall(rb" (\S+\.go:\d+)\] ", log)).most_common(1):
            if count > _MAX_LOG_REPEATS * scale:
                yield name, f"{statement.decode()} logged {count} times"
    for key, count in requests.items():
        name, _, request = key.partition(" ")
        if name in logs and count > _MAX_REQUEST_REPEATS * scale:
            yield name, f"it sent {request} {count} times"
    same_calls = Counter((call.rpc, json.dumps(call.request, sort_keys=True)) for call in calls)
    for (rpc, _), count in same_calls.items():
        callers = [name for name in components.callers(rpc) if name in logs]
        if callers and count > _MAX_CALL_REPEATS * scale:
            yield callers[0], f"it sent the same {rpc} request {count} times"


def never_pauses(process: psutil.Process) -> bool:
    """Return whether a process keeps computing, which reveals a loop that logs and sends nothing.

    The limit is in CPU time, so that it also holds on a busy machine. The process may be a
    wrapper script, so its children count too.
    """
    with suppress(psutil.NoSuchProcess):
        if any(map(never_pauses, process.children())):
            return True
        start = _cpu_seconds(process)
        for _ in range(_MAX_POLLS):
            states = (psutil.Process(thread.id).status() for thread in process.threads())
            if psutil.STATUS_RUNNING not in states:
                return False
            if _cpu_seconds(process) - start > _MAX_CPU_SECONDS:
                return True
            time.sleep(_POLL_SECONDS)
    return False


def _cpu_seconds(process: psutil.Process) -> float:
    times = process.cpu_times()
    return times.user + times.system
