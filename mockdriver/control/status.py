"""Maps exceptions to the control API's gRPC status codes and messages.

Cloud errors reuse the driver's table, so both APIs return the same code for them.
"""

from __future__ import annotations

import logging

import grpc

from mockdriver.control import errors
from mockdriver.driver import status
from mockdriver.faults import errors as faults
from mockdriver.journal import waiting as journal
from mockdriver.state.server_state import (
    SnapshotNotFound,
    StillInUse,
    TooManySnapshots,
    VolumesMounted,
)
from mockdriver.validation.errors import InvalidInput

Code = grpc.StatusCode

CODES: dict[type[Exception], grpc.StatusCode] = {
    **status.CODES,
    faults.FaultExists: Code.ALREADY_EXISTS,
    faults.FaultNotFound: Code.NOT_FOUND,
    faults.BarrierNotFound: Code.NOT_FOUND,
    faults.TooManyFaults: Code.RESOURCE_EXHAUSTED,
    faults.NotHeldInTime: Code.DEADLINE_EXCEEDED,
    journal.CallsNotSeen: Code.DEADLINE_EXCEEDED,
    journal.TooFarBehind: Code.RESOURCE_EXHAUSTED,
    InvalidInput: Code.INVALID_ARGUMENT,
    errors.NoSuchRpc: Code.UNIMPLEMENTED,
    errors.TooManyWaiting: Code.RESOURCE_EXHAUSTED,
    errors.AttachmentGone: Code.ABORTED,
    errors.CallNotFound: Code.NOT_FOUND,
    errors.ScenarioRefused: Code.INVALID_ARGUMENT,
    errors.SharedState: Code.FAILED_PRECONDITION,
    errors.StateNotSayable: Code.FAILED_PRECONDITION,
    SnapshotNotFound: Code.NOT_FOUND,
    StillInUse: Code.FAILED_PRECONDITION,
    VolumesMounted: Code.FAILED_PRECONDITION,
    TooManySnapshots: Code.RESOURCE_EXHAUSTED,
}

ERROR_KEY = "mockdriver-error"
"""The trailing metadata key that holds the error's class name."""

_log = logging.getLogger("mockdriver.control")


def status_of(error: Exception, rpc: str) -> tuple[grpc.StatusCode, str, str]:
    """Return the status code, error name and message for an exception.

    The message starts with the error name. An exception that is not in CODES is a server bug, so
    its details are logged and not sent to the client.
    """
    code = CODES.get(type(error))
    name = type(error).__name__
    if code is not None:
        return code, name, status.truncate(f"{name}: {error}")
    _log.error("%s failed with an unexpected error", rpc, exc_info=error)
    message = f"InternalError: {rpc} failed unexpectedly; see the server log"
    return Code.INTERNAL, "InternalError", message
