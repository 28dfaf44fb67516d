"""Calls that block on a cloud transition, and their interaction with concurrent events."""

from __future__ import annotations

import pytest

from mockdriver.cloud import IMMEDIATELY, AttachmentState, Quota, Transition
from mockdriver.driver import in_flight
from tests.driver.slow_cloud import HELD, TWO_SECONDS, racing_driver_with_disks, sequential_driver
from tests.driver.small_driver import Mode, Peer, assert_ok
from tests.faults.calls import make_fault
from tests.seeds import seeds

SEEDS = seeds(8)
THREE_READS = Transition(after_reads=3)


# ----------------------------------------------------------------------------------- one caller


def test_publish_returns_when_the_attach_completes() -> None:
    driver = sequential_driver(attach=TWO_SECONDS)
    assert driver.publish("vol").ok
    assert driver.runtime.now() == 2
    assert driver.region.states() == {"vol": "attached"}


def test_publish_polls_until_the_attachment_is_reported_attached() -> None:
    driver = sequential_driver(attach=THREE_READS)
    assert driver.publish("vol").ok
    assert driver.cloud_calls() == {"attach": 1, "describe_disks": 4}
    assert driver.region.states() == {"vol": "attached"}


def test_publish_is_aborted_while_the_volume_is_detaching() -> None:
    driver = sequential_driver(detach=HELD)
    assert_ok(driver.publish("vol"))
    driver.operator.detach("vol", "i-1")
    result = driver.publish("vol")
    assert result.code == "ABORTED"
    assert "detaching" in result.message


def test_publish_adopts_and_waits_for_an_out_of_band_attach() -> None:
    driver = sequential_driver(attach=TWO_SECONDS)
    driver.operator.attach("vol", "i-1")
    assert driver.publish("vol").ok
    assert driver.runtime.now() == 2
    (attachment,) = driver.operator.attachments("i-1")
    assert attachment.state is AttachmentState.ATTACHED
    assert attachment.tags


# ------------------------------------------------------------------------------ held and released


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize(
    ("attach", "detach"),
    [(HELD, IMMEDIATELY), (TWO_SECONDS, IMMEDIATELY), (HELD, HELD)],
    ids=["held", "timed", "held detach"],
)
def test_waiting_publish_is_aborted_if_the_volume_is_detached(
    attach: Transition, detach: Transition, seed: int
) -> None:
    driver = racing_driver_with_disks(seed, attach=attach, detach=detach)
    (result,) = driver.run(
        lambda: driver.publish("vol"),
        driver.later_without_result(1, lambda: driver.operator.detach("vol", "i-1")),
    )[:1]
    assert result is not None
    assert result.code == "ABORTED"
    assert result.message == (
        "disk 'vol' was detached from instance 'i-1' while this call waited for it"
    )
    driver.assert_idle()


@pytest.mark.parametrize("seed", SEEDS)
def test_waiting_publish_ignores_a_newer_attachment_of_the_same_disk(seed: int) -> None:
    driver = racing_driver_with_disks(seed, attach=HELD)

    def reattach() -> None:
        driver.operator.detach("vol", "i-1")
        driver.operator.attach("vol", "i-1", immediately=True)

    codes = driver.run_for_codes(
        lambda: driver.publish("vol"), driver.later_without_result(1, reattach)
    )
    assert codes == ["ABORTED"]


# ------------------------------------------------------------------------------------- cancellation


@pytest.mark.parametrize("seed", SEEDS)
def test_publish_retry_resumes_the_attach_of_a_canceled_call(seed: int) -> None:
    driver, peer = racing_driver_with_disks(seed, attach=HELD), Peer()
    codes = driver.run_for_codes(
        lambda: driver.publish("vol", peer=peer),
        driver.later_without_result(1, peer.hang_up),
        driver.later(2, lambda: driver.publish("vol")),
        driver.later_without_result(3, driver.operator.release),
    )
    assert codes == ["CANCELLED", "OK"]
    assert driver.cloud_calls()["attach"] == 2
    assert [item.number for item in driver.operator.attachments("i-1")] == [1]


