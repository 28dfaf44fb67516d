"""Volumes that grow, on both sides, and those that get other mutable parameters."""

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
    Capability,
)
from mockdriver.driver.mounts.directory_targets import DirectoryTargets
from mockdriver.driver.mounts.targets import Target
from tests.cloud.small_region import ZONE, SmallRegion
from tests.driver.small_driver import GIB, Mode, SmallDriver, assert_ok, capability
from tests.driver.small_node import SmallNode
from tests.driver.test_snapshots import size


def driver_with(switches: Mapping[Capability, bool] | None = None, **region: Any) -> SmallDriver:
    """Return a driver with a node and the volume `vol` of 7 GiB."""
    driver = SmallDriver(SmallRegion(**region), switches=switches)
    driver.region.add_instance("i-1", boot_disk="boot")
    driver.operator.add_disk(Disk("vol", ZONE, size_gib=7))
    return driver


def expand(driver: SmallDriver, wanted: Any, volume: str = "vol", **fields: Any) -> CallResult:
    return driver.ask("ControllerExpandVolume", volume_id=volume, capacity_range=wanted, **fields)


@pytest.mark.parametrize(
    ("wanted", "code", "gib"),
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
        (size(31), "RESOURCE_EXHAUSTED", 7),
    ],
)
def test_a_volume_grows_and_never_shrinks(wanted: Any, code: str, gib: int) -> None:
    driver = driver_with(capacity_gib=40)  # the boot disk has 10
    answer = expand(driver, wanted)
    assert answer.code == code, answer.message
    assert driver.operator.disk("vol").size_gib == gib
    assert code != "OK" or answer.response.capacity_bytes == gib * GIB


@pytest.mark.parametrize("volume", ["boot", "no-such"])
def test_what_is_no_volume_does_not_grow(volume: str) -> None:
    assert expand(driver_with(), size(9), volume).code == "NOT_FOUND"


def test_a_volume_does_not_grow_for_a_mode_that_it_cannot_have() -> None:
    wanted = capability(Mode.MULTI_NODE_MULTI_WRITER)
    answer = expand(driver_with(), size(9), volume_capability=wanted)
    assert answer.code == "INVALID_ARGUMENT"


@pytest.mark.parametrize("on", [True, False])
def test_a_volume_grows_while_it_is_in_use_if_that_can_be(on: bool) -> None:
    driver = driver_with({ONLINE: on})
    driver.publish("vol")
    assert expand(driver, size(9)).code == ("OK" if on else "FAILED_PRECONDITION")
    assert expand(driver, size(7)).ok  # which it has
    driver.unpublish("vol")
    assert expand(driver, size(9)).ok


@pytest.mark.parametrize("on", [True, False])
def test_the_node_has_a_part_in_it_if_it_can(on: bool) -> None:
    answer = expand(driver_with({NODE_EXPAND_VOLUME: on}), size(9))
    assert assert_ok(answer).node_expansion_required == on


# ------------------------------------------------------------------------------------- the node


class Grown(DirectoryTargets):
    """Remembers what it was to let grow."""

    def __init__(self) -> None:
        super().__init__()
        self.calls: list[tuple[str, str, int]] = []

    def grow(self, target: Target) -> None:
        self.calls.append((target.volume_id, target.path, target.size_bytes // GIB))


def expand_at(node: SmallNode, path: Path, wanted: Any = None, volume: str = "vol-1") -> CallResult:
    fields = {} if wanted is None else {"capacity_range": wanted}
    return node.driver.ask("NodeExpandVolume", volume_id=volume, volume_path=str(path), **fields)


def test_what_is_at_a_path_gets_the_size_of_the_disk(tmp_path: Path) -> None:
    targets = Grown()
    node = SmallNode(tmp_path, targets=targets).use()
    assert_ok(expand(node.driver, size(5), "vol-1"))
    for path, wanted in ((node.target, size(5)), (node.staging, size(4)), (node.staging, None)):
        assert assert_ok(expand_at(node, path, wanted)).capacity_bytes == 5 * GIB
    assert targets.calls == [("vol-1", str(path), 5) for path in (node.target, *[node.staging] * 2)]


def test_a_node_does_not_make_the_disk_larger_unless_nobody_else_can(tmp_path: Path) -> None:
    node = SmallNode(tmp_path).use()
    assert expand_at(node, node.target, size(5)).code == "OUT_OF_RANGE"
    alone = SmallNode(tmp_path / "alone", switches={EXPAND_VOLUME: False}).use()
    assert assert_ok(expand_at(alone, alone.target, size(5))).capacity_bytes == 5 * GIB
    assert alone.driver.operator.disk("vol-1").size_gib == 5


def test_a_volume_grows_only_where_it_is(tmp_path: Path) -> None:
    node = SmallNode(tmp_path)
    assert expand_at(node, node.staging).code == "NOT_FOUND"
    assert expand_at(node.use(), node.target, volume="no-such").code == "NOT_FOUND"
    assert expand_at(node, node.target / "..").code == "INVALID_ARGUMENT"


# ----------------------------------------------------------------------------- mutable parameters


def modify(driver: SmallDriver, volume: str = "vol", **parameters: str) -> CallResult:
    return driver.ask("ControllerModifyVolume", volume_id=volume, mutable_parameters=parameters)


def has(driver: SmallDriver, volume: str = "vol", **parameters: str) -> bool:
    """Ask whether a volume has these mutable parameters."""
    answer = driver.ask(
        "ValidateVolumeCapabilities",
        volume_id=volume,
        volume_capabilities=[capability()],
        mutable_parameters=parameters,
    )
    return bool(assert_ok(answer).HasField("confirmed"))


def test_what_is_not_named_stays_as_it_is() -> None:
    driver = driver_with()
    assert_ok(modify(driver, iops="1", throughput="2"))
    assert_ok(modify(driver, iops="3"))
    assert has(driver, iops="3", throughput="2")
    assert not has(driver, iops="1")


def test_a_key_that_is_not_known_changes_nothing() -> None:
    driver = driver_with()
    answer = modify(driver, iops="1", size="2")
    assert answer.code == "INVALID_ARGUMENT"
    assert answer.message.endswith("unknown key 'size'; supported keys: iops, throughput")
    assert not has(driver, iops="1")


@pytest.mark.parametrize("volume", ["boot", "no-such"])
def test_what_is_no_volume_has_no_parameters(volume: str) -> None:
    assert modify(driver_with(), volume, iops="1").code == "NOT_FOUND"


def test_a_volume_is_created_with_them() -> None:
    driver = driver_with()
    volume = assert_ok(driver.create("a", mutable_parameters={"iops": "1"})).volume.volume_id
    assert has(driver, volume, iops="1")
    assert driver.create("a", mutable_parameters={"iops": "1"}).ok
    assert driver.create("a", mutable_parameters={"iops": "2"}).code == "ALREADY_EXISTS"
    assert driver.create("b", mutable_parameters={"size": "2"}).code == "INVALID_ARGUMENT"
    without = driver_with({MODIFY_VOLUME: False})
    assert without.create("a", mutable_parameters={"iops": "1"}).code == "INVALID_ARGUMENT"


def test_a_call_that_names_none_is_noted() -> None:
    driver = driver_with()
    assert modify(driver).ok
    assert driver.journal.entries()[-1].notes == (
        "required-field: mutable_parameters is required but empty",
    )
