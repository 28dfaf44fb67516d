"""gRPC server reflection, v1 and v1alpha, so that clients need no proto files."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from functools import cache
from typing import Any

import grpc
from google.protobuf import text_format
from google.protobuf.descriptor import FileDescriptor
from google.protobuf.descriptor_pb2 import DescriptorProto, FileDescriptorProto
from google.protobuf.descriptor_pool import Default

# Importing these modules lets reflection describe the messages in gRPC error details.
from google.rpc import error_details_pb2 as _details  # noqa: F401
from google.rpc import status_pb2 as _status  # noqa: F401
from grpc_reflection.v1alpha import reflection, reflection_pb2

SERVICES = ("grpc.reflection.v1.ServerReflection", reflection.SERVICE_NAME)


def methods(services: Sequence[str]) -> dict[str, grpc.RpcMethodHandler[Any, Any]]:
    """Return the reflection handlers. They serve v1 and v1alpha, which share a wire format."""
    _register_v1()

    def reflect(requests: Iterator[Any], context: grpc.ServicerContext) -> Iterator[Any]:
        servicer = _Reflection(services, pool=_PoolWithMethods())
        return servicer.ServerReflectionInfo(requests, context)

    return {
        "ServerReflectionInfo": grpc.stream_stream_rpc_method_handler(
            reflect,
            reflection_pb2.ServerReflectionRequest.FromString,
            reflection_pb2.ServerReflectionResponse.SerializeToString,
        )
    }


def _register_v1() -> None:
    """Derive the v1 descriptor from v1alpha, the only one that grpcio-reflection ships."""
    try:
        Default().FindServiceByName(SERVICES[0])
    except KeyError:
        v1alpha = FileDescriptorProto.FromString(reflection_pb2.DESCRIPTOR.serialized_pb)
        v1alpha.ClearField("options")  # They mark the file as deprecated.
        text = text_format.MessageToString(v1alpha).replace("v1alpha", "v1")
        v1 = text_format.Parse(text, FileDescriptorProto())
        Default().AddSerializedFile(v1.SerializeToString())


class _Reflection(reflection.ReflectionServicer):  # type: ignore[misc] # has no types
    """Extends the library's servicer to include each field's JSON name.

    protoc omits JSON names from the descriptors that it generates for Python. Without them, grpcurl
    prints `node_id` instead of the `nodeId` that it prints for a Go driver.
    """

    def ServerReflectionInfo(self, requests: Any, context: Any) -> Iterator[Any]:  # noqa: N802
        for response in super().ServerReflectionInfo(requests, context):
            if response.HasField("file_descriptor_response"):
                files = response.file_descriptor_response.file_descriptor_proto
                files[:] = map(with_json_names, files)
            yield response


@cache
def with_json_names(file: bytes) -> bytes:
    """Return a serialized FileDescriptorProto in which each field has its JSON name."""
    proto = FileDescriptorProto.FromString(file)
    _set_json_names(proto.message_type)
    return proto.SerializeToString()


def _set_json_names(messages: Iterable[DescriptorProto]) -> None:
    for message in messages:
        for field in message.field:
            field.json_name = re.sub("_(.?)", lambda match: match[1].upper(), field.name)
        _set_json_names(message.nested_type)


class _PoolWithMethods:
    """Wraps the default descriptor pool so that symbol lookups also find methods.

    Protobuf's pool finds fields and enum values by full name, but not methods, which `grpcurl
    describe csi.v1.Controller.ControllerGetNodeInfo` needs.
    """

    def __getattr__(self, name: str) -> Any:
        return getattr(Default(), name)

    def FindFileContainingSymbol(self, symbol: str) -> FileDescriptor:  # noqa: N802 - protobuf API
        """Return the file that defines `symbol`. Raises KeyError."""
        try:
            return Default().FindFileContainingSymbol(symbol)
        except KeyError:
            service_name, _, method = symbol.rpartition(".")
            service = Default().FindServiceByName(service_name)
            if method not in service.methods_by_name:
                raise
            return service.file
