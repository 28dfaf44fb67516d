"""ValidateVolumeCapabilities: OK with `confirmed`, or OK with the reason why not."""

from __future__ import annotations

from typing import Any

import pytest

from csi_spec import csi_pb2
from mockdriver.co.calling import CallResult
from mockdriver.driver.capabilities import VOLUME_MOUNT_GROUP
from tests.driver.small_driver import (
    AccessMode,
    Mode,
    SmallDriver,
    add_shared_disk,
    assert_ok,
    capability,
)

MULTI_NODE = [
    Mode.MULTI_NODE_READER_ONLY,
    Mode.MULTI_NODE_SINGLE_WRITER,
    Mode.MULTI_NODE_MULTI_WRITER,
]
BLOCK = csi_pb2.VolumeCapability(
    block=csi_pb2.VolumeCapability.BlockVolume(), access_mode=capability().access_mode
)


def small_driver(**options: Any) -> SmallDriver:
    driver = SmallDriver(**options)
    driver.region.add_instance("i-1", boot_disk="vol-boot")
    driver.region.add_disk("vol")
    add_shared_disk(driver.region, "vol-shared")
    return driver


def validate(driver: SmallDriver, volume: str = "vol", **fields: Any) -> CallResult:
    fields.setdefault("volume_capabilities", [capability()])
    request = csi_pb2.ValidateVolumeCapabilitiesRequest(volume_id=volume, **fields)
    return driver.call("ValidateVolumeCapabilities", request)


def reason(driver: SmallDriver, volume: str = "vol", **fields: Any) -> str:
    """Return why a volume is not confirmed."""
    response = assert_ok(validate(driver, volume, **fields))
    assert not response.HasField("confirmed")
    return str(response.message)


def test_a_field_that_the_driver_does_not_know_is_not_confirmed() -> None:
    wanted = capability()
    newer = csi_pb2.VolumeCapability.FromString(wanted.SerializeToString() + b"\x90\x03\x01")
    assert newer != wanted
    response = assert_ok(validate(small_driver(), volume_capabilities=[newer]))
    assert list(response.confirmed.volume_capabilities) == [wanted]


@pytest.mark.parametrize("is_known", [True, False])
def test_a_mount_group_is_confirmed_by_who_knows_the_field(is_known: bool) -> None:
    driver = small_driver(switches={VOLUME_MOUNT_GROUP: is_known})
    wanted = capability()
    wanted.mount.volume_mount_group = "7"
    (confirmed,) = assert_ok(
        validate(driver, volume_capabilities=[wanted])
    ).confirmed.volume_capabilities
    assert confirmed == (wanted if is_known else capability())


@pytest.mark.parametrize("mode", MULTI_NODE, ids=Mode.Mode.Name)
def test_a_disk_for_one_node_is_not_confirmed_for_several(mode: AccessMode) -> None:
    wanted = [capability(), capability(mode)]
    assert reason(small_driver(), volume_capabilities=wanted) == (
        "volume_capabilities: the volume can be attached to only one node at a time"
    )


def test_a_volume_is_confirmed_with_the_parameters_that_it_has() -> None:
    driver, parameters = small_driver(), {"type": "fast"}
    volume = assert_ok(driver.create("pvc-1", parameters=parameters)).volume.volume_id
    assert dict(
        assert_ok(validate(driver, volume, parameters=parameters)).confirmed.parameters
    ) == (parameters)
    assert not assert_ok(validate(driver, volume)).confirmed.parameters
    assert reason(driver, volume, parameters={"type": "slow"}) == (
        "parameters: the volume was created with different values"
    )
    assert reason(driver, "vol", parameters=parameters).startswith("parameters: ")


def test_what_this_driver_has_not_is_not_confirmed() -> None:
    driver = small_driver()
    assert reason(driver, volume_context={"a": "b"}).startswith("volume_context: ")
    assert reason(driver, mutable_parameters={"a": "b"}).startswith("mutable_parameters: ")
