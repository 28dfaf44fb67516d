"""The state of a running server, and the operations that replace it.

Loading a scenario, a full reset, restoring a snapshot and restarting the driver are serialized.
Each stops the driver first, so that no earlier call can modify the new state, and starts a new
driver afterwards.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field, replace

from mockdriver.checks.co_checks import CoChecks
from mockdriver.cloud import CallContext, Cloud, CloudSnapshot
from mockdriver.cloud.store import Store
from mockdriver.driver.context import DriverConfig
from mockdriver.driver.driver import Driver
from mockdriver.faults.engine import FaultEngine
from mockdriver.faults.engine import Snapshot as FaultsSnapshot
from mockdriver.journal import Journal
from mockdriver.message_text import single_quoted
from mockdriver.mounts.mount_table import MountRecord, MountsState, MountTables
from mockdriver.runtime import Runtime
from mockdriver.scenario.joining import CannotJoin, ensure_instance
from mockdriver.scenario.model import LoadedScenario
from mockdriver.state.ownership.agent_presence import AgentPresence
from mockdriver.state.ownership.agent_registry import AgentRegistry, DataLocation
from mockdriver.validation.errors import InvalidInput, unknown_name_error
from mockdriver.validation.keys import keyword

PARTS = ("cloud", "driver", "faults", "journal", "clock")
"""The parts that can be reset individually."""

MAX_SNAPSHOTS = 100
"""Bounds memory use: a snapshot of 5,000 instances takes several megabytes."""

_MAX_NAMED_RECORDS = 5
_STILL_CALLING = "a client of the previous test is still calling"

SwitchCallback = Callable[[Driver, LoadedScenario], None]
"""A callback that routes the sockets to a new driver, possibly for a new scenario."""

_log = logging.getLogger("mockdriver")


class VolumesMounted(Exception):
    """The cloud cannot be replaced while agents have volumes mounted."""


class StillInUse(Exception):
    """Something that the previous test left behind could affect the next one."""


class SnapshotNotFound(Exception):
    """No state snapshot has this name."""


class TooManySnapshots(Exception):
    """The limit of state snapshots is reached."""


@dataclass
class Endpoints:
    """The addresses (`unix:///path`) on which a server listens. An unused address is empty.

    `endpoint` is the main CSI endpoint, and its Node service acts as the node `node_id`. `nodes`
    maps the IDs of other nodes to their own endpoints. `control` serves the control API.
    """

    endpoint: str = ""
    node_id: str | None = None
    nodes: dict[str, str] = field(default_factory=dict)
    control: str = ""
    serves_nodes: bool = False
    """Whether `endpoint` has a Node service. In an empty cloud, it has one but no `node_id`."""


@dataclass(frozen=True, slots=True)
class StateSnapshot:
    """A copy of the cloud, mounts and faults. `taken_seconds` is on the runtime's clock."""

    taken_seconds: float
    cloud: CloudSnapshot
    mounts: MountsState
    faults: FaultsSnapshot
    data_locations: dict[str, DataLocation]
    """Used only to warn about volumes that a restore brings back without their data."""


