"""Converts the records that a server stores to and from JSON."""

from __future__ import annotations

from functools import cache
from typing import Any

from pydantic import ConfigDict, TypeAdapter

# Reject unknown fields. They come from a newer version, and ignoring them would lose their data.
_JSON = ConfigDict(
    extra="forbid", ser_json_bytes="hex", val_json_bytes="hex", ser_json_inf_nan="constants"
)


def serialize(record: Any, kind: Any = None) -> str | None:
    if record is None:
        return None
    # The adapter's own dump_json takes longer to pass its defaults than to convert a record.
    return _adapter(kind or record.__class__).serializer.to_json(record).decode()


def deserialize(kind: Any, text: str) -> Any:
    return _adapter(kind).validate_json(text)


@cache
def _adapter(kind: Any) -> TypeAdapter[Any]:
    return TypeAdapter(kind | None, config=_JSON)  # pydantic takes no config for a bare dataclass.
