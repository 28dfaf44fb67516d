"""Decides which problems of a run are already known. `known_file` reads and writes the entries.

An entry can name a problem in three ways:

* "violation teardown-order at DeleteVolume" allows any number of them, at that RPC only.
* "leak CreateVolume", or any other name without "at", allows one. Listing it twice allows two.
* "warning no-deadline", or another optional check without "at", allows any number at any RPC,
  because that is what it means in the files of release 0.4.0.
"""

from __future__ import annotations

import glob
import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from fnmatch import fnmatchcase
from typing import Annotated, Any, NamedTuple

from pydantic import AfterValidator, BaseModel, BeforeValidator, ConfigDict, Field

from mockdriver.explore.kinds import run_name
from mockdriver.explore.problems import Category, Problem
from mockdriver.journal.violations import OptionalCheck
from mockdriver.validation.errors import not_allowed, unknown_name

_WILDCARD = "*"
_FAULT = re.compile(r"[^\s:]+:[0-9]+:[^\s:]+")
_AT = " at "
_OPTIONAL_WARNINGS = frozenset(str(Problem(Category.WARNING, check)) for check in OptionalCheck)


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
    match category, subject:
        case (_, [] | [_]) | (Category.VIOLATION | Category.WARNING, [_, "at", _]):
            return " ".join([category, *subject])
    expected = 'one problem, such as "leak CreateVolume" or "warning no-deadline at DeleteVolume"'
    raise ValueError(not_allowed(text, expected))


_OneOrMore = (BeforeValidator(_as_list), Field(min_length=1))


