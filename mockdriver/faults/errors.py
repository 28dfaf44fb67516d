"""Errors from managing faults, and the errors that faults inject into calls."""

from __future__ import annotations

from collections.abc import Iterable

from mockdriver.message_text import plural, single_quoted

_SHOWN_NAMES = 20

ERROR_DETAILS_KEY = "grpc-status-details-bin"
"""The key of the gRPC trailer that carries an error's details as a google.rpc.Status."""


class FaultsError(Exception):
    """The base class of errors from managing faults."""


class FaultExists(FaultsError):
    def __init__(self, name: str) -> None:
        super().__init__(f"fault {single_quoted(name)} already exists; delete or update it")


class FaultNotFound(FaultsError):
    kind = "fault"

    def __init__(self, name: str, known: Iterable[str]) -> None:
        names = [single_quoted(item) for item in known]
        listing = ", ".join(names[:_SHOWN_NAMES]) or "none"
        more = len(names) - _SHOWN_NAMES
        listing += f" and {more} more" if more > 0 else ""
        super().__init__(f"{self.kind} {single_quoted(name)} not found; existing: {listing}")


class BarrierNotFound(FaultNotFound):
    kind = "barrier"


class TooManyFaults(FaultsError):
    def __init__(self, limit: int) -> None:
        super().__init__(f"the limit of {limit} faults has been reached")


class NotHeldInTime(FaultsError):
    def __init__(self, barrier: str, expected: int, held: int, timeout_seconds: float) -> None:
        super().__init__(
            f"{held} of {plural(expected, 'call')} held at barrier {single_quoted(barrier)} after "
            f"{timeout_seconds:g} s"
        )


class InjectedFailure(Exception):
    """An error that a fault injects into a call. `code` is the name of a gRPC status code.

    `details` is a serialized google.rpc.Status, or empty if there are no details.
    """

    def __init__(self, code: str, message: str, details: bytes = b"") -> None:
        self.code, self.message, self.details = code, message, details
        super().__init__(message)


class StateReplaced(InjectedFailure):
    """The state was reset while the call was blocked, so the call must not continue."""

    def __init__(self, fault: str) -> None:
        text = f"the faults were reset while fault {single_quoted(fault)} was blocking this call"
        super().__init__("UNAVAILABLE", text)


class ProcessEnds(InjectedFailure):
    """A fault terminates the process. UNAVAILABLE is the code that the client then sees."""

    def __init__(self, fault: str, exit_code: int) -> None:
        self.fault, self.exit_code = fault, exit_code
        text = f"fault {fault} ends the process with exit code {exit_code}"
        super().__init__("UNAVAILABLE", text)
