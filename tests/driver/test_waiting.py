"""Calls that wait for the cloud, and what else happens meanwhile."""

from __future__ import annotations

import pytest

from mockdriver.cloud import IMMEDIATELY, AttachmentState, Quota, Transition
from mockdriver.driver import in_flight
from tests.cloud.small_region import SmallRegion
from tests.driver.racing_driver import RacingDriver
from tests.driver.small_driver import Mode, Peer, SmallDriver, add_shared_disk, assert_ok
from tests.faults.calls import a_fault

SEEDS = range(8)
HELD = Transition(held=True)
TWO_SECONDS = Transition(after_seconds=2)
THREE_READS = Transition(after_reads=3)


def quiet(*, attach: Transition = IMMEDIATELY, detach: Transition = IMMEDIATELY) -> SmallDriver:
    """Return a driver with one caller at a time and `vol` to publish on `i-1`."""
    region = SmallRegion(attach=attach, detach=detach)
    region.add_instance(slots=3)
    region.add_disk("vol")
    return SmallDriver(region)


def busy(
    seed: int = 0, *, attach: Transition = IMMEDIATELY, detach: Transition = IMMEDIATELY
) -> RacingDriver:
    """Return a driver with many callers, `vol`, and `vol-shared` for `i-1` and `i-2`."""
    driver = RacingDriver(seed, attach=attach, detach=detach)
    driver.region.add_instance("i-1", slots=3)
    driver.region.add_instance("i-2", slots=3)
    driver.region.add_disk("vol")
    add_shared_disk(driver.region, "vol-shared")
    return driver


# ----------------------------------------------------------------------------------- one caller


def test_a_publish_answers_when_the_attach_has_ended() -> None:
    driver = quiet(attach=TWO_SECONDS)
    assert driver.publish("vol").ok
    assert driver.runtime.now() == 2
    assert driver.region.states() == {"vol": "attached"}


def test_an_attach_that_takes_three_reads_is_read_three_times_and_once_more() -> None:
    driver = quiet(attach=THREE_READS)
    assert driver.publish("vol").ok
    assert driver.cloud_calls() == {"attach": 1, "describe_disks": 4}
    assert driver.region.states() == {"vol": "attached"}


def test_a_publish_while_the_volume_is_leaving_this_node_is_aborted() -> None:
    driver = quiet(detach=HELD)
    assert_ok(driver.publish("vol"))
    driver.operator.detach("vol", "i-1")
    answer = driver.publish("vol")
    assert answer.code == "ABORTED"
    assert "detaching" in answer.message


def test_publishing_what_an_operator_is_attaching_adopts_it_and_waits() -> None:
    driver = quiet(attach=TWO_SECONDS)
    driver.operator.attach("vol", "i-1")
    assert driver.publish("vol").ok
    assert driver.runtime.now() == 2
    (attachment,) = driver.operator.attachments("i-1")
    assert attachment.state is AttachmentState.ATTACHED
    assert attachment.tags


# ------------------------------------------------------------------------------ held and released


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("attach", [HELD, TWO_SECONDS], ids=["held", "timed"])
def test_a_volume_that_is_detached_while_its_publish_waits_is_aborted(
    attach: Transition, seed: int
) -> None:
    driver = busy(seed, attach=attach)
    (answer,) = driver.run(
        lambda: driver.publish("vol"),
        driver.silently(1, lambda: driver.operator.detach("vol", "i-1")),
    )[:1]
    assert answer is not None
    assert answer.code == "ABORTED"
    assert answer.message == (
        "disk 'vol' was detached from instance 'i-1' while this call waited for it"
    )
    driver.assert_at_rest()


@pytest.mark.parametrize("seed", SEEDS)
def test_a_later_attachment_is_not_taken_for_the_one_that_a_publish_waits_for(seed: int) -> None:
    driver = busy(seed, attach=HELD)

    def replace_it() -> None:
        driver.operator.detach("vol", "i-1")
        driver.operator.attach("vol", "i-1", immediately=True)

    codes = driver.run_for_codes(lambda: driver.publish("vol"), driver.silently(1, replace_it))
    assert codes == ["ABORTED"]


