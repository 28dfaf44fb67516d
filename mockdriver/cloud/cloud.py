"""The simulated cloud: one store, one lock, its API and its operator's console."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import TypeVar

from mockdriver.cloud.api import CloudApi
from mockdriver.cloud.core import CloudCore
from mockdriver.cloud.operator import Operator
from mockdriver.cloud.quotas import Meter, Quota
from mockdriver.cloud.resources import DEFAULT_CAPACITY_GIB, DEFAULT_REGION, Region
from mockdriver.cloud.store import Store
from mockdriver.cloud.transitions import NO_WAITING, Transitions
from mockdriver.runtime import Runtime

_Seen = TypeVar("_Seen")


@dataclass(frozen=True, slots=True)
class CloudSnapshot:
    """A cloud at one moment. Nobody changes what is in it."""

    taken_seconds: float
    store: Store
    apis: list[Meter]


class Cloud:
    """A region of a cloud.

    `api` is what a storage provider's credentials reach: quotas, delays, reads that count.
    `operator` is the hand of whoever owns the cloud: it changes things out of band, free of
    quotas. Every change of either passes `core`.
    """

    def __init__(
        self,
        runtime: Runtime,
        *,
        region: str = DEFAULT_REGION,
        default_zone: str | None = None,
        zones_are_fixed: bool = False,
        transitions: Transitions = NO_WAITING,
        quotas: Mapping[str, Quota] | None = None,
        capacity_gib: int = DEFAULT_CAPACITY_GIB,
    ) -> None:
        """Make an empty region; the words are those of `Region`, quotas are by API name."""
        zone = f"{region}a" if default_zone is None else default_zone
        self.core = CloudCore(
            runtime, Region(region, zone, zones_are_fixed, capacity_gib, transitions)
        )
        self.api = CloudApi(self.core)
        self.operator = Operator(self.core)
        for name, quota in (quotas or {}).items():
            self.api.set_quota(name, quota)

    @property
    def settings(self) -> Region:
        return self.core.store.region

    @property
    def region(self) -> str:
        return self.core.store.region.region

    def fresh_id(self, kind: str, zones: Sequence[str] = ()) -> str:
        """Return an id that a new disk ("vol") or snapshot ("snap") can be given."""
        with self.core:
            return self.core.fresh_id(kind, zones)

    def zones(self) -> list[str]:
        """Return the names of the zones, in the order in which they were added."""
        return self.inspect(lambda store: [zone.name for zone in store.zones])

    def inspect(self, see: Callable[[Store], _Seen]) -> _Seen:
        """Return what is seen in the store at one moment. It is no call of an API, nor a read."""
        with self.core as store:
            return see(store)

    def snapshot(self) -> CloudSnapshot:
        """Return all of the state at one moment.

        What it costs grows with the number of resources as a copy of a dict does: milliseconds
        for thousands of instances.
        """
        with self.core as store:
            return CloudSnapshot(store.now_seconds, store.copy(), self.api.state())

    def restore(self, snapshot: CloudSnapshot) -> None:
        """Put a snapshot in the place of all of the state, and wake whoever waits for some of it.

        Time goes on from it: a transition that had two seconds left has two seconds left. Numbers
        of attachments, and places in lists, are not given again.
        """
        with self.core as store:
            kept = snapshot.store.copy()
            kept.continue_numbering_from(store)
            self._take(kept, snapshot)

    def load(self, snapshot: CloudSnapshot) -> None:
        """Do the same with the state of another cloud, whose numbers and places are its own."""
        with self.core as store:
            self._take(snapshot.store.renumbered_after(store), snapshot)

    def _take(self, store: Store, snapshot: CloudSnapshot) -> None:
        former = self.core.store
        if self.core.run_id or self.core.keep is not None:  # else it is to be the same each time
            store.last_id = max(store.last_id, former.last_id)
        store.now_seconds, self.core.store = former.now_seconds, store
        later_seconds = store.now_seconds - snapshot.taken_seconds
        for item in store.all_under_way():
            assert item.pending is not None
            store.change_pending(item, item.pending.later(later_seconds))
        store.catch_up()
        self.api.restore(snapshot.apis, later_seconds)
        self.core.wake_all()
