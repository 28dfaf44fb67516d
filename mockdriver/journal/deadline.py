"""Detects that a client has timed out.

gRPC does not tell a server why a call ended. A client whose deadline passes cancels the call, so a
timeout is a cancellation near the deadline.
"""

from __future__ import annotations

from typing import Any

# The server's copy of a deadline is later than the client's: the request takes time to arrive, and
# gRPC rounds the timeout up by a few percent.
_TRANSIT_SECONDS = 0.25
_ROUNDING = 0.05

NO_DEADLINE_SECONDS = 10 * 365 * 86_400
"""gRPC reports a missing deadline as one that is much further away than this."""


class Deadline:
    """The deadline of one call, in real time. `context` is its grpc.ServicerContext."""

    __slots__ = ("_context", "timeout_seconds")

    def __init__(self, context: Any) -> None:
        self._context = context
        self.timeout_seconds: float | None = context.time_remaining()
        """The time that was left when the call started."""

    def is_abandoned(self) -> bool:
        """Return whether the client has canceled the call, or has timed out."""
        return not self._context.is_active()

    def has_passed(self) -> bool:
        if self.timeout_seconds is None:
            return False
        remaining_seconds: float = self._context.time_remaining()
        if remaining_seconds > _TRANSIT_SECONDS + _ROUNDING * self.timeout_seconds:
            return False
        return remaining_seconds == 0 or not self._context.is_active()
