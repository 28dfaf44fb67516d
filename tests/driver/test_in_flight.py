"""Calls in flight: one at a time changes an object, and a driver that stops ends them all."""

from __future__ import annotations

from contextlib import AbstractContextManager, ExitStack

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from mockdriver.cloud import CallContext, Transition
from mockdriver.cloud.errors import CallerGone
from mockdriver.driver.errors import DriverStopped, OperationPending
from mockdriver.driver.in_flight import InFlight, InFlightKey
from mockdriver.runtime import VirtualRuntime
from tests.driver.racing_driver import RacingDriver
from tests.driver.small_driver import SmallDriver

KEYS = st.builds(
    InFlightKey,
    kind=st.sampled_from(["volume", "volume name"]),
    id=st.sampled_from(["vol-1", "vol-2"]),
    part=st.none() | st.sampled_from(["i-1", "i-2"]),
)


def test_a_second_call_on_an_object_is_told_what_is_in_flight() -> None:
    guard, key = InFlight(VirtualRuntime()), InFlightKey("volume", "vol-1")
    with (
        guard.holding(key),
        pytest.raises(OperationPending, match="another call on the volume 'vol-1' is in flight"),
        guard.holding(key),
    ):
        pass


@settings(max_examples=100, deadline=None)
@given(st.lists(st.tuples(st.booleans(), KEYS), max_size=30))
def test_a_call_is_refused_exactly_when_a_held_key_is_in_the_way(
    steps: list[tuple[bool, InFlightKey]],
) -> None:
    guard = InFlight(VirtualRuntime())
    held: dict[InFlightKey, AbstractContextManager[None]] = {}
    with ExitStack() as at_the_end:
        for release, key in steps:
            if release:
                if key in held:
                    held.pop(key).__exit__(None, None, None)
                continue
            in_the_way = any(
                (other.kind, other.id) == (key.kind, key.id)
                and (None in (other.part, key.part) or other.part == key.part)
                for other in held
            )
            block: AbstractContextManager[None] = guard.holding(key)
            if in_the_way:
                with pytest.raises(OperationPending):
                    block.__enter__()
            else:
                block.__enter__()
                held[key] = block
        for block in held.values():
            at_the_end.push(block)
    assert guard._held == {}


# ------------------------------------------------------------------------------ a driver that stops


@pytest.mark.parametrize("seed", range(10))
def test_a_driver_stops_when_all_have_ended_who_were_there(seed: int) -> None:
    driver = RacingDriver(seed, attach=Transition(held=True))
    driver.region.add_instance(slots=5)
    volumes = driver.region.add_disks(3)

    def stop() -> None:
        driver.driver.stop(CallContext(driver.runtime))
        assert driver.codes() == ["UNAVAILABLE"] * 3

    codes = driver.run_for_codes(
        driver.silently(1, stop),
        *[lambda volume=volume: driver.publish(volume) for volume in volumes],
    )
    assert codes == ["UNAVAILABLE"] * 3
    assert driver.get_controller_info().message.startswith("the driver stopped")


def test_whoever_stops_a_driver_can_leave() -> None:
    driver = SmallDriver()
    driver.driver._calls._callers[CallContext(driver.runtime)] = None  # one that never ends
    impatient = CallContext(driver.runtime)
    impatient.cancel()
    driver.driver.stop(impatient)


def test_driver_stop_interrupts_work_whose_caller_has_left() -> None:
    caller = CallContext(VirtualRuntime())
    caller.cancel()
    caller.cancel(DriverStopped())
    caller.cancel(CallerGone("a later reason"))
    with pytest.raises(DriverStopped):
        caller.work_until(3600)
