"""CSI capability enum values, by service and name."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from csi_spec import csi_pb2

_ENUMS: Mapping[str, tuple[Any, ...]] = {
    "plugin": (
        csi_pb2.PluginCapability.Service.Type,
        csi_pb2.PluginCapability.VolumeExpansion.Type,
    ),
    "controller": (csi_pb2.ControllerServiceCapability.RPC.Type,),
    "node": (csi_pb2.NodeServiceCapability.RPC.Type,),
    "group_controller": (csi_pb2.GroupControllerServiceCapability.RPC.Type,),
}

NAMES: Mapping[str, Mapping[str, Any]] = {
    service: {item.name: item for enum in enums for item in enum.DESCRIPTOR.values if item.number}
    for service, enums in _ENUMS.items()
}
