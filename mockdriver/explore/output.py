"""Formats the report of an exploration as text, JSON and JUnit test cases."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, get_args

from mockdriver import junit
from mockdriver.explore.kinds import Injection, run_name
from mockdriver.explore.known_findings import Outdated, problem_names
from mockdriver.explore.problems import continues_teardown, without_rpcs
from mockdriver.explore.report import Group, Outcome, Report
from mockdriver.message_text import plural, printable

Reproduce = Callable[[str | None, Injection | None], str]
"""Returns the command line that repeats one run, given the report's test and the run's fault."""

_JUNIT_OUTCOMES: Mapping[Outcome, junit.Outcome] = {
    "finding": "failure",
    "known": "skipped",
    "not-reached": "skipped",
    "skipped": "skipped",
}
_MESSAGES: Mapping[Outcome, str] = {
    "failed-cleanly": "The command failed, but left nothing behind",
    "not-reached": "The fault was not reached",
    "skipped": "The fault was skipped, because it would displace one of the test's own",
}
_SHOWN_NAMES = 8


def text_lines(reports: Sequence[Report], reproduce: Reproduce) -> Iterator[str]:
    """Yield each report. If the command runs several tests, yield their names and a total."""
    printed: dict[object, str] = {}
    for report in reports:
        if report.test is not None and (report.results or report.skip_reason):
            yield f"=== {printable(report.test)}"
            if report.skip_reason:
                yield f"Not explored: {report.skip_reason}"
        if report.results:
            yield from _report_lines(report, reproduce, printed)
    if len(explored := [report for report in reports if report.results]) > 1:
        yield from (f"=== {plural(len(explored), 'test')}", _summary(explored))


def outdated_lines(
    outdated: Sequence[Outdated], heading: str = "Known findings that no longer occur:"
) -> Iterator[str]:
    if outdated:
        yield heading
    yield from (printable(f"  {item.run}: {', '.join(item.problems)}") for item in outdated)


def outdated_dicts(outdated: Sequence[Outdated]) -> list[dict[str, Any]]:
    return [
        {"test": entry.test, "fault": fault, "problems": problems}
        for entry, fault, problems in outdated
    ]


def _report_lines(
    report: Report, reproduce: Reproduce, printed: dict[object, str]
) -> Iterator[str]:
    """Yield the findings, then the suspicious groups, and then a summary.

    `printed` has the tests whose groups were already printed, so that they are not repeated.
    """
    for group, *related in (*_by_cause(report, "finding"), *_by_cause(report, "suspicious")):
        key = (group.cause, tuple(_names(group.injections)))
        if key in printed:
            yield f"{_heading(group, report)}, as in {printable(printed[key])}"
            yield f"  saved in:  {group.directory}"
        else:
            printed[key] = report.test or ""
            yield from _group_lines(group, report, reproduce)
        if related:
            names = first_few(_names([other.injections[0] for other in related]))
            yield f"  The teardown also went on after a failed call in: {names}"
        yield ""
    if names := first_few(_faults_with("known", report)):
        yield f"Known findings: {names}"
    for outcome in ("not-reached", "skipped"):
        if names := first_few(_faults_with(outcome, report)):
            yield from (f"{_MESSAGES[outcome]}:", f"  {names}", "")
    yield _summary([report])


def _faults_with(outcome: Outcome, report: Report) -> list[str]:
    return _names([result.injection for result in report.results if result.outcome == outcome])


def _summary(reports: Sequence[Report]) -> str:
    counts = Counter(result.outcome for report in reports for result in report.results)
    summary = ", ".join(_counted(counts[name], name) for name in get_args(Outcome) if counts[name])
    omitted = sum((report.planned + 1) * report.repeat for report in reports) - counts.total()
    return f"{plural(counts.total(), 'run')}: {summary}" + (
        f"; {omitted} not run" if omitted else ""
    )


def _by_cause(report: Report, outcome: Outcome) -> list[list[Group]]:
    """Combine the groups in which the teardown went on after a failure, which is one bug."""
    causes: dict[object, list[Group]] = {}
    for group in report.groups_with(outcome):
        cause = group.cause
        key = cause.family if continues_teardown(cause.rpc, cause.new_problems) else cause
        causes.setdefault(key, []).append(group)
    return list(causes.values())


def first_few(names: Sequence[str]) -> str:
    more = len(names) - _SHOWN_NAMES
    return ", ".join(names[:_SHOWN_NAMES]) + (f" and {more} more" if more > 0 else "")


def _counted(count: int, outcome: Outcome) -> str:
    return plural(count, outcome) if outcome == "finding" else f"{count} {outcome}"


def _heading(group: Group, report: Report) -> str:
    label = "FINDING" if group.outcome == "finding" else "Suspicious (a finding with --strict)"
    is_doubtful = group.confirmed is False and report.repeat == 1
    remark = " (not reproduced by a second run)" if is_doubtful else ""
    return f"{label}: {_faults(group, report)[0]}{remark}"


def _faults(group: Group, report: Report) -> list[str]:
    return [
        f"{name} (in {count['seen']} of {plural(count['runs'], 'run')})"
        if report.repeat > 1
        else name
        for name, count in _frequencies(group, report).items()
    ]


def _details(group: Group) -> list[str]:
    """Describe the problems. If only some of them are known, say which are new."""
    new = group.cause.new_problems
    if new and new != group.cause.problems:
        names = ", ".join(problem_names(new))
        return [*group.details, printable(f"new: {names}; the rest is known")]
    return group.details


def _group_lines(group: Group, report: Report, reproduce: Reproduce) -> Iterator[str]:
    yield _heading(group, report)
    yield from (f"  {detail}" for detail in _details(group))
    if others := _faults(group, report)[1:]:
        yield f"  also with: {first_few(others)}"
    names = [result.name for result in report.results if result.group is group]
    if any(name.fault != name.stable_fault for name in names):
        stable = list(dict.fromkeys(name.stable_fault for name in names))
        yield f"  for --known, which does not count repeated calls: {first_few(stable)}"
    yield f"  saved in:  {group.directory}"
    yield f"  reproduce: {reproduce(report.test, group.injections[0])}"


def _frequencies(group: Group, report: Report) -> dict[str, dict[str, int]]:
    """Return how often each fault of a group was run, and how often it caused the problems."""
    runs = Counter(run_name(result.injection) for result in report.results)
    seen = Counter(map(run_name, group.injections))
    return {name: {"seen": count, "runs": runs[name]} for name, count in seen.items()}


def to_dict(
    reports: Sequence[Report], outdated: Sequence[Outdated], reproduce: Reproduce
) -> dict[str, Any]:
    """Merge the reports. If the command runs several tests, each item names its test."""
    merged: dict[str, Any] = {"planned": sum(report.planned for report in reports)}
    for report in reports:
        test = {} if report.test is None else {"test": report.test}
        for key, items in _lists(report, reproduce).items():
            merged.setdefault(key, []).extend(test | item for item in items)
    return merged | {"no_longer_occur": outdated_dicts(outdated)}


def _lists(report: Report, reproduce: Reproduce) -> dict[str, list[dict[str, Any]]]:
    def groups(outcome: Outcome) -> list[dict[str, Any]]:
        return [
            {
                "faults": _names(group.injections),
                "frequency": _frequencies(group, report),
                "problems": [
                    {"category": problem.category, "subject": problem.subject}
                    for problem in without_rpcs(group.cause.problems)
                ],
                "new": [str(problem) for problem in group.cause.new_problems],
                "reasons": group.reasons,
                "details": group.details,
                "confirmed": group.confirmed,
                "directory": str(group.directory),
                "reproduce": reproduce(report.test, group.injections[0]),
            }
            for group in report.groups_with(outcome)
        ]

    return {
        "runs": [
            {
                "fault": run_name(result.injection),
                "known_as": result.name.stable_fault,
                "outcome": result.outcome,
                "exit_code": result.exit_code,
                "seconds": round(result.seconds, 3),
            }
            for result in report.results
        ],
        "findings": groups("finding"),
        "suspicious": groups("suspicious"),
        "known": groups("known"),
    }


def junit_cases(report: Report, reproduce: Reproduce) -> Iterator[junit.Case]:
    prefix = "" if report.test is None else f"{report.test} "
    if report.skip_reason:
        yield junit.Case(prefix + "exploration", "skipped", report.skip_reason)
    for index, result in enumerate(report.results):
        number = f" (run {index % report.repeat + 1})" if report.repeat > 1 else ""
        lines = (
            [*_details(result.group), reproduce(report.test, result.injection)]
            if result.group
            else []
        )
        if result.group and result.outcome == "known":
            lines.insert(0, ": ".join(["Known finding", *result.group.reasons]))
        message = "\n".join(lines) or _MESSAGES.get(result.outcome, "")
        outcome = _JUNIT_OUTCOMES.get(result.outcome, "passed")
        output = message if outcome == "passed" else ""
        name = prefix + run_name(result.injection) + number
        yield junit.Case(name, outcome, message, output, result.seconds)


def _names(injections: Sequence[Injection | None]) -> list[str]:
    return list(dict.fromkeys(map(run_name, injections)))
