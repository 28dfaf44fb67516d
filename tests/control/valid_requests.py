"""A valid request for every unary RPC of the control API."""

from __future__ import annotations

from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message import Message

from mockdriver.control.services import DESCRIPTORS

_F = FieldDescriptor

STREAMING = {"Journal.WatchCalls"}
"""Streaming RPCs, which never end on their own and are therefore tested separately."""

UNARY = [
    (service, method.name)
    for service, descriptor in DESCRIPTORS.items()
    for method in descriptor.methods
    if f"{service}.{method.name}" not in STREAMING
]

SCENARIO = """\
scenario: hostile
cloud:
  instance_types: {small: {slots: 3}}
  instances: [{id: i-1, type: small, attached: [vol]}]
"""
VALID_VALUES = {
    "instance": "i-1",
    "id": "i-1",
    "disk": "vol",
    "node_id": "i-1",
    "api": "attach",
    "name": "small",
    "timeout": "1ms",
    "barrier": "b",
    "by": "1ms",
}
"""Valid values by field name.

They fill the fields that are not under test, so that validation reaches the one that is.
"""


def valid_request(request_type: type[Message]) -> Message:
    """Return a request that refers to existing resources."""
    request = request_type()
    for field in request_type.DESCRIPTOR.fields:
        if field.type == _F.TYPE_STRING and not field.is_repeated and field.name in VALID_VALUES:
            setattr(request, field.name, VALID_VALUES[field.name])
    return request
