"""Finds the keys of a fault that have no effect, or that an earlier fault gives another meaning."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from mockdriver.faults import call_numbers
from mockdriver.faults.fault_model import FaultModel
from mockdriver.faults.pattern import Pattern
from mockdriver.validation.errors import NOTICE, WARNING, Message


def unused_keys(fault: FaultModel, earlier: Iterable[FaultModel] = ()) -> Iterator[Message]:
    """Yield a message for each such key. `earlier` has the faults that come first in the list."""
    if fault.node_id == "":
        yield Message("node_id", "is blank, so the condition is ignored", WARNING)
    if fault.seed and fault.probability is None and fault.max_delay_seconds is None:
        yield Message("seed", "has no effect without probability or max_delay", WARNING)
    if _first_call(fault) > 1 and any(_hides_calls(other, fault) for other in earlier):
        text = "does not count the calls on which an earlier fault fires"
        yield Message("calls", f"{text}; to count them, put this fault first", NOTICE)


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
