"""Per-object locks for calls in flight, and stopping a driver that has calls in flight."""

from __future__ import annotations

from contextlib import AbstractContextManager, ExitStack

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from mockdriver.cloud import CallContext, Transition
from mockdriver.cloud.errors import CallerGone
from mockdriver.driver import in_flight
from mockdriver.driver.in_flight import InFlight, InFlightKey
from mockdriver.request_errors import DriverStopped, OperationPending, TooManyWaiting
from mockdriver.runtime import VirtualRuntime
from tests.driver.racing_driver import RacingDriver
from tests.driver.small_driver import SmallDriver
from tests.seeds import examples, seeds

KEYS = st.builds(
    InFlightKey,
    kind=st.sampled_from(["volume", "volume name"]),
    id=st.sampled_from(["vol-1", "vol-2"]),
    part=st.none() | st.sampled_from(["i-1", "i-2"]),
)


def test_conflicting_call_gets_an_error_that_names_the_object() -> None:
    guard, key = InFlight(VirtualRuntime()), InFlightKey("volume", "vol-1")
    with (
        guard.holding(key),
        pytest.raises(OperationPending, match="another call on the volume 'vol-1' is in flight"),
        guard.holding(key),
    ):
        pass


@settings(max_examples=examples(100), deadline=None)
@given(st.lists(st.tuples(st.booleans(), KEYS), max_size=30))
def test_call_is_rejected_only_if_a_call_in_flight_holds_a_conflicting_lock(
    steps: list[tuple[bool, InFlightKey]],
) -> None:
    guard = InFlight(VirtualRuntime())
    held: dict[InFlightKey, AbstractContextManager[None]] = {}
    with ExitStack() as cleanup:
        for release, key in steps:
            if release:
                if key in held:
                    held.pop(key).__exit__(None, None, None)
                continue
            conflicts = any(
                (other.kind, other.id) == (key.kind, key.id)
                and (None in (other.part, key.part) or other.part == key.part)
                for other in held
            )
            block: AbstractContextManager[None] = guard.holding(key)
            if conflicts:
                with pytest.raises(OperationPending):
                    block.__enter__()
            else:
                block.__enter__()
                held[key] = block
        for block in held.values():
            cleanup.push(block)
    assert guard._held == {}


# ------------------------------------------------------------------------------ stopping the driver


@pytest.mark.parametrize("seed", seeds(10))
def test_driver_stop_fails_blocked_calls_and_waits_for_them(seed: int) -> None:
    driver = RacingDriver(seed, attach=Transition(held=True))
    driver.region.add_instance(slots=5)
    volumes = driver.region.add_disks(3)

    def stop() -> None:
        driver.driver.stop(CallContext(driver.runtime))
        assert driver.codes() == ["UNAVAILABLE"] * 3

    codes = driver.run_for_codes(
        driver.later_without_result(1, stop),
        *[lambda volume=volume: driver.publish(volume) for volume in volumes],
    )
    assert codes == ["UNAVAILABLE"] * 3
    assert driver.get_controller_info().message.startswith("the driver stopped")


def test_canceled_driver_stop_returns_without_waiting_for_calls() -> None:
    driver = SmallDriver()
    stuck = CallContext(driver.runtime)
    driver.driver._pipeline._callers[stuck] = None  # A call that never ends.
    canceled = CallContext(driver.runtime)
    canceled.cancel()
    driver.driver.stop(canceled)
    assert stuck.gone
    assert driver.call("Probe").code == "UNAVAILABLE"


def test_driver_stop_interrupts_work_that_continues_after_its_call_was_canceled() -> None:
    caller = CallContext(VirtualRuntime())
    caller.cancel()
    caller.cancel(DriverStopped())
    caller.cancel(CallerGone("a later reason"))
    with pytest.raises(DriverStopped):
        caller.work_until(3600)


def test_rejections_are_logged_once_half_of_the_blocked_calls_have_ended(monkeypatch, caplog):
    monkeypatch.setattr(in_flight, "MAX_WAITING", 4)
    runtime = VirtualRuntime()
    waiting, callers = in_flight.WaitingCalls(runtime), [CallContext(runtime) for _ in range(4)]
    for caller in callers:
        waiting.add(caller)
    with pytest.raises(TooManyWaiting):
        waiting.add(CallContext(runtime))

    waiting.remove(callers[0])
    assert "calls rejected" not in caplog.text
    waiting.remove(callers[1])
    assert "calls rejected" in caplog.text
