"""CallContext: waiting, wake-ups and cancellation."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from mockdriver.cloud import CallContext
from mockdriver.cloud.errors import CallerGone
from mockdriver.runtime import VirtualRuntime
from tests.seeded_runtime import SeededRuntime
from tests.seeds import seeds

SEEDS = seeds(30)


class Peer:
    """A fake gRPC context that records its callbacks."""

    def __init__(self, *, disconnected: bool = False) -> None:
        self.callbacks: list[Callable[[], None]] = []
        self._disconnected = disconnected

    def add_callback(self, callback: Callable[[], None]) -> bool:
        self.callbacks.append(callback)
        return not self._disconnected


# ------------------------------------------------------------------------------------ single thread


def test_wake_up_after_prepare_interrupts_the_next_wait() -> None:
    runtime = VirtualRuntime()
    caller = CallContext(runtime)
    caller.prepare()
    caller.wake()
    caller.wait(5)
    assert runtime.now() == 0


def test_prepare_discards_earlier_wake_ups() -> None:
    runtime = VirtualRuntime()
    caller = CallContext(runtime)
    caller.wake()
    caller.prepare()
    caller.wake()
    caller.prepare()
    caller.wait(5)
    assert runtime.now() == 5


def test_sleep_until_a_past_time_returns_immediately() -> None:
    runtime = VirtualRuntime()
    runtime.advance(9)
    peer = Peer()
    CallContext(runtime, peer).sleep_until(7)
    assert runtime.now() == 9
    assert peer.callbacks == []


def test_time_since_an_earlier_attempt_counts_once_toward_the_latency() -> None:
    runtime = VirtualRuntime()
    runtime.advance(10)
    caller = CallContext(runtime)
    caller.resume_from(7)
    assert [caller.remaining_latency(2) for _ in range(3)] == [0, 1, 2]


# ------------------------------------------------------------------------------------ peer callback


def test_grpc_cancellation_callback_is_registered_once_on_the_first_wait() -> None:
    runtime, peer = VirtualRuntime(), Peer()
    caller = CallContext(runtime, peer)
    assert peer.callbacks == []
    for moment in (1, 2, 3):
        caller.prepare()
        caller.wait(moment)
    caller.sleep_until(9)
    assert peer.callbacks == [caller.cancel]


def test_prepare_raises_if_the_peer_has_disconnected() -> None:
    with pytest.raises(CallerGone):
        CallContext(VirtualRuntime(), Peer(disconnected=True)).prepare()


# ------------------------------------------------------------------------------------- cancellation


def test_canceled_call_stays_canceled_in_later_waits() -> None:
    caller = CallContext(VirtualRuntime())
    caller.cancel()
    for _ in range(2):
        with pytest.raises(CallerGone):
            caller.sleep_until(5)


# ---------------------------------------------------------------------------------- several threads


@pytest.mark.parametrize("seed", SEEDS)
def test_cancel_interrupts_a_wait_in_any_interleaving(seed: int) -> None:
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
def test_waiter_never_misses_a_change_made_after_prepare(seed: int) -> None:
    """A change between the waiter's check and its wait must wake it, or it would wait forever."""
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
def test_wake_up_does_not_shorten_a_sleep(seed: int) -> None:
    runtime = SeededRuntime(seed)
    caller = CallContext(runtime)
    woke_at: list[float] = []

    def sleep() -> None:
        caller.sleep_until(10)
        woke_at.append(runtime.now())

    def wake() -> None:
        for _ in range(5):
            CallContext(runtime).sleep_until(runtime.now() + 1)
            caller.wake()

    runtime.run(sleep, wake)
    assert woke_at == [10]


@pytest.mark.parametrize("seed", SEEDS)
def test_wake_up_during_a_nested_wait_interrupts_the_outer_wait(seed: int) -> None:
    runtime = SeededRuntime(seed)
    caller = CallContext(runtime)
    times: list[float] = []

    def wait() -> None:
        caller.prepare()
        with caller.nested_wait():
            caller.sleep_until(5)
        times.append(runtime.now())
        caller.wait(100)
        times.append(runtime.now())

    def wake() -> None:
        CallContext(runtime).sleep_until(1)
        caller.wake()

    runtime.run(wait, wake)
    assert times == [5, 5]


@pytest.mark.parametrize("seed", SEEDS)
def test_cancel_interrupts_a_nested_wait(seed: int) -> None:
    runtime = SeededRuntime(seed)
    caller = CallContext(runtime)

    def wait() -> None:
        caller.prepare()
        with pytest.raises(CallerGone), caller.nested_wait():
            caller.sleep_until(50)

    def cancel() -> None:
        CallContext(runtime).sleep_until(1)
        caller.cancel()

    runtime.run(wait, cancel)
    assert runtime.now() == 1
