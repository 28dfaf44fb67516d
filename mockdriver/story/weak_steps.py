"""Finds steps that are valid but check less than they appear to."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any

from mockdriver.story.model import Expect, Step
from mockdriver.validation.errors import Path
from mockdriver.validation.keys import EXTENSION_PREFIX, fold

_ASSERTIONS = (
    *("calls", "list_calls", "count_calls", "expect_calls", "wait_for_calls", "wait_for_held"),
    *("list_mounts", "verify_rules", "expect_no_leaks"),
)
_BOUNDS = frozenset({"exactly", "atleast", "atmost", "never", "inthisorder"})

_ALWAYS_TRUE = "this is always true, so it checks nothing"


def weak_points(step: Step, arguments: Any, expected: Any) -> Iterator[tuple[Path, str]]:
    """Yield warnings about a step, given its arguments and expectation as they are written."""
    yield from _weak_expectation(step.expect, expected)
    keys = {fold(key) for key in step.raw_arguments}
    is_query = step.verb.startswith("list_") or step.verb in ("count_calls", "explain_faults")
    if (is_query or (step.verb == "calls" and not keys & _BOUNDS)) and not step.expect.data():
        yield (step.verb,), "the step has no expectation, so it checks nothing"
    if step.verb in _ASSERTIONS and isinstance(arguments, dict):
        for path in _empty_values(arguments, (step.verb,)):
            yield path, "an empty value is ignored; set one, or remove the key"
        if str(step.raw_arguments.get("at_least")) == "0":
            yield (step.verb, "at_least"), _ALWAYS_TRUE


def _weak_expectation(expect: Expect, expected: Any) -> Iterator[tuple[Path, str]]:
    if not isinstance(expected, dict):
        return
    for key, value in expected.items():
        if value is None and fold(key) != "effectivelimit" and not key.startswith(EXTENSION_PREFIX):
            yield ("expect", key), "null checks nothing; set a value, or remove the key"
        elif fold(key) == "cloudcalls" and isinstance(value, dict):
            for api in [api for api, item in value.items() if item is None]:
                yield ("expect", key, api), "null checks nothing; set a value, or remove the key"
            if not value:
                yield ("expect", key), "an empty mapping checks nothing"
    comparisons: dict[Path, object] = {("count",): expect.count}
    comparisons |= {("cloud_calls", api): item for api, item in expect.cloud_calls.items()}
    for path, comparison in comparisons.items():
        if str(comparison) == ">= 0":
            yield ("expect", *path), _ALWAYS_TRUE


def _empty_values(arguments: Mapping[str, Any], path: Path) -> Iterator[Path]:
    """Yield the path of each call filter condition that is null or "", and so is ignored.

    This does not look inside `request` and `response`, where "" is a real condition that matches an
    unset field.
    """
    for key, value in arguments.items():
        if value in (None, "") and not key.startswith(EXTENSION_PREFIX):
            yield (*path, key)
        elif fold(key) == "filter" and isinstance(value, dict):
            yield from _empty_values(value, (*path, key))
        elif fold(key) == "inthisorder" and isinstance(value, list):
            for index, item in enumerate(value):
                if isinstance(item, dict):
                    yield from _empty_values(item, (*path, key, index))
