"""Request validation that depends only on the message itself."""

from __future__ import annotations

from typing import Any

import pytest
from google.protobuf.message import Message

from csi_spec import csi_pb2
from mockdriver.driver.field_checks import RequestParser
from mockdriver.driver.rpcs import RPCS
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


def required_fields() -> list[tuple[str, str]]:
    """Return an (RPC, field) pair for each required field in the RPC table."""
    return [(rpc.name, field) for rpc in RPCS for field in rpc.required]


@pytest.mark.parametrize(("rpc", "field"), required_fields())
def test_missing_required_field_is_named_in_the_error(rpc: str, field: str) -> None:
    row = next(row for row in RPCS if row.name == rpc)
    request = complete_request(rpc)
    assert validation_error(request, *row.required) is None
    request.ClearField(field)
    error = validation_error(request, *row.required)
    assert error is not None
    assert error.startswith(f"{field}: is required")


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
