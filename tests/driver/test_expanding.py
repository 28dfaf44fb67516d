"""Volume expansion on the controller and the node, and ControllerModifyVolume."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from mockdriver.cloud import Disk
from mockdriver.co.calling import CallResult
from mockdriver.driver.capabilities import (
    EXPAND_VOLUME,
    MODIFY_VOLUME,
    NODE_EXPAND_VOLUME,
    ONLINE,
    SINGLE_NODE_MULTI_WRITER,
    Capability,
)
from mockdriver.mounts.directory_targets import DirectoryTargets
from mockdriver.mounts.targets import Target
from tests.cloud.small_region import ZONE, SmallRegion
from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import (
    GIB,
    Mode,
    SmallDriver,
    assert_ok,
    capability,
    size,
    worked_example,
)
from tests.driver.small_node import SmallNode


def driver_with(switches: Mapping[Capability, bool] | None = None, **region: Any) -> SmallDriver:
    """Return a driver with a node and the volume `vol` of 7 GiB."""
    driver = SmallDriver(SmallRegion(**region), switches=switches)
    driver.region.add_instance("i-1", boot_disk="boot")
    driver.operator.add_disk(Disk("vol", ZONE, size_gib=7))
    return driver


def expand(driver: SmallDriver, requested: Any, volume: str = "vol", **fields: Any) -> CallResult:
    return driver.call_with_fields(
        "ControllerExpandVolume", volume_id=volume, capacity_range=requested, **fields
    )


@pytest.mark.parametrize(
    ("requested", "code", "gib"),
    [
        (size(9), "OK", 9),
        (size(7), "OK", 7),
        (size(3), "OK", 7),
        (size(0, 9), "OK", 7),
        ({"required_bytes": 7 * GIB + 1}, "OK", 8),
        (size(3, 5), "OUT_OF_RANGE", 7),
        ({"required_bytes": 7 * GIB + 1, "limit_bytes": 7 * GIB + 2}, "OUT_OF_RANGE", 7),
        (size(65_537), "OUT_OF_RANGE", 7),
        (size(9, 8), "INVALID_ARGUMENT", 7),
        (size(5, 3), "INVALID_ARGUMENT", 7),
        (size(31), "RESOURCE_EXHAUSTED", 7),
    ],
)
def test_expand_grows_a_volume_and_never_shrinks_it(requested: Any, code: str, gib: int) -> None:
    driver = driver_with(capacity_gib=40)  # the boot disk uses 10 GiB
    result = expand(driver, requested)
    assert result.code == code, result.message
    assert driver.operator.disk("vol").size_gib == gib
    assert code != "OK" or result.response.capacity_bytes == gib * GIB


@pytest.mark.parametrize("volume", ["boot", "no-such"])
def test_expanding_a_boot_disk_or_unknown_volume_returns_not_found(volume: str) -> None:
    assert expand(driver_with(), size(9), volume).code == "NOT_FOUND"


@pytest.mark.parametrize(
    ("volume", "mode", "code"),
    [
        ("vol", Mode.MULTI_NODE_MULTI_WRITER, "INVALID_ARGUMENT"),
        ("vol", Mode.SINGLE_NODE_MULTI_WRITER, "INVALID_ARGUMENT"),
        ("shared", Mode.MULTI_NODE_MULTI_WRITER, "OK"),
    ],
)
def test_expand_rejects_an_unsupported_access_mode(volume: str, mode: Any, code: str) -> None:
    driver = driver_with({SINGLE_NODE_MULTI_WRITER: False})
    driver.region.add_disk("shared", max_attachments=2)
    assert expand(driver, size(9), volume, volume_capability=capability(mode)).code == code


@pytest.mark.parametrize("enabled", [True, False])
def test_expanding_a_published_volume_requires_online_expansion(enabled: bool) -> None:
    driver = driver_with({ONLINE: enabled})
    driver.publish("vol")
    assert expand(driver, size(9)).code == ("OK" if enabled else "FAILED_PRECONDITION")
    # The volume already has this size, so the call succeeds even without online expansion.
    assert expand(driver, size(7)).ok
    driver.unpublish("vol")
    assert expand(driver, size(9)).ok


@pytest.mark.parametrize("enabled", [True, False])
def test_node_expansion_required_follows_the_node_capability(enabled: bool) -> None:
    result = expand(driver_with({NODE_EXPAND_VOLUME: enabled}), size(9))
    assert assert_ok(result).node_expansion_required == enabled


# ------------------------------------------------------------------------------------- the node


class RecordingTargets(DirectoryTargets):
    """Records the calls to `grow`."""

    def __init__(self) -> None:
        super().__init__()
        self.calls: list[tuple[str, str, int]] = []

    def grow(self, target: Target) -> None:
        self.calls.append((target.volume_id, target.path, target.size_bytes // GIB))


def expand_at(
    node: SmallNode, path: Path, requested: Any = None, volume: str = "vol-1"
) -> CallResult:
    fields = {} if requested is None else {"capacity_range": requested}
    return node.driver.call_with_fields(
        "NodeExpandVolume", volume_id=volume, volume_path=str(path), **fields
    )


def test_node_expand_grows_the_target_to_the_disk_size(tmp_path: Path) -> None:
    targets = RecordingTargets()
    node = SmallNode(tmp_path, targets=targets).stage_and_publish()
    assert_ok(expand(node.driver, size(5), "vol-1"))
    for path, requested in ((node.target, size(5)), (node.staging, size(4)), (node.staging, None)):
        assert assert_ok(expand_at(node, path, requested)).capacity_bytes == 5 * GIB
    assert targets.calls == [("vol-1", str(path), 5) for path in (node.target, *[node.staging] * 2)]


def test_node_expand_resizes_the_disk_only_without_controller_expansion(tmp_path: Path) -> None:
    node = SmallNode(tmp_path).stage_and_publish()
    assert expand_at(node, node.target, size(5)).code == "OUT_OF_RANGE"
    node_only = SmallNode(tmp_path / "alone", switches={EXPAND_VOLUME: False}).stage_and_publish()
    assert assert_ok(expand_at(node_only, node_only.target, size(5))).capacity_bytes == 5 * GIB
    assert node_only.driver.operator.disk("vol-1").size_gib == 5


def test_node_expand_rejects_a_wrong_path_volume_or_range(tmp_path: Path) -> None:
    node = SmallNode(tmp_path)
    assert expand_at(node, node.staging).code == "NOT_FOUND"
    assert expand_at(node.stage_and_publish(), node.target, volume="no-such").code == "NOT_FOUND"
    assert expand_at(node, node.target / "..").code == "INVALID_ARGUMENT"
    assert expand_at(node, node.target, size(2, 1)).code == "INVALID_ARGUMENT"


def test_node_without_credentials_cannot_resize_a_disk(tmp_path: Path) -> None:
    settings = {"node_credentials": False, "capabilities": {"controller": {"EXPAND_VOLUME": False}}}
    driver = ScenarioDriver(settings, instances={"published": ["vol-1"]})
    node = SmallNode(tmp_path, driver=driver, with_volume=False).stage_and_publish()
    assert expand_at(node, node.target, size(11)).code == "FAILED_PRECONDITION"


# ----------------------------------------------------------------------------- mutable parameters


def modify(driver: SmallDriver, volume: str = "vol", **parameters: str) -> CallResult:
    return driver.call_with_fields(
        "ControllerModifyVolume", volume_id=volume, mutable_parameters=parameters
    )


def has_parameters(driver: SmallDriver, volume: str = "vol", **parameters: str) -> bool:
    """Return whether ValidateVolumeCapabilities confirms these mutable parameters."""
    result = driver.call_with_fields(
        "ValidateVolumeCapabilities",
        volume_id=volume,
        volume_capabilities=[capability()],
        mutable_parameters=parameters,
    )
    return dict(assert_ok(result).confirmed.mutable_parameters) == parameters


def test_modify_preserves_parameters_omitted_from_the_request() -> None:
    driver = driver_with()
    assert_ok(modify(driver, iops="1", throughput="2"))
    assert_ok(modify(driver, iops="3"))
    assert has_parameters(driver, iops="3", throughput="2")
    assert not has_parameters(driver, iops="1")


def test_modify_with_an_unknown_key_fails_and_changes_nothing() -> None:
    driver = driver_with()
    result = modify(driver, iops="1", size="2")
    assert result.code == "INVALID_ARGUMENT"
    assert result.message.endswith("unknown key 'size'; supported keys: iops, throughput")
    assert not has_parameters(driver, iops="1")


@pytest.mark.parametrize("volume", ["boot", "no-such"])
def test_modifying_a_boot_disk_or_unknown_volume_returns_not_found(volume: str) -> None:
    assert modify(driver_with(), volume, iops="1").code == "NOT_FOUND"


def test_create_volume_validates_and_stores_mutable_parameters() -> None:
    driver = driver_with()
    volume = assert_ok(driver.create("a", mutable_parameters={"iops": "1"})).volume.volume_id
    assert has_parameters(driver, volume, iops="1")
    assert driver.create("a", mutable_parameters={"iops": "1"}).ok
    assert driver.create("a", mutable_parameters={"iops": "2"}).code == "ALREADY_EXISTS"
    assert driver.create("b", mutable_parameters={"size": "2"}).code == "INVALID_ARGUMENT"
    no_modify = driver_with({MODIFY_VOLUME: False})
    assert no_modify.create("a", mutable_parameters={"iops": "1"}).code == "INVALID_ARGUMENT"


def test_modify_without_parameters_is_recorded_as_a_violation() -> None:
    driver = driver_with()
    assert modify(driver).ok
    assert driver.journal.entries()[-1].notes == (
        "required-field: mutable_parameters is required but empty",
    )


@pytest.mark.parametrize(
    ("rpc", "fields"),
    [
        ("CreateVolume", {"name": "existing", "volume_capabilities": [capability()]}),
        ("ControllerExpandVolume", {"volume_id": "missing"}),
        ("NodeExpandVolume", {"volume_id": "missing", "volume_path": "/path"}),
    ],
)
def test_negative_size_is_rejected_before_the_volume_is_looked_up(rpc, fields):
    driver = worked_example()
    assert_ok(driver.create("existing"))

    result = driver.call_with_fields(rpc, capacity_range={"required_bytes": -1}, **fields)

    assert result.message == "capacity_range.required_bytes: must not be negative, got -1"
