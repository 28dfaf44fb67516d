"""Clients that do what orchestrators do, and somebody who steers the server meanwhile."""

from __future__ import annotations

import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from random import Random
from typing import Any

from csi_spec import csi_pb2
from mockdriver.client import ControlError, CsiError
from mockdriver.client.faults import Target
from mockdriver.control.v1 import cloud_pb2
from soak.model import Facts
from soak.process import NODES, SLOTS, Server, Violation

CLIENTS = 8
VOLUMES = 6
"""Of each client; together they have as many as fit on the nodes."""

TIMEOUT_SECONDS = 3.0
PLANTED = "planted"
"""What the messages of faults say: such an answer does not tell what was done."""

REFUSALS = ("NOT_FOUND", "FAILED_PRECONDITION", "RESOURCE_EXHAUSTED", "ALREADY_EXISTS")
"""After these nothing has been done."""

BROKEN = ("INTERNAL", "UNKNOWN")
"""No server answers so by itself."""

_Mode = csi_pb2.VolumeCapability.AccessMode
CAPABILITY = csi_pb2.VolumeCapability(
    mount=csi_pb2.VolumeCapability.MountVolume(),
    access_mode=_Mode(mode=_Mode.SINGLE_NODE_WRITER),
)


class Client:
    """Uses volumes of its own, one call after the other, and believes every answer."""

    def __init__(self, name: str, seed: str, server: Server, facts: Facts) -> None:
        self._random = Random(f"{seed} {name}")
        self._folder, self._facts, self._csi = server.folder, facts, server.connect()
        self._ids = dict.fromkeys([f"{name}-{number}" for number in range(VOLUMES)], "")
        self._snapshot_ids: dict[str, str] = {}
        self.outcomes: Counter[str] = Counter()

    def run(self, stopping: threading.Event) -> None:
        """Make calls until the end."""
        while not stopping.is_set():
            name, node = self._random.choice(list(self._ids)), self._random.choice(NODES)
            looks = self._ids[name] and self._random.random() < 0.3
            (self._look if looks else self._change)(name, node)
        self._csi.close()

    def _change(self, name: str, node: str) -> None:
        """Make a call after which something is there or gone, and note what it was answered."""
        id, controller, at_node = self._ids[name], self._csi.controller, self._csi.node_of(node)
        volume, attached, target = ("volume", name), ("attached", id, node), ("target", id, node)
        of, use = {"volume_id": id}, {"volume_capability": CAPABILITY}
        path = {"target_path": str(self._folder / "targets" / f"{id}@{node}")}
        staging = {"staging_target_path": str(self._folder)}
        there = {"name": name, "volume_capabilities": [CAPABILITY]}
        snapshot, larger = ("snapshot", name), {"required_bytes": self._random.randrange(1, 2**36)}
        choices: list[tuple[Any, dict[str, Any], tuple[str, ...] | None, bool]] = [
            (controller.CreateVolume, there, volume, True),
            (controller.DeleteVolume, of, volume, False),
            (controller.ControllerExpandVolume, of | {"capacity_range": larger}, None, True),
            (controller.CreateSnapshot, {"name": name, "source_volume_id": id}, snapshot, True),
            (controller.ControllerPublishVolume, of | use | {"node_id": node}, attached, True),
            (controller.ControllerUnpublishVolume, of | {"node_id": node}, attached, False),
            (at_node.NodeStageVolume, of | staging | use, None, True),
            (at_node.NodePublishVolume, of | staging | use | path, target, True),
            (at_node.NodeUnpublishVolume, of | path, target, False),
            (at_node.NodeUnstageVolume, of | staging, None, False),
        ]
        if name in self._snapshot_ids:
            of_it = {"snapshot_id": self._snapshot_ids[name]}
            choices.append((controller.DeleteSnapshot, of_it, snapshot, False))
        rpc, fields, fact, value = self._random.choice(choices) if id else choices[0]
        code, answer = self._call(rpc, **fields)
        if fact is not None:
            said = f"{rpc.name} {fact[-1]} -> {code}"
            if code == "OK":
                self._facts.told(fact, value, said)
            elif code not in REFUSALS or answer.startswith(PLANTED):
                self._facts.unanswered(fact, value, said)
        if code == "OK" and fact is volume and value:
            self._ids[name] = answer.volume.volume_id
        if code == "OK" and fact is snapshot and value:
            self._snapshot_ids[name] = answer.snapshot.snapshot_id
        if code == "NOT_FOUND":
            self._facts.check(volume, False, rpc.name)

    def _look(self, name: str, node: str) -> None:
        """Ask in several ways, and compare with what is known."""
        id, controller = self._ids[name], self._csi.controller
        for rpc in (self._csi.identity.Probe, controller.GetCapacity):
            self._call(rpc)
        code, seen = self._call(controller.ControllerGetNodeInfo, node_id=node)
        if code == "OK":
            on_node = [item.volume_id for item in seen.published_volumes]
            self._facts.check(("attached", id, node), id in on_node, "ControllerGetNodeInfo")
            if len(on_node) > SLOTS:
                raise Violation(f"{node} has {SLOTS} slots but reports the volumes {on_node}")
        code, seen = self._call(controller.ControllerGetVolume, volume_id=id)
        if code == "OK":
            for other in NODES:
                on = other in seen.status.published_node_ids
                self._facts.check(("attached", id, other), on, "ControllerGetVolume")
        code, seen = self._call(controller.ListVolumes)
        if code == "OK":
            listed = id in [entry.volume.volume_id for entry in seen.entries]
            self._facts.check(("volume", name), listed, "ListVolumes")

    def _call(self, rpc: Any, **fields: Any) -> tuple[str, Any]:
        """Return the code and the answer, or the message; some hardly wait, some leave."""
        chance, moment = self._random.random(), self._random.uniform(0.001, 0.05)
        pending = rpc.within(moment if chance < 0.05 else TIMEOUT_SECONDS).begin(**fields)
        if chance > 0.95:
            time.sleep(moment)
            pending.cancel()
        code, answer = "OK", None
        try:
            answer = pending.result()
        except CsiError as error:
            code, answer = error.code.name, error.message
            if code in BROKEN and not answer.startswith(PLANTED):
                raise Violation(f"{rpc.name} {fields} failed with {code}: {answer}") from None
            if code == "UNAVAILABLE":
                time.sleep(moment)
        self.outcomes[code] += 1
        return code, answer


