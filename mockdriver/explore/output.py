"""Formats the report of an exploration as text, JSON and JUnit test cases."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from typing import Any, get_args

from mockdriver import junit
from mockdriver.explore.explorer import Group, Outcome, Report, Result
from mockdriver.explore.kinds import Injection
from mockdriver.validation.errors import plural

Reproduce = Callable[[Injection | None], str]
"""Returns the command line that repeats one run."""

_JUNIT_OUTCOMES: Mapping[Outcome, junit.Outcome] = {"finding": "failure", "not-reached": "skipped"}
_LISTED: Mapping[Outcome, str] = {
    "failed-cleanly": "The command failed, but left nothing behind",
    "not-reached": "The fault was not reached",
}


def progress_line(report: Report) -> str:
    result = report.results[-1]
    position = f"[{len(report.results) - 1}/{report.planned}]"
    return f"{position} {_name(result.injection)}: {result.outcome}"


def text_lines(report: Report, reproduce: Reproduce) -> Iterator[str]:
    for outcome, heading in _LISTED.items():
        if names := [_name(item.injection) for item in report.results if item.outcome == outcome]:
            yield from (f"{heading}:", *(f"  {name}" for name in names), "")
    for group in sorted(report.groups.values(), key=lambda group: group.is_finding):
        if group.injections:
            yield from _group_lines(group, reproduce)
            yield ""
    counts = Counter(result.outcome for result in report.results)
    summary = ", ".join(_counted(counts[name], name) for name in get_args(Outcome) if counts[name])
    omitted = report.planned + 1 - len(report.results)
    runs = plural(len(report.results), "run")
    yield f"{runs}: {summary}" + (f"; {omitted} not run" if omitted else "")


def _counted(count: int, outcome: Outcome) -> str:
    return plural(count, outcome) if outcome == "finding" else f"{count} {outcome}"


def _group_lines(group: Group, reproduce: Reproduce) -> Iterator[str]:
    first, *others = group.injections
    label = "FINDING" if group.is_finding else "Suspicious (a finding with --strict)"
    doubt = " (not reproduced by a second run)" if group.confirmed is False else ""
    yield f"{label}: {_name(first)}{doubt}"
    yield from (f"  {detail}" for detail in group.details)
    if others:
        yield f"  also with: {', '.join(map(_name, others))}"
    yield f"  saved in:  {group.directory}"
    yield f"  reproduce: {reproduce(first)}"


def to_dict(report: Report, reproduce: Reproduce) -> dict[str, Any]:
    def groups(*, is_finding: bool) -> list[dict[str, Any]]:
        return [
            {
                "faults": [_name(injection) for injection in group.injections],
                "problems": [problem._asdict() for problem in problems],
                "details": group.details,
                "confirmed": group.confirmed,
                "directory": str(group.directory),
                "reproduce": reproduce(group.injections[0]),
            }
            for (_, problems), group in report.groups.items()
            if group.injections and group.is_finding is is_finding
        ]

    return {
        "planned": report.planned,
        "runs": [
            {
                "fault": _name(result.injection),
                "outcome": result.outcome,
                "exit_code": result.exit_code,
                "seconds": round(result.seconds, 3),
            }
            for result in report.results
        ],
        "findings": groups(is_finding=True),
        "suspicious": groups(is_finding=False),
    }


def junit_case(result: Result, reproduce: Reproduce) -> junit.Case:
    lines = [*result.group.details, reproduce(result.injection)] if result.group else []
    message = "\n".join(lines) or _LISTED.get(result.outcome, "")
    outcome = _JUNIT_OUTCOMES.get(result.outcome, "passed")
    output = message if outcome == "passed" else ""
    return junit.Case(_name(result.injection), outcome, message, output, result.seconds)


def _name(injection: Injection | None) -> str:
    return "without faults" if injection is None else str(injection)
