"""Track the state that CSI responses imply, and compare it with the server's actual state."""

from __future__ import annotations

import threading
from collections import defaultdict, deque
from collections.abc import Collection

from mockdriver.control.v1 import cloud_pb2
from soak.process import NODES, SLOTS, Server, Violation, eventually

Fact = tuple[str, ...]
"""A statement that a resource exists, which can be true or false.

The forms are ("volume", name), ("snapshot", name), ("attached", volume id, node id) and ("target",
volume id, node id). A target is the result of NodePublishVolume.
"""


class Facts:
    """Tracks whether each fact is known to be true, known to be false, or could be either.

    A successful response determines the value. A call with an unknown outcome may have taken
    effect, or may still do so after later calls complete. Its effect remains possible until the
    server is idle.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._possible: dict[Fact, set[bool]] = {}
        self._pending: defaultdict[Fact, set[bool]] = defaultdict(set)
        self._history: defaultdict[str, deque[str]] = defaultdict(lambda: deque(maxlen=20))

    def record_success(self, fact: Fact, value: bool, description: str) -> None:
        """Record a successful call that set the fact to `value`."""
        with self._lock:
            self._history[fact[1]].append(description)
            self._possible[fact] = {value} | self._pending[fact]

    def record_unknown(self, fact: Fact, value: bool, description: str) -> None:
        """Record a call with an unknown outcome, which may set the fact to `value`."""
        with self._lock:
            self._history[fact[1]].append(description)
            self._pending[fact].add(value)
            self._possible[fact] = {value} | self._possible.get(fact, {False})

    def check(self, fact: Fact, observed: bool, source: str) -> None:
        """Raise Violation if the observed value contradicts the recorded calls."""
        with self._lock:
            if observed not in self._possible.get(fact, {False}):
                history = "\n  ".join(self._history[fact[1]]) or "no calls"
                state = "exists" if observed else "is missing"
                raise Violation(
                    f"{source} reports that {' '.join(fact)} {state} after:\n  {history}"
                )

    def settle(self, existing: Collection[Fact], source: str) -> None:
        """Check all facts against an idle server's state, and use that as the new baseline."""
        for fact in {*self._possible, *existing}:
            self.check(fact, fact in existing, source)
        with self._lock:
            self._possible = {fact: {True} for fact in existing}
            self._pending.clear()
            names = {fact[1] for fact in existing}
            for name in self._history.keys() - names:
                del self._history[name]


def unfinished(server: Server) -> list[str]:
    """Describe each running call and each attachment that is still changing."""
    calls = server.control.calls(code="RUNNING").list(10)
    attachments = server.control.cloud.ListAttachments.all().attachments
    return [
        *(f"call {call.sequence} ({call.rpc}) is still running" for call in calls),
        *(
            f"{item.disk} on {item.instance} is {item.state} and waits for {item.waits_for}"
            for item in attachments
            if item.state != "attached"
        ),
    ]


def settle(server: Server, facts: Facts, quotas: Collection[cloud_pb2.Api]) -> None:
    """Let all work finish, then compare the cloud with the responses. Raises Violation."""
    control = server.control
    control.faults.ClearFaults()
    control.cloud.SetTransitions(attach="immediately", detach="immediately")
    for api in quotas:
        control.cloud.SetQuota(api=api.name, quota=api.quota)

    def is_idle() -> bool:
        control.cloud.Release()
        for node in NODES:  # Only cloud API reads advance an "after N reads" transition.
            server.csi.controller.ControllerGetNodeInfo(node_id=node)
        return not unfinished(server)

    if not eventually(is_idle):
        raise server.abort(f"the server did not become idle: {'; '.join(unfinished(server))}")
    attachments = control.cloud.ListAttachments.all().attachments
    disks = control.cloud.ListDisks.all().disks
    existing: set[Fact] = {("volume", disk.tags["csi-volume-name"]) for disk in disks if disk.tags}
    snapshots = control.cloud.ListDiskSnapshots.all().snapshots
    existing |= {("snapshot", item.tags["csi-snapshot-name"]) for item in snapshots}
    existing |= {
        ("attached", item.disk, item.instance) for item in attachments if not item.out_of_band
    }
    existing |= {
        ("target", *path.name.split("@")) for path in (server.directory / "targets").iterdir()
    }
    facts.settle(existing, "the control API")
    for node in NODES:
        response = server.csi.controller.ControllerGetNodeInfo(node_id=node)
        control_view = control.cloud.GetNodeInfo(node_id=node)
        attached = [item.disk for item in attachments if item.instance == node]
        listed = [item.volume_id for item in response.published_volumes]
        if not (
            sorted(listed) == sorted(control_view.published_volumes) == sorted(attached)
            and response.max_volumes_per_node == control_view.max_volumes_per_node
            and len(attached) <= SLOTS
        ):
            raise Violation(
                f"{node} has the disks {attached}, but CSI reports {response} "
                f"and the control API reports {control_view}"
            )
