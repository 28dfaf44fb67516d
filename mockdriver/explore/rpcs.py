"""The RPCs to inject faults into. `ctl --help` imports this module, so do not import gRPC here."""

LOOKUP_RPCS = ("NodeGetInfo", "ControllerGetNodeInfo")
SETUP_RPCS = (
    *LOOKUP_RPCS,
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
UNDONE_BY = {
    "CreateVolumeGroupSnapshot": "DeleteVolumeGroupSnapshot",
    "CreateSnapshot": "DeleteSnapshot",
    "NodePublishVolume": "NodeUnpublishVolume",
    "NodeStageVolume": "NodeUnstageVolume",
    "ControllerPublishVolume": "ControllerUnpublishVolume",
    "CreateVolume": "DeleteVolume",
}
TEARDOWN_RPCS = tuple(UNDONE_BY.values())
"""In the order in which a CO calls them."""
RPCS = (*SETUP_RPCS, *TEARDOWN_RPCS)
"""All RPCs that get errors. Probe, capability and statistics RPCs get none: COs poll them."""

LIST_RPCS = ("ListVolumes", "ListSnapshots")
"""The RPCs that get only the `short-pages` kind of fault."""

EXPLORED_RPCS = (*RPCS, *LIST_RPCS)