class ServerState:
    """The state that the control API reads and changes.

    The cloud, mount tables, faults, journal and checks survive a restart of the driver.
    """

    def __init__(
        self,
        runtime: Runtime,
        loaded: LoadedScenario,
        cloud: Cloud,
        journal: Journal,
        faults: FaultEngine,
        make_driver: Callable[[LoadedScenario, MountTables, CoChecks], Driver],
        agents: AgentRegistry | None = None,
    ) -> None:
        self.runtime = runtime
        self.loaded = loaded
        self.cloud = cloud
        self.journal = journal
        self.faults = faults
        self.agents = agents or AgentRegistry(runtime)
        self.presence = AgentPresence()
        self.mounts = MountTables(runtime, remote=self.agents.nodes)
        self.checks = CoChecks(cloud, self.mounts, runtime, journal)
        self.driver = make_driver(loaded, self.mounts, self.checks)
        self.endpoints = Endpoints()
        self._make_driver = make_driver
        self._switch_callbacks: list[SwitchCallback] = []
        self._changing = runtime.lock()
        self._joining = runtime.lock()
        self.awaited_nodes: dict[str, str] = {}
        """The nodes that filters have named before they joined, by the warning if they never do."""
        self.option_notices: list[str] = []
        """The notices about the options that the server started with."""
        self._local_nodes: list[str] = []
        self._missed_nodes: set[str] = set()
        self._initial = self._snapshot()
        self._starting_scenario = loaded
        self._snapshots: dict[str, StateSnapshot] = {}
        self.started_seconds = 0.0
        """The clock's reading when the server or the current test started."""

    def on_switch(self, switch: SwitchCallback) -> None:
        self._switch_callbacks.append(switch)

    def join(self, node: str, *, has_agent: bool = False) -> None:
        """Create a cloud instance for a node if it has none. Raises CannotJoin.

        The node is remembered, so that its instance is recreated after a reset or a scenario load.
        """
        with self._joining:
            ensure_instance(self.cloud, self.loaded.instance_template, node)
            if has_agent:
                self.agents.add_node(node)
                self._missed_nodes.discard(node)
            else:
                self._local_nodes.append(node)

    def joins(self, node: str) -> bool:
        """Return whether a node gets its instance by joining, and not from the scenario's list."""
        has_joined = node in self._local_nodes or node in self.agents.nodes
        is_unlisted = node not in self.loaded.instances
        return self.driver.joining.covers(node) or (has_joined and is_unlisted)

    def rejoin_if_missed(self, node: str) -> None:
        """Recreate the instance of a node whose agent was offline when the cloud was replaced."""
        if node in self._missed_nodes:
            with self._joining:
                self._missed_nodes.discard(node)
                self._ensure_instance(self.loaded, node)

    def load(self, loaded: LoadedScenario, caller: CallContext) -> list[str]:
        """Load a scenario, replacing all state and deleting all state snapshots.

        Returns a warning for each volume whose data had to be kept.
        """
        gone = self._departed_nodes()
        self._require_no_agent_mounts()
        with self._changing, self._driver_stopped(loaded, caller):
            kept = self._load(loaded, gone)
            self.runtime.start_clock()
        return kept

    def _load(self, loaded: LoadedScenario, gone: Collection[str]) -> list[str]:
        with self.checks.replacing_cloud():
            self.cloud.load(loaded.start)
        self.mounts.restore({}, self.driver.targets)
        kept = self.driver.contents.reset(())
        self.faults.load(loaded.faults)
        self.journal.clear()
        self._initial = self._snapshot()
        self._snapshots.clear()
        self._rejoin(loaded, gone)
        return kept

    def reset(self, parts: Collection[str], caller: CallContext) -> list[str]:
        """Reset `parts`, or all parts, to the loaded scenario. Raises InvalidInput.

        The mount tables are reset with the cloud. Resetting the clock resumes it if it is stopped,
        but never moves it backwards. Returns a warning for each volume whose data had to be kept.
        """
        parts = [keyword(part, PARTS) for part in parts]
        for index, part in enumerate(parts):
            if part not in PARTS:
                raise InvalidInput(("parts", index), unknown_name_error("part", part, PARTS))
        selected = frozenset(parts or PARTS)
        gone: Collection[str] = ()
        kept: list[str] = []
        if "cloud" in selected:
            gone = self._departed_nodes()
            self._require_no_agent_mounts()
        with self._changing, ExitStack() as stack:
            if "driver" in selected:
                stack.enter_context(self._driver_stopped(self.loaded, caller))
            if "cloud" in selected:  # This comes first, because writing the state file can fail.
                kept = self._restore_cloud(self._initial, gone, keep=())
            if "faults" in selected:
                self.faults.restore(self._initial.faults)
            if "journal" in selected:
                self.journal.clear()
            if "clock" in selected:
                self.runtime.start_clock()
        return kept

    def begin_test(
        self, scenario: LoadedScenario | None, last_sequence: int, caller: CallContext
    ) -> None:
        """Return to the starting state, so that no earlier test can affect the next one.

        `scenario` replaces the starting scenario. `last_sequence` is the number of the newest call
        when the previous test ended, or 0 if it is unknown. Raises StillInUse.
        """
        if last_sequence and self.journal.sequence > max(last_sequence, 0):
            raise StillInUse(_STILL_CALLING)
        loaded = scenario or self._starting_scenario
        gone = self._departed_nodes()
        self._require_no_agent_mounts()
        newest = self.journal.sequence
        running = [entry for entry in self.journal.entries() if not entry.ended]
        with self._changing, self._driver_stopped(loaded, caller):
            kept = self._start_over(loaded, gone)
            self._starting_scenario = loaded
            # A client that waited for a call which the stop has ended is likely to retry it.
            will_retry = any(item.code == "UNAVAILABLE" and not item.timed_out for item in running)
            is_renumbered = self.journal.start_over(newest)
            if is_renumbered:
                self.checks.origins.start_over()
        if will_retry or not is_renumbered:
            raise StillInUse(_STILL_CALLING)
        if kept:
            raise StillInUse("; ".join(kept))

    def _start_over(self, loaded: LoadedScenario, gone: Collection[str]) -> list[str]:
        """Replace all state while the driver is stopped. Returns the warnings about kept data."""
        self.runtime.start_clock()
        self.runtime.reset_date()
        self.started_seconds = self.runtime.now()
        if loaded is self.loaded:  # Restoring a cloud is much faster than loading it.
            kept = self._restore_cloud(self._initial, gone, keep=())
            # Restored faults would remember that an earlier test enabled them.
            self.faults.load(loaded.faults)
            self._initial = replace(self._initial, faults=self.faults.snapshot())
            self._snapshots.clear()
        else:
            kept = self._load(loaded, gone)
        self.faults.check_unfired(forget=True)
        self.awaited_nodes.clear()
        self.journal.clear()
        with self.cloud.core as store:
            if not self.cloud.core.run_id:  # With a seed, every test must get the same IDs.
                store.last_id = loaded.start.store.last_id
        return kept

    def save(self, name: str) -> StateSnapshot:
        """Save the current state as a named snapshot. Raises TooManySnapshots."""
        with self._changing:
            if name not in self._snapshots and len(self._snapshots) >= MAX_SNAPSHOTS:
                text = f"the limit of {MAX_SNAPSHOTS} state snapshots is reached"
                raise TooManySnapshots(f"{text}; delete one first")
            self._snapshots.pop(name, None)  # A replaced snapshot moves to the end.
            self._snapshots[name] = self._snapshot()
            return self._snapshots[name]

    def restore(self, name: str, caller: CallContext) -> StateSnapshot:
        """Replace the current state with a snapshot. Raises SnapshotNotFound.

        This clears the journal and leaves the clock unchanged.
        """
        with self._changing:
            snapshot = self._find_snapshot(name)
            gone = self._departed_nodes()
            self._require_no_agent_mounts()
            with self._driver_stopped(self.loaded, caller):
                # An ID can since have been reused, so compare positions, which never are.
                same = self.cloud.inspect(_with_data) & _with_data(snapshot.cloud.store)
                self._restore_cloud(snapshot, gone, keep={id for id, _, _ in same})
                self.agents.mark_deleted_since(snapshot.data_locations)
                self.faults.restore(snapshot.faults)
                self.journal.clear()
            return snapshot

    def current(self) -> tuple[StateSnapshot, LoadedScenario, DriverConfig]:
        """Return a consistent view of the current state, scenario and driver configuration."""
        with self._changing:
            return self._snapshot(), self.loaded, self.driver.config

    def snapshots(self) -> dict[str, StateSnapshot]:
        """Return the saved snapshots by name, oldest first."""
        with self._changing:
            return dict(self._snapshots)

    def delete(self, name: str) -> None:
        with self._changing:
            self._find_snapshot(name)
            del self._snapshots[name]

    def _restore_cloud(
        self, snapshot: StateSnapshot, gone: Collection[str], keep: Collection[str]
    ) -> list[str]:
        """Replace the cloud and the mount tables, and remove the data of all IDs not in `keep`.

        Recreates the instance of each node that was passed to `join`, unless it is in `gone`.
        Returns a warning for each volume whose data had to be kept.
        """
        with self.checks.replacing_cloud():
            self.cloud.restore(snapshot.cloud)
        self.driver.forget_timeouts()
        self._rejoin(self.loaded, gone)
        targets, remote = self.driver.targets, self.agents.nodes
        # Remove the old data and its targets first, so that no restored target shows that data.
        for record in self.mounts.records():
            if record.volume_id not in keep and not self.mounts.is_inline(record):
                self.mounts.forget(record, targets)
        kept = self.driver.contents.reset(keep)
        local = {node: table for node, table in snapshot.mounts.items() if node not in remote}
        self.mounts.restore(local, targets, self.driver.size_of)
        return kept

    def remove_orphaned_data(self) -> None:
        """Remove the data of disks and snapshots that no longer exist in the cloud."""
        self.driver.contents.keep_only(self.content_ids())

    def content_ids(self) -> list[str]:
        """Return the IDs of the resources that can hold data: all disks and disk snapshots."""
        resources = self.cloud.inspect(lambda store: [*store.disks, *store.snapshots])
        return [item.id for item in resources]

    def restart_driver(self, caller: CallContext) -> None:
        """Stop the driver and start a new one for the same cloud."""
        with self._changing, self._driver_stopped(self.loaded, caller):
            pass

    def stop_driver(self) -> None:
        with self._changing:
            self.driver.stop(CallContext(self.runtime))

    def _departed_nodes(self) -> set[str]:
        """Return the nodes whose instance was removed and whose agent has stopped calling."""
        nodes = list(self.agents.nodes)
        if not nodes:
            return set()
        removed = self.cloud.inspect(
            lambda store: {id for id in nodes if id not in store.instances}
        )
        return removed - self.presence.responding(removed)

    def _rejoin(self, loaded: LoadedScenario, gone: Collection[str]) -> None:
        """Recreate the instances of the nodes that have joined, except for those in `gone`.

        Kubelets do not register again after the cloud is replaced, so their nodes must still exist.
        """
        with self._joining:
            self._missed_nodes = set(gone)
            for node in (*self._local_nodes, *self.agents.nodes):
                if node not in gone:
                    self._ensure_instance(loaded, node)

    def _ensure_instance(self, loaded: LoadedScenario, node: str) -> None:
        try:
            ensure_instance(self.cloud, loaded.instance_template, node)
        except CannotJoin as error:
            _log.warning("%s", error)

    def _require_no_agent_mounts(self) -> None:
        """Raise VolumesMounted if a volume may still be staged or published on an agent's node."""
        in_use, deleted = self._agent_mounts()
        if deleted and not in_use:  # Wait for the agents' next Join to report unmounts.
            nodes = {record.node_id for record in deleted}
            self.presence.wait(nodes, lambda: not self._agent_mounts()[1])
            in_use, deleted = self._agent_mounts()
        if records := sorted(in_use + deleted):
            named = [
                f"{single_quoted(record.volume_id)} is {record.state} on node "
                f"{single_quoted(record.node_id)} at {single_quoted(record.path)}"
                for record in records[:_MAX_NAMED_RECORDS]
            ]
            if len(records) > len(named):
                named.append(f"and {len(records) - len(named):,} more")
            raise VolumesMounted(
                "the cloud cannot be replaced while volumes are mounted; delete the pods first, "
                "reset only faults and journal, or clear leftover records with "
                "`mockdriver ctl call ClearMounts`: " + ", ".join(named)
            )

    def _agent_mounts(self) -> tuple[list[MountRecord], list[MountRecord]]:
        """Return two lists of the mount records on agents' nodes.

        The first is for existing volumes. The second is for deleted volumes that may be mounted.
        """
        records = [item for item in self.mounts.records() if item.node_id in self.agents.nodes]
        ids = set(self.content_ids()) if records else set()
        in_use, deleted = [], []
        for record in records:
            if record.volume_id in ids or self.mounts.is_inline(record):
                in_use.append(record)
            elif self.agents.ledger.mounted_at(record.node_id, record.path) == record.volume_id:
                deleted.append(record)
        return in_use, deleted

    def _find_snapshot(self, name: str) -> StateSnapshot:
        snapshot = self._snapshots.get(name)
        if snapshot is None:
            raise SnapshotNotFound(f"there is no state snapshot named {single_quoted(name)}")
        return snapshot

    def _snapshot(self) -> StateSnapshot:
        return StateSnapshot(
            taken_seconds=self.runtime.now(),
            cloud=self.cloud.snapshot(),
            mounts=self.mounts.state(),
            faults=self.faults.snapshot(),
            data_locations=self.agents.locations(),
        )

    @contextmanager
    def _driver_stopped(self, loaded: LoadedScenario, caller: CallContext) -> Iterator[None]:
        """Stop the driver during the block, then start a new one for `loaded`.

        If the block fails, the new driver uses the previous scenario.
        """
        self.driver.stop(caller)
        try:
            yield
            self.loaded = loaded
        finally:
            self.driver = self._make_driver(self.loaded, self.mounts, self.checks)
            for switch in self._switch_callbacks:
                switch(self.driver, self.loaded)


def _with_data(store: Store) -> set[tuple[str, str, int]]:
    """Return the ID, kind and table position of each disk and disk snapshot."""
    return {
        (item.id, table.kind, position)
        for table in (store.disks, store.snapshots)
        for position, item in table.items()
    }
