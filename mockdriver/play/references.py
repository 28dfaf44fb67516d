"""Finds and replaces the volume and snapshot IDs in requests, faults, filters and expectations."""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple

from google.protobuf import json_format

from mockdriver.validation.errors import Path
from mockdriver.validation.keys import fold

VOLUME, SNAPSHOT, GROUP = "volume", "snapshot", "group snapshot"

_FIELDS = {
    VOLUME: (
        *("volume", "volume_id", "source_volume_id", "source_volume_ids"),
        *("published_volumes", "published_volume_ids"),
        *("disk", "boot_disk", "attached", "published"),
    ),
    SNAPSHOT: ("snapshot", "snapshot_id", "snapshot_ids", "base_snapshot_id", "target_snapshot_id"),
    GROUP: ("group_snapshot_id",),
}
_KINDS = {fold(field): kind for kind, fields in _FIELDS.items() for field in fields}

_ID_KINDS = {
    **dict.fromkeys(("get_disk", "list_disks", "change_disk", "remove_disk"), VOLUME),
    **dict.fromkeys(("get_disk_snapshot", "list_disk_snapshots", "remove_disk_snapshot"), SNAPSHOT),
}
"""The verbs whose `id` field refers to an existing volume or snapshot."""

_USER_MAPS = re.compile(r"tags|secrets|segments|\w*(parameters|context|topology)")
_WORD = re.compile(r"[a-z][a-z0-9]*")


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
    found: list[Reference] = []

    def collect(reference: Reference) -> str:
        found.append(reference)
        return reference.value

    replace_in_message(message, collect, verb)
    return found


def _kind(verb: str, path: Path) -> str | None:
    if path == ("id",):
        return _ID_KINDS.get(verb)
    # The key of a fault or a filter can be a whole field path, such as `source_volume_ids[0]`.
    words = _WORD.findall(fold(".".join(map(str, path))))
    if verb == "set_transitions" or any(map(_USER_MAPS.fullmatch, words[:-1])):
        return None
    return _KINDS.get(words[-1]) if words else None
