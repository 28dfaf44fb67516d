"""gRPC status code names and their accepted spellings."""

from __future__ import annotations

OK = "OK"

STATUS_CODES = (
    OK,
    "CANCELLED",
    "UNKNOWN",
    "INVALID_ARGUMENT",
    "DEADLINE_EXCEEDED",
    "NOT_FOUND",
    "ALREADY_EXISTS",
    "PERMISSION_DENIED",
    "RESOURCE_EXHAUSTED",
    "FAILED_PRECONDITION",
    "ABORTED",
    "OUT_OF_RANGE",
    "UNIMPLEMENTED",
    "INTERNAL",
    "UNAVAILABLE",
    "DATA_LOSS",
    "UNAUTHENTICATED",
)
"""The canonical names, indexed by numeric value."""

_GO_NAMES = {OK: "OK", "CANCELLED": "Canceled"}


def go_name(code: str) -> str:
    """Return a code's name as Go prints it: NotFound."""
    return _GO_NAMES.get(code) or code.title().replace("_", "")


def spellings(code: str) -> tuple[str, ...]:
    """Return a code's accepted spellings, such as NOT_FOUND, NotFound, not_found and 5."""
    return code, go_name(code), code.lower(), str(STATUS_CODES.index(code))


_NAMES = {spelling.lower(): code for code in STATUS_CODES for spelling in spellings(code)}


def code_name(value: object) -> str:
    """Return the canonical name of a status code in any letter case, or else the input as a string.

    A leading `!`, which negates the code in a call filter, is preserved.
    """
    text = str(value)
    bare = text.removeprefix("!")
    return text.removesuffix(bare) + _NAMES.get(bare.lower(), bare)
