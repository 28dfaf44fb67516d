"""Error details, as the `google.rpc.Status` in the `grpc-status-details-bin` trailer."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from google.protobuf.message import Message
from google.protobuf.message_factory import GetMessageClass
from google.rpc import error_details_pb2, status_pb2

from mockdriver.validation.errors import InvalidInput, unknown_name_error
from mockdriver.validation.proto_json import fill

_TYPES = {
    item.full_name: item for item in error_details_pb2.DESCRIPTOR.message_types_by_name.values()
}


def detail_types() -> tuple[str, ...]:
    """Return the message types that a detail can have."""
    return tuple(_TYPES)


def status_bytes(code: int, message: str, details: Sequence[Mapping[str, Any]]) -> bytes:
    """Serialize a google.rpc.Status. Raises InvalidInput for an invalid detail."""
    status = status_pb2.Status(code=code, message=message)
    for detail in details:
        status.details.add().Pack(_message(detail), deterministic=True)
    return bytes(status.SerializeToString())


def detail_problem(detail: Any) -> str | None:
    """Return why a detail is invalid, or None if it is valid."""
    try:
        _message(detail)
    except InvalidInput as invalid:
        return str(invalid)
    return None


def _message(detail: Any) -> Message:
    fields = dict(detail) if isinstance(detail, Mapping) else {}
    url = fields.pop("@type", None)
    if not isinstance(url, str):
        raise InvalidInput((), f'"@type" is required; expected one of: {", ".join(_TYPES)}')
    name = url.rpartition("/")[2]
    if name not in _TYPES:
        raise InvalidInput((), unknown_name_error("detail type", name, _TYPES))
    message = GetMessageClass(_TYPES[name])()
    fill(message, fields)
    return message
