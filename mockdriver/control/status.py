"""How the control API answers typed errors: which code, and with what words.

What the cloud refuses has the code that the driver answers it with, so there is one table of these.
"""

from __future__ import annotations

import logging

import grpc

from mockdriver.control import errors
from mockdriver.driver import status
from mockdriver.faults import errors as faults
from mockdriver.journal import waiting as journal
from mockdriver.state.server_state import SnapshotNotFound, TooManySnapshots, VolumesMounted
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
    errors.StateNotSayable: Code.FAILED_PRECONDITION,
    SnapshotNotFound: Code.NOT_FOUND,
    VolumesMounted: Code.FAILED_PRECONDITION,
    TooManySnapshots: Code.RESOURCE_EXHAUSTED,
}

ERROR_KEY = "mockdriver-error"
"""The trailing metadata that holds the name of the error."""

_log = logging.getLogger("mockdriver.control")


def status_of(error: Exception, rpc: str) -> tuple[grpc.StatusCode, str, str]:
    """Return the code, the name and the message that answer `error`.

    The message begins with the name. An error outside the table is a bug of ours: its text goes to
    the log, not to the peer.
    """
    code = CODES.get(type(error))
    name = type(error).__name__
    if code is not None:
        return code, name, status.truncate(f"{name}: {error}")
    _log.error("%s failed with an unexpected error", rpc, exc_info=error)
    message = f"InternalError: {rpc} failed unexpectedly; see the server log"
    return Code.INTERNAL, "InternalError", message
