"""What clients were told, and whether it is what is there."""

from __future__ import annotations

import threading
from collections import defaultdict, deque
from collections.abc import Collection

from mockdriver.control.v1 import cloud_pb2
from soak.process import NODES, SLOTS, Server, Violation, eventually

Fact = tuple[str, ...]
"""("volume", name), ("snapshot", name), ("attached", volume id, node id), ("target", the same)."""


class Facts:
    """For each fact whether it may be true now, and whether it may be false.

    An answer settles it. A call without one may have done its work, or may do it later on, when
    others have been answered: its effect stays possible until the server has come to rest.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._possible: dict[Fact, set[bool]] = {}
        self._late: defaultdict[Fact, set[bool]] = defaultdict(set)
        self._history: defaultdict[str, deque[str]] = defaultdict(lambda: deque(maxlen=20))

    def told(self, fact: Fact, value: bool, said: str) -> None:
        """Note that a call was answered with OK, after which the fact has this value."""
        with self._lock:
            self._history[fact[1]].append(said)
            self._possible[fact] = {value} | self._late[fact]

    def unanswered(self, fact: Fact, value: bool, said: str) -> None:
        """Note a call that would give the fact this value, and has or has not done so."""
        with self._lock:
            self._history[fact[1]].append(said)
            self._late[fact].add(value)
            self._possible[fact] = {value} | self._possible.get(fact, {False})

    def check(self, fact: Fact, seen: bool, by: str) -> None:
        """Raise Violation if what somebody sees cannot be."""
        with self._lock:
            if seen not in self._possible.get(fact, {False}):
                told = "\n  ".join(self._history[fact[1]]) or "no calls"
                state = "exists" if seen else "is missing"
                raise Violation(f"{by} reports that {' '.join(fact)} {state} after:\n  {told}")

    def settle(self, there: Collection[Fact], by: str) -> None:
        """Compare all with what is there while no call is under way, and go on from that."""
        for fact in {*self._possible, *there}:
            self.check(fact, fact in there, by)
        with self._lock:
            self._possible = {fact: {True} for fact in there}
            self._late.clear()
            known = {fact[1] for fact in there}
            for gone in self._history.keys() - known:
                del self._history[gone]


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

    def is_at_rest() -> bool:
        control.cloud.Release()
        for node in NODES:  # Only cloud API reads advance an "after N reads" transition.
            server.csi.controller.ControllerGetNodeInfo(node_id=node)
        return not unfinished(server)

    if not eventually(is_at_rest):
        raise server.broken(f"the server did not become idle: {'; '.join(unfinished(server))}")
    attachments = control.cloud.ListAttachments.all().attachments
    disks = control.cloud.ListDisks.all().disks
    there: set[Fact] = {("volume", disk.tags["csi-volume-name"]) for disk in disks if disk.tags}
    snapshots = control.cloud.ListDiskSnapshots.all().snapshots
    there |= {("snapshot", item.tags["csi-snapshot-name"]) for item in snapshots}
    there |= {
        ("attached", item.disk, item.instance) for item in attachments if not item.out_of_band
    }
    there |= {("target", *path.name.split("@")) for path in (server.folder / "targets").iterdir()}
    facts.settle(there, "the control API")
    for node in NODES:
        told = server.csi.controller.ControllerGetNodeInfo(node_id=node)
        known = control.cloud.GetNodeInfo(node_id=node)
        on = [item.disk for item in attachments if item.instance == node]
        listed = [item.volume_id for item in told.published_volumes]
        if not (
            sorted(listed) == sorted(known.published_volumes) == sorted(on)
            and told.max_volumes_per_node == known.max_volumes_per_node
            and len(on) <= SLOTS
        ):
            raise Violation(
                f"{node} has the disks {on}, but CSI reports {told} "
                f"and the control API reports {known}"
            )
