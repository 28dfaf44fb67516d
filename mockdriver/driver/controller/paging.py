"""Pagination for the List RPCs."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar

from mockdriver.cloud import (
    Page,
)
from mockdriver.cloud.errors import (
    quoted,
)
from mockdriver.driver.errors import (
    InvalidField,
    InvalidToken,
)
from mockdriver.journal.violations import Rule

MAX_PAGE_BYTES = 3 * 1024 * 1024
"""A page stays below the 4 MiB that a gRPC client receives by default, also with max_entries 0."""

MAX_PAGE_ENTRIES = 1_000
FRAME_BYTES = 8
"""What a field of a message costs at most besides its content: its tag and its length."""

_MOST_DIGITS = 18

_Response = TypeVar("_Response", bound=Any)
_Item = TypeVar("_Item")


def requested(request: Any, last_position: Callable[[], int]) -> tuple[int, int]:
    """Return the place after which the page begins that is asked for, and its length."""
    if request.max_entries < 0:
        raise InvalidField(
            "max_entries", f"must not be negative, got {request.max_entries}", Rule.FIELD_VALUE
        )
    limit = min(request.max_entries or MAX_PAGE_ENTRIES, MAX_PAGE_ENTRIES)
    token = request.starting_token
    if not token:
        return 0, limit
    if token.isascii() and token.isdecimal() and len(token) <= _MOST_DIGITS:
        place = int(token)
        if 0 < place <= last_position() and str(place) == token:
            return place, limit
    raise InvalidToken(f"starting_token: {quoted(token)} was not issued by this driver")


def fill(
    response: _Response, page: Page[_Item], after: int, entry_of: Callable[[_Item], Any]
) -> _Response:
    """Add entries to an empty answer, as many as fit, and the token of the next page."""
    room_bytes = MAX_PAGE_BYTES
    for place, item in page.items:
        entry = entry_of(item)
        room_bytes -= entry.ByteSize() + FRAME_BYTES
        if room_bytes < 0:
            break
        response.entries.append(entry)
        after = place
    if page.more or len(response.entries) < len(page.items):
        response.next_token = str(after)
    return response
