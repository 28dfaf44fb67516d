"""Finds the keys of a fault that have no effect, or that an earlier fault gives another meaning."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from mockdriver.faults import call_numbers
from mockdriver.faults.fault_model import FaultModel
from mockdriver.faults.pattern import Pattern


def unused_keys(fault: FaultModel, earlier: Iterable[FaultModel] = ()) -> Iterator[tuple[str, str]]:
    """Yield each such key with a warning. `earlier` has the faults that come first in the list."""
    if fault.node_id == "":
        yield "node_id", "is blank, so the condition is ignored"
    if fault.seed and fault.probability is None and fault.max_delay_seconds is None:
        yield "seed", "has no effect without probability or max_delay"
    if _first_call(fault) > 1 and any(_hides_calls(other, fault) for other in earlier):
        yield (
            "calls",
            (
                "does not count the calls on which an earlier fault fires, so it selects later "
                "calls than it says; put this fault first"
            ),
        )


def _first_call(fault: FaultModel) -> int:
    numbers = fault.calls and call_numbers.parse(fault.calls)
    return numbers.start if numbers else 1


def _hides_calls(first: FaultModel, second: FaultModel) -> bool:
    """Return whether `first` is expected to fire on a call that `second` would count."""
    if first.optional or not first.enabled or _first_call(first) >= _first_call(second):
        return False
    conditions = _conditions(second)
    return all(
        key in conditions and Pattern(pattern).matches(conditions[key])
        for key, pattern in _conditions(first).items()
    )


def _conditions(fault: FaultModel) -> dict[str, str]:
    keys = {"rpc": fault.rpc, "cloud_api": fault.cloud_api, "node_id": fault.node_id}
    return {key: pattern for key, pattern in keys.items() if pattern} | fault.request
