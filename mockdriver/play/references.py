"""Finds and replaces the volume and snapshot IDs in requests, faults, filters and expectations."""

from __future__ import annotations

import json
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple

from google.protobuf import json_format

from mockdriver.validation.errors import Path
from mockdriver.validation.id_fields import NODE, SNAPSHOT, VOLUME, kind_of

_ID_KINDS = {
    **dict.fromkeys(("get_disk", "list_disks", "change_disk", "remove_disk"), VOLUME),
    **dict.fromkeys(("get_disk_snapshot", "list_disk_snapshots", "remove_disk_snapshot"), SNAPSHOT),
}
"""The verbs whose `id` field refers to an existing volume or snapshot."""


class Reference(NamedTuple):
    """The value of a volume or snapshot ID field. A story may put a CSI name there instead."""

    path: Path
    kind: str
    value: str


Replace = Callable[[Reference], str]


def replace_in_data(data: Any, replace: Replace, verb: str = "", path: Path = ()) -> Any:
    """Return a copy of `data` with each ID replaced by the result of `replace`."""
    if isinstance(data, dict):
        return {
            key: replace_in_data(item, replace, verb, (*path, key)) for key, item in data.items()
        }
    if isinstance(data, list | tuple):
        items = enumerate(data)
        return type(data)(replace_in_data(item, replace, verb, (*path, n)) for n, item in items)
    if not isinstance(data, str) or not data:
        return data
    if path[-2:-1] == ("reply",) or (verb, path) == ("explain_faults", ("request",)):
        with suppress(ValueError, RecursionError):  # the server reports invalid JSON
            value = json.loads(data)
            replaced = replace_in_data(value, replace, verb, (*path, 0))
            return data if replaced == value else json.dumps(replaced)
        return data
    kind = _kind(verb, path)
    return data if kind is None else replace(Reference(path, kind, data))


def replace_in_message(message: Any, replace: Replace, verb: str = "") -> Any:
    """Return a copy of a control API message with each ID replaced by the result of `replace`."""
    data = json_format.MessageToDict(message, preserving_proto_field_name=True)
    return json_format.ParseDict(replace_in_data(data, replace, verb), type(message)())


def in_message(message: Any, verb: str = "") -> list[Reference]:
    return in_data(json_format.MessageToDict(message, preserving_proto_field_name=True), verb)


def in_data(data: Any, verb: str = "") -> list[Reference]:
    found: list[Reference] = []

    def collect(reference: Reference) -> str:
        found.append(reference)
        return reference.value

    replace_in_data(data, collect, verb)
    return found


def _kind(verb: str, path: Path) -> str | None:
    if path == ("id",):
        return _ID_KINDS.get(verb)
    kind = kind_of(".".join(map(str, path)))
    return None if kind == NODE or verb == "set_transitions" else kind
