"""Find the facts that tell the runs of the user's build from those of the pinned one."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

Runs = Sequence[set[str]]
"""The facts of each run of one build; see run/facts.py."""

_MIN_REQUEST_GAP = 0.5
"""Timing hardly affects CSI requests, so one that differs in this share of the runs counts."""


def read_runs(directory: Path) -> Runs:
    return [set(file.read_text("utf-8").splitlines()) for file in directory.glob("*.txt")]


def differences(own: Runs, pinned: Runs) -> list[str]:
    """Return "+ FACT" for what only the user's build does, and "- FACT" for what it omits.

    An object or an Event depends on timing, so it must be in all runs of one build, and in none
    of the other.
    """
    found = []
    for fact in sorted(set().union(*own, *pinned)) if own and pinned else ():
        new, old = (sum(fact in run for run in runs) / len(runs) for runs in (own, pinned))
        gap = _MIN_REQUEST_GAP if fact.startswith("request ") else 1
        if old in (0, 1) and abs(new - old) >= gap:
            found.append(f"{'+' if new > old else '-'} {fact}")
    return found
