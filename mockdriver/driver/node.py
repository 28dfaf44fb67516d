"""The CSI Node service of one instance."""

from __future__ import annotations

from contextlib import nullcontext
from typing import Any

from csi_spec import csi_pb2
from mockdriver.cloud import AttachmentState, Disk
from mockdriver.cloud.errors import DiskNotFound
from mockdriver.cloud.resources import format_size
from mockdriver.driver import access, health, inline_volumes, new_volumes, volume_limits
from mockdriver.driver.capabilities import (
    EXPAND_VOLUME,
    NODE_INFO_FROM_CONTROLLER,
    NODE_SINGLE_NODE_MULTI_WRITER,
    STAGE_UNSTAGE_VOLUME,
)
from mockdriver.driver.cloud_client import CloudClient, recent_writes
from mockdriver.driver.context import DriverConfig, NodeInfoReply
from mockdriver.driver.in_flight import RpcContext
from mockdriver.driver.node_metadata import NO_INSTANCE, NodeMetadata
from mockdriver.driver.stage_attachments import StageAttachments
from mockdriver.message_text import single_quoted
from mockdriver.mounts import mount_options, safe_path
from mockdriver.mounts.mount_table import MountTable, Published
from mockdriver.mounts.targets import Target, Targets, VolumeAccess
from mockdriver.request_errors import (
    CapacityOutOfRange,
    IncompatibleRepeat,
    InvalidField,
    NodeUnavailable,
    NotAtPath,
    NotUsable,
)

MISLEADING_ZONE = "misleading-zone"
MISLEADING_LIMIT = 1
"""Deliberately wrong values that NodeGetInfo reports if `node_info_reply` is `misleading`.

They expose a CO that sets controller_get_node_info but still uses the node's zone or limit.
"""

_Unit = csi_pb2.VolumeUsage
_Mode = csi_pb2.VolumeCapability.AccessMode
_READER_MODES = {_Mode.SINGLE_NODE_READER_ONLY, _Mode.MULTI_NODE_READER_ONLY}


