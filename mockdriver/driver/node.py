"""The CSI Node service of one instance."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from csi_spec import csi_pb2
from mockdriver.cloud import Attachment, AttachmentState, Disk
from mockdriver.cloud.errors import DiskNotFound, quoted
from mockdriver.driver import access, health, new_volumes, node_info
from mockdriver.driver.capabilities import (
    EXPAND_VOLUME,
    NODE_INFO_FROM_CONTROLLER,
    NODE_SINGLE_NODE_MULTI_WRITER,
    PUBLISH_UNPUBLISH_VOLUME,
    STAGE_UNSTAGE_VOLUME,
)
from mockdriver.driver.context import DriverContext, NodeInfoReply
from mockdriver.driver.errors import CapacityOutOfRange, IncompatibleRepeat, NotAtPath, NotUsable
from mockdriver.driver.in_flight import RpcCaller
from mockdriver.driver.mounts import safe_path
from mockdriver.driver.mounts.mount_table import MountTable, Published
from mockdriver.driver.mounts.targets import Target, Targets, Use

MISLEADING_ZONE = "misleading-zone"
MISLEADING_LIMIT = 1
"""What a flagged NodeGetInfo answers in place of the truth, to catch a CO that believes it."""

_Unit = csi_pb2.VolumeUsage


class NodeService:
    """The node plugin on the instance `node_id`; None is a machine without an identity."""

    def __init__(self, context: DriverContext, node_id: str | None) -> None:
        self._context = context
        self._capabilities = context.config.capabilities
        self._node_id = node_id
        self._table: MountTable | None = None
        if node_id is not None:
            self._table = context.mounts.of_node(node_id)

    def NodeGetCapabilities(
        self, request: csi_pb2.NodeGetCapabilitiesRequest, caller: RpcCaller
    ) -> csi_pb2.NodeGetCapabilitiesResponse:
        return self._capabilities.advertised("node", csi_pb2.NodeGetCapabilitiesResponse())

    def NodeGetInfo(
        self, request: csi_pb2.NodeGetInfoRequest, caller: RpcCaller
    ) -> csi_pb2.NodeGetInfoResponse:
        """Answer with the node's identity, and with topology and limit in the plain flow.

        With the flag the node asks no cloud: its id is local metadata (KEP-6011, NodeGetInfo
        Request Flag). Without the capability NODE_INFO_FROM_CONTROLLER the flag is not known.
        """
        if self._node_id is None:
            raise NotUsable(_NO_INSTANCE)
        reply = NodeInfoReply.FULL
        if request.controller_get_node_info and NODE_INFO_FROM_CONTROLLER in self._capabilities:
            reply = self._context.config.node_info_reply
        if reply is NodeInfoReply.OMIT:
            return csi_pb2.NodeGetInfoResponse(node_id=self._node_id)
        if reply is NodeInfoReply.MISLEADING:
            return csi_pb2.NodeGetInfoResponse(
                node_id=self._node_id,
                max_volumes_per_node=MISLEADING_LIMIT,
                accessible_topology=self._context.topology(MISLEADING_ZONE),
            )
        client = self._context.client
        ask = self._context.cloud.api.describe_instance
        description = client.call(ask, self._node_id, caller=caller)
        type_ = client.type_of(description.instance, caller)
        return csi_pb2.NodeGetInfoResponse(
            node_id=self._node_id,
            max_volumes_per_node=node_info.plain_flow(description, type_),
            accessible_topology=self._context.topology(description.instance.zone),
        )

    def NodeStageVolume(
        self, request: csi_pb2.NodeStageVolumeRequest, caller: RpcCaller
    ) -> csi_pb2.NodeStageVolumeResponse:
        """Note that a volume is staged. The folder is the CO's and stays as it is."""
        path = safe_path.checked("staging_target_path", request.staging_target_path)
        self._refuse_modes(request.volume_capability)
        disk = self._disk(request.volume_id)
        use, key = self._use(request.volume_capability), (request.volume_id, path)
        table = self._mounts()
        with table.lock:
            present = table.staged.get(key)
            if present is not None and present != use:
                raise IncompatibleRepeat(
                    f"volume {quoted(request.volume_id)} is staged at "
                    f"{quoted(path)} with another volume_capability"
                )
            if present is None:
                self._require_usable(disk, request.volume_capability)
                self._targets(caller).stage(Target(path, disk.id, use, disk.size_bytes))
                table.staged[key] = use
        return csi_pb2.NodeStageVolumeResponse()

    def NodeUnstageVolume(
        self, request: csi_pb2.NodeUnstageVolumeRequest, caller: RpcCaller
    ) -> csi_pb2.NodeUnstageVolumeResponse:
        """Forget that a volume is staged; one that is not staged is unstaged already."""
        path = safe_path.checked("staging_target_path", request.staging_target_path)
        table = self._mounts()
        with table.lock:
            if (request.volume_id, path) in table.staged:
                del table.staged[request.volume_id, path]
            else:
                self._disk(request.volume_id)
        return csi_pb2.NodeUnstageVolumeResponse()

    def NodePublishVolume(
        self, request: csi_pb2.NodePublishVolumeRequest, caller: RpcCaller
    ) -> csi_pb2.NodePublishVolumeResponse:
        """Let the volume appear at the target path (CSI spec, NodePublishVolume)."""
        path = safe_path.checked("target_path", request.target_path)
        staging = request.staging_target_path
        if staging:
            staging = safe_path.checked("staging_target_path", staging)
        self._refuse_modes(request.volume_capability)
        disk = self._disk(request.volume_id)
        if not staging and STAGE_UNSTAGE_VOLUME in self._capabilities:
            raise NotUsable(
                "staging_target_path: is required, since the node has STAGE_UNSTAGE_VOLUME"
            )
        use = self._use(request.volume_capability, request.readonly)
        table = self._mounts()
        with table.lock:
            if not _is_repeat(table, path, request.volume_id, use):
                self._require_usable(disk, request.volume_capability)
                self._require_staged(table, request.volume_id, staging)
                _require_alone(table, request.volume_id, use)
                made = self._targets(caller).publish(Target(path, disk.id, use, disk.size_bytes))
                table.published[path] = Published(request.volume_id, use, made)
        return csi_pb2.NodePublishVolumeResponse()

    def NodeUnpublishVolume(
        self, request: csi_pb2.NodeUnpublishVolumeRequest, caller: RpcCaller
    ) -> csi_pb2.NodeUnpublishVolumeResponse:
        """Let the target disappear; what is not this volume's is left alone.

        What a former process of this driver has made is found by its mark. A volume that has gone
        from the cloud can be unpublished where it is; elsewhere it is NOT_FOUND.
        """
        path = safe_path.checked("target_path", request.target_path)
        table = self._mounts()
        with table.lock:
            present = table.published.get(path)
            if present is not None and present.volume_id == request.volume_id:
                self._targets(caller).unpublish(present.at(path))
                del table.published[path]
            elif present is not None or not self._targets(caller).unpublish(
                Target(path, request.volume_id)
            ):
                self._disk(request.volume_id)
        return csi_pb2.NodeUnpublishVolumeResponse()

    def NodeGetVolumeStats(
        self, request: csi_pb2.NodeGetVolumeStatsRequest, caller: RpcCaller
    ) -> csi_pb2.NodeGetVolumeStatsResponse:
        """Count what the files at the path use, of the disk's size."""
        disk, path, use = self._at_path(request, caller)
        response = csi_pb2.NodeGetVolumeStatsResponse()
        amounts = self._targets(caller).usage(Target(path, disk.id, use, disk.size_bytes))
        for unit, amount in zip((_Unit.BYTES, _Unit.INODES), amounts, strict=False):
            response.usage.add(unit=unit, **amount._asdict())
        return response

    def NodeExpandVolume(
        self, request: csi_pb2.NodeExpandVolumeRequest, caller: RpcCaller
    ) -> csi_pb2.NodeExpandVolumeResponse:
        """Give what is at the path the size that the disk has.

        Where the controller cannot expand volumes, the disk grows here.
        """
        new_volumes.check_range(request.capacity_range)
        if request.HasField("volume_capability"):
            self._refuse_modes(request.volume_capability)
        disk, path, use = self._at_path(request, caller)
        size_gib = new_volumes.expanded_gib(disk.size_gib, request.capacity_range)
        if size_gib > disk.size_gib:
            if EXPAND_VOLUME in self._capabilities:
                raise CapacityOutOfRange(
                    f"capacity_range: the volume has {disk.size_gib} GiB, "
                    "ControllerExpandVolume comes first"
                )
            modify = self._context.cloud.api.modify_disk
            disk = self._context.client.call(modify, disk.id, caller=caller, size_gib=size_gib)
        self._targets(caller).grow(Target(path, disk.id, use, disk.size_bytes))
        return csi_pb2.NodeExpandVolumeResponse(capacity_bytes=disk.size_bytes)

    def NodeGetVolumeHealth(
        self, request: csi_pb2.NodeGetVolumeHealthRequest, caller: RpcCaller
    ) -> csi_pb2.NodeGetVolumeHealthResponse:
        """Tell what ails a volume that is attached to the node, staged or not."""
        for field in ("volume_publish_path", "staging_target_path"):
            if path := getattr(request, field):
                safe_path.checked(field, path)
        disk = self._disk(request.volume_id)
        if self._attachment(disk) is None and PUBLISH_UNPUBLISH_VOLUME in self._capabilities:
            raise NotAtPath(f"volume {quoted(disk.id)} is not attached to this node")
        volume_health = health.of_volume(disk, self._storage_health())
        return csi_pb2.NodeGetVolumeHealthResponse(volume_health=volume_health)

    def NodeGetStorageHealth(
        self, request: csi_pb2.NodeGetStorageHealthRequest, caller: RpcCaller
    ) -> csi_pb2.NodeGetStorageHealthResponse:
        self._mounts()
        return health.of_storage(self._storage_health())

    def _targets(self, caller: RpcCaller) -> Targets:
        return caller.targets or self._context.targets

    def _storage_health(self) -> Mapping[str, str]:
        assert self._node_id is not None
        node_id = self._node_id
        return self._context.cloud.look(lambda store: store.instances[node_id].health)

    def _attachment(self, disk: Disk) -> Attachment | None:
        place = disk.id, self._node_id or ""
        return self._context.cloud.look(lambda store: store.attachments.get(place))

    def _at_path(self, request: Any, caller: RpcCaller) -> tuple[Disk, str, Use]:
        """Return the disk of a volume, and its use at the volume_path; raises NotAtPath."""
        path = request.volume_path
        if path.startswith("/"):  # csi-sanity wants NOT_FOUND for a relative one, where nothing is
            path = safe_path.checked("volume_path", path)
        if request.staging_target_path:
            safe_path.checked("staging_target_path", request.staging_target_path)
        table = self._mounts()
        disk = self._disk(request.volume_id)
        with table.lock:
            use = table.staged.get((request.volume_id, path))
            published = table.published.get(path)
            if published is not None and published.volume_id == request.volume_id:
                use = published.use
        unlisted = Target(path, disk.id)
        if use is None and path.startswith("/") and self._targets(caller).is_published(unlisted):
            use = unlisted.use
        if use is None:
            raise NotAtPath(
                f"volume_path: volume {quoted(request.volume_id)} is not at {quoted(path)}"
            )
        return disk, path, use

    def _require_usable(self, disk: Disk, capability: csi_pb2.VolumeCapability) -> None:
        """Raise unless this machine can use the volume so; it sees its devices without the cloud.

        The volume's device has to be there, and no mode asks for more nodes than it can be on.
        """
        access.refuse_past_volume(disk, capability)
        if PUBLISH_UNPUBLISH_VOLUME not in self._capabilities:
            return
        attachment = self._attachment(disk)
        if attachment is None or attachment.state is not AttachmentState.ATTACHED:
            raise NotUsable(
                f"volume {quoted(disk.id)} is not attached to node {quoted(self._node_id or '')}, "
                "ControllerPublishVolume comes first"
            )

    def _require_staged(self, table: MountTable, volume_id: str, staging: str) -> None:
        if STAGE_UNSTAGE_VOLUME in self._capabilities and (volume_id, staging) not in table.staged:
            raise NotUsable(
                f"staging_target_path: volume {quoted(volume_id)} is not staged at "
                f"{quoted(staging)}"
            )

    def _disk(self, volume_id: str) -> Disk:
        self._mounts()
        disk = self._context.cloud.look(lambda store: store.disks[volume_id])
        if disk.boot:
            raise DiskNotFound([volume_id])
        return disk

    def _refuse_modes(self, capability: csi_pb2.VolumeCapability) -> None:
        access.refuse_unknown_modes(
            "volume_capability", [capability], self._capabilities, NODE_SINGLE_NODE_MULTI_WRITER
        )

    def _use(self, capability: csi_pb2.VolumeCapability, readonly: bool = False) -> Use:
        capability = access.known(capability, self._capabilities)
        return Use(
            capability=capability.SerializeToString(deterministic=True),
            access_mode=capability.access_mode.mode,
            readonly=readonly,
            mount_group=capability.mount.volume_mount_group,
            block=capability.HasField("block"),
        )

    def _mounts(self) -> MountTable:
        if self._table is None:
            raise NotUsable(_NO_INSTANCE)
        return self._table


_NO_INSTANCE = "the scenario has no instance for this Node service to run on"


def _is_repeat(table: MountTable, path: str, volume_id: str, use: Use) -> bool:
    """Tell whether the same is at the path already; raises IncompatibleRepeat for another one.

    What decides is volume_capability and readonly. A CO passes new tokens in volume_context when
    it repeats a call, so the contexts of two calls may differ.
    """
    present = table.published.get(path)
    if present is not None and (present.volume_id != volume_id or present.use != use):
        raise IncompatibleRepeat(
            f"target_path: volume {quoted(present.volume_id)} is published at "
            f"{quoted(path)} with another volume_id, volume_capability or readonly"
        )
    return present is not None


def _require_alone(table: MountTable, volume_id: str, use: Use) -> None:
    """Raise NotUsable if the volume is elsewhere on this node and one of the uses is sole."""
    for path in table.targets_of(volume_id):
        for mode in (table.published[path].use.access_mode, use.access_mode):
            if mode not in access.SEVERAL_TARGETS:
                raise NotUsable(
                    f"target_path: volume {quoted(volume_id)} is published at {quoted(path)}, "
                    f"and {access.name_of(mode)} allows for one path only"
                )
