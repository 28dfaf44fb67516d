"""A small CO program that uses one volume.

Its command-line argument is the name of a bug to exhibit, or `correct` for no bug.
"""

import os
import sys
import tempfile
import time
import uuid
from contextlib import ExitStack, suppress

import grpc

from csi_spec import csi_pb2, csi_pb2_grpc

BUG = sys.argv[1]
CHANNEL = grpc.insecure_channel(os.environ["CSI_ENDPOINT"])
ACCESS = {"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}


def call(rpc, attempts=3, **fields):
    stub = (csi_pb2_grpc.NodeStub if rpc.startswith("Node") else csi_pb2_grpc.ControllerStub)(
        CHANNEL
    )
    request = getattr(csi_pb2, f"{rpc}Request")(**fields)
    for _ in range(attempts - 1):
        with suppress(grpc.RpcError):
            return getattr(stub, rpc)(request)
        time.sleep(0.001)
    return getattr(stub, rpc)(request)


def create():
    def attempt(name, attempts):
        return call("CreateVolume", attempts, name=name, volume_capabilities=[ACCESS]).volume

    if BUG == "new-name-on-retry":
        with suppress(grpc.RpcError):
            return attempt(uuid.uuid4().hex, 1)
    return attempt(uuid.uuid4().hex, 10**9 if BUG == "retries-forever" else 3)


def undo(rpc, fields):
    if (BUG, rpc) == ("ignores-failed-unstage", "NodeUnstageVolume"):
        with suppress(grpc.RpcError):
            call(rpc, attempts=2, **fields)
    elif (BUG, rpc) != ("never-deletes", "DeleteVolume"):
        call(rpc, **fields)


def main(directory, cleanup):
    volume = {"volume_id": create().volume_id}
    cleanup.callback(undo, "DeleteVolume", volume)
    staging = {"staging_target_path": directory}
    for rpc, undo_rpc, fields, extra in [
        ("ControllerPublishVolume", "ControllerUnpublishVolume", {"node_id": "i-worker-1"}, {}),
        ("NodeStageVolume", "NodeUnstageVolume", staging, {}),
        ("NodePublishVolume", "NodeUnpublishVolume", {"target_path": f"{directory}/t"}, staging),
    ]:
        # A call that fails may still have taken effect, so register its cleanup first.
        forgets = (BUG, rpc) == ("forgets-failed-attach", "ControllerPublishVolume")
        if not forgets:
            cleanup.callback(undo, undo_rpc, volume | fields)
        call(rpc, volume_capability=ACCESS, **volume, **fields, **extra)
        if forgets:
            cleanup.callback(undo, undo_rpc, volume | fields)


with tempfile.TemporaryDirectory() as directory, ExitStack() as cleanup:
    main(directory, cleanup)