class NodeService:
    """The node plugin of one instance.

    `cloud` is None on a node without cloud credentials, which KEP-6011 makes possible. `mounts` is
    None if the scenario has no instance. `attachments` is set if the node attaches its own disks.
    """

    def __init__(
        self,
        metadata: NodeMetadata,
        mounts: MountTable | None,
        config: DriverConfig,
        cloud: CloudClient | None,
        attachments: StageAttachments | None = None,
    ) -> None:
        self._attachments = attachments
        self._metadata = metadata
        self._table = mounts
        self._config = config
        self._capabilities = config.capabilities
        self._cloud = cloud

    def NodeGetCapabilities(
        self, request: csi_pb2.NodeGetCapabilitiesRequest, caller: RpcContext
    ) -> csi_pb2.NodeGetCapabilitiesResponse:
        return self._capabilities.advertised("node", csi_pb2.NodeGetCapabilitiesResponse())

    def NodeGetInfo(
        self, request: csi_pb2.NodeGetInfoRequest, caller: RpcContext
    ) -> csi_pb2.NodeGetInfoResponse:
        """Return the node's ID, topology and volume limit.

        If the request sets controller_get_node_info, the node by default returns only its ID and
        makes no cloud call (KEP-6011, NodeGetInfo Request Flag). The flag is ignored unless the
        driver has the capability NODE_INFO_FROM_CONTROLLER.
        """
        node_id = self._metadata.node_id()
        reply = NodeInfoReply.FULL
        if request.controller_get_node_info and NODE_INFO_FROM_CONTROLLER in self._capabilities:
            reply = self._config.node_info_reply
        if reply is NodeInfoReply.OMIT:
            return csi_pb2.NodeGetInfoResponse(node_id=node_id)
        if reply is NodeInfoReply.MISLEADING:
            return csi_pb2.NodeGetInfoResponse(
                node_id=node_id,
                max_volumes_per_node=MISLEADING_LIMIT,
                accessible_topology=self._metadata.zone_topology(MISLEADING_ZONE),
            )
        if self._cloud is None:
            instance = self._metadata.instance()
            type_ = self._metadata.instance_type(instance)
            limit = volume_limits.guessed_limit(type_)
        else:
            writes = self._cloud.recent_writes_on(node_id)
            description = self._cloud.describe_instance(node_id, caller)
            instance = description.instance
            type_ = self._cloud.instance_type(instance, caller)
            limit = volume_limits.node_side_limit(recent_writes.apply(writes, description), type_)
        return csi_pb2.NodeGetInfoResponse(
            node_id=node_id,
            max_volumes_per_node=limit,
            accessible_topology=self._metadata.node_topology(instance, type_),
        )

    def NodeStageVolume(
        self, request: csi_pb2.NodeStageVolumeRequest, caller: RpcContext
    ) -> csi_pb2.NodeStageVolumeResponse:
        """Record that a volume is staged. Nothing is mounted at the staging path.

        It returns NOT_FOUND for a missing volume, FAILED_PRECONDITION if the volume is not
        attached, and ALREADY_EXISTS if it is staged at the path with another capability.
        """
        path = safe_path.validate("staging_target_path", request.staging_target_path)
        self._check_mode_supported(request.volume_capability)
        disk = self._disk(request.volume_id)
        use, key = self._volume_access(disk, request.volume_capability), (request.volume_id, path)
        table = self._mounts()
        existing = table.staged.get(key)
        if existing is not None and _staged_capability(existing) != _staged_capability(use):
            raise IncompatibleRepeat(
                f"volume {single_quoted(disk.id)} is already staged at "
                f"{single_quoted(path)} with a different volume_capability"
            )
        attaching = self._attachments and self._attachments.attached(request, caller)
        with attaching or nullcontext(), table.lock:
            if key in table.staged:
                self._targets(caller).stage(self._target(path, disk, use))
            else:
                self._require_usable(disk, request.volume_capability)
                with table.staged.changing(key, use):
                    self._targets(caller).stage(self._target(path, disk, use))
        return csi_pb2.NodeStageVolumeResponse()

    def NodeUnstageVolume(
        self, request: csi_pb2.NodeUnstageVolumeRequest, caller: RpcContext
    ) -> csi_pb2.NodeUnstageVolumeResponse:
        """Remove the staging record. Unstaging a volume that is not staged succeeds."""
        path = safe_path.validate("staging_target_path", request.staging_target_path)
        table = self._mounts()
        with table.lock:
            if (request.volume_id, path) in table.staged:
                del table.staged[request.volume_id, path]
            else:
                self._disk(request.volume_id)
        if self._attachments:
            self._attachments.detach(request.volume_id, caller)
        return csi_pb2.NodeUnstageVolumeResponse()

    def NodePublishVolume(
        self, request: csi_pb2.NodePublishVolumeRequest, caller: RpcContext
    ) -> csi_pb2.NodePublishVolumeResponse:
        """Publish the volume at the target path. A repeated call restores a missing target.

        It returns the errors of NodeStageVolume, and FAILED_PRECONDITION if the volume is not
        staged.
        """
        path = safe_path.validate("target_path", request.target_path)
        staging = request.staging_target_path
        if staging:
            staging = safe_path.validate("staging_target_path", staging)
        self._check_mode_supported(request.volume_capability)
        disk, use = self._resolve_publish_request(request)
        table, targets = self._mounts(), self._targets(caller)
        with table.lock:
            existing = table.published.get(path)
            if existing is not None and targets.is_published(existing.at(path)) is not False:
                _require_compatible_repeat(existing, path, disk.id, use)
                if existing.is_confirmed:
                    return csi_pb2.NodePublishVolumeResponse()
            if not use.ephemeral:
                self._require_usable(disk, request.volume_capability)
                self._require_staged(table, disk.id, staging)
            target = self._target(path, disk, use)
            self._require_no_conflicting_target(table, target)
            entry = Published(disk.id, use, None, target.follow_symlinks)
            try:
                with table.published.changing(path, entry):
                    created = targets.publish(target)
            except NodeUnavailable:
                table.published.amend(path, entry._replace(is_confirmed=False))
                raise
            if created is not None:
                table.published.amend(path, entry._replace(identity=created))
        return csi_pb2.NodePublishVolumeResponse()

    def NodeUnpublishVolume(
        self, request: csi_pb2.NodeUnpublishVolumeRequest, caller: RpcContext
    ) -> csi_pb2.NodeUnpublishVolumeResponse:
        """Remove this volume's target, even if an earlier process created it."""
        path = safe_path.validate("target_path", request.target_path)
        table, targets = self._mounts(), self._targets(caller)
        with table.lock:
            existing = table.published.get(path)
            if existing is not None and existing.volume_id == request.volume_id:
                with table.published.changing(path, None):
                    targets.unpublish(existing.at(path))
            elif existing or not targets.unpublish(self._untracked_target(path, request.volume_id)):
                self._disk_or_inline(request.volume_id)
        return csi_pb2.NodeUnpublishVolumeResponse()

    def NodeGetVolumeStats(
        self, request: csi_pb2.NodeGetVolumeStatsRequest, caller: RpcContext
    ) -> csi_pb2.NodeGetVolumeStatsResponse:
        """Report the usage of the files at the path, with the disk's size as the capacity."""
        disk, path, use = self._volume_at_path(request, caller)
        response = csi_pb2.NodeGetVolumeStatsResponse()
        amounts = self._targets(caller).usage(self._target(path, disk, use))
        for unit, amount in zip((_Unit.BYTES, _Unit.INODES), amounts, strict=False):
            response.usage.add(unit=unit, **amount._asdict())
        return response

    def NodeExpandVolume(
        self, request: csi_pb2.NodeExpandVolumeRequest, caller: RpcContext
    ) -> csi_pb2.NodeExpandVolumeResponse:
        """Grow the file system or device at the path to the size of the disk.

        If the controller cannot expand volumes, this call also resizes the disk.

        It returns NOT_FOUND if the volume is not at the path, and OUT_OF_RANGE if the controller
        has not grown the disk yet.
        """
        new_volumes.check_range(request.capacity_range)
        if request.HasField("volume_capability"):
            self._check_mode_supported(request.volume_capability)
        disk, path, use = self._volume_at_path(request, caller)
        _require_expandable(request, disk, use)
        size_gib = new_volumes.expanded_gib(
            disk.size_gib, request.capacity_range, self._config.size_unit_bytes
        )
        if size_gib > disk.size_gib:
            if EXPAND_VOLUME in self._capabilities:
                raise CapacityOutOfRange(
                    f"capacity_range: the volume has {format_size(disk.size_gib)}; "
                    "call ControllerExpandVolume first"
                )
            if self._cloud is None:
                raise NotUsable(
                    "the node cannot resize the disk because driver.node_credentials is false; "
                    f"enable {EXPAND_VOLUME}"
                )
            disk = self._cloud.modify_disk(disk.id, caller, size_gib=size_gib)
        self._targets(caller).grow(self._target(path, disk, use))
        return csi_pb2.NodeExpandVolumeResponse(capacity_bytes=disk.size_bytes)

    def NodeGetVolumeHealth(
        self, request: csi_pb2.NodeGetVolumeHealthRequest, caller: RpcContext
    ) -> csi_pb2.NodeGetVolumeHealthResponse:
        """Report the health of a volume that is attached to the node, staged or not."""
        for field, path in (
            ("volume_publish_path", request.volume_publish_path),
            ("staging_target_path", request.staging_target_path),
        ):
            if path:
                safe_path.validate(field, path)
        if self._is_inline(request.volume_id):
            disk = inline_volumes.as_disk(request.volume_id)
        else:
            disk = self._disk(request.volume_id)
            if self._metadata.attachment(disk.id) is None and self._config.attaches_disks:
                raise NotAtPath(f"volume {single_quoted(disk.id)} is not attached to this node")
        volume_health = health.of_volume(disk, self._metadata.instance().health)
        return csi_pb2.NodeGetVolumeHealthResponse(volume_health=volume_health)

    def NodeGetStorageHealth(
        self, request: csi_pb2.NodeGetStorageHealthRequest, caller: RpcContext
    ) -> csi_pb2.NodeGetStorageHealthResponse:
        return health.of_storage(self._metadata.instance().health)

    def _targets(self, caller: RpcContext) -> Targets:
        return caller.targets or self._config.targets

    def _target(self, path: str, disk: Disk, use: VolumeAccess) -> Target:
        return self._untracked_target(path, disk.id)._replace(use=use, size_bytes=disk.size_bytes)

    def _untracked_target(self, path: str, volume_id: str) -> Target:
        """Return a Target with no VolumeAccess or size, as for a path not in the mount table."""
        return Target(
            path,
            volume_id,
            follow_symlinks=self._config.follow_symlinks,
            create_missing_directories=self._config.create_missing_directories,
        )

    def _resolve_publish_request(
        self, request: csi_pb2.NodePublishVolumeRequest
    ) -> tuple[Disk, VolumeAccess]:
        """Return the disk to publish and the requested access.

        A volume ID that names a cloud disk is never treated as an inline volume.
        """
        try:
            disk, inline = self._disk(request.volume_id), False
        except DiskNotFound:
            if not inline_volumes.is_requested(request):
                raise
            disk, inline = inline_volumes.as_disk(request.volume_id), True
        use = self._volume_access(disk, request.volume_capability)
        if inline and use.block:
            raise InvalidField("volume_capability.block", "inline volumes require mount access")
        if (
            not (inline or request.staging_target_path)
            and STAGE_UNSTAGE_VOLUME in self._capabilities
        ):
            raise NotUsable(
                "staging_target_path: is required because the node advertises STAGE_UNSTAGE_VOLUME"
            )
        return disk, use._replace(readonly=request.readonly, ephemeral=inline)

    def _volume_at_path(self, request: Any, caller: RpcContext) -> tuple[Disk, str, VolumeAccess]:
        """Return the disk, the validated volume_path and its VolumeAccess. Raises NotAtPath."""
        path = request.volume_path
        # csi-sanity expects NOT_FOUND, not INVALID_ARGUMENT, for a relative path.
        if path.startswith("/"):
            path = safe_path.validate("volume_path", path)
        if request.staging_target_path:
            safe_path.validate("staging_target_path", request.staging_target_path)
        table = self._mounts()
        disk = self._disk_or_inline(request.volume_id)
        with table.lock:
            use = table.staged.get((request.volume_id, path))
            published = table.published.get(path)
            if published is not None and published.volume_id == request.volume_id:
                use = published.use
        untracked = self._untracked_target(path, disk.id)
        if use is None and path.startswith("/") and self._targets(caller).is_published(untracked):
            use = untracked.use
        if use is None:
            raise NotAtPath(
                f"volume_path: volume {single_quoted(request.volume_id)} is not staged "
                f"or published at {single_quoted(path)}"
            )
        return disk, path, use

    def _require_usable(self, disk: Disk, capability: csi_pb2.VolumeCapability) -> None:
        """Raise unless the node can use the volume with this capability.

        The disk must be attached, and must support the access mode. A node sees its own devices, so
        this makes no cloud call.
        """
        # The instance may have stopped while this call waited for the mount table's lock.
        self._metadata.require_running()
        access.check_multi_node(disk, capability)
        if not self._config.attaches_disks:
            return
        attachment = self._metadata.attachment(disk.id)
        if attachment is None or attachment.state is not AttachmentState.ATTACHED:
            remedy = (
                "call NodeStageVolume again"
                if self._attachments
                else "call ControllerPublishVolume first, "
                "or set driver.attach_on_stage for attachRequired: false"
            )
            raise NotUsable(
                f"volume {single_quoted(disk.id)} is not attached to node "
                f"{single_quoted(self._metadata.node_id())}; {remedy}"
            )

    def _require_staged(self, table: MountTable, volume_id: str, staging: str) -> None:
        if STAGE_UNSTAGE_VOLUME in self._capabilities and (volume_id, staging) not in table.staged:
            raise NotUsable(
                f"staging_target_path: volume {single_quoted(volume_id)} is not staged at "
                f"{single_quoted(staging)}"
            )

    def _require_no_conflicting_target(self, table: MountTable, target: Target) -> None:
        """Reject a second target on this node unless both access modes allow it."""
        for path in table.target_paths_of(target.volume_id):
            for mode in (table.published[path].use.access_mode, target.use.access_mode):
                if path != target.path and not self._allows_several_targets(mode):
                    raise NotUsable(
                        f"target_path: volume {single_quoted(target.volume_id)} is already "
                        f"published at {single_quoted(path)}, and {access.name_of(mode)} allows "
                        "only one target"
                    )

    def _allows_several_targets(self, mode: int) -> bool:
        """Return whether an access mode lets several pods of a node share a volume.

        For a driver without SINGLE_NODE_MULTI_WRITER, the kubelet publishes a ReadWriteOnce volume
        to each pod as SINGLE_NODE_WRITER. CSI forbids that, but the real drivers accept it.
        """
        return mode in access.SEVERAL_TARGETS or (
            mode == _Mode.SINGLE_NODE_WRITER
            and self._config.provider_capabilities
            and NODE_SINGLE_NODE_MULTI_WRITER not in self._capabilities
            and self._metadata.real_driver_lacks(NODE_SINGLE_NODE_MULTI_WRITER)
        )

    def _disk(self, volume_id: str) -> Disk:
        # Raise first if the scenario has no instance, so that this error takes precedence over
        # DiskNotFound.
        self._mounts()
        return self._metadata.disk(volume_id)

    def _disk_or_inline(self, volume_id: str) -> Disk:
        """Return the disk for a volume ID, or a placeholder disk for an inline volume.

        An inline volume that was already deleted is recognized by its ID prefix. Returning
        NOT_FOUND for it would make the kubelet retry forever.
        """
        try:
            return self._disk(volume_id)
        except DiskNotFound:
            if volume_id.startswith(inline_volumes.ID_PREFIX) or self._is_inline(volume_id):
                return inline_volumes.as_disk(volume_id)
            raise

    def _is_inline(self, volume_id: str) -> bool:
        entries = list(self._mounts().published.values())
        return any(entry.volume_id == volume_id and entry.use.ephemeral for entry in entries)

    def _check_mode_supported(self, capability: csi_pb2.VolumeCapability) -> None:
        access.check_modes_supported(
            "volume_capability", [capability], self._capabilities, NODE_SINGLE_NODE_MULTI_WRITER
        )

    def _volume_access(self, disk: Disk, capability: csi_pb2.VolumeCapability) -> VolumeAccess:
        attachment = self._metadata.attachment(disk.id)
        attached_readonly = (
            attachment is not None and attachment.tags.get(access.READONLY) == "true"
        )
        capability = access.without_unknown_fields(capability, self._capabilities)
        if (ignored := self._config.ignored_mount_options) and capability.mount.mount_flags:
            flags = capability.mount.mount_flags
            flags[:] = mount_options.without(flags, ignored)
        return VolumeAccess(
            capability=capability.SerializeToString(deterministic=True),
            access_mode=capability.access_mode.mode,
            write_protected=attached_readonly or capability.access_mode.mode in _READER_MODES,
            mount_group=capability.mount.volume_mount_group,
            block=capability.HasField("block"),
        )

    def _mounts(self) -> MountTable:
        if self._table is None:
            raise NotUsable(NO_INSTANCE)
        return self._table


