"""Writes test results in the JUnit XML format that CI systems read."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Literal, NamedTuple
from xml.etree.ElementTree import Element, SubElement, indent, tostring

from mockdriver.message_text import printable

Outcome = Literal["passed", "failure", "error", "skipped"]

_COUNTERS: Mapping[str, Outcome] = {"failures": "failure", "errors": "error", "skipped": "skipped"}


class Case(NamedTuple):
    """One test case. `message` explains the outcome, and `output` holds warnings or logs."""

    name: str
    outcome: Outcome = "passed"
    message: str = ""
    output: str = ""
    seconds: float = 0.0


def to_xml(suites: Mapping[str, Sequence[Case]]) -> bytes:
    """Return a report with one test suite for each key."""
    totals = _totals([case for cases in suites.values() for case in cases])
    del totals["skipped"]  # Jenkins' xUnit plugin allows it only on a test suite.
    root = Element("testsuites", totals)
    for name, cases in suites.items():
        suite = SubElement(root, "testsuite", _totals(cases), name=printable(name))
        for case in cases:
            element = SubElement(
                suite,
                "testcase",
                classname=printable(name),
                name=printable(case.name),
                time=f"{case.seconds:.3f}",
            )
            if case.outcome != "passed":
                summary = printable(case.message.partition("\n")[0])
                SubElement(element, case.outcome, message=summary).text = _lines(case.message)
            if case.output:
                SubElement(element, "system-out").text = _lines(case.output)
    indent(root)
    report: bytes = tostring(root, encoding="utf-8", xml_declaration=True)
    return report + b"\n"


def _totals(cases: Sequence[Case]) -> dict[str, str]:
    outcomes = [case.outcome for case in cases]
    counts = {name: str(outcomes.count(outcome)) for name, outcome in _COUNTERS.items()}
    return {"tests": str(len(cases)), **counts}


def _lines(text: str) -> str:
    """Escape control characters other than line breaks, because XML cannot represent them."""
    return "\n".join(map(printable, text.split("\n")))
