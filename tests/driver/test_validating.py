"""ValidateVolumeCapabilities returns either `confirmed` or a message explaining why not."""

from __future__ import annotations

from typing import Any

import pytest

from csi_spec import csi_pb2
from mockdriver.co.calling import CallResult
from mockdriver.driver.capabilities import SINGLE_NODE_MULTI_WRITER, VOLUME_MOUNT_GROUP
from mockdriver.mounts.contents import Contents
from mockdriver.request_errors import InvalidField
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
    """Assert that the request is not confirmed, and return the message."""
    response = assert_ok(validate(driver, volume, **fields))
    assert not response.HasField("confirmed")
    return str(response.message)


def test_unknown_capability_field_is_omitted_from_the_confirmation() -> None:
    requested = capability()
    newer = csi_pb2.VolumeCapability.FromString(requested.SerializeToString() + b"\x90\x03\x01")
    assert newer != requested
    response = assert_ok(validate(small_driver(), volume_capabilities=[newer]))
    assert list(response.confirmed.volume_capabilities) == [requested]


@pytest.mark.parametrize("enabled", [True, False])
def test_mount_group_is_confirmed_only_with_the_capability(enabled: bool) -> None:
    driver = small_driver(switches={VOLUME_MOUNT_GROUP: enabled})
    requested = capability()
    requested.mount.volume_mount_group = "7"
    (confirmed,) = assert_ok(
        validate(driver, volume_capabilities=[requested])
    ).confirmed.volume_capabilities
    assert confirmed == (requested if enabled else capability())


@pytest.mark.parametrize("mode", MULTI_NODE, ids=Mode.Mode.Name)
def test_multi_node_mode_is_not_confirmed_for_a_single_attach_disk(mode: AccessMode) -> None:
    requested = [capability(), capability(mode)]
    assert reason(small_driver(), volume_capabilities=requested) == (
        "volume_capabilities: the volume can be attached to only one node at a time, "
        "because its max_attachments is 1"
    )
    shared = assert_ok(validate(small_driver(), "vol-shared", volume_capabilities=requested))
    assert shared.confirmed.volume_capabilities == requested


def test_only_modes_whose_capability_is_on_are_confirmed() -> None:
    driver = small_driver(switches={SINGLE_NODE_MULTI_WRITER: False, VOLUME_MOUNT_GROUP: False})
    requested = [capability(Mode.SINGLE_NODE_MULTI_WRITER)]
    assert reason(driver, volume_capabilities=requested).endswith("which is off")
    response = assert_ok(validate(driver, volume_capabilities=[BLOCK]))
    assert response.confirmed.volume_capabilities == [BLOCK]


def test_validation_confirms_only_the_parameters_the_volume_was_created_with() -> None:
    driver, parameters = small_driver(), {"type": "fast"}
    volume = assert_ok(driver.create("pvc-1", parameters=parameters)).volume.volume_id
    assert dict(
        assert_ok(validate(driver, volume, parameters=parameters)).confirmed.parameters
    ) == (parameters)
    confirmed = assert_ok(validate(driver, volume)).confirmed
    assert (confirmed.volume_capabilities, confirmed.parameters) == ([capability()], {})
    assert reason(driver, volume, parameters={"type": "slow"}) == (
        "parameters: the volume was created with different values"
    )
    assert reason(driver, "vol", parameters=parameters).startswith("parameters: ")


def test_mismatched_mutable_parameters_are_not_confirmed() -> None:
    driver = small_driver()
    assert reason(driver, mutable_parameters={"a": "b"}).startswith("mutable_parameters: ")


def test_volume_context_is_confirmed_and_echoed_without_tokens() -> None:
    context = {"pool": "fast", "csi.storage.k8s.io/serviceAccount.tokens": "secret"}
    response = assert_ok(validate(small_driver(), volume_context=context))
    assert response.confirmed.volume_context == {"pool": "fast"}


class NoBlockAccess(Contents):
    """Rejects block access to one volume, or to new volumes if `id` is None."""

    def __init__(self, id):
        self.id = id

    def check(self, capabilities, id=None):
        if id == self.id and BLOCK in capabilities:
            raise InvalidField("volume_capabilities", "no block access")


def test_capability_must_suit_the_stored_data() -> None:
    block, message = {"volume_capabilities": [BLOCK]}, "volume_capabilities: no block access"
    assert small_driver(contents=NoBlockAccess(None)).create("new", **block).message == message
    driver = small_driver(contents=NoBlockAccess("vol"))
    clone = driver.create("clone", volume_content_source={"volume": {"volume_id": "vol"}}, **block)
    assert reason(driver, **block) == clone.message == message
