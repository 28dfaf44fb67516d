"""Calls the Node service of a SmallDriver as the kubelet would, in a temporary directory."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from google.protobuf.message import Message

from csi_spec import csi_pb2
from mockdriver.cloud import Disk
from mockdriver.co.calling import CallResult
from mockdriver.driver.capabilities import Capability
from mockdriver.mounts.targets import Targets
from tests.cloud.small_region import ZONE, SmallRegion
from tests.driver.small_driver import AccessMode, Mode, SmallDriver, assert_ok, capability

EPHEMERAL_KEY = "csi.storage.k8s.io/ephemeral"

BLOCK = csi_pb2.VolumeCapability(
    block=csi_pb2.VolumeCapability.BlockVolume(),
    access_mode=csi_pb2.VolumeCapability.AccessMode(mode=Mode.SINGLE_NODE_WRITER),
)


class SmallNode:
    """The nodes `i-1` and `i-2`, which share the directories `staging` and `pods`.

    By default, a call goes to `i-1` and uses the attached volume `vol-1`, the staging path
    `staging` and the target path `pods/target`.
    """

    def __init__(
        self,
        directory: Path,
        *,
        region: SmallRegion | None = None,
        switches: Mapping[Capability, bool] | None = None,
        targets: Targets | None = None,
        driver: SmallDriver | None = None,
        with_volume: bool = True,
    ) -> None:
        if region is None:
            region = SmallRegion()
            region.add_instance("i-1", slots=9)
            region.add_instance("i-2", slots=9)
        self.driver = driver or SmallDriver(region, switches=switches, targets=targets)
        self.directory = directory
        self.staging, self.pods = directory / "staging", directory / "pods"
        for path in (directory, self.staging, self.pods):
            path.mkdir(exist_ok=True)
        self.target = self.pods / "target"
        if with_volume:
            self.attach("vol-1")

    def attach(self, volume: str, *nodes: str, max_attachments: int = 1) -> str:
        """Add a disk, attach it to `nodes` (by default `i-1`), and return its id."""
        disk = Disk(id=volume, zone=ZONE, size_gib=3, max_attachments=max_attachments)
        self.driver.operator.add_disk(disk)
        for node in nodes or ("i-1",):
            self.driver.operator.attach(volume, node)
        return volume

    def attach_shared(self, volume: str = "vol-shared") -> str:
        """Add a multi-attach disk and attach it to `i-1`."""
        return self.attach(volume, max_attachments=4)

    # ----------------------------------------------------------------------------------------- RPCs

    def call(self, rpc: str, request: Message, node: str | None = "i-1") -> CallResult:
        return self.driver.call_with_bytes(rpc, request.SerializeToString(), at_node=node)

    def stage(
        self,
        volume: str = "vol-1",
        path: str | Path | None = None,
        *,
        volume_capability: csi_pb2.VolumeCapability | None = None,
        node: str | None = "i-1",
        **fields: Any,
    ) -> CallResult:
        request = csi_pb2.NodeStageVolumeRequest(
            volume_id=volume,
            staging_target_path=str(self.staging if path is None else path),
            volume_capability=volume_capability or capability(),
            **fields,
        )
        return self.call("NodeStageVolume", request, node)

    def unstage(
        self, volume: str = "vol-1", path: str | Path | None = None, node: str | None = "i-1"
    ) -> CallResult:
        request = csi_pb2.NodeUnstageVolumeRequest(
            volume_id=volume, staging_target_path=str(self.staging if path is None else path)
        )
        return self.call("NodeUnstageVolume", request, node)

    def publish(
        self,
        volume: str = "vol-1",
        path: str | Path | None = None,
        *,
        staging: str | Path | None = None,
        volume_capability: csi_pb2.VolumeCapability | None = None,
        node: str | None = "i-1",
        **fields: Any,
    ) -> CallResult:
        request = csi_pb2.NodePublishVolumeRequest(
            volume_id=volume,
            target_path=str(self.target if path is None else path),
            staging_target_path=str(self.staging if staging is None else staging),
            volume_capability=volume_capability or capability(),
            **fields,
        )
        return self.call("NodePublishVolume", request, node)

    def unpublish(
        self, volume: str = "vol-1", path: str | Path | None = None, node: str | None = "i-1"
    ) -> CallResult:
        request = csi_pb2.NodeUnpublishVolumeRequest(
            volume_id=volume, target_path=str(self.target if path is None else path)
        )
        return self.call("NodeUnpublishVolume", request, node)

    def stats(
        self, volume: str = "vol-1", path: str | Path | None = None, node: str | None = "i-1"
    ) -> CallResult:
        request = csi_pb2.NodeGetVolumeStatsRequest(
            volume_id=volume, volume_path=str(self.target if path is None else path)
        )
        return self.call("NodeGetVolumeStats", request, node)

    # ---------------------------------------------------------------------------------------- setup

    def stage_and_publish(
        self, volume: str = "vol-1", mode: AccessMode = Mode.SINGLE_NODE_WRITER
    ) -> SmallNode:
        """Stage a volume and publish it; return this node."""
        assert_ok(self.stage(volume, volume_capability=capability(mode)))
        assert_ok(self.publish(volume, volume_capability=capability(mode)))
        return self

    def restarted(self) -> SmallNode:
        """Return the same node with a new driver, whose mount table is empty."""
        driver = SmallDriver(self.driver.region)
        return SmallNode(self.directory, driver=driver, with_volume=False)


def publish_inline(node, volume="csi-abc", **fields):
    return node.publish(volume, staging="", volume_context={EPHEMERAL_KEY: "true"}, **fields)
