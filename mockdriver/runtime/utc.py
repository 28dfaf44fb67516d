"""Formats UTC timestamps."""

from __future__ import annotations

from datetime import UTC, datetime

LAST_SECOND = 253_402_300_799
"""The end of the year 9999, the latest valid timestamp. The server's clock can be moved past it."""


def timestamp(utc_seconds: float, timespec: str = "milliseconds") -> str:
    """Format a Unix time as RFC 3339, clamped to LAST_SECOND."""
    seconds = datetime.fromtimestamp(min(utc_seconds, LAST_SECOND), UTC)
    return f"{seconds.replace(tzinfo=None).isoformat(timespec=timespec)}Z"