# ------------------------------------------------------------------------------ callers that leave


@pytest.mark.parametrize("seed", SEEDS)
def test_a_publish_goes_on_where_a_caller_who_left_began_it(seed: int) -> None:
    driver, peer = busy(seed, attach=HELD), Peer()
    codes = driver.run_for_codes(
        lambda: driver.publish("vol", peer=peer),
        driver.silently(1, peer.hang_up),
        driver.later(2, lambda: driver.publish("vol")),
        driver.silently(3, driver.operator.release),
    )
    assert codes == ["CANCELLED", "OK"]
    assert driver.cloud_calls()["attach"] == 2
    assert [item.number for item in driver.operator.attachments("i-1")] == [1]


def test_a_call_that_does_not_wait_asks_for_no_news_of_its_caller() -> None:
    driver, peer = quiet(), Peer()
    assert_ok(driver.publish("vol", peer=peer))
    assert peer._callbacks == []


# ---------------------------------------------------------------------------------- calls in flight


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("node", ["i-1", ""], ids=["this node", "every node"])
def test_while_a_publish_runs_calls_on_its_volume_are_aborted(node: str, seed: int) -> None:
    driver = busy(seed, attach=HELD)
    codes = driver.run_for_codes(
        lambda: driver.publish("vol"),
        driver.later(1, lambda: driver.publish("vol")),
        driver.later(1, lambda: driver.unpublish("vol", node)),
        driver.later(1, lambda: driver.delete("vol")),
        driver.silently(2, driver.operator.release),
    )
    assert codes == ["OK", "ABORTED", "ABORTED", "ABORTED"]
    assert driver.publish("vol").ok
    assert driver.unpublish("vol", node).ok
    assert driver.delete("vol").ok


@pytest.mark.parametrize("seed", SEEDS)
def test_while_a_publish_runs_other_nodes_and_volumes_are_not_affected(seed: int) -> None:
    driver = busy(seed, attach=HELD)
    driver.region.add_disk("vol-other")
    writers = Mode.MULTI_NODE_MULTI_WRITER
    codes = driver.run_for_codes(
        lambda: driver.publish("vol-shared", "i-1", mode=writers),
        driver.later(1, lambda: driver.publish("vol-shared", "i-2", mode=writers)),
        driver.later(1, lambda: driver.unpublish("vol-shared", "i-3")),
        driver.later(1, lambda: driver.publish("vol-other", "i-1")),
        driver.silently(2, driver.operator.release),
    )
    assert codes == ["OK"] * 4
    driver.assert_at_rest()


# -------------------------------------------------------------------------------------- too many


@pytest.mark.parametrize("seed", SEEDS)
def test_waits_of_all_kinds_share_their_places(
    seed: int, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(in_flight, "MAX_WAITING", 4)
    driver = busy(seed, attach=HELD)
    driver.region.api.set_quota("delete_disk", Quota(delay_seconds=5))
    driver.faults.load(
        [
            a_fault(rpc="ListVolumes", hold="gate"),
            a_fault(cloud_api="create_disk", error="Throttled", times=7),
        ]
    )
    waiting = [
        lambda: driver.publish("vol"),
        lambda: driver.delete("vol-shared"),
        lambda: driver.create("pvc-1"),
        lambda: driver.call("ListVolumes"),
    ]
    later = [lambda: driver.call("ListVolumes"), driver.get_controller_info]
    answers = driver.run(
        *waiting,
        *[driver.later(1, action) for action in later],
        driver.silently(2, driver.operator.release),
        driver.silently(2, driver.faults.release),
    )
    codes = [answer.code for answer in answers if answer]
    assert codes == ["OK", "OK", "OK", "OK", "UNAVAILABLE", "OK"]
    assert answers[4] is not None
    assert answers[4].message.startswith("4 calls are already blocked")
    assert [record.getMessage() for record in caplog.records] == [
        "4 calls are blocked; rejecting further blocking calls",
        "calls rejected because too many were blocked: 1",
    ]
    driver.assert_at_rest()
