"""Read-only Controller RPCs for capabilities, volumes, health and capacity."""

from __future__ import annotations

from csi_spec import csi_pb2
from mockdriver.cloud import AttachmentState, Disk, DiskDescription
from mockdriver.cloud.api import MAX_DISK_GIB
from mockdriver.cloud.resources import GIB
from mockdriver.driver import access, health, new_volumes
from mockdriver.driver.capabilities import LIST_VOLUMES_PUBLISHED_NODES
from mockdriver.driver.controller import paging, placement
from mockdriver.driver.controller.base import ControllerBase
from mockdriver.driver.in_flight import RpcContext
from mockdriver.faults.secret_fields import SERVICE_ACCOUNT_TOKENS
from mockdriver.request_errors import InvalidField

_INT64_MAX = 2**63 - 1


class QueryRpcs(ControllerBase):
    def ControllerGetCapabilities(
        self, request: csi_pb2.ControllerGetCapabilitiesRequest, caller: RpcContext
    ) -> csi_pb2.ControllerGetCapabilitiesResponse:
        return self._capabilities.advertised(
            "controller", csi_pb2.ControllerGetCapabilitiesResponse()
        )

    def ValidateVolumeCapabilities(
        self, request: csi_pb2.ValidateVolumeCapabilitiesRequest, caller: RpcContext
    ) -> csi_pb2.ValidateVolumeCapabilitiesResponse:
        """Confirm that the volume supports the requested capabilities and parameters.

        If it does not, the call still succeeds, and the response's message gives the reason (CSI
        spec, ValidateVolumeCapabilities). Any volume_context is confirmed, because provisioners add
        their own keys to it.
        """
        disk = self._context.describe_volume(request.volume_id, caller).disk
        response = csi_pb2.ValidateVolumeCapabilitiesResponse()
        problem = self._find_mismatch(disk, request)
        if problem is not None:
            response.message = problem
            return response
        response.confirmed.volume_context.update(request.volume_context)
        response.confirmed.volume_context.pop(SERVICE_ACCOUNT_TOKENS, None)  # Never echo a secret.
        # Confirm only the fields that this driver understands. A CO compares the confirmed
        # capabilities with its request to detect an older driver that ignored some fields.
        response.confirmed.volume_capabilities.extend(
            access.without_unknown_fields(item, self._capabilities)
            for item in request.volume_capabilities
        )
        response.confirmed.parameters.update(request.parameters)
        response.confirmed.mutable_parameters.update(request.mutable_parameters)
        return response

    def _find_mismatch(
        self, disk: Disk, request: csi_pb2.ValidateVolumeCapabilitiesRequest
    ) -> str | None:
        if access.wants_many_nodes(request.volume_capabilities) and disk.max_attachments == 1:
            return f"volume_capabilities: the volume {access.SINGLE_NODE}"
        try:
            self._check_modes_supported(request.volume_capabilities)
            self._context.contents.check(request.volume_capabilities, disk.id)
        except InvalidField as error:
            return str(error)
        if request.parameters and dict(request.parameters) != new_volumes.parameters_of(disk):
            return "parameters: the volume was created with different values"
        if not new_volumes.has_mutable_parameters(disk, request.mutable_parameters):
            return "mutable_parameters: the volume has different values"
        return None

    def ControllerGetVolume(
        self, request: csi_pb2.ControllerGetVolumeRequest, caller: RpcContext
    ) -> csi_pb2.ControllerGetVolumeResponse:
        description = self._context.describe_volume(request.volume_id, caller)
        return csi_pb2.ControllerGetVolumeResponse(
            volume=self._to_csi_volume(description.disk),
            status=csi_pb2.ControllerGetVolumeResponse.VolumeStatus(
                published_node_ids=_published_node_ids(description)
            ),
        )

    def ListVolumes(
        self, request: csi_pb2.ListVolumesRequest, caller: RpcContext
    ) -> csi_pb2.ListVolumesResponse:
        """Return a page of all volumes, including disks that the driver did not create.

        A token is the position of the last returned volume in creation order, so it stays valid if
        volumes are created or deleted between pages.
        """
        after, limit = paging.parse_request(request, self._region.last_disk_position)
        page = self._cloud.list_disks(after, limit, caller)
        return paging.fill(csi_pb2.ListVolumesResponse(), page, after, self._entry)

    def _entry(self, description: DiskDescription) -> csi_pb2.ListVolumesResponse.Entry:
        entry = csi_pb2.ListVolumesResponse.Entry(volume=self._to_csi_volume(description.disk))
        if LIST_VOLUMES_PUBLISHED_NODES in self._capabilities:
            entry.status.SetInParent()
            # An entry must fit in one page, so truncate the node list if the volume is published on
            # very many nodes.
            remaining_bytes = paging.MAX_PAGE_BYTES - entry.ByteSize() - paging.FRAME_BYTES
            for node_id in _published_node_ids(description):
                remaining_bytes -= len(node_id.encode()) + paging.FRAME_BYTES
                if remaining_bytes < 0:
                    break
                entry.status.published_node_ids.append(node_id)
        return entry

    def ControllerGetVolumeHealth(
        self, request: csi_pb2.ControllerGetVolumeHealthRequest, caller: RpcContext
    ) -> csi_pb2.ControllerGetVolumeHealthResponse:
        disk = self._context.describe_volume(request.volume_id, caller).disk
        return csi_pb2.ControllerGetVolumeHealthResponse(volume_health=health.of_volume(disk))

    def ControllerListVolumeHealth(
        self, request: csi_pb2.ControllerListVolumeHealthRequest, caller: RpcContext
    ) -> csi_pb2.ControllerListVolumeHealthResponse:
        """Return a page of the volumes that have a health condition."""
        after, limit = paging.parse_request(request, self._region.last_disk_position)
        page = self._cloud.list_disks(after, limit, caller, unhealthy=True)
        return paging.fill(
            csi_pb2.ControllerListVolumeHealthResponse(),
            page,
            after,
            lambda description: health.of_volume(description.disk),
        )

    def GetCapacity(
        self, request: csi_pb2.GetCapacityRequest, caller: RpcContext
    ) -> csi_pb2.GetCapacityResponse:
        """Return the free capacity of the matching zones, and the allowed range of volume sizes.

        Capacity depends only on the disk type, but parameters and capabilities that CreateVolume
        rejects are rejected here too. The access mode UNKNOWN does not restrict the result.
        """
        self._check_modes_supported(request.volume_capabilities)
        self._check_parameters(request.parameters)
        self._max_attachments(request.parameters, request.volume_capabilities)
        types = self._region.choose_disk_types(
            self._context.effective_parameters(request.parameters), {}
        )
        zones = self._region.zones()
        if request.HasField("accessible_topology") and self._context.has_topology:
            requested = [request.accessible_topology]
            zones = placement.zones_for(self._context, requested)
            zones = placement.accessible(self._context, zones, requested)
        total, largest = self._region.available_bytes(zones, types)
        response = csi_pb2.GetCapacityResponse(
            available_capacity=min(total, _INT64_MAX // GIB * GIB)
        )
        # The Kubernetes scheduler prefers maximum_volume_size to available_capacity. A volume must
        # fit in one zone, so report the most that one zone has free for one disk type.
        largest = min(MAX_DISK_GIB * GIB, largest)
        unit = self._context.config.size_unit_bytes
        response.maximum_volume_size.value = largest - largest % unit
        response.minimum_volume_size.value = unit
        return response


def _published_node_ids(description: DiskDescription) -> list[str]:
    """Return the nodes that a disk is attached to, except those where it is still attaching."""
    return [
        attachment.instance
        for attachment in description.attachments
        if attachment.state is not AttachmentState.ATTACHING
    ]
