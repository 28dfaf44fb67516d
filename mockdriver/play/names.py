"""The CSI names of a story's volumes and snapshots, which steps can use in place of IDs."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import chain, islice
from typing import Any

from mockdriver.client import ControlError
from mockdriver.faults.pattern import Pattern
from mockdriver.message_text import COMPARED_NAMES
from mockdriver.play.name_history import NameHistory
from mockdriver.play.references import Reference
from mockdriver.validation.errors import UnknownName, unknown_name_error
from mockdriver.validation.id_fields import GROUP, SNAPSHOT, VOLUME

# The cloud tags in which the driver stores the CSI name of each kind of resource.
_NAME_TAGS = {
    VOLUME: "csi-volume-name",
    SNAPSHOT: "csi-snapshot-name",
    GROUP: "csi-group-snapshot-name",
}
_GROUP_ID_TAG = "csi-group-snapshot"
"""The tag in which the driver stores the ID of the group snapshot that a snapshot belongs to."""


class Names:
    """Maps each name to the ID of the newest resource that the story created under it."""

    def __init__(self, control: Callable[..., Any]) -> None:
        self._control = control
        self.history = NameHistory()
        self._requested: dict[tuple[str, str], bool] = {}
        """Each (kind, name) that the story has tried to create. The value is False if its ID still
        has to be looked up in the cloud."""
        self._seen: set[tuple[str, str]] = set()
        """The (kind, ID) of each resource that is known to exist now or to have existed earlier."""

    def on_request(self, kind: str, name: str) -> None:
        """Record a create call, which may take effect even if its response is lost."""
        self._requested[kind, name] = False

    def record(self, kind: str, name: str, id: str) -> None:
        if id:
            self.history.record(kind, name, id)
            self._requested[kind, name] = True
            self._seen.add((kind, id))

    def look_up_pending(self) -> None:
        """Find the IDs that lost responses held, before a reset removes their resources."""
        for (kind, name), is_known in list(self._requested.items()):
            if not is_known:
                self._look_up(kind, name)

    def on_cloud_replaced(self, last_call: int | None) -> None:
        """Look up all names again, because a restored state may contain their resources.

        `last_call` is the journal's newest call, or None if the journal was cleared too.
        """
        self.history.start_period(last_call)
        self._requested = dict.fromkeys(list(self._requested), False)

    def resolve(self, reference: Reference) -> str:
        """Return the ID for a name, and any other value unchanged.

        A value that is both a name and the ID of an existing resource is treated as the ID.
        """
        _, kind, name = reference
        if self._requested.get((kind, name)) is False:
            self._look_up(kind, name)
        id = self.history.current_id(kind, name)
        return id if id and not self._exists(kind, name) else name

    def resolve_in_filter(self, reference: Reference) -> str:
        """Like `resolve`, but a name keeps its ID after a reset of the cloud, as its calls do."""
        _, kind, name = reference
        if (id := self.resolve(reference)) != name:
            return id
        earlier = self.history.newest_id(kind, name)
        return earlier if earlier and not self._exists(kind, name) else name

    def known(self, kind: str) -> list[str]:
        return [name for other, name in list(self._requested) if other == kind]

    def problem(self, reference: Reference) -> UnknownName | None:
        """Return a warning if a value matches neither a name nor a resource, past or present."""
        _, kind, value = reference
        key = (kind, value)
        if key in self._requested or key in self._seen or not value.strip("*"):
            return None
        if Pattern(value).is_exact and kind != GROUP:
            exists = self._exists(kind, value)
        else:
            exists = any(map(Pattern(value).matches, self._existing_ids(kind)))
        if exists:
            self._seen.add(key)
            return None
        known = chain(self.known(kind), self._existing_ids(kind))
        return unknown_name_error(kind, value, islice(known, COMPARED_NAMES))

    def resources(self, kind: str, pattern: str = "") -> Iterator[Any]:
        """Yield the cloud's disks if `kind` is VOLUME, and its snapshots otherwise."""
        verb, token = "list_disks" if kind == VOLUME else "list_disk_snapshots", ""
        while True:
            page = self._control(verb, id=pattern, page_token=token)
            yield from page.disks if kind == VOLUME else page.snapshots
            if not (token := page.next_page_token):
                return

    def _existing_ids(self, kind: str) -> Iterator[str]:
        return filter(None, (_id_of(kind, item) for item in self.resources(kind)))

    def _look_up(self, kind: str, name: str) -> None:
        for item in self.resources(kind):
            if item.tags.get(_NAME_TAGS[kind]) == name:
                self.record(kind, name, _id_of(kind, item))
                return

    def _exists(self, kind: str, id: str) -> bool:
        if kind == GROUP:
            return id in self._existing_ids(kind)
        try:
            self._control("get_disk" if kind == VOLUME else "get_disk_snapshot", id=id)
        except ControlError as error:
            if not error.error:
                raise
            return False
        return True


def _id_of(kind: str, resource: Any) -> str:
    return str(resource.tags.get(_GROUP_ID_TAG, "") if kind == GROUP else resource.id)
