"""Volume sizes that are not whole GiB."""

import pytest

from mockdriver.validation.errors import InvalidInput
from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import GIB, assert_ok


def exactly(size):
    return {"required_bytes": size, "limit_bytes": size}


def test_fractional_gib_error_names_the_size_unit_setting():
    result = ScenarioDriver().create("v", capacity_range=exactly(10**9))
    assert result.code == "OUT_OF_RANGE"
    assert "driver.size_unit_bytes" in result.message


@pytest.mark.parametrize("size", [1, 10**9, GIB - 1, 65_536 * GIB - 1])
def test_volume_sizes_are_exact_with_a_size_unit_of_one_byte(size):
    driver = ScenarioDriver({"size_unit_bytes": 1})
    volume = assert_ok(driver.create("v", capacity_range=exactly(size))).volume
    snapshot = assert_ok(
        driver.call_with_fields("CreateSnapshot", name="s", source_volume_id=volume.volume_id)
    ).snapshot
    source = {"snapshot": {"snapshot_id": snapshot.snapshot_id}}
    restored = assert_ok(driver.create("w", volume_content_source=source)).volume
    assert volume.capacity_bytes == snapshot.size_bytes == restored.capacity_bytes == size
    larger = {"capacity_range": exactly(size + 1)}
    assert driver.create("v", **larger).code == "ALREADY_EXISTS"
    expanded = assert_ok(
        driver.call_with_fields("ControllerExpandVolume", volume_id=volume.volume_id, **larger)
    )
    assert expanded.capacity_bytes == size + 1
    assert (
        assert_ok(driver.call_with_fields("GetCapacity")).available_capacity == 2**50 - 2 * size - 1
    )


def test_volume_sizes_round_up_to_the_size_unit():
    driver = ScenarioDriver({"size_unit_bytes": "1Mi"})
    assert (
        assert_ok(driver.create("v", capacity_range={"required_bytes": 5})).volume.capacity_bytes
        == 2**20
    )
    assert assert_ok(driver.call_with_fields("GetCapacity")).minimum_volume_size.value == 2**20


def test_control_api_accepts_size_in_gib_or_bytes():
    driver = ScenarioDriver(disks=[{"id": "d", "size_bytes": 5}])

    def change(**fields):
        disk = driver.control("ChangeDisk", id="d", **fields)
        return disk.size_gib, disk.size_bytes

    assert change(max_attachments=2) == (1, 5)
    assert change(size_gib=3) == (3, 0)
    assert change(size_bytes=GIB + 1) == (2, GIB + 1)
    with pytest.raises(InvalidInput, match="disagree"):
        change(size_gib=3, size_bytes=5)
