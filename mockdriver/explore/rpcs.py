"""The RPCs to inject faults into. `ctl --help` imports this module, so do not import gRPC here."""

SETUP_RPCS = (
    "NodeGetInfo",
    "ControllerGetNodeInfo",
    "CreateVolume",
    "ControllerPublishVolume",
    "NodeStageVolume",
    "NodePublishVolume",
    "CreateSnapshot",
    "CreateVolumeGroupSnapshot",
    "ControllerModifyVolume",
    "ControllerExpandVolume",
    "NodeExpandVolume",
)
TEARDOWN_RPCS = (
    "DeleteVolumeGroupSnapshot",
    "DeleteSnapshot",
    "NodeUnpublishVolume",
    "NodeUnstageVolume",
    "ControllerUnpublishVolume",
    "DeleteVolume",
)
RPCS = (*SETUP_RPCS, *TEARDOWN_RPCS)
"""All RPCs that get faults. Probe, capability and statistics RPCs get none: COs poll them."""
