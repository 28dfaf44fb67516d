"""ControllerPublishVolume and ControllerUnpublishVolume, where nothing takes time."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from mockdriver.driver.capabilities import (
    PUBLISH_READONLY,
    SINGLE_NODE_MULTI_WRITER,
    Capability,
)
from tests.cloud.small_region import OTHER_ZONE, SmallRegion
from tests.driver.small_driver import (
    AccessMode,
    Mode,
    SmallDriver,
    add_shared_disk,
    assert_ok,
    capability,
)

SINGLE_NODE_MODES = [
    Mode.SINGLE_NODE_WRITER,
    Mode.SINGLE_NODE_READER_ONLY,
    Mode.SINGLE_NODE_SINGLE_WRITER,
    Mode.SINGLE_NODE_MULTI_WRITER,
]
MULTI_NODE_MODES = [
    Mode.MULTI_NODE_READER_ONLY,
    Mode.MULTI_NODE_SINGLE_WRITER,
    Mode.MULTI_NODE_MULTI_WRITER,
]


def small_driver(slots: int = 2) -> SmallDriver:
    """Return a driver over `i-1` and `i-2`, both with `slots`, and `i-far` in another zone."""
    region = SmallRegion()
    region.add_instance("i-1", slots=slots)
    region.add_instance("i-2", slots=slots)
    region.add_instance("i-far", slots=slots, zone=OTHER_ZONE)
    return SmallDriver(region)


# ------------------------------------------------------------------------------------- publishing


def test_a_repeat_on_a_full_node_is_ok() -> None:
    driver = small_driver(slots=2)
    first, second = driver.publish_new(2)
    assert driver.publish(driver.new_volume()).code == "RESOURCE_EXHAUSTED"
    assert driver.publish(first).ok
    assert driver.publish(second).ok


def test_a_repeat_for_another_mode_or_readonly_flag_exists_already() -> None:
    driver = small_driver()
    (volume,) = driver.publish_new(1)
    for answer in (
        driver.publish(volume, readonly=True),
        driver.publish(volume, mode=Mode.SINGLE_NODE_READER_ONLY),
        driver.publish(volume, mode=Mode.MULTI_NODE_MULTI_WRITER),
    ):
        assert answer.code == "ALREADY_EXISTS"
        assert "with access mode SINGLE_NODE_WRITER and readonly false" in answer.message
    assert "request has access mode MULTI_NODE_MULTI_WRITER and readonly false" in answer.message


# ------------------------------------------------------------------------- fields that are unknown


def switched_off(capability_: Capability) -> SmallDriver:
    region = SmallRegion()
    region.add_instance("i-1")
    region.add_disk("vol")
    return SmallDriver(region, switches={capability_: False})


def test_without_publish_readonly_the_field_is_as_if_unknown() -> None:
    driver = switched_off(PUBLISH_READONLY)
    assert driver.publish("vol", readonly=True).ok
    assert driver.publish("vol", readonly=False).ok
    (attachment,) = driver.operator.attachments("i-1")
    assert attachment.tags["csi-readonly"] == "false"


@pytest.mark.parametrize("mode", [Mode.SINGLE_NODE_SINGLE_WRITER, Mode.SINGLE_NODE_MULTI_WRITER])
def test_without_single_node_multi_writer_its_modes_are_an_invalid_argument(
    mode: AccessMode,
) -> None:
    driver, name = switched_off(SINGLE_NODE_MULTI_WRITER), Mode.Mode.Name(mode)
    answers = {
        "volume_capability": driver.publish("vol-no-such", mode=mode),
        "volume_capabilities": driver.create(
            "pvc-1", volume_capabilities=[capability(), capability(mode)]
        ),
    }
    for field, answer in answers.items():
        assert answer.code == "INVALID_ARGUMENT"
        assert answer.message == (
            f"{field}.access_mode.mode: {name} needs the capability "
            "controller.SINGLE_NODE_MULTI_WRITER, which is off"
        )
    assert driver.cloud_calls() == {}


# --------------------------------------------------------------------------- the order of refusals


@pytest.mark.parametrize(
    ("volume", "node", "named"),
    [
        ("vol-unknown", "i-1", "vol-unknown"),
        ("vol", "i-unknown", "i-unknown"),
        ("vol-unknown", "i-unknown", "vol-unknown"),
        # As the volume is published nowhere, its being elsewhere does not matter either.
        ("vol-elsewhere", "i-unknown", "i-unknown"),
    ],
)
def test_not_found_comes_before_what_is_attached_where(volume: str, node: str, named: str) -> None:
    driver = small_driver(slots=1)
    assert_ok(driver.publish(driver.region.add_disk("vol-elsewhere"), "i-2"))
    assert_ok(driver.publish(driver.region.add_disk("vol-here"), "i-1"))
    driver.region.add_disk("vol")
    answer = driver.publish(volume, node)
    assert answer.code == "NOT_FOUND"
    assert repr(named) in answer.message


def _elsewhere(driver: SmallDriver) -> str:
    volume = driver.region.add_disk("vol-elsewhere")
    assert_ok(driver.publish(volume, "i-2"))
    return volume


def _in_another_zone(driver: SmallDriver) -> str:
    return driver.region.add_disk("vol-far", zone=OTHER_ZONE)


@pytest.mark.parametrize("make", [_elsewhere, _in_another_zone])
def test_a_failed_precondition_comes_before_a_full_node(
    make: Callable[[SmallDriver], str],
) -> None:
    driver = small_driver(slots=1)
    driver.publish_new(1)
    assert driver.publish(driver.new_volume()).code == "RESOURCE_EXHAUSTED"
    assert driver.publish(make(driver)).code == "FAILED_PRECONDITION"


# ----------------------------------------------------------------------------- failed preconditions


@pytest.mark.parametrize("mode", SINGLE_NODE_MODES)
@pytest.mark.parametrize("is_first", [True, False])
def test_a_shared_disk_is_on_one_node_while_one_of_the_modes_is_for_one(
    mode: int, is_first: bool
) -> None:
    driver = small_driver()
    volume = add_shared_disk(driver.region, "vol-shared")
    modes = [Mode.Mode.ValueType(mode), Mode.MULTI_NODE_MULTI_WRITER]
    first, second = modes if is_first else reversed(modes)
    assert_ok(driver.publish(volume, "i-2", mode=first))
    answer = driver.publish(volume, mode=second)
    assert answer.code == "FAILED_PRECONDITION"
    assert "'i-2'" in answer.message


@pytest.mark.parametrize("mode", MULTI_NODE_MODES)
def test_a_shared_disk_is_published_on_as_many_nodes_as_it_allows(mode: int) -> None:
    driver, access_mode = small_driver(), Mode.Mode.ValueType(mode)
    driver.region.add_instance("i-3", slots=2)
    volume = add_shared_disk(driver.region, "vol-shared", max_attachments=2)
    nodes = ["i-1", "i-2", "i-3"]
    codes = [driver.publish(volume, node, mode=access_mode, readonly=True).code for node in nodes]
    assert codes == ["OK", "OK", "FAILED_PRECONDITION"]


SINGLE_WRITER, MULTI_WRITER = Mode.MULTI_NODE_SINGLE_WRITER, Mode.MULTI_NODE_MULTI_WRITER
READER_ONLY = Mode.MULTI_NODE_READER_ONLY


@pytest.mark.parametrize(
    ("first", "second", "code"),
    [
        ((SINGLE_WRITER, False), (SINGLE_WRITER, False), "FAILED_PRECONDITION"),
        ((SINGLE_WRITER, False), (MULTI_WRITER, False), "FAILED_PRECONDITION"),
        ((MULTI_WRITER, False), (SINGLE_WRITER, False), "FAILED_PRECONDITION"),
        ((SINGLE_WRITER, False), (SINGLE_WRITER, True), "OK"),
        ((SINGLE_WRITER, True), (SINGLE_WRITER, False), "OK"),
        ((SINGLE_WRITER, True), (SINGLE_WRITER, True), "OK"),
        ((SINGLE_WRITER, False), (READER_ONLY, False), "OK"),
        ((MULTI_WRITER, False), (MULTI_WRITER, False), "OK"),
    ],
)
def test_a_single_writer_is_the_only_node_that_writes(
    first: tuple[AccessMode, bool], second: tuple[AccessMode, bool], code: str
) -> None:
    driver = small_driver()
    volume = add_shared_disk(driver.region, "vol-shared")
    assert_ok(driver.publish(volume, "i-2", mode=first[0], readonly=first[1]))
    assert driver.publish(volume, mode=second[0], readonly=second[1]).code == code


# ------------------------------------------------------------------------------------- full nodes


def test_a_full_node_is_resource_exhausted_until_a_volume_leaves() -> None:
    driver = small_driver(slots=2)
    first, _ = driver.publish_new(2)
    volume = driver.new_volume()
    answer = driver.publish(volume)
    assert answer.code == "RESOURCE_EXHAUSTED"
    assert answer.message == "instance 'i-1' has no free slot (2 of 2 in use)"
    assert_ok(driver.unpublish(first))
    assert driver.publish(volume).ok


# ---------------------------------------------------------------------------------------- adoption


def test_publishing_what_an_operator_attached_adopts_it() -> None:
    driver = small_driver(slots=1)
    volume = driver.region.add_disk("vol-manual")
    number = driver.operator.attach(volume, "i-1").number
    assert driver.publish(volume, readonly=True).ok
    (attachment,) = driver.operator.attachments("i-1")
    assert attachment.number == number
    assert attachment.tags["csi-readonly"] == "true"


# ------------------------------------------------------------------------------------ unpublishing


@pytest.mark.parametrize("node", ["i-1", "i-unknown", ""])
@pytest.mark.parametrize("volume", ["vol", "vol-unknown"])
def test_what_is_not_there_or_not_attached_is_unpublished(volume: str, node: str) -> None:
    driver = small_driver()
    driver.region.add_disk("vol")
    assert driver.unpublish(volume, node).ok


def test_an_empty_node_id_means_every_node() -> None:
    driver = small_driver()
    volume = add_shared_disk(driver.region, "vol-shared", max_attachments=3)
    assert_ok(driver.publish(volume, "i-1", mode=Mode.MULTI_NODE_MULTI_WRITER))
    driver.operator.attach(volume, "i-2")
    other = driver.publish_new(1)
    assert driver.unpublish(volume, "").ok
    assert driver.operator.attachments("i-2") == []
    assert [item.disk for item in driver.operator.attachments("i-1")] == other


def test_a_boot_disk_is_no_volume_and_stays_with_its_instance() -> None:
    region = SmallRegion()
    region.add_instance("i-1", slots=3, boot_disk="vol-boot")
    region.add_instance("i-2", slots=3)
    driver = SmallDriver(region)
    before = driver.operator.attachments("i-1"), driver.node_info()
    for node in ("i-1", "i-2"):
        answer = driver.publish("vol-boot", node)
        assert (answer.code, answer.message) == ("NOT_FOUND", "disk 'vol-boot' does not exist")
    for node in ("i-1", "i-2", ""):
        assert driver.unpublish("vol-boot", node).ok
    assert (driver.operator.attachments("i-1"), driver.node_info()) == before
