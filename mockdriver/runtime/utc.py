"""Formats UTC timestamps."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

_EPOCH = datetime.fromtimestamp(0, UTC).replace(tzinfo=None)

LAST_SECOND = 253_402_300_799
"""The end of the year 9999, the latest valid timestamp. The server's clock can be moved past it."""


def timestamp(utc_seconds: float, timespec: str = "milliseconds") -> str:
    """Format a Unix time as RFC 3339, clamped to LAST_SECOND."""
    moment = _EPOCH + timedelta(0, min(utc_seconds, LAST_SECOND))
    return f"{moment.isoformat('T', timespec)}Z"
