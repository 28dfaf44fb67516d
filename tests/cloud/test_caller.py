"""A caller: someone who can wait, be woken, and leave."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from mockdriver.cloud import CallContext
from mockdriver.cloud.errors import CallerGone
from mockdriver.runtime import VirtualRuntime
from tests.seeded_runtime import SeededRuntime

SEEDS = range(30)


class Peer:
    """Whoever waits for an answer."""

    def __init__(self, *, has_left: bool = False) -> None:
        self.callbacks: list[Callable[[], None]] = []
        self._has_left = has_left

    def add_callback(self, callback: Callable[[], None]) -> bool:
        self.callbacks.append(callback)
        return not self._has_left


# ---------------------------------------------------------------------------------- alone in time


def test_a_wake_up_between_prepare_and_wait_ends_the_wait_at_once() -> None:
    runtime = VirtualRuntime()
    caller = CallContext(runtime)
    caller.prepare()
    caller.wake()
    caller.wait(5)
    assert runtime.now() == 0


def test_a_wake_up_before_prepare_is_forgotten() -> None:
    runtime = VirtualRuntime()
    caller = CallContext(runtime)
    caller.wake()
    caller.prepare()
    caller.wake()
    caller.prepare()
    caller.wait(5)
    assert runtime.now() == 5


def test_sleeping_until_a_moment_that_is_past_does_not_wait() -> None:
    runtime = VirtualRuntime()
    runtime.advance(9)
    peer = Peer()
    CallContext(runtime, peer).sleep_until(7)
    assert runtime.now() == 9
    assert peer.callbacks == []


# ------------------------------------------------------------------------------------- first wait


def test_the_peer_is_asked_once_to_tell_when_it_hangs_up() -> None:
    runtime, peer = VirtualRuntime(), Peer()
    caller = CallContext(runtime, peer)
    assert peer.callbacks == []
    for moment in (1, 2, 3):
        caller.prepare()
        caller.wait(moment)
    caller.sleep_until(9)
    assert peer.callbacks == [caller.cancel]


def test_a_caller_whose_peer_has_hung_up_does_not_wait() -> None:
    with pytest.raises(CallerGone):
        CallContext(VirtualRuntime(), Peer(has_left=True)).prepare()


# ---------------------------------------------------------------------------------------- leaving


def test_a_caller_that_has_left_does_not_come_back() -> None:
    caller = CallContext(VirtualRuntime())
    caller.cancel()
    for _ in range(2):
        with pytest.raises(CallerGone):
            caller.sleep_until(5)


# ------------------------------------------------------------------------------------ with others


@pytest.mark.parametrize("seed", SEEDS)
def test_a_caller_that_leaves_ends_its_wait_wherever_that_is(seed: int) -> None:
    runtime = SeededRuntime(seed)
    caller = CallContext(runtime)
    ended: list[str] = []

    def wait() -> None:
        try:
            caller.prepare()
            caller.wait(None)
        except CallerGone:
            ended.append("gone")

    runtime.run(wait, caller.cancel)
    assert ended == ["gone"]


@pytest.mark.parametrize("seed", SEEDS)
def test_a_change_after_prepare_is_never_missed(seed: int) -> None:
    """Prepare, look, wait: a change that the look did not see ends the wait."""
    runtime = SeededRuntime(seed)
    caller = CallContext(runtime)
    changed = False

    def wait() -> None:
        while True:
            caller.prepare()
            runtime.advance(0)
            if changed:
                return
            runtime.advance(0)
            caller.wait(None)

    def change() -> None:
        nonlocal changed
        changed = True
        caller.wake()

    runtime.run(wait, change)


@pytest.mark.parametrize("seed", SEEDS)
def test_a_sleeper_that_is_woken_goes_on_sleeping(seed: int) -> None:
    runtime = SeededRuntime(seed)
    caller = CallContext(runtime)
    woke_at: list[float] = []

    def sleep() -> None:
        caller.sleep_until(10)
        woke_at.append(runtime.now())

    def disturb() -> None:
        for _ in range(5):
            CallContext(runtime).sleep_until(runtime.now() + 1)
            caller.wake()

    runtime.run(sleep, disturb)
    assert woke_at == [10]


@pytest.mark.parametrize("seed", SEEDS)
def test_a_wake_up_during_a_wait_aside_ends_the_wait_around_it_too(seed: int) -> None:
    runtime = SeededRuntime(seed)
    caller = CallContext(runtime)
    moments: list[float] = []

    def wait() -> None:
        caller.prepare()
        with caller.nested_wait():
            caller.sleep_until(5)
        moments.append(runtime.now())
        caller.wait(100)
        moments.append(runtime.now())

    def disturb() -> None:
        CallContext(runtime).sleep_until(1)
        caller.wake()

    runtime.run(wait, disturb)
    assert moments == [5, 5]


@pytest.mark.parametrize("seed", SEEDS)
def test_a_caller_can_leave_during_a_wait_aside(seed: int) -> None:
    runtime = SeededRuntime(seed)
    caller = CallContext(runtime)

    def wait() -> None:
        caller.prepare()
        with pytest.raises(CallerGone), caller.nested_wait():
            caller.sleep_until(50)

    def leave() -> None:
        CallContext(runtime).sleep_until(1)
        caller.cancel()

    runtime.run(wait, leave)
    assert runtime.now() == 1
