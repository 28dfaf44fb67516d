"""The outcome of a story step, and its comparison with the step's expectations."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Container, Mapping
from dataclasses import dataclass, field
from typing import Any

from mockdriver.message_text import plural
from mockdriver.story.model import Comparison, Expect

_SHOWN_ITEMS = 3
_VERBOSE_FIELDS = frozenset({"node_id", "accessible_topology", "publish_context"})
"""Fields that rarely change between steps. A summary shows them only if the step expects them."""

_COMPARED_SEPARATELY = frozenset({"code", "error", "count", "cloud_calls"})


@dataclass(frozen=True)
class Outcome:
    """The outcome of one step."""

    codes: Mapping[str, int] = field(default_factory=Counter)
    """The number of CSI calls that ended with each status code."""
    fields: Mapping[str, Any] = field(default_factory=dict)
    """The values that `expect` can check by name."""
    messages: Collection[str] = ()
    """The distinct error messages of failed calls, or the spec violations of counted calls."""
    error: str | None = None
    """The name of the cloud error that rejected an out-of-band change."""
    cloud_code: str | None = None
    """The control API's status code, for a step that calls that API instead of a CSI RPC."""
    create_errors: Collection[str] = ()
    """The error for each volume that a publish step could not create."""
    problem: str | None = None
    """The reason why the step could not run."""
    note: str | None = None
    """The status of a background step, which has no result yet."""
    counted: str = "matching call"
    """The noun that messages use for the items in `fields["count"]`, such as "mount"."""
    incomplete: str = ""
    """The reason why `fields["count"]` may be too low, or an empty string if it is exact."""
    warnings: tuple[str, ...] = ()
    """Reasons to doubt that the step did what its author intended."""
    notices: tuple[str, ...] = ()

    def summary(self, expected_fields: Container[str]) -> str:
        """Return a one-line summary. It omits verbose fields that are not in `expected_fields`."""
        parts = [_format_counts(self.codes)] if self.codes else []
        parts += [
            f"{name}: {format_value(value)}"
            for name, value in self.fields.items()
            if name not in _VERBOSE_FIELDS or name in expected_fields
        ]
        parts += [f"error: {self.error}"] if self.error else []
        return ", ".join([*parts, *filter(None, (self.problem, self.note))]) or "done"


def mismatches(expect: Expect, outcome: Outcome, cloud_calls: Mapping[str, int]) -> list[str]:
    """Describe each difference between the outcome and the expectation. An empty list is a pass.

    Status codes must match exactly, so a code that `expect` omits must not occur. If `expect` has
    no codes, every call must return OK.
    """
    if outcome.problem is not None:
        return [outcome.problem]
    details = f" ({'; '.join(outcome.messages)})" if outcome.messages else ""
    expected_codes = {expect.code: 1} if expect.code else _nonzero(expect.codes)
    expects_codes = bool(expect.code or expect.codes)
    codes = _nonzero(outcome.codes)
    if outcome.cloud_code is not None and expects_codes:
        codes = {outcome.cloud_code: 1}
    if not expects_codes:
        expected_codes = {"OK": sum(codes.values())} if codes else {}
    problems = []
    if codes != expected_codes:
        problems.append(
            f"codes are {_format_counts(codes)}, expected {_format_counts(expected_codes)}{details}"
        )
    checked_by_code = outcome.cloud_code is not None and expects_codes and expect.error is None
    if outcome.error != expect.error and not checked_by_code:
        error, expected_error = outcome.error or "none", expect.error or "none"
        problems.append(f"the cloud error is {error}, expected {expected_error}{details}")
    # An expectation of zero errors would pass trivially if the step made no calls.
    is_vacuous = not codes and "OK" not in expect.codes
    if outcome.create_errors and (not expects_codes or is_vacuous):
        reasons = "; ".join(dict.fromkeys(outcome.create_errors))
        problems.append(
            f"{plural(len(outcome.create_errors), 'volume')} could not be created: {reasons}"
        )
    elif expects_codes and is_vacuous and not problems:
        problems.append("the step made no call, so there are no codes to check")
    for name in _compared_fields(expect):
        problems += _field_mismatches(name, getattr(expect, name), outcome)
    if expect.count is not None:
        problems += _count_mismatches(expect.count, outcome, details)
    for api, comparison in expect.cloud_calls.items():
        if not comparison.holds(cloud_calls[api]):
            problems.append(f"{plural(cloud_calls[api], 'call')} to {api}, expected {comparison}")
    return problems


def _count_mismatches(expected: Comparison, outcome: Outcome, details: str) -> list[str]:
    if "count" not in outcome.fields:
        return [f"the step has no count, expected {expected}"]
    count = outcome.fields["count"]
    problem = f"found {plural(count, outcome.counted)}, expected {expected}"
    if not expected.holds(count):
        return [problem + details + (f" ({outcome.incomplete})" if outcome.incomplete else "")]
    if outcome.incomplete and not expected.sign.startswith(">"):
        return [f"{problem}, but the count may be incomplete ({outcome.incomplete})"]
    return []


def describe_expectation(expect: Expect) -> str:
    parts = [_format_counts(expect.codes)] if expect.codes else []
    parts += [f"{name}: {value}" for name in ("code", "error") if (value := getattr(expect, name))]
    parts += [f"{name}: {format_value(getattr(expect, name))}" for name in _compared_fields(expect)]
    parts += [f"count {expect.count}"] if expect.count else []
    return ", ".join(
        [*parts, *(f"{api} {expected}" for api, expected in expect.cloud_calls.items())]
    )


def _compared_fields(expect: Expect) -> list[str]:
    """Return the names of the expected response fields, in the order of the `Expect` model."""
    return [name for name in expect.data() if name not in {*_COMPARED_SEPARATELY, *expect.codes}]


def _nonzero(codes: Mapping[str, int]) -> dict[str, int]:
    return {code: count for code, count in codes.items() if count}


def _format_counts(codes: Mapping[str, int]) -> str:
    return ", ".join(f"{code}: {count}" for code, count in sorted(codes.items())) or "none"


def _field_mismatches(name: str, expected: Any, outcome: Outcome) -> list[str]:
    if name not in outcome.fields:
        return [f"the response has no {name}, expected {format_value(expected)}"]
    actual = outcome.fields[name]
    if name != "published_volumes":
        return (
            []
            if actual == expected
            else [f"{name} is {format_value(actual)}, expected {format_value(expected)}"]
        )
    ids = actual or ()
    if isinstance(expected, int):
        return (
            [] if len(ids) == expected else [f"{name} is {format_value(ids)}, expected {expected}"]
        )
    missing, extra = set(expected) - set(ids), set(ids) - set(expected)
    problems = [f"{name} is missing {format_value(missing)}"] if missing else []
    return [*problems, f"{name} also contains {format_value(extra)}"] if extra else problems


def format_value(value: Any) -> str:
    """Format a value for one line of output. A list becomes its length and its first items."""
    if value is None:
        return "unset"
    if isinstance(value, Mapping):
        return "{" + ", ".join(f"{key}: {value[key]}" for key in sorted(value)) + "}"
    if isinstance(value, list | tuple | set | frozenset):
        shown = ", ".join(sorted(map(str, value))[:_SHOWN_ITEMS])
        more = ", …" if len(value) > _SHOWN_ITEMS else ""
        return f"{len(value)} [{shown}{more}]"
    return str(value)
