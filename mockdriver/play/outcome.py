"""What a step came to, and how that compares with what the story says that it must."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Container, Mapping
from dataclasses import dataclass, field
from typing import Any

from mockdriver.story.model import Expect
from mockdriver.validation.errors import plural

_SHOWN_ITEMS = 3
_QUIET = frozenset({"node_id", "accessible_topology", "publish_context"})
"""Fields that say the same at each step."""

_COMPARED_OTHERWISE = frozenset({"code", "error", "count", "cloud_calls"})


@dataclass(frozen=True)
class Outcome:
    """The outcome of one step.

    `codes` counts how the step's calls ended; empty if it made none. `fields` are what can be
    expected by name. `messages` are those of failed calls, and the notes on counted ones, each
    once. `error` names the cloud's refusal of an out-of-band change, and `cloud_code` is the status
    code that it, or its success, would have in the driver's table: an out-of-band step makes no
    call. `problem` says why the step could not be carried out at all, `note` what became of one
    that has no outcome yet. `unmade` says of each volume that a publish step could not make why.
    """

    codes: Mapping[str, int] = field(default_factory=Counter)
    fields: Mapping[str, Any] = field(default_factory=dict)
    messages: Collection[str] = ()
    error: str | None = None
    cloud_code: str | None = None
    unmade: Collection[str] = ()
    problem: str | None = None
    note: str | None = None

    def summary(self, asked_for: Container[str]) -> str:
        """Return the outcome in a few words, for a line of output.

        What says the same at each step is in it only if it was `asked_for`.
        """
        parts = [_counts(self.codes)] if self.codes else []
        parts += [
            f"{name}: {shortened(value)}"
            for name, value in self.fields.items()
            if name not in _QUIET or name in asked_for
        ]
        parts += [f"error: {self.error}"] if self.error else []
        return ", ".join([*parts, *filter(None, (self.problem, self.note))]) or "done"


def mismatches(expect: Expect, outcome: Outcome, cloud_calls: Mapping[str, int]) -> list[str]:
    """Return in words each way in which the outcome is not as expected; none is a pass.

    Codes are compared whole: one that is not named must not occur. A step without codes expects
    OK of every call.
    """
    if outcome.problem is not None:
        return [outcome.problem]
    because = f" ({'; '.join(outcome.messages)})" if outcome.messages else ""
    wanted_codes = {expect.code: 1} if expect.code else _occurring(expect.codes)
    names_codes = bool(expect.code or expect.codes)
    codes = _occurring(outcome.codes)
    if outcome.cloud_code is not None and names_codes:
        codes = {outcome.cloud_code: 1}
    if not names_codes:
        wanted_codes = {"OK": sum(codes.values())} if codes else {}
    found = []
    if codes != wanted_codes:
        found.append(f"codes are {_counts(codes)}, expected {_counts(wanted_codes)}{because}")
    by_code_alone = outcome.cloud_code is not None and names_codes and expect.error is None
    if outcome.error != expect.error and not by_code_alone:
        error, wanted_error = outcome.error or "none", expect.error or "none"
        found.append(f"the cloud error is {error}, expected {wanted_error}{because}")
    if outcome.unmade and not names_codes:
        reasons = "; ".join(dict.fromkeys(outcome.unmade))
        found.append(f"{plural(len(outcome.unmade), 'volume')} could not be created: {reasons}")
    for name in _compared_fields(expect):
        found += _field_mismatches(name, getattr(expect, name), outcome)
    if expect.count is not None and not expect.count.holds(outcome.fields["count"]):
        matching = plural(outcome.fields["count"], "matching call")
        found.append(f"found {matching}, expected {expect.count}{because}")
    for api, comparison in expect.cloud_calls.items():
        if not comparison.holds(cloud_calls[api]):
            found.append(f"{plural(cloud_calls[api], 'call')} to {api}, expected {comparison}")
    return found


def describe_expectation(expect: Expect) -> str:
    parts = [_counts(expect.codes)] if expect.codes else []
    parts += [f"{name}: {it}" for name in ("code", "error") if (it := getattr(expect, name))]
    parts += [f"{name}: {shortened(getattr(expect, name))}" for name in _compared_fields(expect)]
    parts += [f"count {expect.count}"] if expect.count else []
    return ", ".join(
        [*parts, *(f"{api} {expected}" for api, expected in expect.cloud_calls.items())]
    )


def _compared_fields(expect: Expect) -> list[str]:
    """Return the fields of an answer that are expected, in the order of the model."""
    return [name for name in expect.data() if name not in {*_COMPARED_OTHERWISE, *expect.codes}]


def _occurring(codes: Mapping[str, int]) -> dict[str, int]:
    return {code: count for code, count in codes.items() if count}


def _counts(codes: Mapping[str, int]) -> str:
    return ", ".join(f"{code}: {count}" for code, count in sorted(codes.items())) or "none"


def _field_mismatches(name: str, wanted: Any, outcome: Outcome) -> list[str]:
    if name not in outcome.fields:
        return [f"the response has no {name}, expected {shortened(wanted)}"]
    got = outcome.fields[name]
    if name != "published_volumes":
        return (
            [] if got == wanted else [f"{name} is {shortened(got)}, expected {shortened(wanted)}"]
        )
    ids = got or ()
    if isinstance(wanted, int):
        return [] if len(ids) == wanted else [f"{name} is {shortened(ids)}, expected {wanted}"]
    missing, extra = set(wanted) - set(ids), set(ids) - set(wanted)
    found = [f"{name} is missing {shortened(missing)}"] if missing else []
    return [*found, f"{name} also contains {shortened(extra)}"] if extra else found


def shortened(value: Any) -> str:
    """Return a value for a line of output: long lists as their count and first items."""
    if value is None:
        return "unset"
    if isinstance(value, Mapping):
        return "{" + ", ".join(f"{key}: {value[key]}" for key in sorted(value)) + "}"
    if isinstance(value, list | tuple | set | frozenset):
        shown = ", ".join(sorted(map(str, value))[:_SHOWN_ITEMS])
        more = ", …" if len(value) > _SHOWN_ITEMS else ""
        return f"{len(value)} [{shown}{more}]"
    return str(value)
