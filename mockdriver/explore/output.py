"""Formats the report of an exploration as text, JSON and JUnit test cases."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, get_args

from mockdriver import junit
from mockdriver.explore.kinds import Injection, run_name
from mockdriver.explore.problems import continues_teardown
from mockdriver.explore.report import Group, Outcome, Report
from mockdriver.message_text import printable
from mockdriver.validation.errors import plural

Reproduce = Callable[[str | None, Injection | None], str]
"""Returns the command line that repeats one run, given the report's test and the run's fault."""

_JUNIT_OUTCOMES: Mapping[Outcome, junit.Outcome] = {"finding": "failure", "not-reached": "skipped"}
_MESSAGES: Mapping[Outcome, str] = {
    "failed-cleanly": "The command failed, but left nothing behind",
    "not-reached": "The fault was not reached",
}
_SHOWN_NAMES = 8


def text_lines(reports: Sequence[Report], reproduce: Reproduce) -> Iterator[str]:
    """Yield each report, below the name of its test if the command runs several."""
    for report in reports:
        if report.test is not None and (report.results or report.skip_reason):
            yield f"=== {printable(report.test)}"
            if report.skip_reason:
                yield f"Not explored: {report.skip_reason}"
        if report.results:
            yield from _report_lines(report, reproduce)


def _report_lines(report: Report, reproduce: Reproduce) -> Iterator[str]:
    """Yield the findings, then the suspicious groups, and then a summary."""
    for group, *related in sorted(_by_cause(report), key=lambda groups: not groups[0].is_finding):
        yield from _group_lines(group, report, reproduce)
        if related:
            names = first_few(_names([other.injections[0] for other in related]))
            yield f"  The teardown also went on after a failed call in: {names}"
        yield ""
    missed = [result.injection for result in report.results if result.outcome == "not-reached"]
    if missed:
        yield from (f"{_MESSAGES['not-reached']}:", f"  {first_few(_names(missed))}", "")
    counts = Counter(result.outcome for result in report.results)
    summary = ", ".join(_counted(counts[name], name) for name in get_args(Outcome) if counts[name])
    omitted = (report.planned + 1) * report.repeat - len(report.results)
    runs = plural(len(report.results), "run")
    yield f"{runs}: {summary}" + (f"; {omitted} not run" if omitted else "")


def _by_cause(report: Report) -> list[list[Group]]:
    """Combine the groups that probably have one cause."""
    causes: dict[object, list[Group]] = {}
    for key, group in report.groups.items():
        if group.injections:
            causes.setdefault(group.is_finding if continues_teardown(*key) else key, []).append(
                group
            )
    return list(causes.values())


def first_few(names: Sequence[str]) -> str:
    more = len(names) - _SHOWN_NAMES
    return ", ".join(names[:_SHOWN_NAMES]) + (f" and {more} more" if more > 0 else "")


def _counted(count: int, outcome: Outcome) -> str:
    return plural(count, outcome) if outcome == "finding" else f"{count} {outcome}"


def _group_lines(group: Group, report: Report, reproduce: Reproduce) -> Iterator[str]:
    first, *others = (
        f"{name} (in {count['seen']} of {plural(count['runs'], 'run')})"
        if report.repeat > 1
        else name
        for name, count in _frequencies(group, report).items()
    )
    label = "FINDING" if group.is_finding else "Suspicious (a finding with --strict)"
    is_doubtful = group.confirmed is False and report.repeat == 1
    yield f"{label}: {first}" + (" (not reproduced by a second run)" if is_doubtful else "")
    yield from (f"  {detail}" for detail in group.details)
    if others:
        yield f"  also with: {first_few(others)}"
    yield f"  saved in:  {group.directory}"
    yield f"  reproduce: {reproduce(report.test, group.injections[0])}"


def _frequencies(group: Group, report: Report) -> dict[str, dict[str, int]]:
    """Return how often each fault of a group was run, and how often it caused the problems."""
    runs = Counter(run_name(result.injection) for result in report.results)
    seen = Counter(map(run_name, group.injections))
    return {name: {"seen": count, "runs": runs[name]} for name, count in seen.items()}


def to_dict(reports: Sequence[Report], reproduce: Reproduce) -> dict[str, Any]:
    """Merge the reports. If the command runs several tests, each item names its test."""
    merged: dict[str, Any] = {"planned": sum(report.planned for report in reports)}
    for report in reports:
        test = {} if report.test is None else {"test": report.test}
        for key, items in _lists(report, reproduce).items():
            merged.setdefault(key, []).extend(test | item for item in items)
    return merged


def _lists(report: Report, reproduce: Reproduce) -> dict[str, list[dict[str, Any]]]:
    def groups(*, is_finding: bool) -> list[dict[str, Any]]:
        return [
            {
                "faults": _names(group.injections),
                "frequency": _frequencies(group, report),
                "problems": [problem._asdict() for problem in problems],
                "details": group.details,
                "confirmed": group.confirmed,
                "directory": str(group.directory),
                "reproduce": reproduce(report.test, group.injections[0]),
            }
            for (_, problems), group in report.groups.items()
            if group.injections and group.is_finding is is_finding
        ]

    return {
        "runs": [
            {
                "fault": run_name(result.injection),
                "outcome": result.outcome,
                "exit_code": result.exit_code,
                "seconds": round(result.seconds, 3),
            }
            for result in report.results
        ],
        "findings": groups(is_finding=True),
        "suspicious": groups(is_finding=False),
    }


def junit_cases(report: Report, reproduce: Reproduce) -> Iterator[junit.Case]:
    prefix = "" if report.test is None else f"{report.test} "
    if report.skip_reason:
        yield junit.Case(prefix + "exploration", "skipped", report.skip_reason)
    for index, result in enumerate(report.results):
        number = f" (run {index % report.repeat + 1})" if report.repeat > 1 else ""
        lines = (
            [*result.group.details, reproduce(report.test, result.injection)]
            if result.group
            else []
        )
        message = "\n".join(lines) or _MESSAGES.get(result.outcome, "")
        outcome = _JUNIT_OUTCOMES.get(result.outcome, "passed")
        output = message if outcome == "passed" else ""
        name = prefix + run_name(result.injection) + number
        yield junit.Case(name, outcome, message, output, result.seconds)


def _names(injections: Sequence[Injection | None]) -> list[str]:
    return list(dict.fromkeys(map(run_name, injections)))
