"""Decides which problems of a run are already known. `known_file` reads and writes the entries."""

from __future__ import annotations

import glob
import re
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from fnmatch import fnmatchcase
from typing import Annotated, Any, NamedTuple

from pydantic import AfterValidator, BaseModel, BeforeValidator, ConfigDict, Field

from mockdriver.explore.kinds import run_name
from mockdriver.explore.problems import Category, Problem
from mockdriver.validation.errors import not_allowed, unknown_name

_WILDCARD = "*"
_FAULT = re.compile(r"[^\s:]+:[0-9]+:[^\s:]+")


def _as_list(value: Any) -> Any:
    return [value] if isinstance(value, str) else value


def _fault(text: str) -> str:
    if _WILDCARD in text or text == run_name(None) or _FAULT.fullmatch(text):
        return text
    raise ValueError(
        not_allowed(text, f'RPC:POSITION:KIND, a pattern with *, or "{run_name(None)}"')
    )


def _problem(text: str) -> str:
    category, *subject = text.split() or [""]
    if category not in list(Category):
        raise ValueError(unknown_name("kind of problem", category, list(Category)))
    if len(subject) > 1:
        raise ValueError(not_allowed(text, 'one problem, such as "leak CreateVolume"'))
    return " ".join([category, *subject])


_OneOrMore = (BeforeValidator(_as_list), Field(min_length=1))


class Entry(BaseModel):
    """Problems that may occur under any of `faults`. A problem is listed once for each time."""

    model_config = ConfigDict(extra="forbid", frozen=True)

    workload: str = ""
    test: str = ""
    faults: Annotated[tuple[Annotated[str, AfterValidator(_fault)], ...], *_OneOrMore]
    problems: Annotated[tuple[Annotated[str, AfterValidator(_problem)], ...], *_OneOrMore]
    intermittent: bool = False
    reason: str = ""

    @property
    def has_wildcard(self) -> bool:
        return any(_WILDCARD in text for text in (self.workload, self.test, *self.faults))


class RunName(NamedTuple):
    """What an entry must name to apply to a run."""

    test: str
    fault: str
    stable_fault: str
    """The fault's name if repeated calls are not counted, which is the same in each exploration."""


class Observation(NamedTuple):
    """The problems of a run that reached its fault."""

    name: RunName
    problems: Sequence[Problem]
    is_finding: bool
    """Whether the problems would fail the exploration if none were known."""
    is_doubtful: bool
    """Whether a second run had other problems."""


class Outdated(NamedTuple):
    """Problems of an entry that no run of one of its faults had."""

    entry: Entry
    fault: str
    problems: list[str]

    @property
    def run(self) -> str:
        return f"{self.entry.test} {self.fault}".strip()


class KnownFindings:
    """The entries that apply to one workload."""

    def __init__(self, entries: Iterable[Entry] = (), workload: str = "") -> None:
        self.workload = workload
        self.all_entries = [entry for entry in entries if matches(entry.workload, workload)]

    def entries(self, run: RunName) -> list[Entry]:
        return [entry for entry in self.all_entries if _selects(entry, entry.faults, run)]

    def new_problems(self, run: RunName, problems: Sequence[Problem]) -> list[Problem]:
        """Return the problems that the entries do not allow. Several entries add up."""
        allowed = Counter(text for entry in self.entries(run) for text in entry.problems)
        new = []
        for problem in problems:
            allowed[str(problem)] -= 1
            if allowed[str(problem)] < 0:
                new.append(problem)
        return new

    def unused(self, observations: Sequence[Observation]) -> list[Outdated]:
        """Return the allowance that no run needed, for each fault of an entry that was run.

        A problem uses only one entry, the most specific, so a duplicate remains unused.
        """
        unused = []
        runs = [(item.name, Counter(map(str, item.problems))) for item in observations]
        for entry in sorted(self.all_entries, key=lambda e: (e.intermittent, e.has_wildcard)):
            allowed = Counter(entry.problems)
            for fault in entry.faults:
                found = [left for name, left in runs if _selects(entry, [fault], name)]
                if found and (spare := allowed - _most(left.elements() for left in found)):
                    unused.append(Outdated(entry, fault, list(spare.elements())))
            runs = [
                (name, left - allowed if _selects(entry, entry.faults, name) else left)
                for name, left in runs
            ]
        return unused

    def outdated(self, observations: Sequence[Observation]) -> list[Outdated]:
        """Return the unused allowance that no other run or workload can be expected to need."""
        return [
            item
            for item in self.unused(observations)
            if not item.entry.intermittent and item.entry.workload == self.workload
        ]

    def not_run(self, observations: Sequence[Observation]) -> list[Outdated]:
        return [
            Outdated(entry, fault, list(entry.problems))
            for entry in self.all_entries
            for fault in entry.faults
            if not any(_selects(entry, [fault], item.name) for item in observations)
        ]

    def missing_entries(self, observations: Sequence[Observation]) -> list[Entry]:
        """Return the entries to add, so that the runs have no new finding."""
        by_fault: dict[tuple[str, str], list[Observation]] = {}
        for item in observations:
            by_fault.setdefault((item.name.test, item.name.stable_fault), []).append(item)
        faults: dict[tuple[str, tuple[str, ...], bool], list[str]] = {}
        for (test, fault), runs in by_fault.items():
            new = [
                self.new_problems(run.name, run.problems) if run.is_finding else [] for run in runs
            ]
            if problems := tuple(sorted(_most(new).elements())):
                # A call and its repeat may always have different results.
                results = {(run.name, tuple(found)) for run, found in zip(runs, new, strict=True)}
                varies = len(results) > len({run.name for run in runs})
                varies |= any(run.is_doubtful for run in runs)
                faults.setdefault((test, problems, varies), []).append(fault)
        return [
            Entry(
                workload=self.workload,
                test=test,
                faults=tuple(names),
                problems=problems,
                intermittent=varies,
            )
            for (test, problems, varies), names in faults.items()
        ]


def _most(runs: Iterable[Iterable[Problem | str]]) -> Counter[str]:
    """Return the highest count of each problem in any one run."""
    most = Counter[str]()
    for problems in runs:
        most |= Counter(map(str, problems))
    return most


def _selects(entry: Entry, faults: Collection[str], run: RunName) -> bool:
    return matches(entry.test, run.test) and any(matches(f, run.stable_fault) for f in faults)


def matches(pattern: str, text: str) -> bool:
    """Match a pattern in which only * is special. Test names often contain brackets."""
    if _WILDCARD not in pattern:
        return pattern == text
    return fnmatchcase(text, _WILDCARD.join(map(glob.escape, pattern.split(_WILDCARD))))
