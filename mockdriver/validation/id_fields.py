"""The fields that hold the ID of a resource, in CSI, the control API, faults and stories."""

from __future__ import annotations

import re

from mockdriver.validation.keys import fold

NODE, VOLUME, SNAPSHOT, GROUP = "node", "volume", "snapshot", "group snapshot"

ID_FIELDS = {
    **dict.fromkeys(("node", "node_id", "instance"), NODE),
    **dict.fromkeys(("volume", "volume_id", "source_volume_id", "disk", "boot_disk"), VOLUME),
    **dict.fromkeys(("snapshot", "snapshot_id", "base_snapshot_id"), SNAPSHOT),
    "target_snapshot_id": SNAPSHOT,
    "group_snapshot_id": GROUP,
}
"""The kind of resource that each field names."""

ID_LISTS = {
    **dict.fromkeys(("source_volume_ids", "published_volumes", "published_volume_ids"), VOLUME),
    **dict.fromkeys(("attached", "published"), VOLUME),
    "snapshot_ids": SNAPSHOT,
}
"""The same for fields that hold a list of IDs."""

CLAIM_NAME = "csi.storage.k8s.io/pvc/name"
"""The parameter that external-provisioner adds with --extra-create-metadata."""

_KINDS = {fold(field): kind for field, kind in (ID_FIELDS | ID_LISTS).items()}
_USER_MAPS = re.compile(r"tags|secrets|segments|\w*(parameters|context|topology)")
_WORD = re.compile(r"[a-z][a-z0-9]*")


def kind_of(field_path: str) -> str | None:
    """Return the kind of resource that a path such as `source_volume_ids[0]` names, or None."""
    words = _WORD.findall(fold(field_path))
    if not words or any(map(_USER_MAPS.fullmatch, words[:-1])):
        return None
    return _KINDS.get(words[-1])


def selects_volume(field_path: str) -> bool:
    """Return whether a field of a CSI request holds a volume's ID, its name or its claim's name."""
    return kind_of(field_path) == VOLUME or field_path == "name" or CLAIM_NAME in field_path
