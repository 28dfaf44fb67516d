"""The CSI Controller service. Its calls come with their required fields, one for a volume."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any, TypeVar

from csi_spec import csi_pb2
from mockdriver.cloud import (
    Attachment,
    AttachmentState,
    Disk,
    DiskDescription,
    DiskSnapshot,
    Page,
)
from mockdriver.cloud.api import MAX_DISK_GIB, MAX_KEPT_PAGES, MIN_DISK_GIB
from mockdriver.cloud.errors import (
    AttachedElsewhere,
    BootDiskInUse,
    DiskNotFound,
    DiskSnapshotElsewhere,
    DiskSnapshotNotFound,
    InstanceNotFound,
    NotAttached,
    ZoneFull,
    quoted,
)
from mockdriver.driver import access, health, new_volumes, node_info, snapshots
from mockdriver.driver.capabilities import (
    CLONE_VOLUME,
    CREATE_DELETE_SNAPSHOT,
    LIST_VOLUMES_PUBLISHED_NODES,
    MODIFY_VOLUME,
    NODE_EXPAND_VOLUME,
    ONLINE,
    PUBLISH_READONLY,
    SINGLE_NODE_MULTI_WRITER,
    SNAPSHOT_ACCESSIBILITY_CONSTRAINTS,
    VOLUME_ACCESSIBILITY_CONSTRAINTS,
)
from mockdriver.driver.context import DriverContext
from mockdriver.driver.errors import (
    IncompatibleRepeat,
    InvalidField,
    InvalidToken,
    NoAccessibleZone,
    NotUsable,
)
from mockdriver.driver.in_flight import RpcCaller
from mockdriver.driver.new_volumes import DEFAULT_SIZE_GIB, GIB, choose_size_gib

MAX_PAGE_BYTES = 3 * 1024 * 1024
"""A page stays below the 4 MiB that a gRPC client receives by default, also with max_entries 0."""

MAX_PAGE_ENTRIES = 1_000
_FRAME_BYTES = 8
"""What a field of a message costs at most besides its content: its tag and its length."""

_MOST_DIGITS = 18
_INT64_MAX = 2**63 - 1

_Response = TypeVar("_Response", bound=Any)
_Item = TypeVar("_Item")


class ControllerService:
    """The methods have the names of the RPCs, and CSI's documentation."""

    def __init__(self, context: DriverContext) -> None:
        self._context = context
        self._client = context.client
        self._ask, self._api = context.client.call, context.cloud.api
        self._capabilities = context.config.capabilities
        # Serialized ListVolumes responses, valid while the cloud returns the same page.
        self._pages: dict[tuple[int, int], tuple[Page[DiskDescription], bytes]] = {}

    def ControllerGetCapabilities(
        self, request: csi_pb2.ControllerGetCapabilitiesRequest, caller: RpcCaller
    ) -> csi_pb2.ControllerGetCapabilitiesResponse:
        return self._capabilities.advertised(
            "controller", csi_pb2.ControllerGetCapabilitiesResponse()
        )

    def ControllerGetNodeInfo(
        self, request: csi_pb2.ControllerGetNodeInfoRequest, caller: RpcCaller
    ) -> csi_pb2.ControllerGetNodeInfoResponse:
        description = self._ask(self._api.describe_instance, request.node_id, caller=caller)
        type_ = self._client.type_of(description.instance, caller)
        info = node_info.controller_flow(description, type_)
        return csi_pb2.ControllerGetNodeInfoResponse(
            max_volumes_per_node=info.max_volumes_per_node,
            accessible_topology=self._context.topology(description.instance.zone),
            published_volumes=[
                csi_pb2.ControllerGetNodeInfoResponse.PublishedVolume(volume_id=volume_id)
                for volume_id in info.published_volumes
            ],
        )

    # ------------------------------------------------------------------- volumes come and go

    def CreateVolume(
        self, request: csi_pb2.CreateVolumeRequest, caller: RpcCaller
    ) -> csi_pb2.CreateVolumeResponse:
        """Create a disk, or answer with the one that this name has created before.

        What the request says is in tags of the disk. A disk of the same name that does not fit the
        request is answered with ALREADY_EXISTS (CSI spec, CreateVolume).
        """
        self._check_new(request)
        new_volumes.check_range(request.capacity_range)
        max_attachments = new_volumes.read_max_attachments(
            request.parameters, access.wants_many_nodes(request.volume_capabilities)
        )
        name = new_volumes.NAME_TAG, request.name
        found = self._ask(self._api.find_disks, *name, caller=caller)
        if found:
            disk = found[0].disk
            self._refuse_other(disk, request)
        else:
            disk = self._create(request, max_attachments, caller)
        return csi_pb2.CreateVolumeResponse(volume=self._volume_of(disk))

    def DeleteVolume(
        self, request: csi_pb2.DeleteVolumeRequest, caller: RpcCaller
    ) -> csi_pb2.DeleteVolumeResponse:
        """Delete a disk; one that is gone is deleted, one that is attached is refused."""
        with suppress(DiskNotFound):
            self._ask(self._api.delete_disk, request.volume_id, caller=caller)
            self._context.contents.remove(request.volume_id)
        return csi_pb2.DeleteVolumeResponse()

    def _check_new(self, request: csi_pb2.CreateVolumeRequest) -> None:
        source = request.volume_content_source.WhichOneof("type")
        needed = {"snapshot": CREATE_DELETE_SNAPSHOT, "volume": CLONE_VOLUME}.get(source or "")
        if needed is not None and needed not in self._capabilities:
            # An empty disk in the place of a copy would look like lost data.
            raise InvalidField(
                f"volume_content_source.{source}", f"needs the capability {needed}, which is off"
            )
        if request.mutable_parameters:
            if MODIFY_VOLUME not in self._capabilities:
                raise InvalidField(
                    "mutable_parameters", f"need the capability {MODIFY_VOLUME}, which is off"
                )
            self._check_mutable(request.mutable_parameters)
        self._refuse_unknown_modes(request.volume_capabilities)
        if self._has_requirements(request):
            self._context.topology_keys.check(request.accessibility_requirements)

    def _create(
        self, request: csi_pb2.CreateVolumeRequest, max_attachments: int, caller: RpcCaller
    ) -> Disk:
        """Create the disk in the first of the zones that will do; raises the last one's refusal.

        CSI spec, TopologyRequirement: one after the other, from the most preferred.
        """
        source = self._source(request, caller)
        zones = self._zones_for(request, source)
        default_gib = DEFAULT_SIZE_GIB if source is None else source.size_gib
        size_gib = choose_size_gib(request.capacity_range, default_gib)
        with self._context.copies("vol", [] if source is None else [source.id]) as ids:
            for zone in zones:
                try:
                    return self._ask(
                        self._api.create_disk,
                        zone,
                        size_gib,
                        caller=caller,
                        max_attachments=max_attachments,
                        tags=new_volumes.tags_of(request),
                        source=source,
                        id=next(iter(ids), None),
                    )
                except (ZoneFull, DiskSnapshotElsewhere) as error:
                    refusal = error
            raise refusal

    def _source(
        self, request: csi_pb2.CreateVolumeRequest, caller: RpcCaller
    ) -> Disk | DiskSnapshot | None:
        source = request.volume_content_source
        match source.WhichOneof("type"):
            case "snapshot":
                id = source.snapshot.snapshot_id
                return self._ask(self._api.describe_snapshot, id, caller=caller)
            case "volume":
                return self._context.describe_volume(source.volume.volume_id, caller).disk
        return None

    def _has_requirements(self, request: csi_pb2.CreateVolumeRequest) -> bool:
        return (
            request.HasField("accessibility_requirements")
            and VOLUME_ACCESSIBILITY_CONSTRAINTS in self._capabilities
        )

    def _zones_for(
        self, request: csi_pb2.CreateVolumeRequest, source: Disk | DiskSnapshot | None
    ) -> Sequence[str]:
        """Return the zones that a new volume may be in, best first."""
        cloud = self._context.cloud
        zones = cloud.zones()
        if self._has_requirements(request):
            return self._context.topology_keys.zones_to_try(
                request.accessibility_requirements, zones, cloud.region
            )
        if isinstance(source, DiskSnapshot) and source.zones:
            return source.zones
        first = cloud.look(lambda store: next(store.instances.after(0), None))
        if first is not None:
            return [first[1].zone]
        if not zones:
            raise NoAccessibleZone("the cloud has no zone to create a volume in")
        return zones[:1]

    def _refuse_other(self, disk: Disk, request: csi_pb2.CreateVolumeRequest) -> None:
        exists = f"volume {quoted(request.name)} exists"
        if not new_volumes.holds(disk.size_gib, request.capacity_range):
            raise IncompatibleRepeat(
                f"capacity_range: {exists} and has {disk.size_gib} GiB, which is not in the range"
            )
        if request.volume_content_source != new_volumes.source_of(disk):
            raise IncompatibleRepeat(
                f"volume_content_source: {exists} and was made of something else"
            )
        if dict(request.parameters) != new_volumes.parameters_of(disk):
            raise IncompatibleRepeat(f"parameters: {exists} and was created with others")
        if not _has(disk, request.mutable_parameters):
            raise IncompatibleRepeat(f"mutable_parameters: {exists} and has others")
        if access.wants_many_nodes(request.volume_capabilities) and disk.max_attachments == 1:
            raise IncompatibleRepeat(
                f"volume_capabilities: {exists} and can be attached to one node at a time only"
            )
        if self._has_requirements(request) and not self._satisfies(disk, request):
            raise IncompatibleRepeat(
                f"accessibility_requirements: {exists} in zone {quoted(disk.zone)}, which they "
                "do not allow"
            )

    def _satisfies(self, disk: Disk, request: csi_pb2.CreateVolumeRequest) -> bool:
        requirement = request.accessibility_requirements
        # Preferred is a wish; where requisite is given, any of it will do.
        allowed = requirement.requisite or requirement.preferred
        return self._context.topology_keys.meets(allowed, disk.zone, self._context.cloud.region)

    def ControllerExpandVolume(
        self, request: csi_pb2.ControllerExpandVolumeRequest, caller: RpcCaller
    ) -> csi_pb2.ControllerExpandVolumeResponse:
        """Let a disk grow; one that is large enough is expanded already."""
        new_volumes.check_range(request.capacity_range)
        wanted = [request.volume_capability] if request.HasField("volume_capability") else []
        self._refuse_unknown_modes(wanted, "volume_capability")
        description = self._context.describe_volume(request.volume_id, caller)
        disk = description.disk
        if access.wants_many_nodes(wanted) and disk.max_attachments == 1:
            raise InvalidField("volume_capability.access_mode.mode", "the volume is for one node")
        size_gib = new_volumes.expanded_gib(disk.size_gib, request.capacity_range)
        if size_gib > disk.size_gib:
            if description.attachments and ONLINE not in self._capabilities:
                raise NotUsable(
                    f"volume {quoted(disk.id)} is published, and the driver has no {ONLINE}"
                )
            disk = self._ask(self._api.modify_disk, disk.id, caller=caller, size_gib=size_gib)
        return csi_pb2.ControllerExpandVolumeResponse(
            capacity_bytes=disk.size_gib * GIB,
            node_expansion_required=NODE_EXPAND_VOLUME in self._capabilities,
        )

    def ControllerModifyVolume(
        self, request: csi_pb2.ControllerModifyVolumeRequest, caller: RpcCaller
    ) -> csi_pb2.ControllerModifyVolumeResponse:
        """Give a volume other mutable parameters; those that are not named stay as they are."""
        self._check_mutable(request.mutable_parameters)
        self._context.describe_volume(request.volume_id, caller)
        tags = new_volumes.mutable_tags(request.mutable_parameters)
        self._ask(self._api.modify_disk, request.volume_id, caller=caller, tags=tags)
        return csi_pb2.ControllerModifyVolumeResponse()

    def _check_mutable(self, mutable_parameters: Mapping[str, str]) -> None:
        known = self._context.config.mutable_parameters
        for key in mutable_parameters:
            if key not in known:
                raise InvalidField(
                    "mutable_parameters",
                    f"unknown key {quoted(key)}, allowed: {', '.join(known) or 'none'}",
                )

    # ------------------------------------------------------------------------------- snapshots

    def CreateSnapshot(
        self, request: csi_pb2.CreateSnapshotRequest, caller: RpcCaller
    ) -> csi_pb2.CreateSnapshotResponse:
        """Take a snapshot, or answer with the one that this name has taken before.

        It is cut then, and ready once the cloud's transition has ended.
        """
        zones = self._snapshot_zones(request)
        volume_id, name = request.source_volume_id, (snapshots.NAME_TAG, request.name)
        found = self._ask(self._api.find_snapshots, *name, caller=caller)
        if not found:
            tags = dict([name])
            found = snapshots.take(self._context, [volume_id], caller, zones=zones, tags=tags)
        snapshot = found[0]
        if snapshot.disk != volume_id:
            raise IncompatibleRepeat(
                f"source_volume_id: snapshot {quoted(request.name)} exists, of volume "
                f"{quoted(snapshot.disk)}"
            )
        if zones and snapshot.zones and not set(zones) & set(snapshot.zones):
            raise IncompatibleRepeat(
                f"accessibility_requirements: snapshot {quoted(request.name)} exists in "
                f"{', '.join(snapshot.zones)}, which they do not allow"
            )
        return csi_pb2.CreateSnapshotResponse(
            snapshot=snapshots.message_of(self._context, snapshot)
        )

    def _snapshot_zones(self, request: csi_pb2.CreateSnapshotRequest) -> Sequence[str]:
        """Return where volumes can be made of a new snapshot; nothing stands for everywhere."""
        if (
            not request.HasField("accessibility_requirements")
            or SNAPSHOT_ACCESSIBILITY_CONSTRAINTS not in self._capabilities
        ):
            return ()
        cloud, keys = self._context.cloud, self._context.topology_keys
        keys.check(request.accessibility_requirements)
        all_zones = cloud.zones()
        zones = keys.zones_to_try(request.accessibility_requirements, all_zones, cloud.region)
        return zones if len(zones) < len(all_zones) else ()

    def DeleteSnapshot(
        self, request: csi_pb2.DeleteSnapshotRequest, caller: RpcCaller
    ) -> csi_pb2.DeleteSnapshotResponse:
        """Delete a snapshot; one that is gone is deleted, one of a group goes with that only."""
        with suppress(DiskSnapshotNotFound):
            snapshot = self._ask(self._api.describe_snapshot, request.snapshot_id, caller=caller)
            if group := snapshot.tags.get(snapshots.GROUP_TAG):
                raise InvalidField(
                    "snapshot_id",
                    f"is one of {quoted(group)}, which DeleteVolumeGroupSnapshot deletes",
                )
            self._ask(self._api.delete_snapshots, [request.snapshot_id], caller=caller)
            self._context.contents.remove(request.snapshot_id)
        return csi_pb2.DeleteSnapshotResponse()

    def GetSnapshot(
        self, request: csi_pb2.GetSnapshotRequest, caller: RpcCaller
    ) -> csi_pb2.GetSnapshotResponse:
        snapshot = self._ask(self._api.describe_snapshot, request.snapshot_id, caller=caller)
        return csi_pb2.GetSnapshotResponse(snapshot=snapshots.message_of(self._context, snapshot))

    def ListSnapshots(
        self, request: csi_pb2.ListSnapshotsRequest, caller: RpcCaller
    ) -> csi_pb2.ListSnapshotsResponse:
        """Answer with a page of all snapshots, of those of one volume, or with one."""
        after, limit = self._page_asked(request, "snapshots")
        page = self._ask(
            self._api.list_snapshots,
            after,
            limit,
            caller=caller,
            id=request.snapshot_id,
            disk=request.source_volume_id,
        )
        entry = csi_pb2.ListSnapshotsResponse.Entry
        return _filled(
            csi_pb2.ListSnapshotsResponse(),
            page,
            after,
            lambda snapshot: entry(snapshot=snapshots.message_of(self._context, snapshot)),
        )

    # ---------------------------------------------------------------------------------- health

    def ControllerGetVolumeHealth(
        self, request: csi_pb2.ControllerGetVolumeHealthRequest, caller: RpcCaller
    ) -> csi_pb2.ControllerGetVolumeHealthResponse:
        disk = self._context.describe_volume(request.volume_id, caller).disk
        return csi_pb2.ControllerGetVolumeHealthResponse(volume_health=health.of_volume(disk))

    def ControllerListVolumeHealth(
        self, request: csi_pb2.ControllerListVolumeHealthRequest, caller: RpcCaller
    ) -> csi_pb2.ControllerListVolumeHealthResponse:
        """Answer with a page of the volumes that something ails."""
        after, limit = self._page_asked(request, "disks")
        page = self._ask(self._api.list_disks, after, limit, caller=caller, ailing=True)
        return _filled(
            csi_pb2.ControllerListVolumeHealthResponse(),
            page,
            after,
            lambda description: health.of_volume(description.disk),
        )

    # ------------------------------------------------------------------ what is attached where

    def ControllerPublishVolume(
        self, request: csi_pb2.ControllerPublishVolumeRequest, caller: RpcCaller
    ) -> csi_pb2.ControllerPublishVolumeResponse:
        """Attach a disk and wait until it is attached.

        The cloud decides, in the order of `cloud.attaching.attach`. A repeat is OK, also on a full
        node; with another access mode or readonly flag it is ALREADY_EXISTS.
        """
        self._refuse_unknown_modes([request.volume_capability], "volume_capability")
        # Without the capability the driver is one that has never heard of the field.
        knows_readonly = PUBLISH_READONLY in self._capabilities
        tags = access.publish_tags(
            request.volume_capability.access_mode.mode, request.readonly and knows_readonly
        )

        def judge(disk: Disk, others: Sequence[Attachment]) -> None:
            if disk.boot:  # which is no volume
                raise DiskNotFound([disk.id])
            # Where `readonly` is not known, nobody can say here which node writes.
            use = tags if knows_readonly else {**tags, access.READONLY: "unknown"}
            in_the_way = [
                item.instance for item in others if access.exclude_each_other(use, item.tags)
            ]
            if in_the_way:
                raise AttachedElsewhere(disk.id, in_the_way)
            access.refuse_past_volume(disk, request.volume_capability)

        attachment = self._ask(
            self._api.attach,
            request.volume_id,
            request.node_id,
            caller=caller,
            judge=judge,
            tags=tags,
        )
        if any(attachment.tags.get(key) != value for key, value in tags.items()):
            raise IncompatibleRepeat(
                f"volume {quoted(request.volume_id)} is published on node "
                f"{quoted(request.node_id)} with {_readable(attachment.tags)}, "
                f"asked for is {_readable(tags)}"
            )
        self._client.wait_until_attached(attachment, caller)
        return csi_pb2.ControllerPublishVolumeResponse()

    def ControllerUnpublishVolume(
        self, request: csi_pb2.ControllerUnpublishVolumeRequest, caller: RpcCaller
    ) -> csi_pb2.ControllerUnpublishVolumeResponse:
        """Detach a disk and wait until it is gone; without node_id from every node.

        What is not attached, or not there at all, is unpublished already (CSI spec,
        ControllerUnpublishVolume). So is a boot disk, which is no volume, and stays.
        """
        for node_id in self._nodes_to_leave(request, caller):
            try:
                leaving = self._ask(self._api.detach, request.volume_id, node_id, caller=caller)
            except (DiskNotFound, InstanceNotFound, NotAttached, BootDiskInUse):
                continue
            self._client.wait_until_detached(leaving, caller)
        return csi_pb2.ControllerUnpublishVolumeResponse()

    def _nodes_to_leave(
        self, request: csi_pb2.ControllerUnpublishVolumeRequest, caller: RpcCaller
    ) -> list[str]:
        if request.node_id:
            return [request.node_id]
        try:
            description = self._ask(self._api.describe_disk, request.volume_id, caller=caller)
        except DiskNotFound:
            return []
        return [attachment.instance for attachment in description.attachments]

    # ------------------------------------------------------------------------ looks at volumes

    def ValidateVolumeCapabilities(
        self, request: csi_pb2.ValidateVolumeCapabilitiesRequest, caller: RpcCaller
    ) -> csi_pb2.ValidateVolumeCapabilitiesResponse:
        """Tell whether the volume is all that the request says it is.

        What is not confirmed is OK too, with a message that says why (CSI spec,
        ValidateVolumeCapabilities).
        """
        disk = self._context.describe_volume(request.volume_id, caller).disk
        response = csi_pb2.ValidateVolumeCapabilitiesResponse()
        problem = self._unconfirmed(disk, request)
        if problem is not None:
            response.message = problem
            return response
        response.confirmed.volume_context.update(request.volume_context)
        # A CO looks for what is missing here, to find drivers that are older than a field.
        response.confirmed.volume_capabilities.extend(
            access.known(item, self._capabilities) for item in request.volume_capabilities
        )
        response.confirmed.parameters.update(request.parameters)
        response.confirmed.mutable_parameters.update(request.mutable_parameters)
        return response

    def _unconfirmed(
        self, disk: Disk, request: csi_pb2.ValidateVolumeCapabilitiesRequest
    ) -> str | None:
        if access.wants_many_nodes(request.volume_capabilities) and disk.max_attachments == 1:
            return "volume_capabilities: the volume can be attached to one node at a time only"
        try:
            self._refuse_unknown_modes(request.volume_capabilities)
        except InvalidField as error:
            return str(error)
        if request.volume_context:
            return "volume_context: the volumes of this driver have none"
        if request.parameters and dict(request.parameters) != new_volumes.parameters_of(disk):
            return "parameters: the volume was created with others"
        if not _has(disk, request.mutable_parameters):
            return "mutable_parameters: the volume has others"
        return None

    def ControllerGetVolume(
        self, request: csi_pb2.ControllerGetVolumeRequest, caller: RpcCaller
    ) -> csi_pb2.ControllerGetVolumeResponse:
        description = self._context.describe_volume(request.volume_id, caller)
        return csi_pb2.ControllerGetVolumeResponse(
            volume=self._volume_of(description.disk),
            status=csi_pb2.ControllerGetVolumeResponse.VolumeStatus(
                published_node_ids=_published_node_ids(description)
            ),
        )

    def ListVolumes(self, request: csi_pb2.ListVolumesRequest, caller: RpcCaller) -> bytes:
        """Answer with a page of all volumes, also of those that others have made.

        A token is the place in the order of creation after which the next page begins, so it
        stays good when volumes come and go between two pages.
        """
        after, limit = self._page_asked(request, "disks")
        page = self._ask(self._api.list_disks, after, limit, caller=caller)
        kept = self._pages.get((after, limit))
        if kept is None or kept[0] is not page:
            if len(self._pages) >= MAX_KEPT_PAGES:
                self._pages.clear()
            response = _filled(csi_pb2.ListVolumesResponse(), page, after, self._entry)
            kept = self._pages[after, limit] = page, response.SerializeToString()
        return kept[1]

    def _page_asked(self, request: Any, table: str) -> tuple[int, int]:
        """Return the place after which the page begins that is asked for, and its length."""
        if request.max_entries < 0:
            raise InvalidField("max_entries", f"must not be negative, got {request.max_entries}")
        limit = min(request.max_entries or MAX_PAGE_ENTRIES, MAX_PAGE_ENTRIES)
        token = request.starting_token
        if not token:
            return 0, limit
        if token.isascii() and token.isdecimal() and len(token) <= _MOST_DIGITS:
            place = int(token)
            last_place = self._context.cloud.look(lambda store: getattr(store, table).last_place)
            if 0 < place <= last_place and str(place) == token:
                return place, limit
        raise InvalidToken(f"starting_token: {quoted(token)} is no next_token of this driver")

    def _entry(self, description: DiskDescription) -> csi_pb2.ListVolumesResponse.Entry:
        entry = csi_pb2.ListVolumesResponse.Entry(volume=self._volume_of(description.disk))
        if LIST_VOLUMES_PUBLISHED_NODES in self._capabilities:
            entry.status.SetInParent()
            # Of a volume on ten thousand nodes: an entry has to fit into a page.
            room_bytes = MAX_PAGE_BYTES - entry.ByteSize() - _FRAME_BYTES
            for node_id in _published_node_ids(description):
                room_bytes -= len(node_id.encode()) + _FRAME_BYTES
                if room_bytes < 0:
                    break
                entry.status.published_node_ids.append(node_id)
        return entry

    def GetCapacity(
        self, request: csi_pb2.GetCapacityRequest, caller: RpcCaller
    ) -> csi_pb2.GetCapacityResponse:
        """Answer with the room that is left in the zones, and with the sizes that disks have.

        Each volume can have all of the room, whatever its capabilities and parameters; those that
        CreateVolume refuses are refused here too.
        """
        self._refuse_unknown_modes(request.volume_capabilities)
        new_volumes.read_max_attachments(
            request.parameters, access.wants_many_nodes(request.volume_capabilities)
        )
        cloud, keys = self._context.cloud, self._context.topology_keys
        zones = cloud.zones()
        if (
            request.HasField("accessible_topology")
            and VOLUME_ACCESSIBILITY_CONSTRAINTS in self._capabilities
        ):
            wanted = [request.accessible_topology]
            zones = [zone for zone in zones if keys.meets(wanted, zone, cloud.region)]
        available_gib = cloud.look(lambda store: sum(map(store.available_gib, zones)))
        response = csi_pb2.GetCapacityResponse(
            available_capacity=min(available_gib, _INT64_MAX // GIB) * GIB
        )
        response.maximum_volume_size.value = MAX_DISK_GIB * GIB
        response.minimum_volume_size.value = MIN_DISK_GIB * GIB
        return response

    def _volume_of(self, disk: Disk) -> csi_pb2.Volume:
        """Return a disk as CSI's volume; its id is the disk's, byte for byte."""
        volume = csi_pb2.Volume(volume_id=disk.id, capacity_bytes=disk.size_gib * GIB)
        source = new_volumes.source_of(disk)
        if source.WhichOneof("type") is not None:
            volume.content_source.CopyFrom(source)
        if VOLUME_ACCESSIBILITY_CONSTRAINTS in self._capabilities:
            volume.accessible_topology.append(self._context.topology(disk.zone))
        return volume

    def _refuse_unknown_modes(
        self, wanted: Sequence[csi_pb2.VolumeCapability], field: str = "volume_capabilities"
    ) -> None:
        access.refuse_unknown_modes(field, wanted, self._capabilities, SINGLE_NODE_MULTI_WRITER)


def _filled(
    response: _Response, page: Page[_Item], after: int, entry_of: Callable[[_Item], Any]
) -> _Response:
    """Add entries to an empty answer, as many as fit, and the token of the next page."""
    room_bytes = MAX_PAGE_BYTES
    for place, item in page.items:
        entry = entry_of(item)
        room_bytes -= entry.ByteSize() + _FRAME_BYTES
        if room_bytes < 0:
            break
        response.entries.append(entry)
        after = place
    if page.more or len(response.entries) < len(page.items):
        response.next_token = str(after)
    return response


def _has(disk: Disk, mutable_parameters: Mapping[str, str]) -> bool:
    return new_volumes.mutable_tags(mutable_parameters).items() <= disk.tags.items()


def _published_node_ids(description: DiskDescription) -> list[str]:
    """Return the nodes that a disk is on. One that it is still being attached to is not yet one."""
    return [
        attachment.instance
        for attachment in description.attachments
        if attachment.state is not AttachmentState.ATTACHING
    ]


def _readable(tags: Mapping[str, str]) -> str:
    mode = tags.get(access.ACCESS_MODE, "none")  # an operator can take a tag away
    return f"access mode {mode} and readonly {tags.get(access.READONLY, 'none')}"
