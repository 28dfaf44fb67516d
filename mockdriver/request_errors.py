"""Errors that the driver raises. Cloud errors are in `cloud/errors.py`.

The class names appear in the journal and in the agent protocol, so they must not change.
"""

from __future__ import annotations

from mockdriver.cloud.errors import CallerGone
from mockdriver.journal.violations import Rule


class DriverError(Exception):
    """A rejected request. `rule` is set if the CO caused it by breaking a rule of CSI."""

    def __init__(self, message: str = "", rule: Rule | None = None) -> None:
        super().__init__(message)
        self.rule = rule


class InvalidField(DriverError):
    """A field of the request breaks a rule of the CSI spec."""

    def __init__(self, field: str, problem: str, rule: Rule | None = None) -> None:
        super().__init__(f"{field}: {problem}", rule)
        self.field = field


class NotImplementedRpc(DriverError):
    """The RPC is not implemented, or the capability that it requires is off."""


class OperationPending(DriverError):
    """Another call on the same object is in flight."""


class PathInTheWay(DriverError):
    """The state of the file system at a path prevents the operation.

    `missing` is true if a directory that the CO must provide is absent or is another kind of file.
    """

    def __init__(self, field: str, problem: str, *, missing: bool = False) -> None:
        self.missing = missing
        super().__init__(f"{field}: {problem}")


class NotUsable(DriverError):
    """A precondition for using the volume is not met, or the request conflicts with another use."""


class OutOfSpace(DriverError):
    """The file system that stores volume data is full."""


class NodeUnavailable(DriverError):
    """The node's agent cannot handle the call now."""


class NotAtPath(DriverError):
    """The volume is neither staged nor published at the requested path."""


class InvalidToken(DriverError):
    """The driver did not issue this page token."""


class IncompatibleRepeat(DriverError):
    """The object already exists, and is incompatible with the request."""


class CapacityOutOfRange(DriverError):
    """No valid disk size is within the requested capacity range."""


class OffsetOutOfRange(DriverError):
    """The offset is outside the snapshot."""


class NoAccessibleZone(DriverError):
    """No zone satisfies the accessibility requirements."""


class TooManyWaiting(DriverError):
    """Too many calls are blocked. Another blocked call could exhaust the thread pool."""


class NodeStopped(DriverError):
    """The node's instance is stopped, so its plugin cannot respond."""


class PatienceExhausted(DriverError):
    """The cloud throttled a call for longer than the retry timeout."""


class AttachStuck(DriverError):
    """The cloud accepted an attach to a full instance, and never completed it."""


class AttachmentChanged(DriverError):
    """Someone reverted this call's attach or detach, or a failed stage could not detach."""


class DriverStopped(CallerGone):
    """The driver stopped for a restart or a reset before the call finished.

    It subclasses CallerGone so that waiting code handles it as a cancellation.
    """

    def __init__(self) -> None:
        super().__init__("the driver stopped before this call ended; try again")
