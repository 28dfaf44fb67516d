"""Find the API errors and the many attempts that only the user's build has under some fault.

Running every fault with both builds would double the time. The pinned build therefore repeats only
the runs in which the user's build did something unusual.
"""

from __future__ import annotations

import itertools
import re
from collections import Counter
from collections.abc import Iterator
from statistics import median_low

from e2e.explore.gate import jobs
from e2e.explore.gate.jobs import Build
from e2e.explore.supervisor.session import Job
from mockdriver.message_text import plural

_UNUSUAL_ERROR = re.compile(r"rejected with (?!404|409|410|429|5)")
"""One such error is unusual. An outdated cache or a busy API server can cause the others."""

_MANY_ATTEMPTS = 20
_MIN_RATIO = 4
"""Many attempts are unusual if the pinned build needs at most a quarter as many."""

_RERUNS = ((1, 1), (3, 7))
"""The runs of the user's build and of the pinned one. Each batch runs only if a suspect remains."""

_MAX_EXAMINATIONS = 3
"""How many jobs examine the same suspect. A rare race can make it appear in every job."""


class AttemptComparison:
    """Compares the counts of run/attempts.py. All jobs share one instance."""

    def __init__(self, own: Build, pinned: Build) -> None:
        self._own = own
        self._pinned = pinned
        self._pinned_runs: list[Counter[str]] = []
        self._examinations = Counter[tuple[str, bool]]()
        self._reported: set[str] = set()

    def differences(self, job: Job) -> Iterator[str]:
        """Yield the differences in a job that the user's build has run. Raises RerunFailed."""
        names = (f"comparison-attempts-{number}" for number in itertools.count(1))
        for fault, suspects in self._suspects_by_fault(job).items():
            for request, count in self._confirm(job, names, fault, suspects).items():
                self._reported.add(request)
                usual = self._pinned_maximum(request)
                yield f"+ {request}: {plural(count, 'time')} instead of {usual} ({fault})"

    def _suspects_by_fault(self, job: Job) -> dict[str, dict[str, int]]:
        """Return the unusual counts, each under the fault with which it was highest."""
        runs = jobs.attempts_of(job)
        suspects: dict[str, dict[str, int]] = {}
        for request in sorted({request for _, counts in runs for request in counts}):
            count, fault = max((counts[request], fault) for fault, counts in runs)
            if self._is_unusual(request, count):
                key = (request, count >= _MANY_ATTEMPTS)
                self._examinations[key] += 1
                if self._examinations[key] <= _MAX_EXAMINATIONS:
                    suspects.setdefault(fault, {})[request] = count
        return suspects

    def _confirm(
        self, job: Job, names: Iterator[str], fault: str, suspects: dict[str, int]
    ) -> dict[str, int]:
        """Return the counts that are also unusual in most reruns of the user's build."""

        def rerun(build: Build, repeat: int) -> list[tuple[str, Counter[str]]]:
            batch = jobs.repeated(job, next(names), fault, repeat)
            jobs.rerun(build, batch)
            return jobs.attempts_of(batch)

        own: list[Counter[str]] = []
        for own_repeat, pinned_repeat in _RERUNS:
            if suspects := self._unusual(suspects):
                own += [counts for name, counts in rerun(self._own, own_repeat) if name == fault]
                suspects = {
                    each: median_low([run[each] for run in own] or [0]) for each in suspects
                }
            if suspects := self._unusual(suspects):
                self._pinned_runs.extend(counts for _, counts in rerun(self._pinned, pinned_repeat))
        return self._unusual(suspects)

    def _unusual(self, counts: dict[str, int]) -> dict[str, int]:
        return {name: count for name, count in counts.items() if self._is_unusual(name, count)}

    def _is_unusual(self, request: str, count: int) -> bool:
        if request in self._reported:
            return False
        usual = self._pinned_maximum(request)
        if _UNUSUAL_ERROR.search(request) and not usual:
            return count > 0
        return count >= max(_MANY_ATTEMPTS, _MIN_RATIO * usual)

    def _pinned_maximum(self, request: str) -> int:
        return max((counts[request] for counts in self._pinned_runs), default=0)
