"""Planted bugs: each of them must make a test of the faults fail, or that test tells nothing."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from mockdriver.cloud import CallContext
from mockdriver.driver import fault_layer
from mockdriver.faults import call_numbers
from mockdriver.faults.engine import ActingFault, FaultEngine
from mockdriver.faults.errors import NotHeldInTime
from mockdriver.faults.waiting import Waiting
from tests.driver import test_cloud_faults, test_faults
from tests.faults import test_barriers, test_engine
from tests.faults.test_machine import FaultMachine
from tests.planting import Plant, assert_caught_by, replaced
from tests.seeded_runtime import Deadlock


def passes_over_without_times(found: ActingFault, number: int) -> str | None:
    """Look at the calls and at chance only."""
    return None if number in found._numbers else "not one of the calls"


def count_only_what_acts(faults: FaultEngine, call: Any) -> ActingFault | None:
    """Choose, and count a call as matched only if the fault acts."""
    for found in faults._about.get(call.rpc, ()):
        if found.mismatch(call) is None and found.passes_over(found.matched + 1) is None:
            found.matched += 1
            found.acted += 1
            return found
    return None


def begin_anew(faults: FaultEngine, snapshot: Any) -> None:
    """Give a restored fault a lifetime that begins with that of the server."""
    _restore(faults, snapshot)
    for found in faults._faults:
        found.expires_at = faults._runtime.now() + (found.fault.lifetime_seconds or 0)
    faults._arrange()


_restore = FaultEngine.restore


def forget_the_arriving(waiting: Waiting, wait: Any) -> None:
    """List a call that comes to a barrier whether or not its fault is still there."""
    with waiting.locked():
        waiting._waits[wait] = None
        waiting._woken += waiting._watchers


def enter_silently(waiting: Waiting, wait: Any) -> None:
    """List a call that comes to a barrier and tell nobody."""
    with waiting.locked():
        waiting._waits[wait] = None


@contextmanager
def not_aside(_: CallContext) -> Iterator[None]:
    """Wait without regard to the wait around it."""
    yield


def before_only(acting: ActingFault, *others: Any) -> Any:
    """Act before the work whatever the fault says."""
    acting.fault = acting.fault.model_copy(update={"when": "before"})
    return _act(acting, *others)


_act = fault_layer.act


_draw: Callable[[int, int], float] = call_numbers.draw

FIRST = 0

BUGS: dict[str, tuple[Plant, Callable[[], object]]] = {
    "chance does not care for the seed": (
        replaced(call_numbers, "draw", lambda seed, number: _draw(0, number)),
        test_engine.test_chance_is_the_same_for_the_same_seed_and_order_of_calls,
    ),
    "a restored fault lives as long as a new one": (
        replaced(FaultEngine, "restore", begin_anew),
        test_engine.test_a_snapshot_keeps_what_is_left_of_lifetimes,
    ),
    "a state that is set back leaves those who wait": (
        replaced(Waiting, "end_all", lambda waiting: None),
        lambda: test_barriers.test_a_state_that_is_set_back_ends_those_who_wait(
            FIRST, {"delay_seconds": 60}
        ),
    ),
    "a fault that acts after the work keeps it from being done": (
        replaced(fault_layer, "act", before_only),
        test_faults.test_a_fault_after_the_work_loses_only_the_answer_and_a_repeat_is_idempotent,
    ),
}


@pytest.mark.parametrize("bug", BUGS)
def test_a_planted_bug_is_caught(bug: str, monkeypatch: pytest.MonkeyPatch) -> None:
    plant, test = BUGS[bug]
    test()
    plant(monkeypatch)
    with pytest.raises(AssertionError):
        test()


# ----------------------------------------------------------------------------- bugs of the races

RACES: dict[str, tuple[Plant, Callable[[int], object]]] = {
    "a call that arrives as its fault goes away is held for ever": (
        replaced(Waiting, "_enter", forget_the_arriving),
        lambda seed: (
            test_barriers.test_calls_are_released_when_their_fault_goes_away_even_as_they_come(
                test_barriers.clear, seed
            )
        ),
    ),
    "a look that is slow forgets who woke it": (
        replaced(CallContext, "nested_wait", not_aside),
        lambda seed: (
            test_cloud_faults.test_a_transition_that_ends_while_a_look_is_slow_is_not_missed(
                seed, "after", {"delay_seconds": 2}
            )
        ),
    ),
    "who waits for held calls is not told of them": (
        replaced(Waiting, "_enter", enter_silently),
        test_barriers.test_calls_are_held_until_they_are_released,
    ),
}


@pytest.mark.parametrize("bug", RACES)
def test_a_planted_race_is_found_by_some_seed(bug: str, monkeypatch: pytest.MonkeyPatch) -> None:
    plant, test = RACES[bug]

    def race() -> None:
        for seed in range(40):
            test(seed)

    plant(monkeypatch)
    with pytest.raises((AssertionError, Deadlock, NotHeldInTime)):
        race()


# -------------------------------------------------------------------- and the state machine's

MACHINE_BUGS: dict[str, Plant] = {
    "a call that nobody acts on is not counted": replaced(
        FaultEngine, "choose", count_only_what_acts
    ),
    "a fault acts more often than it may": replaced(
        ActingFault, "passes_over", passes_over_without_times
    ),
    "a fault that is off acts": replaced(FaultEngine, "enable", lambda faults, *_: None),
}


@pytest.mark.slow
@pytest.mark.parametrize("bug", MACHINE_BUGS)
def test_a_planted_bug_is_caught_by_the_state_machine(
    bug: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    MACHINE_BUGS[bug](monkeypatch)
    assert_caught_by(FaultMachine)
