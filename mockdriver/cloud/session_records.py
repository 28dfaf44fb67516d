"""What the store remembers about sessions, so that `sessions.undo` can tear each one down."""

from __future__ import annotations

from collections.abc import Mapping
from operator import attrgetter
from typing import NamedTuple

from mockdriver.cloud.resources import NetworkInterface
from mockdriver.cloud.tables import Table, Undo
from mockdriver.cloud.transitions import Transition


class Identity(NamedTuple):
    """What stays the same when a resource is put back, unlike its position in its table."""

    kind: str
    id: str
    """For an attachment, the ID of its disk."""
    instance: str = ""


class SessionStart(NamedTuple):
    """An open session."""

    session: str
    last_positions: Mapping[str, int]
    """The positions of the newest disk and attachment when the session opened, by kind.

    Network interfaces need none, because they are only ever removed out of band.
    """

    def had(self, kind: str, position: int) -> bool:
        """Return whether the resource at a position is older than the session."""
        return position <= self.last_positions.get(kind, 0)


class OwnedResource(NamedTuple):
    """A resource that a session has added, and that its teardown removes."""

    session: str
    kind: str
    position: int


class SessionRemoval(NamedTuple):
    """Someone else's resource that a session has removed. Any session can put it back."""

    session: str
    identity: Identity
    owner: str
    """The session that owned the resource, or ""."""
    interface_to_restore: NetworkInterface | None


class SeenRemoval(NamedTuple):
    """A resource that was removed while a session was open, and that this session can put back."""

    session: str
    identity: Identity
    owner: str
    existed_at_start: bool


class TransitionOverride(NamedTuple):
    """A transition, such as "attach", that a session has set until its teardown."""

    session: str
    name: str
    previous: Transition
    number: int


class SessionRecords:
    def __init__(self, undo: list[Undo]) -> None:
        self.starts = Table[str, SessionStart](SessionStart, attrgetter("session"), KeyError, undo)
        self.owned = Table[tuple[str, int], OwnedResource](
            OwnedResource, attrgetter("kind", "position"), KeyError, undo
        )
        self.removals = Table[Identity, SessionRemoval](
            SessionRemoval, attrgetter("identity"), KeyError, undo
        )
        self.seen = Table[tuple[str, Identity], SeenRemoval](
            SeenRemoval, attrgetter("session", "identity"), KeyError, undo
        )
        self.overrides = Table[int, TransitionOverride](
            TransitionOverride, attrgetter("number"), KeyError, undo
        )
        self.tables = (self.starts, self.owned, self.removals, self.seen, self.overrides)

    def owner_at(self, kind: str, position: int) -> str:
        """Return the session that owns a resource, or ""."""
        owned = self.owned.get((kind, position))
        return owned.session if owned else ""

    def seen_removals_of(self, identity: Identity) -> list[SeenRemoval]:
        return [seen for start in self.starts if (seen := self.seen.get((start.session, identity)))]

    def add_override(self, session: str, name: str, previous: Transition) -> None:
        number = self.overrides.last_position + 1
        self.overrides.add(TransitionOverride(session, name, previous, number))
