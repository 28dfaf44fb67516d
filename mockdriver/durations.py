"""Durations in Go's syntax: `50ms`, `1.5s`, `1m30s`, `1h`."""

from __future__ import annotations

import re

MAX_HOURS = 8760
ALLOWED = f"a duration with a unit, such as 50ms, 2s, 1m30s or 1h, up to {MAX_HOURS}h"

_SECONDS = {
    "ns": 1e-9,
    "us": 1e-6,
    "\N{MICRO SIGN}s": 1e-6,
    "\N{GREEK SMALL LETTER MU}s": 1e-6,
    "ms": 0.001,
    "s": 1.0,
    "m": 60.0,
    "h": 3600.0,
}
_PART = re.compile(rf"([0-9]{{1,19}}(?:\.[0-9]{{0,19}})?|\.[0-9]{{1,19}})({'|'.join(_SECONDS)})")
PATTERN = rf"^\+?(0|({_PART.pattern}){{1,8}})$"


def parse_duration(text: str) -> float | None:
    """Return the duration in seconds, rounded to nanoseconds, or None if it is invalid."""
    if re.fullmatch(PATTERN, text) is None:
        return None
    parts = (float(number) * _SECONDS[unit] for number, unit in _PART.findall(text))
    seconds = round(sum(parts, 0.0), 9)
    return seconds if seconds <= MAX_HOURS * _SECONDS["h"] else None


def format_duration(seconds: float) -> str:
    """Format seconds, rounded to nanoseconds, in the syntax that `parse_duration` accepts."""
    if 0 < seconds < 1:
        return f"{seconds * 1000:.6f}".rstrip("0").rstrip(".") + "ms"
    return f"{seconds:.9f}".rstrip("0").rstrip(".") + "s"
