"""Waiting for a transition never loses a wake-up, in any thread interleaving.

The seeded runtime reports a lost wake-up as a `Deadlock`, which fails the test.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

import pytest

from mockdriver.cloud import IMMEDIATELY, Attachment, CallContext, Transition
from mockdriver.cloud.errors import CallerGone
from tests.cloud.small_region import SmallRegion
from tests.seeded_runtime import SeededRuntime
from tests.seeds import seed_batches

SEEDS = seed_batches(200)
HELD = Transition(held=True)


class Waiters:
    """Runs threads that wait for the attachment of `vol` to `i-1`, alongside other actions."""

    def __init__(
        self, seed: int, *, attach: Transition = IMMEDIATELY, detach: Transition = IMMEDIATELY
    ) -> None:
        self.runtime = SeededRuntime(seed)
        self.region = SmallRegion(runtime=self.runtime, attach=attach, detach=detach)
        self.region.add_instance("i-1", slots=2)
        self.attachment = self.region.publish(self.region.add_disk("vol"))
        self.results: list[Attachment | None] = []

    def wait(self) -> None:
        """Wait with a new CallContext, and record the result."""
        result = self.region.operator.wait_until_settled(self.attachment, CallContext(self.runtime))
        self.results.append(result)

    def run(self, *others: Callable[[], object], waiters: int = 1) -> list[str]:
        """Run the waiters and actions. Return each waiter's result: a state, or `gone`."""

        def ignoring_result(action: Callable[[], object]) -> Callable[[], None]:
            def act() -> None:
                action()

            return act

        self.runtime.run(*[self.wait] * waiters, *map(ignoring_result, others))
        assert self.region.cloud.core._watchers == {}
        return ["gone" if result is None else result.state.value for result in self.results]


# ----------------------------------------------------------------------------------------- no races


def test_wait_returns_when_a_timed_attach_completes() -> None:
    setup = Waiters(0, attach=Transition(after_seconds=2))
    assert setup.run(waiters=3) == ["attached"] * 3
    assert setup.runtime.now() == 2


def test_wait_returns_when_a_timed_detach_completes() -> None:
    setup = Waiters(0, detach=Transition(after_seconds=2))
    setup.region.unpublish("vol")
    assert setup.run(waiters=3) == ["gone"] * 3
    assert setup.runtime.now() == 2


def test_wait_ignores_a_newer_attachment_of_the_same_disk() -> None:
    setup = Waiters(0)
    setup.region.unpublish("vol")
    setup.region.publish("vol")
    assert setup.run() == ["gone"]


def test_waiting_for_an_attachment_does_not_count_as_a_describe_call() -> None:
    setup = Waiters(0, attach=Transition(after_reads=1))
    caller = CallContext(setup.runtime)
    ended: list[str] = []

    def wait() -> None:
        with pytest.raises(CallerGone):
            setup.region.operator.wait_until_settled(setup.attachment, caller)
        ended.append("canceled")

    def cancel() -> None:
        setup.runtime.wait(setup.runtime.event(), until=60)
        caller.cancel()

    setup.runtime.run(wait, cancel)
    assert ended == ["canceled"]
    assert setup.region.states() == {"vol": "attaching"}


# -------------------------------------------------------------------------------------------- races


@pytest.mark.parametrize("waiters", [1, 3])
@pytest.mark.parametrize("seeds", SEEDS)
def test_release_wakes_all_waiters_of_a_held_attach(waiters: int, seeds: range) -> None:
    for seed in seeds:
        setup = Waiters(seed, attach=HELD)
        results = setup.run(setup.region.operator.release, waiters=waiters)
        assert results == ["attached"] * waiters, seed


@pytest.mark.parametrize("by", ["api", "operator"])
@pytest.mark.parametrize("seeds", SEEDS)
def test_detach_wakes_all_waiters_of_an_attach(by: str, seeds: range) -> None:
    for seed in seeds:
        setup = Waiters(seed, attach=HELD)
        region = setup.region

        def detach(region: SmallRegion = region) -> object:
            if by == "operator":
                return region.operator.detach("vol", "i-1")
            return region.api.detach("vol", "i-1", CallContext(region.runtime))

        assert setup.run(detach, waiters=2) == ["gone"] * 2, seed


