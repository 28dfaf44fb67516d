"""Checks that the tests in test_state_machine.py detect bugs planted in the fault engine."""

from __future__ import annotations

from typing import Any

import pytest

from mockdriver.faults.engine import FaultEngine, FaultState
from tests.faults.fault_machine import FaultMachine
from tests.planting import Plant, assert_caught_by, patch_attribute


def skip_reason_ignoring_times(state: FaultState, number: int) -> str | None:
    return None if number in state.numbers else "not one of the calls"


def choose_counting_only_triggers(faults: FaultEngine, call: Any) -> FaultState | None:
    """A planted bug: a matching call counts as matched only if the fault also triggers on it."""
    for state in faults._by_target.get(call.rpc, ()):
        if state.mismatch(call) is None and state.skip_reason(state.matched + 1) is None:
            state.matched += 1
            state.acted += 1
            return state
    return None


BUGS: dict[str, Plant] = {
    "skipped calls are not counted as matched": patch_attribute(
        FaultEngine, "choose", choose_counting_only_triggers
    ),
    "the times limit is ignored": patch_attribute(
        FaultState, "skip_reason", skip_reason_ignoring_times
    ),
    "disabling a fault has no effect": patch_attribute(
        FaultEngine, "enable", lambda faults, *_: None
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("bug", BUGS)
def test_state_machine_detects_planted_bug(bug: str, monkeypatch: pytest.MonkeyPatch) -> None:
    BUGS[bug](monkeypatch)
    assert_caught_by(FaultMachine)
