"""Finds the known findings that no run needed, that cannot match, or that have moved.

These are not errors, because commands with other options or tests may share the file.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import product
from typing import NamedTuple

from csi_spec import csi_pb2
from mockdriver.explore.ignored_responses import DETECTORS
from mockdriver.explore.kinds import KINDS, run_name
from mockdriver.explore.known_findings import (
    KnownFindings,
    Observation,
    Outdated,
    at_any_position,
    matches,
    without_rpc,
)
from mockdriver.explore.output import first_few
from mockdriver.explore.problems import Category
from mockdriver.explore.report import Report
from mockdriver.explore.rpcs import EXPLORED_RPCS, UNDONE_BY
from mockdriver.journal.violations import Hazard, OptionalCheck, Rule
from mockdriver.validation.errors import unknown_name

_CSI_RPCS = [
    rpc.name for service in csi_pb2.DESCRIPTOR.services_by_name.values() for rpc in service.methods
]

_SUBJECTS: Mapping[str, tuple[str, Collection[str]]] = {
    Category.LEAK: ("creating RPC", UNDONE_BY),
    Category.UNRETURNED_ID: ("creating RPC", [rpc for rpc in UNDONE_BY if "Create" in rpc]),
    Category.VIOLATION: ("rule", [*Rule]),
    Category.WARNING: (
        "warning",
        [*Hazard, *OptionalCheck, *(d.warning for d in DETECTORS.values())],
    ),
}


class Review(NamedTuple):
    outdated: list[Outdated]
    unused: list[Outdated]
    """The other unused allowance, which is intermittent or shared among workloads."""
    warnings: list[str]
    moves: Iterator[str]
    """The entries to use for findings that have moved. They are computed only if they are read."""


def review(
    known: KnownFindings,
    reports: Sequence[Report],
    tests: Collection[str],
    added_kinds: Collection[str],
) -> Review:
    """Compare the entries with the results. `tests` includes those that were not explored."""
    observations = [item for report in reports for item in report.observations()]
    places = {report.results[0].name.test: report.places for report in reports if report.results}
    lines = [
        f'the known problem "{problem}" cannot match: {flaw}'
        for entry in known.all_entries
        for problem in entry.problems
        if (flaw := _problem_flaw(problem))
    ]
    vacant = known.unused(observations)
    valid = [item for item in vacant if not all(map(_problem_flaw, item.problems))]
    outdated = [item for item in valid if known.must_occur(item.entry)]
    unmatched: dict[str, list[str]] = {}
    for item in known.not_run(observations):
        flaw = "" if item.fault.rpartition(":")[2] in added_kinds else _fault_flaw(item.fault)
        if not flaw and places and item.entry.workload == known.workload:
            flaw = _absence(item, places, tests)
        if flaw:
            unmatched.setdefault(flaw, []).append(item.run)
            vacant.append(item)
    for flaw, names in unmatched.items():
        lines.append(f"the known finding at {first_few(names)} cannot match: {flaw}")
    moves = _moves(known, vacant, observations)
    unused = [item for item in valid if not known.must_occur(item.entry)]
    return Review(outdated, unused, list(dict.fromkeys(lines)), moves)


def _problem_flaw(problem: str) -> str:
    """Return why no run can have this problem, or ""."""
    name, _, rpc = problem.partition(" at ")
    if rpc and rpc not in _CSI_RPCS:
        return unknown_name("RPC", rpc, _CSI_RPCS)
    category, _, subject = name.partition(" ")
    if category in (Category.HANG, Category.CRASH, Category.FAILURE):
        return f'nothing may follow "{category}"' if subject else ""
    if not subject or "*" in subject:
        return 'name one problem without a wildcard, as in "leak CreateVolume"'
    noun, names = _SUBJECTS.get(category, ("", [subject]))
    return "" if subject in names else unknown_name(noun, subject, names)


def _fault_flaw(fault: str) -> str:
    """Return why no command has this fault, or "". Another command may add kinds and targets."""
    target, kind = _without_position(fault)
    if kind in KINDS:
        if any(matches(target, rpc) for rpc in KINDS[kind].rpcs):
            return ""
        if target in EXPLORED_RPCS:
            return f"{kind} does not apply to {target}"
        return unknown_name("RPC", target, EXPLORED_RPCS)
    may_be_held = "*" in kind or kind.endswith(("-before", "-after", "-timeout"))
    return unknown_name("kind", kind, KINDS) if target in EXPLORED_RPCS and not may_be_held else ""


def _absence(item: Outdated, places: Mapping[str, Collection[str]], tests: Collection[str]) -> str:
    """Return why this command has no such test or call, whichever runs were selected, or ""."""
    if item.fault.rpartition(":")[0] in places.get(item.entry.test, ()):
        return ""
    selected = [test for test in tests if matches(item.entry.test, test)]
    if not selected:
        return "the command ran no such test" if item.entry.test else "the entry names no test"
    if item.fault == run_name(None) or not all(test in places for test in selected):
        return ""
    target, kind = _without_position(item.fault)
    offered = [place for test in selected for place in places[test]]
    is_judged = kind == "*" or target in {*EXPLORED_RPCS, *(p.split(":")[0] for p in offered)}
    pattern = item.fault.rpartition(":")[0] if item.fault.count(":") > 1 else f"{target}:*"
    if is_judged and not any(matches(pattern, place) for place in offered):
        return "the run without faults made no such call"
    return ""


def _moves(
    known: KnownFindings, vacant: Sequence[Outdated], observations: Sequence[Observation]
) -> Iterator[str]:
    """Describe each new finding that differs from an unused entry only in its position or test.

    For example, a leak under CreateVolume:1:lost moves to CreateVolume:2:lost if the test now
    creates another volume first.
    """
    by_entry: dict[int, list[Outdated]] = {}
    for item in vacant:
        by_entry.setdefault(id(item.entry), []).append(item)
    for items, new in product(by_entry.values(), known.missing_entries(observations)):
        old = items[0].entry
        gone = [item for item in items if _allows(item.problems, new.problems)]
        patterns = {at_any_position(item.fault) for item in gone}
        if moved := [name for name in new.faults if any(matches(p, name) for p in patterns)]:
            kept = [name for name in old.faults if all(name != item.fault for item in gone)]
            entry = old.model_copy(update={"test": new.test, "faults": (*kept, *moved)})
            text = json.dumps(entry.model_dump(exclude_defaults=True), ensure_ascii=False)
            yield f"if the known finding {gone[0].run} has moved, use this entry:\n- {text}"


def _allows(allowed: Collection[str], problems: Sequence[str]) -> bool:
    return all(name in allowed or without_rpc(name) in allowed for name in problems)


def _without_position(fault: str) -> tuple[str, str]:
    return fault.partition(":")[0], fault.rpartition(":")[2]