@pytest.mark.parametrize("action", ["terminate", "force an attach"])
def test_removing_a_detaching_attachment_wakes_its_waiter(action: str) -> None:
    setup = Waiters(0, detach=HELD)
    setup.region.unpublish("vol")

    def remove() -> None:
        setup.region.caller.sleep_until(1)
        if action == "terminate":
            setup.region.operator.terminate_instance("i-1")
        else:
            setup.region.operator.attach("vol", "i-1", force=True)

    assert setup.run(remove) == ["gone"]


@pytest.mark.parametrize("freed_at", [1, 100])
def test_freed_slot_wakes_the_waiter_of_a_stuck_attach(freed_at: int) -> None:
    setup = Waiters(0)
    region = setup.region
    region.change_settings(stuck_attach_timeout_seconds=90)
    region.attach_new(1)
    setup.attachment = region.publish(region.add_disk("stuck"))

    def free_a_slot() -> None:
        region.caller.sleep_until(freed_at)
        region.unpublish("vol")

    assert setup.run(free_a_slot) == ["attached"]
    assert setup.runtime.now() == freed_at


@pytest.mark.parametrize("seeds", SEEDS)
def test_wait_continues_when_a_held_detach_replaces_a_held_attach(seeds: range) -> None:
    for seed in seeds:
        setup = Waiters(seed, attach=HELD, detach=HELD)
        operator = setup.region.operator

        def detach_and_release(setup: Waiters = setup) -> None:
            setup.region.operator.detach("vol", "i-1")
            setup.region.operator.release()

        results = setup.run(detach_and_release, waiters=2)
        assert results == ["gone"] * 2, seed
        assert operator.attachments("i-1") == []


@pytest.mark.parametrize("reads", [1, 3])
@pytest.mark.parametrize("seeds", SEEDS)
def test_describe_call_that_ends_a_transition_wakes_all_waiters(reads: int, seeds: range) -> None:
    for seed in seeds:
        setup = Waiters(seed, attach=Transition(after_reads=reads))
        region = setup.region

        def read(region: SmallRegion = region) -> object:
            return region.api.describe_instances(["i-1"], CallContext(region.runtime))

        def read_disk(region: SmallRegion = region) -> object:
            return region.api.describe_disks(["vol"], CallContext(region.runtime))

        results = setup.run(*[read, read_disk, read][:reads], waiters=2)
        assert results == ["attached"] * 2, seed


@pytest.mark.parametrize("seeds", SEEDS)
def test_canceling_one_waiter_does_not_affect_the_others(seeds: range) -> None:
    for seed in seeds:
        setup = Waiters(seed, attach=HELD)
        operator, caller = setup.region.operator, CallContext(setup.runtime)
        canceled: list[str] = []

        def wait_until_canceled(
            setup: Waiters = setup, caller: CallContext = caller, canceled: list[str] = canceled
        ) -> None:
            with pytest.raises(CallerGone):
                setup.region.operator.wait_until_settled(setup.attachment, caller)
            canceled.append("canceled")
            setup.region.operator.release()

        assert setup.run(wait_until_canceled, caller.cancel) == ["attached"], seed
        assert canceled == ["canceled"]
        assert operator.slot_users("i-1") == 1


# --------------------------------------------------------------------- watching through the API


def poll_until_settled(region: SmallRegion, attachment: Attachment, caller: CallContext) -> str:
    """Wait as the driver's cloud client does: describe the disk again after each wake-up."""
    with region.cloud.core.watching(attachment, caller):
        while True:
            caller.prepare()
            (description,) = region.api.describe_disks([attachment.disk], caller)
            current = description.attachment_to(attachment.instance)
            if current is None or current.pending is None:
                return "gone" if current is None else current.state.value
            caller.wait(current.pending.due_seconds)


@pytest.mark.slow
def test_api_poller_is_woken_by_release_and_detach() -> None:
    outcomes: set[str] = set()
    for seed in range(200):  # Use enough seeds that both outcomes occur.
        setup = Waiters(seed, attach=HELD)
        operator = setup.region.operator
        results: list[str] = []

        def poll(setup: Waiters = setup, results: list[str] = results) -> None:
            caller = CallContext(setup.runtime)
            results.append(poll_until_settled(setup.region, setup.attachment, caller))

        setup.run(poll, operator.release, partial(operator.detach, "vol", "i-1"))
        outcomes.update(results)
    assert outcomes == {"attached", "gone"}
