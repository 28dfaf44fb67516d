"""ControllerPublishVolume and ControllerUnpublishVolume with immediate transitions."""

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


def test_republishing_on_a_full_node_succeeds() -> None:
    driver = small_driver(slots=2)
    first, second = driver.publish_new(2)
    assert driver.publish(driver.new_volume()).code == "RESOURCE_EXHAUSTED"
    assert driver.publish(first).ok
    assert driver.publish(second).ok


def test_republishing_with_a_different_mode_or_readonly_returns_already_exists() -> None:
    driver = small_driver()
    (volume,) = driver.publish_new(1)
    for result in (
        driver.publish(volume, readonly=True),
        driver.publish(volume, mode=Mode.SINGLE_NODE_READER_ONLY),
        driver.publish(volume, mode=Mode.MULTI_NODE_MULTI_WRITER),
    ):
        assert result.code == "ALREADY_EXISTS"
        assert "with access mode SINGLE_NODE_WRITER and readonly false" in result.message
    assert "request has access mode MULTI_NODE_MULTI_WRITER and readonly false" in result.message


# ---------------------------------------------------------------------------- disabled capabilities


def switched_off(capability_: Capability) -> SmallDriver:
    region = SmallRegion()
    region.add_instance("i-1")
    region.add_disk("vol")
    return SmallDriver(region, switches={capability_: False})


def test_readonly_is_ignored_without_the_publish_readonly_capability() -> None:
    driver = switched_off(PUBLISH_READONLY)
    assert driver.publish("vol", readonly=True).ok
    assert driver.publish("vol", readonly=False).ok
    (attachment,) = driver.operator.attachments("i-1")
    assert attachment.tags["csi-readonly"] == "false"


@pytest.mark.parametrize("mode", [Mode.SINGLE_NODE_SINGLE_WRITER, Mode.SINGLE_NODE_MULTI_WRITER])
def test_single_node_single_and_multi_writer_modes_require_the_controller_capability(
    mode: AccessMode,
) -> None:
    driver, name = switched_off(SINGLE_NODE_MULTI_WRITER), Mode.Mode.Name(mode)
    results = {
        "volume_capability": driver.publish("vol-no-such", mode=mode),
        "volume_capabilities": driver.create(
            "pvc-1", volume_capabilities=[capability(), capability(mode)]
        ),
    }
    for field, result in results.items():
        assert result.code == "INVALID_ARGUMENT"
        assert result.message == (
            f"{field}.access_mode.mode: {name} needs the capability "
            "controller.SINGLE_NODE_MULTI_WRITER, which is off"
        )
    assert driver.cloud_calls() == {}


# --------------------------------------------------------------------------------- error precedence


@pytest.mark.parametrize(
    ("volume", "node", "missing_id"),
    [
        ("vol-unknown", "i-1", "vol-unknown"),
        ("vol", "i-unknown", "i-unknown"),
        ("vol-unknown", "i-unknown", "vol-unknown"),
        # An unknown node takes precedence over the volume being published elsewhere.
        ("vol-elsewhere", "i-unknown", "i-unknown"),
    ],
)
def test_not_found_takes_precedence_over_attachment_errors(
    volume: str, node: str, missing_id: str
) -> None:
    driver = small_driver(slots=1)
    assert_ok(driver.publish(driver.region.add_disk("vol-elsewhere"), "i-2"))
    assert_ok(driver.publish(driver.region.add_disk("vol-here"), "i-1"))
    driver.region.add_disk("vol")
    result = driver.publish(volume, node)
    assert result.code == "NOT_FOUND"
    assert repr(missing_id) in result.message


def _published_elsewhere(driver: SmallDriver) -> str:
    volume = driver.region.add_disk("vol-elsewhere")
    assert_ok(driver.publish(volume, "i-2"))
    return volume


def _in_another_zone(driver: SmallDriver) -> str:
    return driver.region.add_disk("vol-far", zone=OTHER_ZONE)


