"""What the list of faults refuses, and what a call ends with because of a fault."""

from __future__ import annotations

from collections.abc import Iterable

from mockdriver.cloud.errors import quoted
from mockdriver.validation.errors import plural

_SHOWN_NAMES = 20

ERROR_DETAILS_KEY = "grpc-status-details-bin"
"""The metadata that carries a google.rpc.Status beside an error's code and message."""


class FaultsError(Exception):
    """Base of what the list of faults refuses."""


class FaultExists(FaultsError):
    def __init__(self, name: str) -> None:
        super().__init__(f"fault {quoted(name)} already exists; delete or update it")


class FaultNotFound(FaultsError):
    kind = "fault"

    def __init__(self, name: str, known: Iterable[str]) -> None:
        names = [quoted(item) for item in known]
        shown = ", ".join(names[:_SHOWN_NAMES]) or "none"
        more = len(names) - _SHOWN_NAMES
        shown += f" and {more} more" if more > 0 else ""
        super().__init__(f"{self.kind} {quoted(name)} not found; existing: {shown}")


class BarrierNotFound(FaultNotFound):
    kind = "barrier"


class TooManyFaults(FaultsError):
    def __init__(self, most: int) -> None:
        super().__init__(f"the limit of {most} faults has been reached")


class NotHeldInTime(FaultsError):
    def __init__(self, barrier: str, wanted: int, held: int, timeout_seconds: float) -> None:
        super().__init__(
            f"{held} of {plural(wanted, 'call')} held at barrier {quoted(barrier)} after "
            f"{timeout_seconds:g} s"
        )


class InjectedFailure(Exception):
    """What a call ends with because of a fault: the name of a status code, and a message.

    `details` are the bytes of a google.rpc.Status, empty if there are none.
    """

    def __init__(self, code: str, message: str, details: bytes = b"") -> None:
        self.code, self.message, self.details = code, message, details
        super().__init__(message)


class StateReplaced(InjectedFailure):
    """The state was set back while the call waited: it must not act on the new one."""

    def __init__(self, fault: str) -> None:
        text = f"the faults were reset while fault {quoted(fault)} was blocking this call"
        super().__init__("UNAVAILABLE", text)


class ProcessEnds(InjectedFailure):
    """The process ends, so nobody gets an answer; the code is what the peer makes of that."""

    def __init__(self, fault: str, exit_code: int) -> None:
        self.fault, self.exit_code = fault, exit_code
        text = f"fault {fault} ends the process with exit code {exit_code}"
        super().__init__("UNAVAILABLE", text)
