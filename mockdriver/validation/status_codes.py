"""The status codes of gRPC, and the ways in which people write them."""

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
"""Their names, in the order of their numbers."""

_GO_NAMES = {OK: "OK", "CANCELLED": "Canceled"}


def go_name(code: str) -> str:
    """Return a code's name as Go prints it: NotFound."""
    return _GO_NAMES.get(code) or code.title().replace("_", "")


def spellings(code: str) -> tuple[str, ...]:
    """Return what a code may be called: RESOURCE_EXHAUSTED, ResourceExhausted, … and 8."""
    return code, go_name(code), code.lower(), str(STATUS_CODES.index(code))


_NAMES = {spelling: code for code in STATUS_CODES for spelling in spellings(code)}


def code_name(given: object) -> str:
    """Return the name of the code that is meant; what means none stays as it is.

    So does a `!` in front, by which filters mean any other code.
    """
    text = str(given)
    bare = text.removeprefix("!")
    return text.removesuffix(bare) + _NAMES.get(bare, bare)
