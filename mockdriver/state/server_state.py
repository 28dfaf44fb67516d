"""The whole of a running mock, and what changes all of it at once.

A scenario is loaded, the state is set back, a snapshot is restored, the driver is started again:
each of these stops the driver first, so that no call of the state before acts on the one after, and
ends with a driver that serves. They come one after the other.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field

from mockdriver.cloud import CallContext, Cloud, CloudSnapshot
from mockdriver.cloud.errors import quoted
from mockdriver.driver.context import DriverConfig
from mockdriver.driver.driver import Driver
from mockdriver.driver.mounts.mount_table import MountsState, MountTables
from mockdriver.faults.engine import FaultEngine
from mockdriver.faults.engine import Snapshot as FaultsSnapshot
from mockdriver.journal import Journal
from mockdriver.runtime import Runtime
from mockdriver.scenario.joining import CannotJoin, ensure_instance
from mockdriver.scenario.model import LoadedScenario
from mockdriver.state.agent_registry import AgentRegistry
from mockdriver.validation.errors import InvalidInput, unknown_name_error

PARTS = ("cloud", "driver", "faults", "journal", "clock")
"""What a reset can be limited to."""

MAX_SNAPSHOTS = 100
"""One of 5,000 instances takes some megabytes."""

Switch = Callable[[Driver, LoadedScenario], None]
"""Lets the sockets serve another driver, of the same scenario or of a new one."""

_log = logging.getLogger("mockdriver")


class VolumesMounted(Exception):
    """The cloud cannot be replaced while agents have volumes mounted."""


class SnapshotNotFound(Exception):
    """No state snapshot has this name."""


class TooManySnapshots(Exception):
    """The limit of state snapshots is reached."""


@dataclass
class Endpoints:
    """Where a mock listens, as endpoints (`unix:///path`); empty where there is none.

    `node_id` is the node of the Node service at the endpoint, `nodes` are the endpoints of others.
    """

    endpoint: str = ""
    node_id: str | None = None
    nodes: dict[str, str] = field(default_factory=dict)
    control: str = ""


@dataclass(frozen=True, slots=True)
class StateSnapshot:
    """Cloud, mounts and faults at one moment; `taken_seconds` is on the runtime's clock."""

    taken_seconds: float
    cloud: CloudSnapshot
    mounts: MountsState
    faults: FaultsSnapshot