@pytest.mark.parametrize("add_volume", [_published_elsewhere, _in_another_zone])
def test_failed_precondition_takes_precedence_over_resource_exhausted(
    add_volume: Callable[[SmallDriver], str],
) -> None:
    driver = small_driver(slots=1)
    driver.publish_new(1)
    assert driver.publish(driver.new_volume()).code == "RESOURCE_EXHAUSTED"
    assert driver.publish(add_volume(driver)).code == "FAILED_PRECONDITION"


# ----------------------------------------------------------------------------- failed preconditions


@pytest.mark.parametrize("mode", SINGLE_NODE_MODES)
@pytest.mark.parametrize("is_first", [True, False])
def test_single_node_mode_prevents_publishing_to_a_second_node(mode: int, is_first: bool) -> None:
    driver = small_driver()
    volume = add_shared_disk(driver.region, "vol-shared")
    modes = [Mode.Mode.ValueType(mode), Mode.MULTI_NODE_MULTI_WRITER]
    first, second = modes if is_first else reversed(modes)
    assert_ok(driver.publish(volume, "i-2", mode=first))
    result = driver.publish(volume, mode=second)
    assert result.code == "FAILED_PRECONDITION"
    assert "'i-2'" in result.message


@pytest.mark.parametrize("mode", MULTI_NODE_MODES)
def test_shared_disk_can_be_published_up_to_max_attachments(mode: int) -> None:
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
def test_multi_node_single_writer_allows_only_one_writing_node(
    first: tuple[AccessMode, bool], second: tuple[AccessMode, bool], code: str
) -> None:
    driver = small_driver()
    volume = add_shared_disk(driver.region, "vol-shared")
    assert_ok(driver.publish(volume, "i-2", mode=first[0], readonly=first[1]))
    assert driver.publish(volume, mode=second[0], readonly=second[1]).code == code


# ------------------------------------------------------------------------------------- full nodes


def test_full_node_returns_resource_exhausted_until_a_volume_is_unpublished() -> None:
    driver = small_driver(slots=2)
    first, _ = driver.publish_new(2)
    volume = driver.new_volume()
    result = driver.publish(volume)
    assert result.code == "RESOURCE_EXHAUSTED"
    assert result.message == "instance 'i-1' has no free slot (2 of 2 in use)"
    assert_ok(driver.unpublish(first))
    assert driver.publish(volume).ok


# ---------------------------------------------------------------------------------------- adoption


def test_publish_adopts_an_out_of_band_attachment() -> None:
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
def test_unpublish_succeeds_for_unknown_or_unattached_volumes(volume: str, node: str) -> None:
    driver = small_driver()
    driver.region.add_disk("vol")
    assert driver.unpublish(volume, node).ok


def test_unpublish_with_an_empty_node_id_detaches_from_every_node() -> None:
    driver = small_driver()
    volume = add_shared_disk(driver.region, "vol-shared", max_attachments=3)
    assert_ok(driver.publish(volume, "i-1", mode=Mode.MULTI_NODE_MULTI_WRITER))
    driver.operator.attach(volume, "i-2")
    other = driver.publish_new(1)
    assert driver.unpublish(volume, "").ok
    assert driver.operator.attachments("i-2") == []
    assert [item.disk for item in driver.operator.attachments("i-1")] == other


def test_boot_disk_cannot_be_published_or_detached_through_csi() -> None:
    region = SmallRegion()
    region.add_instance("i-1", slots=3, boot_disk="vol-boot")
    region.add_instance("i-2", slots=3)
    driver = SmallDriver(region)
    before = driver.operator.attachments("i-1"), driver.node_info()
    for node in ("i-1", "i-2"):
        result = driver.publish("vol-boot", node)
        assert (result.code, result.message) == ("NOT_FOUND", "disk 'vol-boot' does not exist")
    for node in ("i-1", "i-2", ""):
        assert driver.unpublish("vol-boot", node).ok
    assert (driver.operator.attachments("i-1"), driver.node_info()) == before
