"""gRPC server reflection."""

from __future__ import annotations

from collections.abc import Iterator

import grpc
import pytest
from google.protobuf.descriptor import Descriptor
from google.protobuf.descriptor_pb2 import DescriptorProto, FileDescriptorProto
from grpc_reflection.v1alpha import reflection_pb2

from csi_spec import csi_pb2
from mockdriver.control.v1 import cloud_pb2
from mockdriver.endpoint import grpc_target
from mockdriver.server.reflection import with_json_names


def json_names(message: DescriptorProto, descriptor: Descriptor) -> Iterator[tuple[str, str]]:
    """Yield each field's JSON name, as reflected and as protobuf computes it."""
    for field in message.field:
        yield field.json_name, descriptor.fields_by_name[field.name].json_name
    for nested in message.nested_type:
        yield from json_names(nested, descriptor.nested_types_by_name[nested.name])


def test_reflected_json_names_match_protobuf() -> None:
    for file in (csi_pb2.DESCRIPTOR, cloud_pb2.DESCRIPTOR):
        reflected = FileDescriptorProto.FromString(with_json_names(file.serialized_pb))
        for message in reflected.message_type:
            for name, expected in json_names(message, file.message_types_by_name[message.name]):
                assert name == expected != ""


@pytest.mark.parametrize("version", ["v1", "v1alpha"])
def test_each_reflection_version_describes_its_own_service(serve, version):
    service = f"grpc.reflection.{version}.ServerReflection"
    request = reflection_pb2.ServerReflectionRequest(file_containing_symbol=service)
    with grpc.insecure_channel(grpc_target(serve().path)) as channel:
        call = channel.stream_stream(f"/{service}/ServerReflectionInfo")
        (body,) = call(iter([request.SerializeToString()]))
    response = reflection_pb2.ServerReflectionResponse.FromString(body)
    (file,) = response.file_descriptor_response.file_descriptor_proto
    assert FileDescriptorProto.FromString(file).package == f"grpc.reflection.{version}"
