"""Maps driver and cloud errors to gRPC status codes.

The codes come from the CSI spec: the error table of each RPC, and the section "Error Scheme".
"""

from __future__ import annotations

import logging
from collections.abc import Mapping
from typing import Any

import grpc

from mockdriver import request_errors as driver
from mockdriver.cloud import errors as cloud
from mockdriver.driver.parameters import RealDriverError
from mockdriver.faults.errors import InjectedFailure
from mockdriver.message_text import truncated
from mockdriver.scenario.provider_model import provider

Code = grpc.StatusCode

Codes = Mapping[Any, grpc.StatusCode]
"""Maps an error class to its status code. An (RPC name, error class) key takes precedence."""

CODES: dict[type[Exception], grpc.StatusCode] = {
    driver.InvalidField: Code.INVALID_ARGUMENT,
    driver.NotImplementedRpc: Code.UNIMPLEMENTED,
    driver.OperationPending: Code.ABORTED,
    driver.PathInTheWay: Code.FAILED_PRECONDITION,
    driver.NotUsable: Code.FAILED_PRECONDITION,
    driver.OutOfSpace: Code.RESOURCE_EXHAUSTED,
    driver.NotAtPath: Code.NOT_FOUND,
    driver.InvalidToken: Code.ABORTED,
    driver.IncompatibleRepeat: Code.ALREADY_EXISTS,
    driver.CapacityOutOfRange: Code.OUT_OF_RANGE,
    driver.OffsetOutOfRange: Code.OUT_OF_RANGE,
    driver.NoAccessibleZone: Code.RESOURCE_EXHAUSTED,
    driver.NodeUnavailable: Code.UNAVAILABLE,
    driver.DriverStopped: Code.UNAVAILABLE,
    driver.NodeStopped: Code.UNAVAILABLE,
    driver.PatienceExhausted: Code.UNAVAILABLE,
    driver.TooManyWaiting: Code.UNAVAILABLE,
    driver.AttachmentChanged: Code.ABORTED,
    driver.AttachStuck: Code.INTERNAL,
    cloud.InstanceNotFound: Code.NOT_FOUND,
    cloud.DiskNotFound: Code.NOT_FOUND,
    cloud.DiskSnapshotNotFound: Code.NOT_FOUND,
    cloud.InstanceTypeNotFound: Code.NOT_FOUND,
    cloud.NetworkInterfaceNotFound: Code.NOT_FOUND,
    cloud.NotAttached: Code.NOT_FOUND,
    cloud.ZoneNotFound: Code.RESOURCE_EXHAUSTED,
    cloud.AlreadyExists: Code.ALREADY_EXISTS,
    cloud.AlreadyAttached: Code.ALREADY_EXISTS,
    cloud.TransitionUnderWay: Code.ABORTED,
    cloud.InstanceBusy: Code.ABORTED,
    cloud.DiskSnapshotNotReady: Code.ABORTED,
    cloud.AttachedElsewhere: Code.FAILED_PRECONDITION,
    cloud.TooManyAttachments: Code.FAILED_PRECONDITION,
    cloud.ZoneMismatch: Code.FAILED_PRECONDITION,
    cloud.BootDiskInUse: Code.FAILED_PRECONDITION,
    cloud.DiskInUse: Code.FAILED_PRECONDITION,
    cloud.DiskSnapshotInUse: Code.FAILED_PRECONDITION,
    cloud.ZoneInUse: Code.FAILED_PRECONDITION,
    cloud.InstanceTypeInUse: Code.FAILED_PRECONDITION,
    cloud.DiskTypeInUse: Code.FAILED_PRECONDITION,
    cloud.InstanceNotRunning: Code.FAILED_PRECONDITION,
    cloud.TooManyFreeSlots: Code.FAILED_PRECONDITION,
    cloud.DiskTypeNotFound: Code.NOT_FOUND,
    cloud.DiskTypeNotSupported: Code.INVALID_ARGUMENT,
    cloud.DiskTypeLimitExceeded: Code.RESOURCE_EXHAUSTED,
    cloud.SlotsExhausted: Code.RESOURCE_EXHAUSTED,
    cloud.QuotaExceeded: Code.RESOURCE_EXHAUSTED,
    cloud.ZoneFull: Code.RESOURCE_EXHAUSTED,
    cloud.DiskSnapshotElsewhere: Code.RESOURCE_EXHAUSTED,
    cloud.CloneElsewhere: Code.RESOURCE_EXHAUSTED,
    cloud.DiskSizeNotAllowed: Code.OUT_OF_RANGE,
    # Never RESOURCE_EXHAUSTED, which a CO would interpret as a full node.
    cloud.Throttled: Code.UNAVAILABLE,
    cloud.ChangeNotKept: Code.UNAVAILABLE,
    cloud.TooManyIds: Code.INTERNAL,
    cloud.CallerGone: Code.CANCELLED,
}

NOT_FINAL = frozenset({"DEADLINE_EXCEEDED", "CANCELLED", "UNAVAILABLE", "ABORTED"})
"""The status codes that leave open whether the operation happened."""

MAX_MESSAGE_CHARACTERS = 1_000
"""Keeps a status message within gRPC's 16 KiB header limit.

Above that limit gRPC itself returns RESOURCE_EXHAUSTED, which a CO would interpret as a full node.
One character can take 12 bytes when it is percent-encoded.
"""

_log = logging.getLogger("mockdriver.driver")


def codes_of(error_mapping: str) -> Codes:
    """Return the status code table for the provider named `error_mapping`.

    It is CODES, with overrides wherever that provider's real CSI driver returns a different code.
    """
    profile = provider(error_mapping)
    codes: dict[Any, grpc.StatusCode] = {**CODES, **_by_class(profile.error_codes)}
    for rpc, deviations in profile.rpc_error_codes.items():
        codes |= {(rpc, error): code for error, code in _by_class(deviations).items()}
    return codes


def _by_class(deviations: Mapping[str, str]) -> Codes:
    codes = {getattr(cloud, name): grpc.StatusCode[code] for name, code in deviations.items()}
    if cloud.Throttled in codes:
        codes[driver.PatienceExhausted] = codes[cloud.Throttled]
    return codes


def status_of(error: Exception, rpc: str, codes: Codes = CODES) -> tuple[grpc.StatusCode, str]:
    """Return the status code and message for `error`.

    InjectedFailure and RealDriverError carry their own codes. Any other unmapped error is a bug in
    mockdriver, so its details are logged and not sent to the client.
    """
    if isinstance(error, InjectedFailure):
        return grpc.StatusCode[error.code], str(error)
    if isinstance(error, RealDriverError):
        return grpc.StatusCode[error.code], truncate(str(error))
    code = codes.get((rpc, type(error))) or codes.get(type(error))
    if code is not None:
        return code, truncate(str(error))
    _log.error("%s failed with an unexpected error", rpc, exc_info=error)
    return Code.INTERNAL, f"{rpc}: internal error; see the mockdriver log"


def truncate(text: str) -> str:
    return truncated(text, MAX_MESSAGE_CHARACTERS, "… ({} characters)")
