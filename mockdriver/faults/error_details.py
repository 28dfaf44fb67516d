"""The details of an error, as `grpc-status-details-bin` carries them: a google.rpc.Status.

Their messages are imported when somebody asks for one.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from google.protobuf import json_format

from mockdriver.faults.field_paths import protobuf_words
from mockdriver.validation.mistakes import unknown_name


def kinds() -> tuple[str, ...]:
    """Return the types that a detail can have."""
    from google.rpc import error_details_pb2 as known  # noqa: PLC0415

    return tuple(item.full_name for item in known.DESCRIPTOR.message_types_by_name.values())


def status_bytes(code: int, message: str, details: Sequence[Mapping[str, Any]]) -> bytes:
    """Return a google.rpc.Status; `details` are JSON for which `problem_of` says nothing."""
    from google.rpc import error_details_pb2, status_pb2  # noqa: F401, PLC0415

    data = {"code": code, "message": message, "details": [*map(_with_url, details)]}
    encoded: bytes = json_format.ParseDict(data, status_pb2.Status()).SerializeToString(
        deterministic=True
    )
    return encoded


def problem_of(detail: Any) -> str | None:
    """Say why JSON describes no detail, if it does not."""
    kind, known = detail.get("@type") if isinstance(detail, Mapping) else None, kinds()
    if not isinstance(kind, str):
        return f'needed is a mapping with "@type", one of {", ".join(known)}'
    if kind.rpartition("/")[2] not in known:
        return unknown_name("type of detail", kind.rpartition("/")[2], known)
    try:
        status_bytes(0, "", [detail])
    except (json_format.ParseError, RecursionError) as error:
        return protobuf_words(error)
    return None


def _with_url(detail: Mapping[str, Any]) -> dict[str, Any]:
    return {**detail, "@type": f"type.googleapis.com/{detail['@type'].rpartition('/')[2]}"}
