"""Strict decoding of control API requests.

CSI ignores unknown fields, as protobuf intends. The control API rejects them, because a test that
loses part of its setup would then pass or fail for the wrong reason.
"""

from __future__ import annotations

from typing import Any

from google.protobuf.descriptor import MethodDescriptor
from google.protobuf.empty_pb2 import Empty
from google.protobuf.message import DecodeError, Message
from google.protobuf.message_factory import GetMessageClass
from google.protobuf.unknown_fields import UnknownFieldSet

from mockdriver.control.v1 import cloud_pb2
from mockdriver.validation.errors import InvalidInput

_RETYPED = {"AddDisk", "AddInstance", "ChangeDisk", "ChangeInstance", "ChangeInstanceType"}
"""The RPCs whose request type has changed, for a hint in the error message.

In the release at commit ae3c9b1, each had its own message, such as AddDiskRequest, with different
field numbers.
"""


def decode(method: MethodDescriptor, body: bytes) -> Message:
    """Return the request in `body`. Raises InvalidInput unless every field is understood."""
    try:
        request = GetMessageClass(method.input_type).FromString(body)
    except (DecodeError, UnicodeDecodeError):
        raise _mismatch(method, "it cannot be parsed") from None
    size = request.ByteSize()
    request.DiscardUnknownFields()
    if request.ByteSize() != size:
        raise _mismatch(method, "it contains unknown fields")
    # The former AddInstanceRequest used boot_disk's field number for the repeated field
    # network_interfaces. Protobuf would silently keep the last value, so detect such a client by
    # counting how often the field occurs.
    if method.name == "AddInstance" and _count(body, cloud_pb2.Instance.BOOT_DISK_FIELD_NUMBER) > 1:
        raise _mismatch(method, "it sets boot_disk more than once")
    return request


def _count(body: bytes, number: int) -> int:
    fields: Any = UnknownFieldSet(Empty.FromString(body))
    return sum(field.field_number == number for field in fields)


def _mismatch(method: MethodDescriptor, reason: str) -> InvalidInput:
    problem = f"is not a valid {method.input_type.full_name}: {reason}. "
    if method.name in _RETYPED:
        problem += f"{method.input_type.name} has replaced {method.name}Request. "
    problem += "Regenerate the client from this server's proto files"
    return InvalidInput(("request",), problem)
