"""Every control API RPC has a handler, and every error has a status code."""

from __future__ import annotations

import inspect
import logging
from collections.abc import Iterator

import grpc
import pytest

from mockdriver.cloud.errors import CloudError, InstanceNotFound
from mockdriver.control.errors import ControlError, NoSuchRpc
from mockdriver.control.services import DESCRIPTORS
from mockdriver.control.status import CODES, status_of
from mockdriver.driver import status as driver_status
from mockdriver.faults.errors import FaultsError
from mockdriver.validation.errors import InvalidInput, raise_if_any
from tests.control.small_server import SmallServer, make_request

RPCS = [
    f"{service}.{method.name}"
    for service, descriptor in DESCRIPTORS.items()
    for method in descriptor.methods
]


@pytest.mark.parametrize("rpc", RPCS)
def test_every_declared_rpc_has_a_handler(rpc: str) -> None:
    service, _, name = rpc.partition(".")
    assert inspect.ismethod(SmallServer().control._methods[service, name]), rpc


def test_private_methods_and_unknown_rpcs_cannot_be_called() -> None:
    server = SmallServer()
    request = make_request("Cloud.GetCloud")
    for service, rpc in (("Cloud", "_instance"), ("None", "GetCloud"), ("Cloud", "GetClock")):
        with pytest.raises(NoSuchRpc):
            server.control.call(service, rpc, request, None)  # type: ignore[arg-type]


def all_errors(base: type[Exception]) -> Iterator[type[Exception]]:
    for kind in base.__subclasses__():
        if kind.__module__.startswith("mockdriver."):
            yield kind
            yield from all_errors(kind)


@pytest.mark.parametrize(
    "error",
    [kind for base in (ControlError, CloudError, FaultsError) for kind in all_errors(base)],
    ids=lambda kind: kind.__name__,
)
def test_every_error_has_a_status_code(error: type[Exception]) -> None:
    assert error in CODES
    assert CODES[error] not in (grpc.StatusCode.OK, grpc.StatusCode.UNKNOWN)


def test_cloud_errors_have_the_same_codes_as_in_the_driver() -> None:
    for error, code in driver_status.CODES.items():
        assert CODES[error] is code


def test_status_message_starts_with_the_error_name() -> None:
    code, name, message = status_of(InstanceNotFound(["i-9"]), "GetInstance")
    assert (code, name) == (grpc.StatusCode.NOT_FOUND, "InstanceNotFound")
    assert message == "InstanceNotFound: instance 'i-9' does not exist"


def test_unexpected_error_is_logged_but_not_sent_to_the_client(
    caplog: pytest.LogCaptureFixture,
) -> None:
    with caplog.at_level(logging.ERROR):
        code, name, message = status_of(KeyError("an internal detail"), "GetInstance")
    assert (code, name) == (grpc.StatusCode.INTERNAL, "InternalError")
    assert "an internal detail" not in message
    assert "GetInstance" in caplog.records[0].getMessage()


def test_long_list_of_validation_errors_is_abbreviated() -> None:
    with pytest.raises(InvalidInput) as caught:
        raise_if_any(((f"field_{n}",), "is required") for n in range(9))
    error = caught.value
    assert str(error).startswith("field_0: is required; field_1: is required; ")
    assert str(error).endswith("; and 4 more")
    assert len(error.problems) == 9
