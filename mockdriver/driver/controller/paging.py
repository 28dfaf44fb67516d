"""Pagination for the List RPCs."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar

from mockdriver.cloud import Page
from mockdriver.journal.violations import Rule
from mockdriver.message_text import single_quoted
from mockdriver.request_errors import InvalidField, InvalidToken

MAX_PAGE_BYTES = 3 * 1024 * 1024
"""Keeps a page below gRPC's default 4 MiB receive limit, even if max_entries is 0."""

MAX_PAGE_ENTRIES = 1_000
FRAME_BYTES = 8
"""An upper bound on the encoding overhead of one protobuf field: its tag and its length."""

START_TOKEN = "start"  # noqa: S105 - not a secret
"""The token of the first page. A `reply` fault can return it with an empty page."""

_MAX_TOKEN_DIGITS = 18

_Response = TypeVar("_Response", bound=Any)
_Item = TypeVar("_Item")


def parse_request(request: Any, last_position: Callable[[], int]) -> tuple[int, int]:
    """Return the position after which the requested page starts, and its maximum length.

    A position is a resource's number in creation order. A page token is the position of the last
    entry on the previous page.
    """
    if request.max_entries < 0:
        raise InvalidField(
            "max_entries", f"must not be negative, got {request.max_entries}", Rule.FIELD_VALUE
        )
    limit = min(request.max_entries or MAX_PAGE_ENTRIES, MAX_PAGE_ENTRIES)
    token = request.starting_token
    if token in ("", START_TOKEN):
        return 0, limit
    if token.isascii() and token.isdecimal() and len(token) <= _MAX_TOKEN_DIGITS:
        position = int(token)
        if 0 < position <= last_position() and str(position) == token:
            return position, limit
    raise InvalidToken(f"starting_token: {single_quoted(token)} was not issued by this driver")


def fill(
    response: _Response, page: Page[_Item], after: int, to_entry: Callable[[_Item], Any]
) -> _Response:
    """Add as many entries as fit to an empty response, and set the next page's token."""
    remaining_bytes = MAX_PAGE_BYTES
    for position, item in page.items:
        entry = to_entry(item)
        remaining_bytes -= entry.ByteSize() + FRAME_BYTES
        if remaining_bytes < 0:
            break
        response.entries.append(entry)
        after = position
    if page.more or len(response.entries) < len(page.items):
        response.next_token = str(after)
    return response