FAULTY: tuple[Target, ...] = (
    *("CreateVolume", "DeleteVolume", "ControllerPublishVolume", "ControllerUnpublishVolume"),
    *("ControllerGetVolume", "ListVolumes", "NodeStageVolume", "NodePublishVolume"),
    *("NodeUnpublishVolume", "CreateSnapshot", "DeleteSnapshot", "ControllerExpandVolume"),
    *("attach", "detach", "create_disk", "delete_disk", "describe_disks", "create_snapshot"),
)


def steer(server: Server, random: Random) -> None:
    """Change one thing of the server; `settle` puts all of it back."""
    control, cloud = server.control, server.control.cloud
    rpc, node, disk = random.choice(FAULTY), random.choice(NODES), f"extra-{random.randrange(4)}"
    refusal: dict[str, Any] = (
        {"error": "Throttled"} if rpc.islower() else {"code": "ABORTED", "message": PLANTED}
    )
    does = random.choice([refusal, {"no_answer": True}, {"delay": 0.3}, {"hold": f"at {rpc}"}])
    fault: dict[str, Any] = {"when": random.choice(["before", "after"]), "lifetime": 1, **does}
    ways = ["immediately", "after 50ms", "after 2 reads", "after 300ms", "held"]
    quota = cloud_pb2.Quota(burst=5, per_second=20)
    steps: list[Callable[[], object]] = [
        lambda: control.faults.add(rpc, probability=0.3, seed=1, **fault),
        control.faults.ReleaseBarrier,
        lambda: cloud.SetTransitions(
            attach=random.choice(ways), detach=random.choice(ways), snapshot=random.choice(ways)
        ),
        cloud.Release,
        lambda: cloud.SetQuota(api="detach", quota=quota),
        lambda: cloud.attach(node, disk),
        lambda: cloud.detach(node, disk),
        lambda: cloud.AddNetworkInterface(instance=node),
        lambda: cloud.RemoveNetworkInterface(instance=node),
        lambda: control.clock.advance(0.5),
        lambda: control.state.SaveSnapshot(name="soak"),
        control.state.ExportScenario,
        lambda: control.calls("*Volume", code="!OK").list(100),
    ]
    try:
        random.choice(steps)()
    except ControlError as error:
        refused = error.code.name not in (*BROKEN, "UNAVAILABLE", "DEADLINE_EXCEEDED")
        if not refused and not server.is_ending:
            raise Violation(f"the control API failed: {error}") from None


@contextmanager
def traffic(server: Server, facts: Facts, seed: str, outcomes: Counter[str]) -> Iterator[None]:
    """Have clients make calls while the block runs; raises the first Violation they find."""
    stopping, found, random = threading.Event(), list[BaseException](), Random(f"{seed} steering")
    crew = [Client(f"c{number}", seed, server, facts) for number in range(CLIENTS)]

    def steer_on() -> None:
        while not stopping.wait(0.05):
            steer(server, random)

    def watched(work: Callable[[], None]) -> None:
        try:
            work()
        except BaseException as error:
            found.append(error)
            stopping.set()

    works = [steer_on, *(lambda client=client: client.run(stopping) for client in crew)]
    threads = [threading.Thread(target=watched, args=(work,), daemon=True) for work in works]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        stopping.set()
        for thread in threads:
            thread.join()
        for client in crew:
            outcomes.update(client.outcomes)
        if found:  # which comes first, whatever the block fails with
            raise found[0]