def _staged_capability(use: VolumeAccess) -> csi_pb2.VolumeCapability:
    """Return the capability without its mount group, for comparing repeated stage requests.

    A restarted kubelet stages the volume again, and may send the fsGroup of a different pod.
    """
    capability = csi_pb2.VolumeCapability.FromString(use.capability)
    if use.mount_group:
        capability.mount.ClearField("volume_mount_group")
    return capability


def _require_compatible_repeat(
    existing: Published, path: str, volume_id: str, use: VolumeAccess
) -> None:
    """Reject a repeated request that is incompatible with the original request.

    The contexts and secrets are not compared, because they can contain service account tokens,
    which the kubelet renews.
    """
    for field, same in (
        ("volume_id", existing.volume_id == volume_id),
        ("volume_capability", existing.use.capability == use.capability),
        ("readonly flag", existing.use.readonly == use.readonly),
    ):
        if not same:
            raise IncompatibleRepeat(
                f"target_path: volume {single_quoted(existing.volume_id)} is already published at "
                f"{single_quoted(path)} with a different {field}"
            )


def _require_expandable(
    request: csi_pb2.NodeExpandVolumeRequest, disk: Disk, use: VolumeAccess
) -> None:
    """Reject a capability that the volume does not have (CSI spec, NodeExpandVolume Errors)."""
    volume, capability = f"volume {single_quoted(disk.id)}", request.volume_capability
    if use.ephemeral:
        raise InvalidField("volume_id", f"inline {volume} cannot be expanded")
    if access.wants_many_nodes([capability]) and disk.max_attachments == 1:
        raise InvalidField(
            "volume_capability.access_mode.mode", f"{volume} supports only single-node modes"
        )
    current = csi_pb2.VolumeCapability.FromString(use.capability)
    for field, actual, requested in (
        ("access type", current.WhichOneof("access_type"), capability.WhichOneof("access_type")),
        ("fs_type", current.mount.fs_type, capability.mount.fs_type),
    ):
        if actual and requested and actual != requested:
            raise InvalidField(
                "volume_capability",
                f"{volume} is in use with {field} {single_quoted(actual)}, got "
                f"{single_quoted(requested)}",
            )
