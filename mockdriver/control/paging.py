"""Filtering and pagination for the List RPCs of the Cloud service."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable
from typing import Annotated, Any, TypeVar

from google.protobuf.message import Message
from pydantic import Field

from mockdriver.cloud import Disk
from mockdriver.control.messages import to_dict
from mockdriver.control.truncation import FRAME_BYTES, MAX_RESPONSE_BYTES, truncate_to_fit
from mockdriver.faults.pattern import Pattern
from mockdriver.message_text import quoted
from mockdriver.validation.errors import InvalidInput
from mockdriver.validation.models import validate

MAX_PAGE_SIZE = 5_000

_PageSize = Annotated[int, Field(ge=0, le=MAX_PAGE_SIZE)]
_Message = TypeVar("_Message", bound=Message)


def build_page(
    message_type: type[_Message],
    request: Any,
    records: Iterable[tuple[int, object]],
    last_position: int,
    message_at: Callable[[int], Message | None],
    page_size: int,
) -> _Message:
    """Return the requested page of a List RPC, within the response size limit.

    `records` holds (position, record) pairs. A position is a record's number in insertion order,
    and a page token is the position at which the previous page ended. All records that match the
    request count toward the total, but only those on the page are converted. `message_at` converts
    the record at a position, or returns None if it was deleted in the meantime.
    """
    after, matches = _parse_token(request.page_token, last_position), _matcher(request)
    positions = [position for position, record in records if matches(record)]
    remaining = [position for position in positions if position > after]
    limit = validate(_PageSize, request.page_size, "page_size") or page_size
    response: Any = message_type(total=len(positions))  # type: ignore[call-arg]
    items = getattr(response, message_type.DESCRIPTOR.fields[0].name)
    last, size_bytes = 0, 0
    for position in remaining[:limit]:
        item = message_at(position)
        if item is None:
            continue
        size_bytes += truncate_to_fit(item).ByteSize() + FRAME_BYTES
        if items and size_bytes > MAX_RESPONSE_BYTES:
            response.next_page_token = str(last)
            return response  # type: ignore[no-any-return]
        items.append(item)
        last = position
    if len(remaining) > limit:
        response.next_page_token = str(remaining[limit - 1])
    return response  # type: ignore[no-any-return]


def _parse_token(token: str, last_position: int) -> int:
    """Return the position after which the page starts. Rejects tokens beyond the last position."""
    if not token:
        return 0
    if re.fullmatch("[1-9][0-9]{0,17}", token) and int(token) <= last_position:
        return int(token)
    problem = f"{quoted(token)} is not a page token from this server"
    raise InvalidInput(("page_token",), problem)


def _matcher(request: Message) -> Callable[[Any], bool]:
    """Return a predicate that applies a List request's filters to a record.

    The id filter supports `*` and `?`. Filters that are empty, or that name a field the record
    lacks, are ignored.
    """
    filters = to_dict(request, "page_size", "page_token")
    id_matches = Pattern(filters.pop("id", "*")).matches
    return lambda record: (
        id_matches(getattr(record, "id", ""))
        and all(_field_matches(record, name, value) for name, value in filters.items())
    )


def _field_matches(record: object, name: str, value: object) -> bool:
    if name == "zone" and isinstance(record, Disk):
        return value in record.zones
    return getattr(record, name, value) == value
