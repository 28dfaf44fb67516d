"""Clients that send CSI requests as a CO would, and a thread that sends random control requests."""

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
"""Volumes per client. CLIENTS * VOLUMES equals the total number of slots on all nodes."""

TIMEOUT_SECONDS = 3.0
INJECTED = "planted"
"""The message of injected errors. Such an error does not show whether the call took effect."""

NO_EFFECT_CODES = ("NOT_FOUND", "FAILED_PRECONDITION", "RESOURCE_EXHAUSTED", "ALREADY_EXISTS")
"""Status codes that guarantee that the call had no effect."""

BUG_CODES = ("INTERNAL", "UNKNOWN")
"""Status codes that indicate a server bug, unless a fault injected them."""

_Mode = csi_pb2.VolumeCapability.AccessMode
CAPABILITY = csi_pb2.VolumeCapability(
    mount=csi_pb2.VolumeCapability.MountVolume(),
    access_mode=_Mode(mode=_Mode.SINGLE_NODE_WRITER),
)


class Client:
    """Makes sequential calls on volumes that no other client uses, and records each outcome."""

    def __init__(self, name: str, seed: str, server: Server, facts: Facts) -> None:
        self._random = Random(f"{seed} {name}")
        self._directory, self._facts, self._csi = server.directory, facts, server.connect()
        self._ids = dict.fromkeys([f"{name}-{number}" for number in range(VOLUMES)], "")
        self._snapshot_ids: dict[str, str] = {}
        self.outcomes: Counter[str] = Counter()

    def run(self, stopping: threading.Event) -> None:
        """Make calls until `stopping` is set."""
        while not stopping.is_set():
            name, node = self._random.choice(list(self._ids)), self._random.choice(NODES)
            read_only = self._ids[name] and self._random.random() < 0.3
            (self._read_and_check if read_only else self._mutate)(name, node)
        self._csi.close()

    def _mutate(self, name: str, node: str) -> None:
        """Make a random mutating call, and record its outcome."""
        id, controller, node_service = (
            self._ids[name],
            self._csi.controller,
            self._csi.node_of(node),
        )
        volume, attached, target = ("volume", name), ("attached", id, node), ("target", id, node)
        by_id, capability = {"volume_id": id}, {"volume_capability": CAPABILITY}
        path = {"target_path": str(self._directory / "targets" / f"{id}@{node}")}
        staging = {"staging_target_path": str(self._directory)}
        create = {"name": name, "volume_capabilities": [CAPABILITY]}
        snapshot, capacity = (
            ("snapshot", name),
            {"required_bytes": self._random.randrange(1, 2**36)},
        )
        choices: list[tuple[Any, dict[str, Any], tuple[str, ...] | None, bool]] = [
            (controller.CreateVolume, create, volume, True),
            (controller.DeleteVolume, by_id, volume, False),
            (controller.ControllerExpandVolume, by_id | {"capacity_range": capacity}, None, True),
            (controller.CreateSnapshot, {"name": name, "source_volume_id": id}, snapshot, True),
            (
                controller.ControllerPublishVolume,
                by_id | capability | {"node_id": node},
                attached,
                True,
            ),
            (controller.ControllerUnpublishVolume, by_id | {"node_id": node}, attached, False),
            (node_service.NodeStageVolume, by_id | staging | capability, None, True),
            (node_service.NodePublishVolume, by_id | staging | capability | path, target, True),
            (node_service.NodeUnpublishVolume, by_id | path, target, False),
            (node_service.NodeUnstageVolume, by_id | staging, None, False),
        ]
        if name in self._snapshot_ids:
            by_snapshot_id = {"snapshot_id": self._snapshot_ids[name]}
            choices.append((controller.DeleteSnapshot, by_snapshot_id, snapshot, False))
        rpc, fields, fact, value = self._random.choice(choices) if id else choices[0]
        code, response = self._call(rpc, **fields)
        if fact is not None:
            description = f"{rpc.name} {fact[-1]} -> {code}"
            if code == "OK":
                self._facts.record_success(fact, value, description)
            elif code not in NO_EFFECT_CODES or response.startswith(INJECTED):
                self._facts.record_unknown(fact, value, description)
        if code == "OK" and fact is volume and value:
            self._ids[name] = response.volume.volume_id
        if code == "OK" and fact is snapshot and value:
            self._snapshot_ids[name] = response.snapshot.snapshot_id
        if code == "NOT_FOUND":
            self._facts.check(volume, False, rpc.name)

    def _read_and_check(self, name: str, node: str) -> None:
        """Read the state through several RPCs, and check it against the recorded facts."""
        id, controller = self._ids[name], self._csi.controller
        for rpc in (self._csi.identity.Probe, controller.GetCapacity):
            self._call(rpc)
        code, response = self._call(controller.ControllerGetNodeInfo, node_id=node)
        if code == "OK":
            on_node = [item.volume_id for item in response.published_volumes]
            self._facts.check(("attached", id, node), id in on_node, "ControllerGetNodeInfo")
            if len(on_node) > SLOTS:
                raise Violation(f"{node} has {SLOTS} slots but reports the volumes {on_node}")
        code, response = self._call(controller.ControllerGetVolume, volume_id=id)
        if code == "OK":
            for other in NODES:
                published = other in response.status.published_node_ids
                self._facts.check(("attached", id, other), published, "ControllerGetVolume")
        code, response = self._call(controller.ListVolumes)
        if code == "OK":
            listed = id in [entry.volume.volume_id for entry in response.entries]
            self._facts.check(("volume", name), listed, "ListVolumes")

    def _call(self, rpc: Any, **fields: Any) -> tuple[str, Any]:
        """Return the status code, and the response or error message.

        About 5% of the calls get a very short deadline, and another 5% are canceled.
        """
        chance, delay = self._random.random(), self._random.uniform(0.001, 0.05)
        pending = rpc.within(delay if chance < 0.05 else TIMEOUT_SECONDS).begin(**fields)
        if chance > 0.95:
            time.sleep(delay)
            pending.cancel()
        code, response = "OK", None
        try:
            response = pending.result()
        except CsiError as error:
            code, response = error.code.name, error.message
            if code in BUG_CODES and not response.startswith(INJECTED):
                raise Violation(f"{rpc.name} {fields} failed with {code}: {response}") from None
            if code == "UNAVAILABLE":
                time.sleep(delay)
        self.outcomes[code] += 1
        return code, response


