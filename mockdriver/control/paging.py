"""Filtering and pagination for the List RPCs of the Cloud service."""

from __future__ import annotations

import re
from bisect import bisect_right
from collections.abc import Callable, Mapping
from typing import Annotated, Any, TypeVar

from google.protobuf.message import Message
from pydantic import Field

from mockdriver.cloud import Disk
from mockdriver.cloud.store import Store
from mockdriver.control.messages import to_dict
from mockdriver.control.truncation import FRAME_BYTES, MAX_RESPONSE_BYTES, truncate_to_fit
from mockdriver.faults.pattern import Pattern
from mockdriver.message_text import quoted
from mockdriver.validation.errors import InvalidInput
from mockdriver.validation.models import validate

MAX_PAGE_SIZE = 5_000

_PATTERN_SYNTAX = re.compile(r"[*?\\]")

_PageSize = Annotated[int, Field(ge=0, le=MAX_PAGE_SIZE)]
_Message = TypeVar("_Message", bound=Message)


def candidates(store: Store, name: str, request: Any) -> Mapping[int, object]:
    """Return the records of the table `name` that a List request could match, by position.

    Raises a not-found error if the request filters by an instance or a disk that does not exist.
    """
    table = getattr(store, name)
    if disk := getattr(request, "disk", ""):
        store.disks[disk]  # raises if the disk does not exist
    if instance := getattr(request, "instance", ""):
        store.instances[instance]
        if name == "disks":
            ids = [item.disk for item in store.attachments_on(instance)]
            return {table.position(id): table[id] for id in ids}
        on_instance = store.attachments_on if name == "attachments" else store.interfaces_on
        return dict(on_instance.by_position(instance))
    if disk:
        of_disk = store.attachments_of if name == "attachments" else store.snapshots_mentioning
        return dict(of_disk.by_position(disk))
    id = getattr(request, "id", "")
    if id and not _PATTERN_SYNTAX.search(id):
        return {table.position(id): table[id]} if id in table else {}
    return dict(table.by_position())


def build_page(
    message_type: type[_Message],
    request: Any,
    records: Mapping[int, object],
    last_position: int,
    message_at: Callable[[int], Message | None],
    page_size: int,
) -> _Message:
    """Return the requested page of a List RPC, within the response size limit.

    `records` maps positions to records. A position is a record's number in insertion order,
    and a page token is the position at which the previous page ended. All records that match the
    request count toward the total, but only those on the page are converted. `message_at` converts
    the record at a position, or returns None if it was deleted in the meantime.
    """
    after, positions = _parse_token(request.page_token, last_position), sorted(records)
    if filters := to_dict(request, "page_size", "page_token"):
        matches = _matcher(filters)
        positions = [position for position in positions if matches(records[position])]
    remaining = positions[bisect_right(positions, after) :]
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


def _matcher(filters: dict[str, Any]) -> Callable[[Any], bool]:
    """Return a predicate that applies a List request's filters to a record.

    The id filter supports `*` and `?`. Filters that are empty, or that name a field the record
    lacks, are ignored.
    """
    id_matches = Pattern(filters.pop("id", "*")).matches
    return lambda record: (
        id_matches(getattr(record, "id", ""))
        and all(_field_matches(record, name, value) for name, value in filters.items())
    )


def _field_matches(record: object, name: str, value: object) -> bool:
    if name == "zone" and isinstance(record, Disk):
        return value in record.zones
    return getattr(record, name, value) == value
