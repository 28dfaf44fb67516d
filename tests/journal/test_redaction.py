"""Conversion of messages to dicts with secrets redacted."""

from __future__ import annotations

import json
from typing import Any

import pytest
from google.protobuf import descriptor_pb2, descriptor_pool, wrappers_pb2
from google.protobuf.message_factory import GetMessageClass

from csi_spec import csi_pb2
from mockdriver.faults.secret_fields import SERVICE_ACCOUNT_TOKENS
from mockdriver.journal.redaction import STRIPPED, go_json, to_redacted_dict
from tests.requests import CAPABILITY

Mode = csi_pb2.VolumeCapability.AccessMode


def test_nested_messages_lists_maps_and_enums_are_converted() -> None:
    request = csi_pb2.CreateVolumeRequest(
        name="pvc-1",
        capacity_range=csi_pb2.CapacityRange(required_bytes=1),
        parameters={"b": "2", "a": "1"},
    )
    added = request.volume_capabilities.add()
    added.mount.mount_flags.extend(["ro", "noatime"])
    added.access_mode.mode = Mode.SINGLE_NODE_WRITER
    assert to_redacted_dict(request) == {
        "name": "pvc-1",
        "capacity_range": {"required_bytes": 1},
        "volume_capabilities": [
            {
                "mount": {"mount_flags": ["ro", "noatime"]},
                "access_mode": {"mode": "SINGLE_NODE_WRITER"},
            }
        ],
        "parameters": {"a": "1", "b": "2"},
    }


def test_secret_values_are_redacted_and_keys_are_kept() -> None:
    request = csi_pb2.DeleteVolumeRequest(secrets={"password": "hunter2", "user": "root"})
    assert to_redacted_dict(request) == {"secrets": {"password": STRIPPED, "user": STRIPPED}}


def test_service_account_tokens_are_redacted_from_volume_context() -> None:
    request = csi_pb2.ControllerPublishVolumeRequest(
        volume_context={SERVICE_ACCOUNT_TOKENS: '{"": {"token": "hunter2"}}', "path": "/a"}
    )
    assert to_redacted_dict(request) == {
        "volume_context": {SERVICE_ACCOUNT_TOKENS: STRIPPED, "path": "/a"},
    }


def test_unknown_fields_are_omitted() -> None:
    unknown = b"\xfa\x3e\x07hunter2"  # field 1007, seven bytes
    request = csi_pb2.DeleteVolumeRequest.FromString(b"\x0a\x05vol-1" + unknown)
    assert to_redacted_dict(request) == {"volume_id": "vol-1"}


@pytest.mark.parametrize("name", sorted(csi_pb2.DESCRIPTOR.message_types_by_name))
def test_every_csi_message_converts_to_json_serializable_data(name: str) -> None:
    message = getattr(csi_pb2, name)()
    for field in message.DESCRIPTOR.fields:
        if field.message_type is None and not field.is_repeated:
            setattr(message, field.name, type(getattr(message, field.name))(1))
    data = to_redacted_dict(message)
    assert json.loads(json.dumps(data)) == data


# ------------------------------------------------------------------------------- Go's JSON encoding


def test_go_json_nests_a_oneof_member_under_the_oneof_name() -> None:
    assert go_json(CAPABILITY) == {"AccessType": {"Mount": {}}, "access_mode": {"mode": 1}}
    source = csi_pb2.VolumeContentSource(
        volume=csi_pb2.VolumeContentSource.VolumeSource(volume_id="v")
    )
    assert go_json(source) == {"Type": {"Volume": {"volume_id": "v"}}}
    kind = csi_pb2.PluginCapability.VolumeExpansion
    expansion = csi_pb2.PluginCapability(volume_expansion=kind(type=kind.ONLINE))
    assert go_json(expansion) == {"Type": {"VolumeExpansion": {"type": 1}}}


def test_go_json_encodes_enums_and_int64_as_numbers() -> None:
    assert go_json(Mode(mode=Mode.MULTI_NODE_MULTI_WRITER)) == {"mode": 5}
    assert go_json(Mode(mode=Mode.Mode.ValueType(99))) == {"mode": 99}
    assert go_json(csi_pb2.CapacityRange(required_bytes=2**62)) == {"required_bytes": 2**62}


def test_go_json_encodes_wrappers_and_timestamps_as_messages() -> None:
    response = csi_pb2.ProbeResponse(ready=wrappers_pb2.BoolValue(value=False))
    assert go_json(response) == {"ready": {}}
    snapshot = csi_pb2.Snapshot()
    snapshot.creation_time.FromMilliseconds(1_500)
    assert go_json(snapshot) == {"creation_time": {"seconds": 1, "nanos": 500_000_000}}


def test_go_json_supports_field_types_that_csi_does_not_use_yet() -> None:
    # Covers bytes, repeated bytes, `optional`, and a secret that is not a map.
    kinds = descriptor_pb2.FieldDescriptorProto
    file = descriptor_pb2.FileDescriptorProto(
        name="later.proto", package="later", dependency=[csi_pb2.DESCRIPTOR.name], syntax="proto3"
    )
    message = file.message_type.add(name="Request")
    for number, (name, kind, label) in enumerate(
        [
            ("data", kinds.TYPE_BYTES, kinds.LABEL_OPTIONAL),
            ("parts", kinds.TYPE_BYTES, kinds.LABEL_REPEATED),
            ("count", kinds.TYPE_INT32, kinds.LABEL_OPTIONAL),
            ("password", kinds.TYPE_STRING, kinds.LABEL_OPTIONAL),
        ],
        1,
    ):
        message.field.add(name=name, number=number, type=kind, label=label)
    message.oneof_decl.add(name="_count")
    message.field[2].proto3_optional = True
    message.field[2].oneof_index = 0
    message.field[3].options.Extensions[csi_pb2.csi_secret] = True
    pool = descriptor_pool.Default()
    pool.AddSerializedFile(file.SerializeToString())
    request_type: Any = GetMessageClass(pool.FindMessageTypeByName("later.Request"))

    request = request_type(data=b"\xff\x00", parts=[b"", b"a"], count=0, password="swordfish")

    assert go_json(request) == {
        "data": "/wA=",
        "parts": ["", "YQ=="],
        "count": 0,
        "password": STRIPPED,
    }
    assert go_json(request_type()) == {}
    assert to_redacted_dict(request)["password"] == STRIPPED
