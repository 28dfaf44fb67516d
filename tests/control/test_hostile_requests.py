"""Invalid control API requests get a clear error and do not crash the server.

Every field of every RPC is tested with huge strings, control characters, unknown IDs, and negative
or extreme numbers.
"""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import grpc
import pytest
from google.protobuf import message_factory
from google.protobuf.descriptor import FieldDescriptor
from google.protobuf.message import Message

from mockdriver.control.services import DESCRIPTORS
from mockdriver.driver.status import MAX_MESSAGE_CHARACTERS
from tests.control.live_server import LiveServer, run_live_server
from tests.control.valid_requests import _F, SCENARIO, UNARY, valid_request

STRINGS = ("x" * 100_000, "\x00", "a\nb", "\u2028", "none", "*" * 5_000 + "?", "-", "😀" * 70)
NUMBERS = (-1, -(2**31), 2**31 - 1)
LARGE = (-(2**63), 2**63 - 1)
FRACTIONS = (-1.0, float("nan"), float("inf"), 1e308)

BY_TYPE: dict[int, tuple[Any, ...]] = {
    _F.TYPE_STRING: STRINGS,
    _F.TYPE_INT32: NUMBERS,
    _F.TYPE_INT64: (*NUMBERS, *LARGE),
    _F.TYPE_DOUBLE: FRACTIONS,
}


ALLOWED_CODES = {
    "OK",
    "INVALID_ARGUMENT",
    "NOT_FOUND",
    "ALREADY_EXISTS",
    "FAILED_PRECONDITION",
    "RESOURCE_EXHAUSTED",
    "OUT_OF_RANGE",
    "ABORTED",
    "DEADLINE_EXCEEDED",
}
"""The acceptable status codes. INTERNAL, UNKNOWN or UNAVAILABLE would indicate a server bug."""


@pytest.fixture(scope="module")
def live(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LiveServer]:
    directory: Path = tmp_path_factory.mktemp("hostile")
    with run_live_server(directory, SCENARIO) as live:
        yield live


def hostile_variants(request: Message) -> Iterator[tuple[str, Message]]:
    """Yield (field name, request) pairs, each with a hostile value in that one field."""
    descriptor: Any = request.DESCRIPTOR
    for field in descriptor.fields:
        for value in _values(field):
            variant = type(request)()
            variant.CopyFrom(request)
            _set(variant, field, value)
            yield field.name, variant
        if field.message_type is not None and not field.message_type.GetOptions().map_entry:
            inner = message_factory.GetMessageClass(field.message_type)()
            for name, nested_variant in hostile_variants(inner):
                variant = type(request)()
                variant.CopyFrom(request)
                _set(variant, field, nested_variant)
                yield f"{field.name}.{name}", variant


def _values(field: FieldDescriptor) -> tuple[Any, ...]:
    if field.message_type is not None:
        if field.message_type.GetOptions().map_entry:
            values = _values(field.message_type.fields_by_name["value"])
            return (*({text: values[0]} for text in STRINGS), *({"key": value} for value in values))
        return ()
    return BY_TYPE.get(field.type, ())


def _set(message: Message, field: FieldDescriptor, value: Any) -> None:
    if field.message_type is not None and field.message_type.GetOptions().map_entry:
        getattr(message, field.name).clear()
        getattr(message, field.name).update(value)
    elif field.is_repeated:
        getattr(message, field.name).append(value)
    elif isinstance(value, Message):
        getattr(message, field.name).CopyFrom(value)
    else:
        setattr(message, field.name, value)


@pytest.mark.extended_except(every=4)
@pytest.mark.parametrize(("service", "rpc"), UNARY)
def test_hostile_field_values_get_a_clear_response(
    live: LiveServer, service: str, rpc: str
) -> None:
    method = DESCRIPTORS[service].methods_by_name[rpc]
    request_type = message_factory.GetMessageClass(method.input_type)
    stub: Any = live.channel.unary_unary(f"/{DESCRIPTORS[service].full_name}/{rpc}")
    for field, request in [
        ("", valid_request(request_type)),
        *hostile_variants(valid_request(request_type)),
    ]:
        code, message, name = "OK", "", ""
        try:
            stub(request.SerializeToString(), timeout=60)
        except grpc.RpcError as error:
            code, message = error.code().name, error.details() or ""
            trailing: Any = error.trailing_metadata()
            name = dict(trailing).get("mockdriver-error", "")
        assert code in ALLOWED_CODES, f"{field}: {code}: {message}"
        if code == "OK":
            continue
        assert message.startswith(f"{name}: "), field
        assert name not in ("", "InternalError"), field
        assert len(message) < MAX_MESSAGE_CHARACTERS + 50
        assert message.replace("\n", "").isprintable(), field
        if code == "INVALID_ARGUMENT" and name == "InvalidInput":
            detail = message.partition(": ")[2]
            assert (
                detail.startswith(field.split(".", maxsplit=1)[0])
                or "is required" in detail
                or ("exactly one of" in detail)
            ), f"{field}: {message}"
    assert live.call("Clock.GetClock").seconds > 0


@pytest.mark.parametrize(("service", "rpc"), UNARY)
def test_malformed_request_bytes_are_invalid_argument(
    live: LiveServer, service: str, rpc: str
) -> None:
    stub: Any = live.channel.unary_unary(f"/{DESCRIPTORS[service].full_name}/{rpc}")
    with pytest.raises(grpc.RpcError) as error:
        stub(b"\xff\xff\xff", timeout=60)
    assert error.value.code() is grpc.StatusCode.INVALID_ARGUMENT
    assert "is not a valid mockdriver.control.v1." in (error.value.details() or "")


def test_unknown_rpc_is_unimplemented(live: LiveServer) -> None:
    stub: Any = live.channel.unary_unary("/mockdriver.control.v1.Cloud/None")
    with pytest.raises(grpc.RpcError) as error:
        stub(b"", timeout=60)
    assert error.value.code() is grpc.StatusCode.UNIMPLEMENTED