class ServerState:
    """What the control API reads and changes.

    Cloud, mount tables, faults and journal outlive the driver in front of them.
    """

    def __init__(
        self,
        runtime: Runtime,
        loaded: LoadedScenario,
        cloud: Cloud,
        journal: Journal,
        faults: FaultEngine,
        make_driver: Callable[[LoadedScenario, MountTables], Driver],
        agents: AgentRegistry | None = None,
    ) -> None:
        self.runtime = runtime
        self.loaded = loaded
        self.cloud = cloud
        self.journal = journal
        self.faults = faults
        self.agents = agents or AgentRegistry(runtime)
        self.mounts = MountTables(runtime, remote=self.agents.nodes)
        self.driver = make_driver(loaded, self.mounts)
        self.endpoints = Endpoints()
        self._make_driver = make_driver
        self._switches: list[Switch] = []
        self._changing = runtime.lock()
        self._joining = runtime.lock()
        self._local_nodes: list[str] = []
        self._start = self._snapshot()
        self._snapshots: dict[str, StateSnapshot] = {}

    def on_switch(self, switch: Switch) -> None:
        self._switches.append(switch)

    def join(self, node: str, *, has_agent: bool = False) -> None:
        """Give a node an instance, now and whenever the cloud is replaced. Raises CannotJoin."""
        with self._joining:
            ensure_instance(self.cloud, self.loaded.instance_template, node)
            if has_agent:
                self.agents.add_node(node)
            else:
                self._local_nodes.append(node)

    def load(self, loaded: LoadedScenario, caller: CallContext) -> None:
        """Let a scenario take the place of everything: all snapshots are forgotten, too."""
        self._require_no_agent_mounts()
        with self._changing, self._driver_stopped(loaded, caller):
            self.cloud.load(loaded.start)
            self.driver.rules.reset()
            self.mounts.restore({}, self.driver.targets)
            self.driver.contents.keep_only(())
            self.faults.load(loaded.faults)
            self.journal.clear()
            self.runtime.start_clock()
            self._start = self._snapshot()
            self._snapshots.clear()
            self._rejoin(loaded)

    def reset(self, parts: Collection[str], caller: CallContext) -> None:
        """Go back to the loaded scenario, by part if any are named; raises InvalidInput.

        The mount tables are part of the cloud. The clock goes on if it was stopped; it never goes
        back.
        """
        for index, part in enumerate(parts):
            if part not in PARTS:
                raise InvalidInput(("parts", index), unknown_name_error("part", part, PARTS))
        wanted = frozenset(parts or PARTS)
        if "cloud" in wanted:
            self._require_no_agent_mounts()
        with self._changing, ExitStack() as stack:
            if "driver" in wanted:
                stack.enter_context(self._driver_stopped(self.loaded, caller))
            if "cloud" in wanted:  # First, because writing the state file can fail.
                self.restore_cloud(self._start.cloud, self._start.mounts)
                self.driver.contents.keep_only(())
            if "faults" in wanted:
                self.faults.restore(self._start.faults)
            if "journal" in wanted:
                self.journal.clear()
            if "clock" in wanted:
                self.runtime.start_clock()

    def save(self, name: str) -> StateSnapshot:
        """Keep the present state under a name; raises TooManySnapshots."""
        with self._changing:
            if name not in self._snapshots and len(self._snapshots) >= MAX_SNAPSHOTS:
                text = f"the limit of {MAX_SNAPSHOTS} state snapshots is reached"
                raise TooManySnapshots(f"{text}; delete one first")
            self._snapshots.pop(name, None)  # the new one is the newest
            self._snapshots[name] = self._snapshot()
            return self._snapshots[name]

    def restore(self, name: str, caller: CallContext) -> StateSnapshot:
        """Put a kept state in the place of the present one; raises SnapshotNotFound.

        The record of calls begins anew. The clock stays as it is.
        """
        with self._changing:
            snapshot = self._kept(name)
            self._require_no_agent_mounts()
            with self._driver_stopped(self.loaded, caller):
                self.restore_cloud(snapshot.cloud, snapshot.mounts)
                self.faults.restore(snapshot.faults)
                self.journal.clear()
            return snapshot

    def present(self) -> tuple[StateSnapshot, LoadedScenario, DriverConfig]:
        """Return the present state, of which scenario and with which driver it is."""
        with self._changing:
            return self._snapshot(), self.loaded, self.driver.config

    def snapshots(self) -> dict[str, StateSnapshot]:
        """Return what is kept, by name, oldest first."""
        with self._changing:
            return dict(self._snapshots)

    def delete(self, name: str) -> None:
        with self._changing:
            self._kept(name)
            del self._snapshots[name]

    def restore_cloud(self, cloud: CloudSnapshot, mounts: MountsState) -> None:
        """Replace the cloud and the mount tables with an earlier state."""
        self.cloud.restore(cloud)
        self.driver.rules.reset()
        self._rejoin(self.loaded)
        local = {node: table for node, table in mounts.items() if node not in self.agents.nodes}
        self.mounts.restore(local, self.driver.targets, self.driver.size_of)
        self.drop_contents()

    def drop_contents(self) -> None:
        """Remove what disks and snapshots held that the cloud no longer has."""
        self.driver.contents.keep_only(self.content_ids())

    def content_ids(self) -> list[str]:
        """Return the IDs of everything that can hold data."""
        there = self.cloud.inspect(lambda store: [*store.disks, *store.snapshots])
        return [item.id for item in there]

    def restart_driver(self, caller: CallContext) -> None:
        """Stop the driver and start another one over the same cloud."""
        with self._changing, self._driver_stopped(self.loaded, caller):
            pass

    def stop_driver(self) -> None:
        with self._changing:
            self.driver.stop(CallContext(self.runtime))

    def _rejoin(self, loaded: LoadedScenario) -> None:
        """Recreate the instances of joined nodes, because kubelets do not register again."""
        with self._joining:
            for node in (*self._local_nodes, *self.agents.nodes):
                try:
                    ensure_instance(self.cloud, loaded.instance_template, node)
                except CannotJoin as error:
                    _log.warning("%s", error)

    def _require_no_agent_mounts(self) -> None:
        if nodes := self.mounts.remote_nodes_with_mounts():
            raise VolumesMounted(
                f"the cloud cannot be replaced while volumes are mounted on node "
                f"{quoted(nodes[0])}; delete the pods first, or reset only faults and journal"
            )

    def _kept(self, name: str) -> StateSnapshot:
        snapshot = self._snapshots.get(name)
        if snapshot is None:
            raise SnapshotNotFound(f"there is no state snapshot named {quoted(name)}")
        return snapshot

    def _snapshot(self) -> StateSnapshot:
        return StateSnapshot(
            taken_seconds=self.runtime.now(),
            cloud=self.cloud.snapshot(),
            mounts=self.mounts.state(),
            faults=self.faults.snapshot(),
        )

    @contextmanager
    def _driver_stopped(self, loaded: LoadedScenario, caller: CallContext) -> Iterator[None]:
        """Stop the driver for the length of the block; then another one serves, for `loaded`.

        If the block fails, it is for the scenario of before.
        """
        self.driver.stop(caller)
        try:
            yield
            self.loaded = loaded
        finally:
            driver = self._make_driver(self.loaded, self.mounts)
            driver.rules.continue_from(self.driver.rules)
            self.driver = driver
            for switch in self._switches:
                switch(self.driver, self.loaded)
