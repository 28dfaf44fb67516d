"""What the driver itself refuses, as typed errors; the cloud has its own."""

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


class NotImplementedRpc(DriverError):
    """The driver has no such RPC, or the capability that it needs is off."""


class OperationPending(DriverError):
    """Another call on the same object is in flight."""


class PathInTheWay(DriverError):
    """What is at a path, or is not there, stands in the way of the call.

    `missing` says that a folder on the way is not there, so that nothing can be at its end.
    """

    def __init__(self, field: str, problem: str, *, missing: bool = False) -> None:
        self.missing = missing
        super().__init__(f"{field}: {problem}")


class NotUsable(DriverError):
    """The node cannot use the volume: not yet, not so, or not while it is used otherwise."""


class OutOfSpace(DriverError):
    """The file system that stores volume data is full."""


class NodeUnavailable(DriverError):
    """The node's agent cannot handle the call now."""


class NotAtPath(DriverError):
    """The volume is not at the path that was named."""


class InvalidToken(DriverError):
    """A page token that no earlier page has given."""


class IncompatibleRepeat(DriverError):
    """The object exists already, but is not what this call asks for."""


class CapacityOutOfRange(DriverError):
    """No disk size of the cloud lies in the capacity range."""


class OffsetOutOfRange(DriverError):
    """An offset that the snapshot does not have."""


class NoAccessibleZone(DriverError):
    """No zone satisfies the accessibility requirements."""


class TooManyWaiting(DriverError):
    """So many calls wait that one more could keep others from being answered."""


class NodeStopped(DriverError):
    """The node's instance is stopped, so its plugin cannot respond."""


class PatienceExhausted(DriverError):
    """The cloud throttled a call longer than the driver's client waits."""


class AttachmentChanged(DriverError):
    """Somebody else detached a disk, or put it back, while this call waited for the opposite."""


class DriverStopped(CallerGone):
    """The driver stopped, to be started again or set back, before the call could be answered.

    It is a CallerGone to whatever waits: nobody is left to go on for.
    """

    def __init__(self) -> None:
        super().__init__("the driver stopped before this call ended; try again")
