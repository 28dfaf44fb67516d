"""The entry point to the simulated cloud: its API, its administrator and its snapshots."""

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

_Result = TypeVar("_Result")


@dataclass(frozen=True, slots=True)
class CloudSnapshot:
    """A point-in-time copy of the cloud's state. It must not be modified."""

    taken_seconds: float
    store: Store
    apis: list[Meter]


class Cloud:
    """One region of a simulated cloud.

    `api` is the interface that a driver uses. It has rate limits and latency, and its describe
    calls advance the transitions that end after a number of reads. `operator` is the cloud
    administrator, which makes out-of-band changes with none of these effects. Both change state
    through `core`.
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
        """Create an empty region. See `Region` for the arguments. `quotas` is keyed by API name."""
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
        """Allocate an id for a new disk ("vol") or snapshot ("snap")."""
        with self.core:
            return self.core.fresh_id(kind, zones)

    def zones(self) -> list[str]:
        """Return the names of the zones, in the order in which they were added."""
        return self.inspect(lambda store: [zone.name for zone in store.zones])

    def inspect(self, read: Callable[[Store], _Result]) -> _Result:
        """Call `read` with the locked store, and return its result.

        Unlike a describe call, this is not rate limited or counted, and does not advance
        transitions that end after a number of reads.
        """
        with self.core as store:
            return read(store)

    def snapshot(self) -> CloudSnapshot:
        """Return a point-in-time copy of all state.

        The copy is shallow, so it takes milliseconds for thousands of instances.
        """
        with self.core as store:
            return CloudSnapshot(store.now_seconds, store.copy(), self.api.state())

    def restore(self, snapshot: CloudSnapshot) -> None:
        """Replace all state with a snapshot, and wake the calls that wait for an attachment.

        A transition that had two seconds left in the snapshot has two seconds left afterwards.
        Attachment numbers and list positions are never reused.
        """
        with self.core as store:
            restored = snapshot.store.copy()
            restored.continue_numbering_from(store)
            self._replace_store(restored, snapshot)

    def load(self, snapshot: CloudSnapshot) -> None:
        """Replace all state with a snapshot of another cloud, and renumber its records."""
        with self.core as store:
            self._replace_store(snapshot.store.renumbered_after(store), snapshot)

    def _replace_store(self, store: Store, snapshot: CloudSnapshot) -> None:
        previous = self.core.store
        # Do not reuse the ids that the replaced state allocated. The exception is a server that has
        # a seed (so `run_id` is empty) and no state file. It allocates the same ids again, so that
        # test runs are reproducible.
        if self.core.run_id or self.core.persist is not None:
            store.last_id = max(store.last_id, previous.last_id)
        store.now_seconds, self.core.store = previous.now_seconds, store
        later_seconds = store.now_seconds - snapshot.taken_seconds
        for item in store.all_in_transition():
            assert item.pending is not None
            store.change_pending(item, item.pending.postponed(later_seconds))
        store.catch_up()
        self.api.restore(snapshot.apis, later_seconds)
        self.core.wake_all()
