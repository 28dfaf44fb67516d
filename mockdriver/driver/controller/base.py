"""State and conversions that all Controller RPCs share."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from csi_spec import csi_pb2
from mockdriver.cloud import Disk
from mockdriver.driver import access, new_volumes, parameters
from mockdriver.driver.capabilities import SINGLE_NODE_MULTI_WRITER
from mockdriver.driver.context import DriverContext


class ControllerBase:
    def __init__(self, context: DriverContext) -> None:
        self._context = context
        self._cloud = context.client
        self._region = context.region
        self._capabilities = context.config.capabilities

    def _to_csi_volume(self, disk: Disk) -> csi_pb2.Volume:
        """Convert a disk to a CSI volume. The volume ID is the disk ID."""
        volume = csi_pb2.Volume(volume_id=disk.id, capacity_bytes=disk.size_bytes)
        source = new_volumes.source_of(disk)
        if source.WhichOneof("type") is not None:
            volume.content_source.CopyFrom(source)
        if self._context.has_topology:
            type_ = self._region.disk_type(disk.type) if disk.type else None
            volume.accessible_topology.extend(
                self._context.topology.of_volume(disk.zones, type_.topology if type_ else {})
            )
        return volume

    def _check_modes_supported(
        self,
        volume_capabilities: Sequence[csi_pb2.VolumeCapability],
        field: str = "volume_capabilities",
    ) -> None:
        access.check_modes_supported(
            field, volume_capabilities, self._capabilities, SINGLE_NODE_MULTI_WRITER
        )
        self._context.check_file_system_modes(field, volume_capabilities)

    def _check_parameters(self, values: Mapping[str, str]) -> None:
        config = self._context.config
        if config.reject_unknown_parameters:
            parameters.check_known(self._region.settings, values, config.mutable_parameters)

    def _max_attachments(
        self, values: Mapping[str, str], volume_capabilities: Sequence[csi_pb2.VolumeCapability]
    ) -> int:
        return new_volumes.read_max_attachments(
            self._context.effective_parameters(values),
            access.wants_many_nodes(volume_capabilities),
            self._region.provider.parameters,
        )
