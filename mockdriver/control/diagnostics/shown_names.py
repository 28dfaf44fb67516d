"""Matches volumes and nodes by the names that the dashboard shows for them.

The dashboard shows a volume's claim as `PVC namespace/name`. It reduces a GCP or Azure ID to its
last segment, and replaces the middle of a long name with an ellipsis (see static/ids.js).
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping

from mockdriver.cloud import Disk
from mockdriver.driver.new_volumes import KUBERNETES_PREFIX, NAME_TAG, PARAMETERS_TAG, parameters_of

ELLIPSIS = "…"
_CLAIM_LABEL = "PVC "


def claim_of(disk: Disk | None) -> str:
    """Return the `namespace/name` of the PVC in a volume's parameters, or an empty string."""
    parameters = None if disk is None else parameters_of(disk)
    return claim_in(parameters) if isinstance(parameters, dict) else ""


def claim_in(parameters: Mapping[str, object]) -> str:
    parts = (parameters.get(f"{KUBERNETES_PREFIX}pvc/{key}") for key in ("namespace", "name"))
    return "/".join(part for part in parts if part and isinstance(part, str))


class Search:
    """A search for part of a name, ignoring case."""

    def __init__(self, text: str) -> None:
        self._head, _, self._tail = text.casefold().partition(ELLIPSIS)
        self._claim = text.casefold().removeprefix(_CLAIM_LABEL.casefold())
        self._claim_word = re.split(r"[^\w.-]", self._claim)[-1]

    def finds(self, name: str) -> bool:
        name = name.casefold()
        return self._head in name and self._tail in name[name.index(self._head) :]

    def finds_volume(self, disk: Disk) -> bool:
        """Return whether the text is part of the disk's ID, CSI name or claim."""
        return (
            self.finds(disk.id)
            or (NAME_TAG in disk.tags and self.finds(disk.tags[NAME_TAG]))
            or self.finds_claim(disk)
        )

    def finds_claim(self, disk: Disk) -> bool:
        # Decoding the parameters is slow, so first rule out most disks without it.
        return (
            PARAMETERS_TAG in disk.tags
            and self._claim_word in disk.tags[PARAMETERS_TAG].casefold()
            and self.finds_in_claim(claim_of(disk))
        )

    def finds_in_claim(self, claim: str) -> bool:
        return self._claim in claim.casefold()


def full_names(shown: str, names: Iterable[str]) -> list[str]:
    """Return the IDs or names that the dashboard could shorten to `shown`."""
    head, is_elided, tail = shown.partition(ELLIPSIS)
    ending = tail if is_elided else f"/{shown}"
    found = (name for name in names if name.endswith(ending) and f"/{head}" in f"/{name}")
    return list(dict.fromkeys(found))


def volumes_of_claim(shown: str, disks: Iterable[Disk]) -> list[str]:
    """Return the IDs of the disks that have this claim."""
    candidates = filter(Search(shown).finds_claim, disks)
    return [disk.id for disk in candidates if names_claim(shown, claim_of(disk))]


def names_claim(shown: str, claim: str) -> bool:
    """Return whether `shown` is this claim, with or without its namespace."""
    return f"/{claim}".endswith(f"/{shown.removeprefix(_CLAIM_LABEL)}")
