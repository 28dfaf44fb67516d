"""Descriptor access that works on every supported protobuf version."""

from typing import Any


def is_repeated(field: Any) -> bool:
    """Return whether a field is a list or a map.

    protobuf 5 has only `label`, and protobuf 7 has only `is_repeated`.
    """
    try:
        return bool(field.is_repeated)
    except AttributeError:
        return bool(field.label == field.LABEL_REPEATED)


def is_map(field: Any) -> bool:
    return field.message_type is not None and bool(field.message_type.GetOptions().map_entry)
