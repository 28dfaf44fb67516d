"""Holding calls at barriers, waiting for them and releasing them, under seeded interleavings."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable

import pytest

from mockdriver.cloud import CallContext
from mockdriver.cloud.errors import CallerGone
from mockdriver.faults.engine import FaultEngine
from mockdriver.faults.errors import (
    BarrierNotFound,
    InjectedFailure,
    NotHeldInTime,
)
from mockdriver.faults.fault_model import FaultModel
from tests.faults.calls import engine, fault, publish
from tests.seeded_runtime import SeededRuntime
from tests.seeds import seeds

SEEDS = seeds(12)
GATE = fault("gate", hold="b")


class BarrierRace:
    """Runs calls against a fault engine, interleaved in an order that the seed determines."""

    def __init__(self, seed: int, *faults: FaultModel) -> None:
        self.runtime = SeededRuntime(seed)
        self.faults: FaultEngine = engine(*faults, runtime=self.runtime)
        self.outcomes: Counter[str] = Counter()
        self.order: list[int] = []
        self.callers: dict[int, CallContext] = {}
        self.calls = 0

    def arrive(self, number: int | None = None) -> Callable[[], None]:
        """Return a task that submits a call, blocks if a fault applies, and records the outcome."""
        self.calls += 1
        number = self.calls if number is None else number

        def task() -> None:
            caller = self.callers.setdefault(number, CallContext(self.runtime))
            try:
                chosen = self.faults.choose(publish())
                if chosen is not None:
                    chosen.wait(caller, number)
                self.outcomes["continued"] += 1
            except (CallerGone, InjectedFailure) as error:
                self.outcomes[type(error).__name__] += 1
            self.order.append(number)

        return task

    def held(self, barrier: str = "b") -> int:
        return next((item.held for item in self.faults.barriers() if item.name == barrier), 0)

    def wait(self, calls: int, timeout_seconds: float = 60) -> int:
        caller = CallContext(self.runtime)
        return self.faults.wait_until_held("b", calls, timeout_seconds, caller).held

    def later(self, seconds: float, action: Callable[[], object]) -> Callable[[], None]:
        def task() -> None:
            CallContext(self.runtime).sleep_until(self.runtime.now() + seconds)
            action()

        return task

    def run(self, *actions: Callable[[], object]) -> None:
        self.runtime.run(*[lambda action=action: (action(), None)[1] for action in actions])
        assert not self.faults._blocked._waits, "a call is still blocked"


# ---------------------------------------------------------------------------- holding and releasing


@pytest.mark.parametrize("seed", SEEDS)
def test_calls_are_held_until_released(seed: int) -> None:
    race = BarrierRace(seed, GATE)
    released = []

    def control() -> None:
        assert race.wait(3) == 3
        assert race.runtime.now() == 0
        assert race.outcomes == {}
        released.append(race.faults.release("b"))

    race.run(*[race.arrive(number) for number in range(1, 4)], control)
    assert released == [3]
    assert race.outcomes == {"continued": 3}


@pytest.mark.parametrize("seed", SEEDS)
def test_partial_release_frees_the_oldest_calls_first(seed: int) -> None:
    race = BarrierRace(seed, GATE)

    def control() -> None:
        for number in range(1, 5):
            race.runtime.start(race.arrive(number), f"call-{number}")
            race.wait(number)
        (barrier,) = race.faults.barriers()
        assert barrier.calls == (1, 2, 3, 4)
        assert race.faults.release("b", 3) == 3
        assert race.faults.barriers()[0].calls == (4,)
        assert race.faults.release("b", 3) == 1
        assert race.faults.release("b", 3) == 0

    race.run(control)
    assert sorted(race.order) == [1, 2, 3, 4]
    assert race.order.index(4) > 0


@pytest.mark.parametrize(("method", "name"), [("release", "b"), ("delete", "gate")])
def test_calls_at_another_barrier_stay_held(method: str, name: str) -> None:
    race = BarrierRace(0, fault("other", hold="c", times=1), GATE)

    def control() -> None:
        getattr(race.faults, method)(name)
        assert (race.held("b"), race.held("c")) == (0, 1)
        race.faults.release()

    race.run(race.arrive(), race.arrive(), race.later(1, control))


def test_unknown_barrier_error_lists_existing_barriers() -> None:
    race = BarrierRace(0, GATE)
    with pytest.raises(BarrierNotFound, match="barrier 'x' not found; existing: 'b'"):
        race.faults.release("x")
    with pytest.raises(BarrierNotFound):
        race.faults.wait_until_held("x", 1, 10, CallContext(race.runtime))


# ------------------------------------------------------------------------------------- waiting


@pytest.mark.parametrize("seed", SEEDS)
def test_wait_for_held_fails_on_timeout_or_when_the_fault_is_removed(seed: int) -> None:
    race = BarrierRace(seed, GATE)

    def control() -> None:
        with pytest.raises(NotHeldInTime, match="2 of 3 calls held at barrier 'b' after 5 s"):
            race.wait(3, 5)
        assert race.runtime.now() == 5
        with pytest.raises(BarrierNotFound):
            race.wait(3)
        assert race.runtime.now() == 7

    race.run(race.arrive(), race.arrive(), control, race.later(7, race.faults.clear))


# ------------------------------------------------------------------------------------- cancellation


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("keys", [{"hold": "b"}, {"delay_seconds": 60}], ids=["held", "delayed"])
def test_canceled_call_stops_blocking(seed: int, keys: dict[str, object]) -> None:
    race = BarrierRace(seed, fault("a", **keys))

    def cancel() -> None:
        race.callers[1].cancel()

    race.run(race.arrive(1), race.later(3, cancel))
    assert race.outcomes == {"CallerGone": 1}
    assert race.runtime.now() == 3


@pytest.mark.parametrize("seed", seeds(40))
def test_barrier_release_racing_with_new_calls_loses_no_calls(seed: int) -> None:
    race = BarrierRace(seed, GATE)
    released: list[int] = []

    def release() -> None:
        while sum(released) < 6:
            race.wait(1)
            released.append(race.faults.release("b", 2))

    race.run(*[race.arrive(number) for number in range(6)], release)
    assert race.outcomes == {"continued": 6}
    assert sum(released) == 6


# ------------------------------------------------------------------------- removed and reset faults


def delete(faults: FaultEngine) -> None:
    faults.delete("gate")


def clear(faults: FaultEngine) -> None:
    faults.clear()


def update(faults: FaultEngine) -> None:
    faults.update(fault("gate", hold="b", node_id="i-2"))


@pytest.mark.parametrize("remove_fault", [delete, clear, update])
@pytest.mark.parametrize("seed", seeds(25))
def test_removing_a_fault_releases_calls_that_arrive_concurrently(
    remove_fault: Callable[[FaultEngine], None], seed: int
) -> None:
    race = BarrierRace(seed, GATE)
    # If removing the fault left a call blocked at the barrier, `run` would raise Deadlock.
    race.run(*[race.arrive(number) for number in range(4)], lambda: remove_fault(race.faults))
    assert race.outcomes == {"continued": 4}


@pytest.mark.parametrize("seed", SEEDS)
def test_fault_expiry_releases_held_calls(seed: int) -> None:
    race = BarrierRace(seed, fault("gate", hold="b", lifetime_seconds=10))
    race.run(race.arrive(), race.later(4, race.arrive()))
    assert race.outcomes == {"continued": 2}
    assert race.runtime.now() == 10


@pytest.mark.parametrize("seed", SEEDS)
def test_disabling_a_fault_keeps_its_calls_held(seed: int) -> None:
    race = BarrierRace(seed, GATE)

    def control() -> None:
        race.wait(1)
        race.faults.enable("gate", False)
        assert race.held() == 1
        race.arrive(2)()  # the disabled fault does not hold this call
        race.faults.release("b")

    race.run(race.arrive(1), control)
    assert race.order == [2, 1]


@pytest.mark.parametrize("seed", seeds(25))
@pytest.mark.parametrize(
    "keys", [{"hold": "b"}, {"delay_seconds": 60}, {"hold": "b", "delay_seconds": 0.5}]
)
def test_restoring_a_state_snapshot_fails_calls_blocked_by_faults(
    seed: int, keys: dict[str, object]
) -> None:
    race = BarrierRace(seed, fault("a", **keys))
    snapshot = race.faults.snapshot()

    def control() -> None:
        race.runtime.wait(race.runtime.event(), 1)
        race.faults.restore(snapshot)

    race.run(race.arrive(1), race.arrive(2), control)
    assert race.outcomes == {"StateReplaced": 2}
    assert race.runtime.now() == 1


@pytest.mark.parametrize("seed", seeds(25))
def test_state_restore_racing_with_new_calls_leaves_no_call_blocked(seed: int) -> None:
    race = BarrierRace(seed, GATE)
    snapshot = race.faults.snapshot()

    def control() -> None:
        race.faults.restore(snapshot)
        race.faults.release("b")
        race.runtime.wait(race.runtime.event(), 1)
        race.faults.clear()

    race.run(*[race.arrive(number) for number in range(4)], control)
    assert sum(race.outcomes.values()) == 4
    assert set(race.outcomes) <= {"continued", "StateReplaced"}


def test_call_fails_if_the_faults_are_replaced_just_before_it_blocks() -> None:
    race = BarrierRace(0, GATE)
    chosen = race.faults.choose(publish())
    assert chosen is not None
    race.faults.load([])

    def wait() -> None:
        with pytest.raises(InjectedFailure, match="were reset while fault 'gate'") as error:
            chosen.wait(CallContext(race.runtime))
        assert error.value.code == "UNAVAILABLE"

    race.run(wait)


# ------------------------------------------------------------------------------------------- delays


def test_delay_elapses_before_the_call_reaches_the_barrier() -> None:
    race = BarrierRace(0, fault("a", delay_seconds=5, hold="b"))

    def control() -> None:
        race.wait(1)
        assert race.runtime.now() == 5
        race.faults.release("b")

    race.run(race.arrive(), control)
    assert race.runtime.now() == 5


def test_fault_without_a_delay_or_a_barrier_does_not_wait_for_anything() -> None:
    race = BarrierRace(0, fault())
    race.callers[1] = CallContext(race.runtime)
    race.callers[1].cancel()  # Any wait would now raise CallerGone.
    race.run(race.arrive(1))
    assert race.outcomes == {"continued": 1}


def test_delay_outlasts_a_release_and_the_removal_of_its_fault() -> None:
    race = BarrierRace(0, fault(delay_seconds=5))
    race.run(race.arrive(), race.later(1, race.faults.release), race.later(2, race.faults.clear))
    assert race.runtime.now() == 5


def test_delay_applies_if_its_fault_is_removed_just_before_the_call_blocks() -> None:
    race = BarrierRace(0, fault(delay_seconds=5))
    chosen = race.faults.choose(publish())
    assert chosen is not None
    race.faults.clear()
    race.run(lambda: chosen.wait(CallContext(race.runtime)))
    assert race.runtime.now() == 5
