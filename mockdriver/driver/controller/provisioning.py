"""Controller RPCs that create, delete, expand and modify volumes."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress

from csi_spec import csi_pb2
from mockdriver.cloud import Disk, DiskSnapshot, DiskType
from mockdriver.cloud.api import ClientToken
from mockdriver.cloud.errors import DiskNotFound, DiskSnapshotElsewhere, QuotaExceeded, ZoneFull
from mockdriver.cloud.resources import format_size
from mockdriver.driver import access, new_volumes, parameters, topology
from mockdriver.driver.capabilities import (
    CLONE_VOLUME,
    CREATE_DELETE_SNAPSHOT,
    MODIFY_VOLUME,
    NODE_EXPAND_VOLUME,
    ONLINE,
)
from mockdriver.driver.controller import placement
from mockdriver.driver.controller.base import ControllerBase
from mockdriver.driver.controller.disk_attempts import DiskAttempts, parameter_zones
from mockdriver.driver.in_flight import RpcContext
from mockdriver.driver.new_volumes import DEFAULT_SIZE_GIB, choose_size_gib
from mockdriver.message_text import single_quoted
from mockdriver.request_errors import IncompatibleRepeat, InvalidField, NotUsable
from mockdriver.scenario.parameter_rules import Rejection


class ProvisioningRpcs(ControllerBase):
    def CreateVolume(
        self, request: csi_pb2.CreateVolumeRequest, caller: RpcContext
    ) -> csi_pb2.CreateVolumeResponse:
        """Create a disk, or return the existing disk with this name.

        The request is recorded in the disk's tags. If the existing disk is incompatible with the
        request, the call fails with ALREADY_EXISTS (CSI spec, CreateVolume).

        It returns RESOURCE_EXHAUSTED if no allowed zone has capacity, OUT_OF_RANGE for an
        impossible size, and NOT_FOUND for a missing source.
        """
        self._check_create_request(request)
        new_volumes.check_range(request.capacity_range)
        max_attachments = self._max_attachments(
            {**request.parameters, **request.mutable_parameters}, request.volume_capabilities
        )

        def find() -> list[Disk]:
            found = self._cloud.find_disks(new_volumes.NAME_TAG, request.name, caller)
            return [description.disk for description in found]

        if existing := self._context.find_existing(find, caller):
            disk = existing[0]
            self._require_compatible(disk, request)
        else:
            disk = self._create(request, max_attachments, caller)
        return csi_pb2.CreateVolumeResponse(volume=self._to_csi_volume(disk))

    def DeleteVolume(
        self, request: csi_pb2.DeleteVolumeRequest, caller: RpcContext
    ) -> csi_pb2.DeleteVolumeResponse:
        """Delete a disk unless it is in use. A missing disk counts as deleted.

        A disk in use returns FAILED_PRECONDITION.
        """
        nodes = self._mounted_on(request.volume_id)
        if len(nodes) > 0 and self._region.has_disk(request.volume_id):
            raise NotUsable(
                f"volume {single_quoted(request.volume_id)} is still staged or published on node "
                f"{single_quoted(nodes[0])}"
            )
        with suppress(DiskNotFound), self._context.deleting([request.volume_id], caller) as token:
            self._cloud.delete_disk(request.volume_id, caller, token=token)
        return csi_pb2.DeleteVolumeResponse()

    def _mounted_on(self, volume_id: str) -> list[str]:
        """Return the nodes whose mounts keep a volume from being deleted or expanded offline.

        If the driver attaches disks, the list is empty and only attachments count as use. A dead
        node never unmounts after a forced detach, so its mounts would block the volume forever.
        """
        if self._context.config.attaches_disks:
            return []
        return self._context.mounts.nodes_using(volume_id)

    def _check_create_request(self, request: csi_pb2.CreateVolumeRequest) -> None:
        source = request.volume_content_source.WhichOneof("type")
        required = {"snapshot": CREATE_DELETE_SNAPSHOT, "volume": CLONE_VOLUME}.get(source or "")
        if required is not None and required not in self._capabilities:
            # Returning an empty disk instead of a copy would look like data loss.
            raise InvalidField(
                f"volume_content_source.{source}", f"needs the capability {required}, which is off"
            )
        if request.mutable_parameters:
            if MODIFY_VOLUME not in self._capabilities:
                raise InvalidField(
                    "mutable_parameters", f"need the capability {MODIFY_VOLUME}, which is off"
                )
            self._check_mutable(request.mutable_parameters)
        self._check_parameters(request.parameters)
        self._check_modes_supported(request.volume_capabilities)
        self._context.contents.check(request.volume_capabilities)
        if self._has_requirements(request):
            placement.check(self._context, request.accessibility_requirements)

    def _create(
        self, request: csi_pb2.CreateVolumeRequest, max_attachments: int, caller: RpcContext
    ) -> Disk:
        """Create the disk in the first zone that accepts it, or raise the last zone's error.

        Zones and disk types are tried in order of preference (CSI spec, TopologyRequirement).
        """
        source = self._source(request, caller)
        if source is not None:
            self._context.contents.check(request.volume_capabilities, source.id)
        context = self._context
        types = self._region.choose_disk_types(
            context.effective_parameters(request.parameters), request.mutable_parameters
        )
        attempts = DiskAttempts(context, request, source, types)
        type_, zones = attempts.best()
        self._check_as_real_driver(request, source, type_, len(zones))
        default_gib = DEFAULT_SIZE_GIB if source is None else source.size_gib
        size_gib = choose_size_gib(
            request.capacity_range, default_gib, context.config.size_unit_bytes
        )
        # Use one client token (an idempotency key) for the attempts in all zones. An attempt that
        # reports an error may still have created the disk, and the next must not create another.
        token = ClientToken()
        while True:
            type_, zones = attempts.best()
            to_copy = [] if source is None or token.committed else [source.id]
            try:
                with context.copies("vol", to_copy, token, zones) as ids:
                    return self._cloud.create_disk(
                        zones,
                        size_gib,
                        caller,
                        token=token,
                        max_attachments=max_attachments,
                        tags=new_volumes.tags_of(request),
                        source=source,
                        id=next(iter(ids), None),
                        type=type_,
                        any_zone=not context.has_topology,
                        new_zones=self._region.new_zones(zones),
                    )
            except QuotaExceeded:
                if not attempts.rule_out_type(type_):
                    raise
            except (ZoneFull, DiskSnapshotElsewhere) as error:
                # An error that a fault injected has no `zone` attribute, so blame the first zone.
                zone = getattr(error, "zone", zones[0])
                if not attempts.rule_out(type_, zone, is_full=isinstance(error, ZoneFull)):
                    raise

    def _check_as_real_driver(
        self,
        request: csi_pb2.CreateVolumeRequest,
        source: Disk | DiskSnapshot | None,
        disk_type: str | None,
        replicas: int,
    ) -> None:
        """Apply the provider's checks of a new volume that the `reject_*` settings turn on."""
        context, rules = self._context, self._region.provider.parameters
        config = context.config
        if not (config.reject_unknown_parameters or config.reject_multi_node_file_systems):
            return
        facts = new_volumes.lowercase_keys(context.effective_parameters(request.parameters))
        facts |= new_volumes.lowercase_keys(request.mutable_parameters)
        facts |= parameters.disk_facts(disk_type, replicas, source)
        if context.has_topology:
            requirement = request.accessibility_requirements
            facts |= parameters.topology_facts(context.topology.keys, requirement)

        def check(rejections: Sequence[Rejection], field: str, setting: str) -> None:
            if found := parameters.find_rejection(rejections, request.volume_capabilities, facts):
                code = found.code if context.uses_real_codes else None
                problem = f"{found.reason} (driver.{setting})"
                raise parameters.invalid_field(found.field or field, problem, code)

        if config.reject_unknown_parameters:
            self._check_applies(request.mutable_parameters, disk_type)
            parameters.check_allowed_at_creation(self._region.settings, request.mutable_parameters)
            check(rules.rejected_combinations, "parameters", "reject_unknown_parameters")
        if config.reject_multi_node_file_systems:
            check(rules.rejected_access, "volume_capabilities", "reject_multi_node_file_systems")

    def _source(
        self, request: csi_pb2.CreateVolumeRequest, caller: RpcContext
    ) -> Disk | DiskSnapshot | None:
        source = request.volume_content_source
        match source.WhichOneof("type"):
            case "snapshot":
                id = source.snapshot.snapshot_id
                return self._cloud.describe_snapshot(id, caller)
            case "volume":
                return self._context.describe_volume(source.volume.volume_id, caller).disk
        return None

    def _has_requirements(self, request: csi_pb2.CreateVolumeRequest) -> bool:
        return (
            not topology.is_empty(request.accessibility_requirements) and self._context.has_topology
        )

    def _require_compatible(self, disk: Disk, request: csi_pb2.CreateVolumeRequest) -> None:
        exists = f"volume {single_quoted(request.name)} exists"
        if not new_volumes.is_in_range(disk.size_gib, request.capacity_range):
            raise IncompatibleRepeat(
                f"capacity_range: {exists} with {format_size(disk.size_gib)}, outside the range"
            )
        if request.volume_content_source != new_volumes.source_of(disk):
            raise IncompatibleRepeat(f"volume_content_source: {exists} with a different source")
        if dict(request.parameters) != new_volumes.parameters_of(disk):
            raise IncompatibleRepeat(f"parameters: {exists} with different values")
        if not new_volumes.has_mutable_parameters(disk, request.mutable_parameters):
            raise IncompatibleRepeat(f"mutable_parameters: {exists} with different values")
        if access.wants_many_nodes(request.volume_capabilities) and disk.max_attachments == 1:
            raise IncompatibleRepeat(f"volume_capabilities: {exists} and {access.SINGLE_NODE}")
        if self._has_requirements(request) and not self._satisfies(disk, request):
            raise IncompatibleRepeat(
                f"accessibility_requirements: {exists} in zone {single_quoted(disk.zone)}, "
                "which does not satisfy the requirements"
            )

    def _satisfies(self, disk: Disk, request: csi_pb2.CreateVolumeRequest) -> bool:
        requirement = request.accessibility_requirements
        if disk.zone in parameter_zones(self._context, request.parameters):
            return True  # The StorageClass takes precedence over the requirement.
        is_clone = request.volume_content_source.HasField("volume")
        is_free = not requirement.requisite or self._region.provider.clones_ignore_topology
        if is_clone and is_free and self._region.settings.clones_stay_in_zone:
            # A clone stays in its source's zone, regardless of the preferred topologies.
            return True
        # If there are requisite topologies, any of them is acceptable, preferred or not.
        allowed = requirement.requisite or requirement.preferred
        return bool(placement.accessible(self._context, disk.zones, allowed))

    def ControllerExpandVolume(
        self, request: csi_pb2.ControllerExpandVolumeRequest, caller: RpcContext
    ) -> csi_pb2.ControllerExpandVolumeResponse:
        """Expand a disk. The call succeeds without a change if the disk is large enough.

        It returns NOT_FOUND for a missing volume, OUT_OF_RANGE for an impossible size, and
        FAILED_PRECONDITION for a volume in use without the capability ONLINE.
        """
        new_volumes.check_range(request.capacity_range)
        requested = [request.volume_capability] if request.HasField("volume_capability") else []
        self._check_modes_supported(requested, "volume_capability")
        description = self._context.describe_volume(request.volume_id, caller)
        disk = description.disk
        if access.wants_many_nodes(requested) and disk.max_attachments == 1:
            raise InvalidField(
                "volume_capability.access_mode.mode", f"the volume {access.SINGLE_NODE}"
            )
        size_gib = new_volumes.expanded_gib(
            disk.size_gib, request.capacity_range, self._context.config.size_unit_bytes
        )
        if size_gib > disk.size_gib:
            in_use = description.attachments or self._mounted_on(disk.id)
            if in_use and ONLINE not in self._capabilities:
                raise NotUsable(
                    f"volume {single_quoted(disk.id)} is in use, and the capability "
                    f"{ONLINE} is off",
                )
            disk = self._cloud.modify_disk(disk.id, caller, size_gib=size_gib)
        return csi_pb2.ControllerExpandVolumeResponse(
            capacity_bytes=disk.size_bytes,
            node_expansion_required=NODE_EXPAND_VOLUME in self._capabilities,
        )

    def ControllerModifyVolume(
        self, request: csi_pb2.ControllerModifyVolumeRequest, caller: RpcContext
    ) -> csi_pb2.ControllerModifyVolumeResponse:
        """Update the mutable parameters in the request, and leave the others unchanged.

        If a parameter selects a disk type, the disk is converted to that type. If any value is
        rejected, none is applied.
        """
        self._check_mutable(request.mutable_parameters)
        type_ = self._region.mutable_disk_type(request.mutable_parameters)
        disk = self._context.describe_volume(request.volume_id, caller).disk
        self._check_applies(request.mutable_parameters, type_.name if type_ else disk.type)
        self._cloud.modify_disk(
            disk.id,
            caller,
            tags=new_volumes.mutable_tags(request.mutable_parameters),
            type=type_.name if type_ else None,
            replica_zones=self._added_replicas(disk, type_) if type_ else (),
        )
        return csi_pb2.ControllerModifyVolumeResponse()

    def _added_replicas(self, disk: Disk, type_: DiskType) -> Sequence[str]:
        """Return the zones in which a disk needs new replicas when it is converted to `type_`.

        Raises InvalidField for a conversion from a regional to a zonal type, because a volume's
        topology cannot shrink.
        """
        previous = self._region.disk_type(disk.type or "")
        if type_.replicas == 1 and previous is not None and previous.replicas > 1:
            raise InvalidField(
                "mutable_parameters",
                f"regional volume {single_quoted(disk.id)} cannot get the zonal type "
                f"{single_quoted(type_.name)}",
            )
        if type_ == previous or type_.replicas <= len(disk.zones):
            return ()
        zones, count = placement.with_replicas(self._context, disk.zones, type_.replicas)
        return zones[len(disk.zones) : count]

    def _check_mutable(self, values: Mapping[str, str]) -> None:
        config = self._context.config
        parameters.check_mutable(
            self._region.settings,
            values,
            config.mutable_parameters,
            strict=config.reject_unknown_parameters,
        )

    def _check_applies(self, mutable_parameters: Mapping[str, str], disk_type: str | None) -> None:
        if self._context.config.reject_unknown_parameters:
            parameters.check_applies(self._region.settings, mutable_parameters, disk_type)
