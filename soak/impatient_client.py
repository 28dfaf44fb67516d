"""A correct CO that abandons calls, and then repeats or undoes them.

Each client owns its volumes and waits for one call at a time. With one writer per resource, every
read must show the last acknowledged write.
"""

from __future__ import annotations

import random
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from csi_spec import csi_pb2
from mockdriver.cloud.resources import GIB
from mockdriver.testing import Driver
from soak.process import LIMIT_SECONDS, Violation
from soak.traffic import CAPABILITY

NODE = "node-1"
RETRIABLE = {"ABORTED", "CANCELLED", "DEADLINE_EXCEEDED", "UNAVAILABLE"}

Call = tuple[str, dict[str, Any]]
"""The name of an RPC, and the fields of its request."""


class ImpatientClient:
    def __init__(self, name: str, driver: Driver, stubs: tuple[Any, Any], root: Path) -> None:
        self.name, self.driver, self.root = name, driver, root
        self.controller, self.node = stubs
        self.random = random.Random(name)
        self.history: list[tuple[str, str]] = []

    def send(self, call: Call, seconds: float, *, cancel: bool = False) -> Any:
        """Make one attempt. Return the response, or None if the outcome is unknown."""
        rpc, fields = call
        method = getattr(self.node if rpc.startswith("Node") else self.controller, rpc)
        request = getattr(csi_pb2, f"{rpc}Request")(**fields)
        future = method.future(request, timeout=None if cancel else seconds)
        if cancel:
            time.sleep(seconds)
            future.cancel()
        code = future.code().name
        self.history.append((rpc, code))
        if code not in {"OK", *RETRIABLE}:
            raise Violation(f"{rpc} returned {code}: {future.details()}")
        return future.result() if code == "OK" else None

    def abandon(self, call: Call) -> Any:
        """Make one attempt, which times out or is canceled after 1 to 100 ms."""
        seconds = 10 ** self.random.uniform(-3, -1)
        return self.send(call, seconds, cancel=self.random.random() < 0.5)

    def finish(self, call: Call) -> Any:
        """Retry a call until it succeeds."""
        end, pause = time.monotonic() + LIMIT_SECONDS, 0.002
        while (response := self.send(call, LIMIT_SECONDS)) is None:
            if time.monotonic() > end:
                raise Violation(f"{call[0]} does not converge")
            time.sleep(pause := min(2 * pause, 0.1))
        return response

    def write(self, rpc: str, **fields: Any) -> Any:
        return self.abandon((rpc, fields)) or self.finish((rpc, fields))

    def overrule(self, abandoned: Call, final: Call, holds: Callable[[], bool]) -> None:
        """Abandon one call and finish another. `holds` checks that the second one is in effect."""
        self.abandon(abandoned)
        self.finish(final)
        time.sleep(0.03)  # Give the abandoned call time to interfere.
        if not holds():
            raise Violation(f"{abandoned[0]} is in effect after {final[0]} returned OK")

    @contextmanager
    def step(self, do: Call, undo: Call, exists: Callable[[], bool]) -> Iterator[None]:
        """Set something up for the block, with changes of mind in both directions."""
        self.overrule(do, undo, lambda: not exists())
        self.write(do[0], **do[1])
        self.overrule(undo, do, exists)
        yield
        self.overrule(do, undo, lambda: not exists())

    @contextmanager
    def volume(self, name: str, **fields: Any) -> Iterator[str]:
        created = self.write("CreateVolume", name=name, volume_capabilities=[CAPABILITY], **fields)
        yield created.volume.volume_id
        self.write("DeleteVolume", volume_id=created.volume.volume_id)

    def is_attached(self, id: str) -> bool:
        info = self.finish(("ControllerGetNodeInfo", {"node_id": NODE}))
        return any(item.volume_id == id for item in info.published_volumes)

    def is_recorded(self, path: Path) -> bool:
        return any(item.path == str(path) for item in self.driver.control.state.ListMounts().mounts)

    def use(self, id: str) -> None:
        staging, target = self.root / f"{id}-staging", self.root / f"{id}-target"
        staging.mkdir()
        mode = {"volume_capability": CAPABILITY}
        on_node = {"volume_id": id, "node_id": NODE}
        staged = {"volume_id": id, "staging_target_path": str(staging)}
        published = {"volume_id": id, "target_path": str(target)}
        attach = ("ControllerPublishVolume", on_node | mode), ("ControllerUnpublishVolume", on_node)
        stage = ("NodeStageVolume", staged | mode), ("NodeUnstageVolume", staged)
        mount = ("NodePublishVolume", staged | published | mode), ("NodeUnpublishVolume", published)
        with (
            self.step(*attach, lambda: self.is_attached(id)),
            self.step(*stage, lambda: self.is_recorded(staging)),
            self.step(*mount, target.exists),
        ):
            grown = {"volume_id": id, "capacity_range": {"required_bytes": 11 * GIB}}
            self.write("ControllerExpandVolume", **grown)
            expanded = self.write("NodeExpandVolume", volume_path=str(target), **grown)
            if expanded.capacity_bytes != 11 * GIB:
                raise Violation("the expanded volume has the wrong size")

    def modify(self, id: str) -> None:
        old, new = ({"volume_id": id, "mutable_parameters": {"iops": n}} for n in ("100", "200"))
        read = "ValidateVolumeCapabilities", {"volume_capabilities": [CAPABILITY], **new}
        rpc = "ControllerModifyVolume"
        self.overrule((rpc, old), (rpc, new), lambda: self.finish(read).HasField("confirmed"))

    def copy(self, id: str) -> None:
        fields = {"name": f"{id}-snapshot", "source_volume_id": id}
        while not (snapshot := self.write("CreateSnapshot", **fields).snapshot).ready_to_use:
            time.sleep(0.02)
        sources = {"snapshot": {"snapshot_id": snapshot.snapshot_id}, "volume": {"volume_id": id}}
        for kind, source in sources.items():
            with self.volume(f"{id}-from-{kind}", volume_content_source={kind: source}):
                pass
        self.abandon(("CreateSnapshot", fields))  # It must not create the snapshot again.
        self.write("DeleteSnapshot", snapshot_id=snapshot.snapshot_id)

    def run(self, end: float) -> str | None:
        """Work until `end`, and return the first violation."""
        try:
            while not self.history or time.monotonic() < end:
                with self.volume(f"{self.name}-{len(self.history)}") as id:
                    self.random.choice([self.use, self.use, self.modify, self.copy])(id)
        except Violation as violation:
            return f"{violation}\n    {self.name}: {self.history[-4:]}"
        return None
