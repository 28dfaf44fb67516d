"""How the driver handles out-of-band changes to attachments and disks."""

from __future__ import annotations

from dataclasses import replace

import pytest

from mockdriver.cloud import AttachmentState, Transition
from mockdriver.co.calling import CallResult
from mockdriver.driver import access, new_volumes
from tests.cloud.small_region import SmallRegion
from tests.driver.racing_driver import RacingDriver
from tests.driver.small_driver import SmallDriver, assert_ok
from tests.seeds import seeds

HELD = Transition(held=True)


@pytest.fixture
def driver() -> SmallDriver:
    region = SmallRegion()
    region.add_instance("i-1", slots=5)
    region.add_disk("vol")
    return SmallDriver(region)


@pytest.mark.parametrize("tag", [access.ACCESS_MODE, access.READONLY])
def test_republish_returns_already_exists_after_a_driver_tag_is_removed(
    driver: SmallDriver, tag: str
) -> None:
    assert_ok(driver.publish("vol"))
    driver.operator.change_attachment("vol", "i-1", remove_tags=(tag,))
    result = driver.publish("vol")
    assert result.code == "ALREADY_EXISTS"
    assert "none" in result.message
    assert driver.unpublish("vol").ok


@pytest.mark.parametrize("corrupt", ["{", "[]", "7", "[" * 30_000])
def test_create_retry_returns_already_exists_if_stored_parameters_are_corrupt(
    driver: SmallDriver, corrupt: str
) -> None:
    volume = assert_ok(driver.create("pvc-1")).volume
    driver.operator.change_disk(
        volume.volume_id,
        lambda disk: replace(disk, tags={**disk.tags, new_volumes.PARAMETERS_TAG: corrupt}),
    )
    result = driver.create("pvc-1")
    assert result.code == "ALREADY_EXISTS"
    assert result.message.startswith("parameters: ")


@pytest.mark.parametrize("seed", seeds(8))
def test_unpublish_is_aborted_if_the_detach_is_reverted_out_of_band(seed: int) -> None:
    driver = RacingDriver(seed, detach=HELD)
    driver.region.add_instance("i-1")
    driver.region.add_disk("vol")
    driver.region.publish("vol")
    results: list[CallResult] = []

    def revert_detach() -> None:
        while not results:
            (attachment,) = driver.region.operator.attachments("i-1")
            if attachment.state is AttachmentState.DETACHING:
                driver.region.operator.change_attachment(
                    "vol", "i-1", state=AttachmentState.ATTACHED
                )

    driver.run(lambda: results.append(driver.unpublish("vol")), revert_detach)
    assert [result.code for result in results] == ["ABORTED"]
    assert "was kept attached" in results[0].message
    assert driver.region.states() == {"vol": "attached"}
