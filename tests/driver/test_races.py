"""Concurrent controller calls, in thread interleavings chosen by a seed."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable

import pytest

from mockdriver.cloud import Quota, Transition
from mockdriver.cloud.errors import CloudError
from mockdriver.co.registration import effective_limit
from mockdriver.co.volume_records import VolumeRecords
from tests.driver.racing_driver import Action, RacingDriver
from tests.driver.small_driver import Peer, assert_ok
from tests.requests import volume_ids_in
from tests.seeds import seeds

TEN_MILLISECONDS = Transition(after_seconds=0.01)

ALLOWED_CODES = {
    "OK",
    "ABORTED",
    "ALREADY_EXISTS",
    "CANCELLED",
    "FAILED_PRECONDITION",
    "NOT_FOUND",  # another call deleted the volume
    "RESOURCE_EXHAUSTED",
    "UNAVAILABLE",
}
"""The only codes that racing calls may return. In particular, INTERNAL is never allowed."""


def out_of_band(change: Callable[[], object]) -> None:
    """Make an out-of-band change to the cloud, ignoring any cloud error."""
    try:
        change()
    except CloudError:
        return


# ------------------------------------------------------------------------- the last slots of a node


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(50))
def test_concurrent_publishes_fill_exactly_the_free_slots(seed: int) -> None:
    driver = RacingDriver(seed)
    driver.region.add_instance(slots=30, shared=True, interfaces=2, boot_disk="vol-boot")
    volumes = driver.region.add_disks(100)
    codes = driver.run_for_codes(*[lambda v=volume: driver.publish(v) for volume in volumes])
    assert Counter(codes) == {"OK": 27, "RESOURCE_EXHAUSTED": 73}
    assert driver.operator.slot_users("i-1") == 30
    driver.assert_idle()


# ----------------------------------------------------------------------------------- mixed workload


def calls_on(driver: RacingDriver, volume: str) -> list[Action]:
    """Return CSI calls, out-of-band changes and a client disconnect, all for one volume."""
    operator, peer = driver.operator, Peer()
    return [
        lambda: driver.publish(volume, "i-1"),
        lambda: driver.publish(volume, "i-2", peer=peer),
        driver.later(0.01, lambda: driver.unpublish(volume, "i-1")),
        driver.later(0.02, lambda: driver.unpublish(volume, "")),
        driver.later(0.03, lambda: driver.publish(volume, "i-2", readonly=True)),
        driver.later_without_result(
            0.01, lambda: out_of_band(lambda: operator.attach(volume, "i-2"))
        ),
        driver.later_without_result(
            0.02, lambda: out_of_band(lambda: operator.detach(volume, "i-1"))
        ),
        driver.later_without_result(0.015, peer.hang_up),
        driver.later(0.01, lambda: driver.get_controller_info("i-1")),
    ]


def mixed_calls(driver: RacingDriver) -> list[Action]:
    """Return the actions for four volumes on two nodes, plus a few unrelated calls."""
    volumes = driver.region.add_disks(4)
    return [
        *[action for volume in volumes for action in calls_on(driver, volume)],
        driver.later(0.01, lambda: driver.create("pvc-1")),
        lambda: driver.create("pvc-1"),
        driver.later_without_result(0.01, lambda: driver.operator.add_network_interface("i-1")),
        driver.later(0.03, lambda: driver.delete(volumes[0])),
    ]


def run_mixed_workload(seed: int) -> RacingDriver:
    """Run the mixed workload in the interleaving that `seed` selects."""
    driver = RacingDriver(
        seed,
        attach=TEN_MILLISECONDS,
        detach=Transition(after_reads=2),
        quotas={"attach": Quota(burst=6, per_second=100, delay_seconds=0.005)},
    )
    for node in ("i-1", "i-2"):
        driver.region.add_instance(node, slots=3, shared=True)
    driver.run(*mixed_calls(driver))
    return driver


@pytest.mark.parametrize("seed", seeds(30))
def test_mixed_workload_preserves_attachment_invariants(seed: int) -> None:
    driver = run_mixed_workload(seed)
    driver.assert_idle()
    assert set(driver.codes()) <= ALLOWED_CODES
    attached = [disk for node in ("i-1", "i-2") for disk in driver.region.attached(node)]
    assert max(Counter(attached).values(), default=1) == 1
    # The workload adds a network interface to i-1 even if it is full, so i-1 may exceed its 3
    # slots by one.
    assert driver.operator.slot_users("i-1") <= 4
    assert driver.operator.slot_users("i-2") <= 3


@pytest.mark.slow
def test_same_seed_produces_an_identical_journal() -> None:
    for seed in range(3):
        assert run_mixed_workload(seed).journal_text() == run_mixed_workload(seed).journal_text()


# -------------------------------------------------------------------------- lookups during attaches


@pytest.mark.parametrize("seed", seeds(20))
def test_racing_lookup_never_counts_co_volumes_as_out_of_band(seed: int) -> None:
    """Attaches and detaches race with lookups. See "Race Condition Mitigation" in KEP-6011."""
    driver = RacingDriver(
        seed,
        attach=TEN_MILLISECONDS,
        detach=TEN_MILLISECONDS,
        quotas={"describe_instances": Quota(delay_seconds=0.005)},
    )
    driver.region.add_instance(slots=10, shared=True, boot_disk="vol-boot")
    volumes = driver.region.add_disks(6)
    records, limits = VolumeRecords(), list[int | None]()

    def publish_and_unpublish(volume: str) -> Action:
        def act() -> None:
            for _ in range(3):
                records.remember("i-1", volume, published=False)
                assert_ok(driver.publish(volume))
                records.remember("i-1", volume, published=True)
                assert_ok(driver.unpublish(volume))
                records.forget("i-1", volume)

        return act

    def look_up_limits() -> None:
        for _ in range(6):
            with records.recording("i-1") as managed:
                info = driver.controller_info()
            limits.append(effective_limit(info.max_volumes_per_node, volume_ids_in(info), managed))

    driver.run(*map(publish_and_unpublish, volumes), look_up_limits, look_up_limits)
    # 8 = 10 slots - 1 interface - 1 boot disk.
    assert set(limits) == {8}