def test_nonblocking_call_registers_no_cancellation_callback() -> None:
    driver, peer = sequential_driver(), Peer()
    assert_ok(driver.publish("vol", peer=peer))
    assert peer._callbacks == []


# ---------------------------------------------------------------------------------- calls in flight


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("node", ["i-1", ""], ids=["this node", "every node"])
def test_calls_on_a_volume_are_aborted_while_its_publish_runs(node: str, seed: int) -> None:
    driver = racing_driver_with_disks(seed, attach=HELD)
    codes = driver.run_for_codes(
        lambda: driver.publish("vol"),
        driver.later(1, lambda: driver.publish("vol")),
        driver.later(1, lambda: driver.unpublish("vol", node)),
        driver.later(1, lambda: driver.delete("vol")),
        driver.later_without_result(2, driver.operator.release),
    )
    assert codes == ["OK", "ABORTED", "ABORTED", "ABORTED"]
    assert driver.publish("vol").ok
    assert driver.unpublish("vol", node).ok
    assert driver.delete("vol").ok


@pytest.mark.parametrize("seed", SEEDS)
def test_running_publish_does_not_block_other_nodes_or_volumes(seed: int) -> None:
    driver = racing_driver_with_disks(seed, attach=HELD)
    driver.region.add_disk("vol-other")
    writers = Mode.MULTI_NODE_MULTI_WRITER
    codes = driver.run_for_codes(
        lambda: driver.publish("vol-shared", "i-1", mode=writers),
        driver.later(1, lambda: driver.publish("vol-shared", "i-2", mode=writers)),
        driver.later(1, lambda: driver.unpublish("vol-shared", "i-3")),
        driver.later(1, lambda: driver.publish("vol-other", "i-1")),
        driver.later_without_result(2, driver.operator.release),
    )
    assert codes == ["OK"] * 4
    driver.assert_idle()


# ----------------------------------------------------------------------------------------- overload


@pytest.mark.parametrize("seed", SEEDS)
def test_all_kinds_of_blocked_calls_share_one_limit(
    seed: int, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(in_flight, "MAX_WAITING", 4)
    driver = racing_driver_with_disks(seed, attach=HELD)
    driver.region.api.set_quota("delete_disk", Quota(delay_seconds=5))
    driver.faults.load(
        [
            make_fault(rpc="ListVolumes", hold="gate"),
            make_fault(cloud_api="create_disk", error="Throttled", times=7),
        ]
    )
    waiting = [
        lambda: driver.publish("vol"),
        lambda: driver.delete("vol-shared"),
        lambda: driver.create("pvc-1"),
        lambda: driver.call("ListVolumes"),
    ]
    later = [lambda: driver.call("ListVolumes"), driver.get_controller_info]
    results = driver.run(
        *waiting,
        *[driver.later(1, action) for action in later],
        driver.later_without_result(2, driver.operator.release),
        driver.later_without_result(2, driver.faults.release),
    )
    codes = [result.code for result in results if result]
    assert codes == ["OK", "OK", "OK", "OK", "UNAVAILABLE", "OK"]
    assert results[4] is not None
    assert results[4].message.startswith("4 calls are already blocked")
    assert [record.getMessage() for record in caplog.records] == [
        "4 calls are blocked; rejecting further blocking calls",
        "calls rejected because too many were blocked: 1",
    ]
    driver.assert_idle()


def test_unpublish_from_every_node_locks_the_whole_volume() -> None:
    driver = racing_driver_with_disks(detach=HELD)
    assert_ok(driver.publish("vol"))
    codes = driver.run_for_codes(
        lambda: driver.unpublish("vol", ""),
        driver.later(1, lambda: driver.publish("vol", "i-2")),
        driver.later_without_result(2, driver.operator.release),
    )
    assert codes == ["OK", "ABORTED"]
