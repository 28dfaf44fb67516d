"""Request validation that depends only on the message itself."""

from __future__ import annotations

from typing import Any

import pytest
from google.protobuf.message import Message

from csi_spec import csi_pb2
from mockdriver.driver.field_checks import RequestParser
from mockdriver.driver.rpcs import RPCS, Rpc
from mockdriver.request_errors import InvalidField
from tests.driver.request_fields import complete_request
from tests.driver.small_driver import Mode, capability, request_class


def validation_error(message: Message, *required: str) -> str | None:
    """Return the validation error for a message, or None if it is valid."""
    try:
        RequestParser(type(message), required).parse(message.SerializeToString())
    except InvalidField as error:
        return str(error)
    return None


# ------------------------------------------------------------------------------- required fields


REQUIRED = {
    "CreateVolume": "name volume_capabilities",
    "DeleteVolume": "volume_id",
    "ControllerPublishVolume": "volume_id node_id volume_capability",
    "ControllerUnpublishVolume": "volume_id",
    "ValidateVolumeCapabilities": "volume_id volume_capabilities",
    "ControllerGetVolumeHealth": "volume_id",
    "ControllerGetVolume": "volume_id",
    "ControllerModifyVolume": "volume_id",
    "ControllerGetNodeInfo": "node_id",
    "ControllerExpandVolume": "volume_id capacity_range",
    "CreateSnapshot": "source_volume_id name",
    "DeleteSnapshot": "snapshot_id",
    "GetSnapshot": "snapshot_id",
    "NodeStageVolume": "volume_id staging_target_path volume_capability",
    "NodeUnstageVolume": "volume_id staging_target_path",
    "NodePublishVolume": "volume_id target_path volume_capability",
    "NodeUnpublishVolume": "volume_id target_path",
    "NodeGetVolumeStats": "volume_id volume_path",
    "NodeGetVolumeHealth": "volume_id",
    "NodeExpandVolume": "volume_id volume_path",
    "CreateVolumeGroupSnapshot": "name source_volume_ids",
    "DeleteVolumeGroupSnapshot": "group_snapshot_id",
    "GetVolumeGroupSnapshot": "group_snapshot_id",
    "GetMetadataAllocated": "snapshot_id",
    "GetMetadataDelta": "base_snapshot_id target_snapshot_id",
}
"""The fields that CSI 1.14.0 marks as REQUIRED, with three kinds of exception.

`readonly` and `starting_offset` have valid zero values. csi-sanity omits `mutable_parameters`. The
`snapshot_ids` of a group are compared with its members instead.
"""


@pytest.mark.parametrize("rpc", RPCS, ids=lambda rpc: rpc.name)
def test_exactly_the_required_fields_are_reported_as_missing(rpc: Rpc) -> None:
    assert validation_error(complete_request(rpc.name), *rpc.required) is None
    errors = {}
    for field in request_class(rpc.name).DESCRIPTOR.fields_by_name:
        request = complete_request(rpc.name)
        request.ClearField(field)
        if error := validation_error(request, *rpc.required):
            errors[field] = error
    assert set(errors) == set(REQUIRED.get(rpc.name, "").split())
    assert all(error.startswith(f"{field}: is required") for field, error in errors.items())


def test_empty_capacity_range_is_rejected() -> None:
    request = csi_pb2.CreateVolumeRequest(capacity_range=csi_pb2.CapacityRange())
    assert validation_error(request) == ("capacity_range: must set required_bytes or limit_bytes")
    request.capacity_range.limit_bytes = 1
    assert validation_error(request) is None


WITH_SECRETS = [
    rpc.name for rpc in RPCS if "secrets" in request_class(rpc.name).DESCRIPTOR.fields_by_name
]


@pytest.mark.parametrize("key", ["bad key!", "", "a/b", "schlüssel", "a\n"])
@pytest.mark.parametrize("rpc", WITH_SECRETS)
def test_secret_key_with_invalid_characters_is_rejected(rpc: str, key: str) -> None:
    request: Any = request_class(rpc)()
    request.secrets["user.name-1_A"] = "hunter1"
    assert validation_error(request) is None
    request.secrets[key] = "hunter2"
    assert validation_error(request) == (
        f"secrets: the key {key!r} may contain only letters, digits, '-', '_' and '.'"
    )


# ---------------------------------------------------------------------------- VolumeCapability


def test_capability_requires_an_access_type() -> None:
    request = csi_pb2.CreateVolumeRequest(volume_capabilities=[capability(), capability()])
    request.volume_capabilities[1].ClearField("mount")
    assert validation_error(request) == (
        "volume_capabilities[1].access_type: is required; set either mount or block"
    )


@pytest.mark.parametrize("access_mode", [None, Mode(), Mode(mode=Mode.UNKNOWN)])
def test_capability_requires_an_access_mode(access_mode: Any) -> None:
    request = csi_pb2.ControllerPublishVolumeRequest(
        volume_capability=csi_pb2.VolumeCapability(
            block=csi_pb2.VolumeCapability.BlockVolume(), access_mode=access_mode
        )
    )
    assert validation_error(request) == "volume_capability.access_mode.mode: is required"


@pytest.mark.parametrize("mode", [-1, 8, 99, 2**31 - 1])
def test_undefined_access_mode_is_rejected(mode: int) -> None:
    request = csi_pb2.ControllerPublishVolumeRequest(
        volume_capability=capability(Mode.Mode.ValueType(mode))
    )
    assert validation_error(request) == (
        f"volume_capability.access_mode.mode: is {mode}, which CSI does not define"
    )