FAULT_TARGETS: tuple[Target, ...] = (
    *("CreateVolume", "DeleteVolume", "ControllerPublishVolume", "ControllerUnpublishVolume"),
    *("ControllerGetVolume", "ListVolumes", "NodeStageVolume", "NodePublishVolume"),
    *("NodeUnpublishVolume", "CreateSnapshot", "DeleteSnapshot", "ControllerExpandVolume"),
    *("attach", "detach", "create_disk", "delete_disk", "describe_disks", "create_snapshot"),
)


def send_control_request(server: Server, random: Random) -> None:
    """Send one random control request, such as adding a fault or attaching a disk."""
    control, cloud = server.control, server.control.cloud
    rpc, node, disk = (
        random.choice(FAULT_TARGETS),
        random.choice(NODES),
        f"extra-{random.randrange(4)}",
    )
    failure: dict[str, Any] = (
        {"error": "Throttled"} if rpc.islower() else {"code": "ABORTED", "message": INJECTED}
    )
    action = random.choice([failure, {"no_answer": True}, {"delay": 0.3}, {"hold": f"at {rpc}"}])
    fault: dict[str, Any] = {"when": random.choice(["before", "after"]), "lifetime": 1, **action}
    transitions = ["immediately", "after 50ms", "after 2 reads", "after 300ms", "held"]
    quota = cloud_pb2.Quota(burst=5, per_second=20)
    steps: list[Callable[[], object]] = [
        lambda: control.faults.add(rpc, probability=0.3, seed=1, **fault),
        control.faults.ReleaseBarrier,
        lambda: cloud.SetTransitions(
            attach=random.choice(transitions),
            detach=random.choice(transitions),
            snapshot=random.choice(transitions),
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
        expected = error.code.name not in (*BUG_CODES, "UNAVAILABLE", "DEADLINE_EXCEEDED")
        if not expected and not server.is_stopping:
            raise Violation(f"the control API failed: {error}") from None


@contextmanager
def traffic(server: Server, facts: Facts, seed: str, outcomes: Counter[str]) -> Iterator[None]:
    """Run the clients during the block. Raises the first Violation that they find."""
    stopping, errors, random = threading.Event(), list[BaseException](), Random(f"{seed} steering")
    clients = [Client(f"c{number}", seed, server, facts) for number in range(CLIENTS)]

    def control_loop() -> None:
        while not stopping.wait(0.05):
            send_control_request(server, random)

    def record_errors(task: Callable[[], None]) -> None:
        try:
            task()
        except BaseException as error:
            errors.append(error)
            stopping.set()

    tasks = [control_loop, *(lambda client=client: client.run(stopping) for client in clients)]
    threads = [threading.Thread(target=record_errors, args=(task,), daemon=True) for task in tasks]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        stopping.set()
        for thread in threads:
            thread.join()
        for client in clients:
            outcomes.update(client.outcomes)
        if errors:  # A client's error takes precedence over an exception from the `with` block.
            raise errors[0]
