"""The table that maps typed errors to gRPC status codes."""

from __future__ import annotations

from collections.abc import Iterator

import grpc

from mockdriver import request_errors as driver_errors
from mockdriver.cloud import errors as cloud_errors
from mockdriver.cloud.errors import CloudError
from mockdriver.driver.status import CODES, MAX_MESSAGE_CHARACTERS, status_of
from mockdriver.faults.errors import InjectedFailure
from mockdriver.request_errors import DriverError


def subclasses(base: type[Exception]) -> Iterator[type[Exception]]:
    """Yield the subclasses of `base` that the cloud and driver error modules define."""
    for found in base.__subclasses__():
        if found.__module__ in (cloud_errors.__name__, driver_errors.__name__):
            yield found
            yield from subclasses(found)


ALL_ERRORS = [*subclasses(CloudError), *subclasses(DriverError)]


def test_status_code_table_covers_exactly_the_cloud_and_driver_errors() -> None:
    assert set(CODES) == set(ALL_ERRORS)


def test_long_error_message_is_truncated() -> None:
    _, message = status_of(driver_errors.NoAccessibleZone("zone, " * 10_000), "CreateVolume")
    assert len(message) < MAX_MESSAGE_CHARACTERS + 40
    assert message.endswith("… (60000 characters)")


def test_injected_failure_keeps_its_code_and_full_message() -> None:
    failure = InjectedFailure("DATA_LOSS", "m" * 2_000)
    assert status_of(failure, "Probe") == (grpc.StatusCode.DATA_LOSS, "m" * 2_000)
