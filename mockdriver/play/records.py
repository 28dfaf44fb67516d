"""Formats the results of stories as text, JSON and JUnit test cases."""

from __future__ import annotations

import json
from collections.abc import Iterable
from typing import Any, Literal, NamedTuple

from mockdriver import junit
from mockdriver.message_text import printable
from mockdriver.play.outcome import Outcome, describe_expectation
from mockdriver.play.player import StepResult
from mockdriver.validation.errors import Diagnostic


class FileResult(NamedTuple):
    """A file whose story did not run, or did not finish."""

    file: str
    verdict: Literal["invalid", "error", "mismatch"]
    problems: tuple[str, ...]
    warnings: tuple[Diagnostic, ...] = ()
    line: int | None = None


def text_line(result: StepResult) -> str:
    expected = describe_expectation(result.step.expect)
    parts = [
        "ok  " if result.passed else "FAIL",
        _title(result),
        f"-> {result.outcome.summary(result.step.expect.data())}",
    ]
    if expected:
        parts.append(f"(expected {expected})")
    if not result.passed:
        parts.append(f"MISMATCH: {'; '.join(result.mismatches)}")
    parts.append(f"{result.file}:{result.step.line}")
    return printable("  ".join(parts))


def json_line(result: StepResult | FileResult) -> str:
    """Return a result as one line of JSON. Step results and file results have the same keys."""
    step = result.step if isinstance(result, StepResult) else None
    if isinstance(result, StepResult):
        line: int | None = result.step.line
        outcome, cloud_calls, problems = result.outcome, result.cloud_calls, result.mismatches
        verdict = "ok" if result.passed else "mismatch"
    else:
        outcome, cloud_calls, problems = Outcome(), {}, result.problems
        line, verdict = result.line, result.verdict
    record: dict[str, Any] = {
        "file": result.file,
        "line": line,
        "step": step and step.verb,
        "name": (step and step.name) or None,
        "arguments": step.raw_arguments if step else {},
        "answer": {
            "codes": dict(outcome.codes),
            "fields": dict(outcome.fields),
            "messages": list(outcome.messages),
            "error": outcome.error,
            "cloud_calls": {api: n for api, n in cloud_calls.items() if n},
        },
        "expected": step.expect.data() if step else {},
        "verdict": verdict,
        "mismatches": list(problems),
        "warnings": list(map(str, result.warnings)),
    }
    return json.dumps(record, ensure_ascii=False)


def junit_case(result: StepResult | FileResult, number: int, seconds: float) -> junit.Case:
    """Return a test case. CI systems merge cases with equal names, so steps are numbered."""
    output = warning_lines(result.warnings)
    if isinstance(result, FileResult):
        outcome: junit.Outcome = "failure" if result.verdict == "mismatch" else "error"
        return junit.Case("story", outcome, "\n".join(result.problems), output)
    name = f"{number}. {result.step.name or _title(result)}"
    message = "" if result.passed else "\n".join((*result.mismatches, text_line(result)))
    return junit.Case(name, "passed" if result.passed else "failure", message, output, seconds)


def warning_lines(warnings: Iterable[Diagnostic]) -> str:
    return "\n".join(printable(f"warning: {warning}") for warning in warnings)


def _title(result: StepResult) -> str:
    step = result.step
    arguments = (
        f"{key}={value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)}"
        for key, value in step.raw_arguments.items()
    )
    return " ".join([*([f"[{step.name}]"] if step.name else []), step.verb, *arguments])
