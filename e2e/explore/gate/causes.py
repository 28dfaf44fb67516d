"""Find the likely cause of a finding in its saved logs and Events."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

_FORBIDDEN = re.compile(r'User "[^"]+" cannot \w+ resource "[^"]+" in API group "[^"]*"')
_PANIC = re.compile(r"^(?:panic|fatal error): .*", re.MULTILINE)
_WARNING_EVENT = re.compile(r"^\S+ Warning (.*)", re.MULTILINE)


def cause_lines(evidence: Path, job_logs: Path) -> Iterator[str]:
    """Yield a run's panic or else its newest Warning Event, and then any missing permissions.

    `evidence` has the files of that run. `job_logs` covers all runs of its job, and is the only
    source if a sidecar crashed before the first run.
    """
    if cause := _panic(evidence if evidence.is_dir() else job_logs) or _newest_warning(evidence):
        yield f"likely cause: {cause}"
    # A forbidden request otherwise shows only as a stalled step.
    logs = (_read(log).replace("\\", "") for log in job_logs.glob("*.log"))
    yield from sorted({f"RBAC: {text}" for log in logs for text in _FORBIDDEN.findall(log)})


def _panic(directory: Path) -> str:
    for log in sorted(directory.glob("*.log")):
        if match := _PANIC.search(_read(log)):
            return f"{log.stem}: {match[0]}"
    return ""


def _newest_warning(evidence: Path) -> str:
    """Ignore the Events of the cleanup, unless the cleanup is the first step that got stuck."""
    has_stalled = (evidence / "objects-at-stall.yaml").exists()
    blames_cleanup = (evidence / "stuck-objects.yaml").exists() and not has_stalled
    file = evidence / ("events.txt" if blames_cleanup else "events-before-cleanup.txt")
    events = _WARNING_EVENT.findall(_read(file)) if file.is_file() else []
    return f"Warning Event of {events[-1]}" if events else ""


def _read(file: Path) -> str:
    return file.read_text("utf-8", "replace")
