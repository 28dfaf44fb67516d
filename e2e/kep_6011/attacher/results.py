"""The table of requirements and results that ends `make attacher-suite`."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from itertools import groupby
from typing import Any, NamedTuple

import pytest

REQUIREMENT = "requirement"
CAUGHT = "caught"
"""The property of a report that holds the failure with which a test caught a mutation."""
ASSUMPTION = "assumption"
"""The property of a report that names the assumption on which its failure rests."""

_MAX_FAILURE_LENGTH = 160


class Requirement(NamedTuple):
    topic: str
    test: str
    text: str


def table(reports: Iterable[pytest.TestReport]) -> list[str]:
    """Return a line for each topic, requirement, assumption of a failure, and caught mutation."""
    grouped = defaultdict(list)
    for report in reports:
        if fields := _property(report, REQUIREMENT):
            grouped[Requirement(*fields)].append(report)
    ordered = sorted(grouped, key=lambda item: (item.topic, grouped[item][0].location[1]))
    width = max((len(requirement.test) for requirement in grouped), default=0)
    lines = []
    for topic, requirements in groupby(ordered, lambda item: item.topic):
        lines.append(topic)
        for item in requirements:
            lines.append(f"  {_result(grouped[item]):7}  {item.test:{width}}  {item.text}")
            assumptions = {_property(report, ASSUMPTION) for report in grouped[item]}
            lines += [f"{'':13}{text}" for text in sorted(filter(None, assumptions))]
            lines += [
                f"{'':13}caught [{report.nodeid.partition('[')[2]}: {failure[:_MAX_FAILURE_LENGTH]}"
                for report in grouped[item]
                if (failure := _property(report, CAUGHT))
            ]
    return lines


def _property(report: pytest.TestReport, name: str) -> Any:
    return dict(getattr(report, "user_properties", ())).get(name)  # A collection error has none.


def _result(reports: Sequence[pytest.TestReport]) -> str:
    if any(report.failed and report.when != "setup" for report in reports):
        return "FAIL"
    return "pass" if all(report.passed for report in reports) else "not run"
