"""Volume and storage health conditions, as reported by the controller and the nodes."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from csi_spec import csi_pb2
from mockdriver.driver.capabilities import PUBLISH_UNPUBLISH_VOLUME
from tests.driver.small_driver import SmallDriver, assert_ok


def driver_with(**options: Any) -> SmallDriver:
    """Return a driver with `vol` attached to `i-1`, an unattached disk `free`, and a boot disk."""
    driver = SmallDriver(**options)
    driver.region.add_instance("i-1", boot_disk="boot")
    driver.operator.attach(driver.region.add_disk("vol"), "i-1")
    driver.region.add_disk("free")
    return driver


def set_health(driver: SmallDriver, disk: str, **health: str) -> None:
    driver.operator.change_disk(disk, lambda current: replace(current, health=health))


def conditions(health: csi_pb2.VolumeHealth) -> list[tuple[str, str, str]]:
    """Return the (status, reason, message) of each health condition."""
    name = csi_pb2.VolumeHealthErrorType.Name
    return [(name(item.status), item.reason, item.message) for item in health.health_statuses]


def test_volume_reports_all_of_its_health_conditions() -> None:
    driver = driver_with()
    assert (
        conditions(
            assert_ok(
                driver.call_with_fields("ControllerGetVolumeHealth", volume_id="vol")
            ).volume_health
        )
        == []
    )
    set_health(driver, "vol", Slow="DEGRADED: a drive: is new", Gone="DATA_LOSS")
    health = assert_ok(
        driver.call_with_fields("ControllerGetVolumeHealth", volume_id="vol")
    ).volume_health
    assert health.volume_id == "vol"
    assert conditions(health) == [
        ("DEGRADED", "Slow", "a drive: is new"),
        ("DATA_LOSS", "Gone", ""),
    ]
    assert (
        driver.call_with_fields("ControllerGetVolumeHealth", volume_id="boot").code == "NOT_FOUND"
    )


def test_list_volume_health_pages_through_unhealthy_volumes_only() -> None:
    driver = driver_with()
    disks = driver.region.add_disks(5, "degraded")
    for disk in (*disks, "boot"):
        set_health(driver, disk, Slow="DEGRADED")
    found: list[str] = []
    token = ""
    for _ in range(3):
        page = assert_ok(
            driver.call_with_fields(
                "ControllerListVolumeHealth", max_entries=2, starting_token=token
            )
        )
        found += [entry.volume_id for entry in page.entries]
        token = page.next_token
    assert (found, token) == (disks, "")
    assert (
        driver.call_with_fields("ControllerListVolumeHealth", starting_token="x").code == "ABORTED"
    )


def test_storage_conditions_appear_in_node_volume_health_only() -> None:
    driver = driver_with()
    set_health(driver, "vol", Slow="DEGRADED")
    health = {"Path": "STORAGE_DEGRADED", "Cut": "STORAGE_UNREACHABLE: no link"}
    driver.operator.change_instance("i-1", lambda current: replace(current, health=health))
    name = csi_pb2.StorageHealthErrorType.Name
    backends = assert_ok(driver.call_with_fields("NodeGetStorageHealth")).backend_health
    assert [(name(item.status), item.reason, item.message) for item in backends] == [
        ("STORAGE_DEGRADED", "Path", ""),
        ("STORAGE_UNREACHABLE", "Cut", "no link"),
    ]
    assert conditions(
        assert_ok(driver.call_with_fields("NodeGetVolumeHealth", volume_id="vol")).volume_health
    ) == [
        ("DEGRADED", "Slow", ""),
        ("DEGRADED", "Path", ""),
        ("INACCESSIBLE", "Cut", "no link"),
    ]
    controller = assert_ok(
        driver.call_with_fields("ControllerGetVolumeHealth", volume_id="vol")
    ).volume_health
    assert conditions(controller) == [("DEGRADED", "Slow", "")]


def test_node_reports_health_only_for_attached_volumes() -> None:
    driver = driver_with()
    assert driver.call_with_fields("NodeGetVolumeHealth", volume_id="free").code == "NOT_FOUND"
    assert driver.call_with_fields("NodeGetVolumeHealth", volume_id="no-such").code == "NOT_FOUND"
    relative_path = driver.call_with_fields(
        "NodeGetVolumeHealth", volume_id="vol", volume_publish_path="x"
    )
    assert relative_path.code == "INVALID_ARGUMENT"
    no_attach = driver_with(switches={PUBLISH_UNPUBLISH_VOLUME: False})
    assert no_attach.call_with_fields("NodeGetVolumeHealth", volume_id="free").ok
