"""What ails volumes and storage, as the controller and the nodes tell it."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from csi_spec import csi_pb2
from mockdriver.driver.capabilities import PUBLISH_UNPUBLISH_VOLUME
from tests.driver.small_driver import SmallDriver, assert_ok


def driver_with(**options: Any) -> SmallDriver:
    """Return a driver with `vol` on `i-1`, `free` nowhere, and a boot disk."""
    driver = SmallDriver(**options)
    driver.region.add_instance("i-1", boot_disk="boot")
    driver.operator.attach(driver.region.add_disk("vol"), "i-1")
    driver.region.add_disk("free")
    return driver


def ail(driver: SmallDriver, disk: str, **health: str) -> None:
    driver.operator.change_disk(disk, lambda present: replace(present, health=health))


def seen(health: csi_pb2.VolumeHealth) -> list[tuple[str, str, str]]:
    """Return status, reason and message of all that ails a volume."""
    name = csi_pb2.VolumeHealthErrorType.Name
    return [(name(item.status), item.reason, item.message) for item in health.health_statuses]


def test_a_volume_has_any_number_of_ailments() -> None:
    driver = driver_with()
    assert (
        seen(assert_ok(driver.ask("ControllerGetVolumeHealth", volume_id="vol")).volume_health)
        == []
    )
    ail(driver, "vol", Slow="DEGRADED: a drive: is new", Gone="DATA_LOSS")
    health = assert_ok(driver.ask("ControllerGetVolumeHealth", volume_id="vol")).volume_health
    assert health.volume_id == "vol"
    assert seen(health) == [("DEGRADED", "Slow", "a drive: is new"), ("DATA_LOSS", "Gone", "")]
    assert driver.ask("ControllerGetVolumeHealth", volume_id="boot").code == "NOT_FOUND"


def test_the_list_is_of_what_ails_and_comes_in_pages() -> None:
    driver = driver_with()
    disks = driver.region.add_disks(5, "ill")
    for disk in (*disks, "boot"):
        ail(driver, disk, Slow="DEGRADED")
    found: list[str] = []
    token = ""
    while not found or token:
        page = assert_ok(
            driver.ask("ControllerListVolumeHealth", max_entries=2, starting_token=token)
        )
        found += [entry.volume_id for entry in page.entries]
        token = page.next_token
    assert found == disks
    assert driver.ask("ControllerListVolumeHealth", starting_token="x").code == "ABORTED"


def test_storage_that_a_node_cannot_reach_ails_all_volumes_there() -> None:
    driver = driver_with()
    ail(driver, "vol", Slow="DEGRADED")
    health = {"Path": "STORAGE_DEGRADED", "Cut": "STORAGE_UNREACHABLE: no link"}
    driver.operator.change_instance("i-1", lambda present: replace(present, health=health))
    name = csi_pb2.StorageHealthErrorType.Name
    backends = assert_ok(driver.ask("NodeGetStorageHealth")).backend_health
    assert [(name(item.status), item.reason, item.message) for item in backends] == [
        ("STORAGE_DEGRADED", "Path", ""),
        ("STORAGE_UNREACHABLE", "Cut", "no link"),
    ]
    assert seen(assert_ok(driver.ask("NodeGetVolumeHealth", volume_id="vol")).volume_health) == [
        ("DEGRADED", "Slow", ""),
        ("DEGRADED", "Path", ""),
        ("INACCESSIBLE", "Cut", "no link"),
    ]
    controller = assert_ok(driver.ask("ControllerGetVolumeHealth", volume_id="vol")).volume_health
    assert seen(controller) == [("DEGRADED", "Slow", "")]


def test_a_node_tells_of_the_volumes_that_it_has() -> None:
    driver = driver_with()
    assert driver.ask("NodeGetVolumeHealth", volume_id="free").code == "NOT_FOUND"
    assert driver.ask("NodeGetVolumeHealth", volume_id="no-such").code == "NOT_FOUND"
    path = driver.ask("NodeGetVolumeHealth", volume_id="vol", volume_publish_path="x")
    assert path.code == "INVALID_ARGUMENT"
    anywhere = driver_with(switches={PUBLISH_UNPUBLISH_VOLUME: False})
    assert anywhere.ask("NodeGetVolumeHealth", volume_id="free").ok