class Entry(BaseModel):
    """Problems that may occur under any of `faults`."""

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
        self._exact: dict[tuple[str, str], list[int]] = defaultdict(list)
        """The indexes of the entries that name each test and fault without a wildcard."""
        self._patterns: dict[str, list[tuple[int, str]]] = defaultdict(list)
        """The other faults with the indexes of their entries, by test, or by * for a pattern."""
        for index, entry in enumerate(self.all_entries):
            for fault in entry.faults:
                if _WILDCARD in entry.test:
                    self._patterns[_WILDCARD].append((index, fault))
                elif _WILDCARD in fault:
                    self._patterns[entry.test].append((index, fault))
                else:
                    self._exact[entry.test, fault].append(index)

    def entries(self, run: RunName) -> list[Entry]:
        return [self.all_entries[index] for index in self._matching(run)]

    def new_problems(self, run: RunName, problems: Sequence[Problem]) -> list[Problem]:
        """Return the problems that the entries do not allow. Several entries add up."""
        allowed = [name for entry in self.entries(run) for name in entry.problems]
        # A CO that never sets a deadline also omits it in the extra calls that a fault causes.
        for entry in self.entries(run._replace(stable_fault=run_name(None))):
            if not entry.intermittent:
                allowed += [n for n in entry.problems if without_rpc(n) in _OPTIONAL_WARNINGS]
        return _excuse(problems, allowed).remaining

    def unused(self, observations: Sequence[Observation]) -> list[Outdated]:
        """Return the problems that an entry allows but no run had, for each fault that was run.

        A problem uses only one entry, the most specific, so a duplicate remains unused.
        """
        spare: dict[tuple[int, str], Counter[str]] = {}
        breadths = [_breadth(entry) for entry in self.all_entries]
        for run in observations:
            problems, matching = run.problems, self._matching(run.name)
            for index in sorted(matching, key=lambda index: breadths[index]):
                problems, unused = _excuse(problems, self.all_entries[index].problems)
                for fault in matching[index]:
                    spare[index, fault] = spare.get((index, fault), unused) & unused
        return [
            Outdated(entry, fault, list(names.elements()))
            for index, entry in enumerate(self.all_entries)
            for fault in entry.faults
            if (names := spare.get((index, fault)))
        ]

    def must_occur(self, entry: Entry) -> bool:
        """Return false if an entry may be needed only by another run or another workload."""
        return not entry.intermittent and entry.workload == self.workload

    def outdated(self, observations: Sequence[Observation]) -> list[Outdated]:
        return [item for item in self.unused(observations) if self.must_occur(item.entry)]

    def too_broad(self, observations: Sequence[Observation]) -> list[Outdated]:
        """Return the violations and warnings that occurred, but whose entry names no RPC."""
        return [
            Outdated(entry, run.name.stable_fault, [str(problem)])
            for run in observations
            if run.is_finding
            for entry in filter(self.must_occur, self.entries(run.name))
            for problem in set(run.problems)
            if problem.rpc and str(problem) in entry.problems
        ]

    def moved(self, observations: Sequence[Observation]) -> list[Outdated]:
        """Return the unused faults whose problems are now a reproducible finding at another call.

        Such an entry would hide a new bug at its old position, even if it is intermittent.
        """

        def key(test: str, fault: str, problems: Iterable[str]) -> object:
            return test, at_any_position(fault), frozenset(map(without_rpc, problems))

        new = {
            key(entry.test, fault, entry.problems)
            for entry in self.missing_entries(observations)
            if not entry.intermittent
            for fault in entry.faults
        }
        unused = self.unused(observations)
        return [item for item in unused if key(item.entry.test, item.fault, item.problems) in new]

    def not_run(self, observations: Sequence[Observation]) -> list[Outdated]:
        were_run = {
            (index, fault)
            for run in observations
            for index, faults in self._matching(run.name).items()
            for fault in faults
        }
        return [
            Outdated(entry, fault, list(entry.problems))
            for index, entry in enumerate(self.all_entries)
            for fault in entry.faults
            if (index, fault) not in were_run
        ]

    def missing_entries(self, observations: Sequence[Observation]) -> list[Entry]:
        """Return the entries to add, so that the runs have no new finding."""
        by_fault: dict[tuple[str, str], list[Observation]] = {}
        for item in observations:
            by_fault.setdefault((item.name.test, item.name.stable_fault), []).append(item)
        faults: dict[tuple[str, tuple[str, ...], bool], list[str]] = {}
        for (test, fault), runs in by_fault.items():
            new = [
                problem_names(self.new_problems(run.name, run.problems)) if run.is_finding else []
                for run in runs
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

    def _matching(self, run: RunName) -> dict[int, list[str]]:
        """Return the index of each entry that applies to a run, with its faults that match."""
        name = run.stable_fault
        found = {index: [name] for index in self._exact.get((run.test, name), ())}
        for index, fault in (*self._patterns.get(run.test, ()), *self._patterns.get(_WILDCARD, ())):
            if matches(self.all_entries[index].test, run.test) and matches(fault, name):
                found.setdefault(index, []).append(fault)
        return dict(sorted(found.items()))


def _breadth(entry: Entry) -> tuple[bool, ...]:
    """Return a key that sorts the most specific entries first."""
    names_an_rpc = any(_AT in name for name in entry.problems)
    return entry.intermittent, entry.has_wildcard, not names_an_rpc


class _Excused(NamedTuple):
    remaining: list[Problem]
    unused: Counter[str]


def _excuse(problems: Sequence[Problem], allowed: Sequence[str]) -> _Excused:
    """Match problems with the names that allow them, and return what is left of both."""
    names, unused, remaining = set(allowed), Counter(allowed), []
    for problem in problems:
        name = problem.full_name if problem.full_name in names else str(problem)
        allows_any_number = _AT in name or name in _OPTIONAL_WARNINGS
        if name in names and allows_any_number:
            unused[name] = 0
        elif unused[name]:
            unused[name] -= 1
        else:
            remaining.append(problem)
    return _Excused(remaining, unused)


def problem_names(problems: Sequence[Problem]) -> list[str]:
    """Return what an entry must list to allow these problems."""
    counted = [str(problem) for problem in problems if not problem.rpc]
    return sorted([*counted, *{problem.full_name for problem in problems if problem.rpc}])


def _most(runs: Iterable[Iterable[str]]) -> Counter[str]:
    """Return the highest count of each problem in any one run."""
    most = Counter[str]()
    for problems in runs:
        most |= Counter(problems)
    return most


def without_rpc(problem: str) -> str:
    return problem.partition(_AT)[0]


def at_any_position(fault: str) -> str:
    """Turn "CreateVolume:2:lost" into "CreateVolume:*:lost"."""
    return re.sub(":[0-9]+:", ":*:", fault)


def matches(pattern: str, text: str) -> bool:
    """Match a pattern in which only * is special. Test names often contain brackets."""
    if _WILDCARD not in pattern:
        return pattern == text
    return fnmatchcase(text, _WILDCARD.join(map(glob.escape, pattern.split(_WILDCARD))))
