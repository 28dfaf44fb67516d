"""An answer in parts, over a socket: the parts come one by one, and an error may come between."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import grpc

from csi_spec import csi_pb2, csi_pb2_grpc
from mockdriver.endpoint import grpc_target
from mockdriver.server.mock_server import DriverOverrides
from tests.driver.test_snapshot_metadata import Images, write
from tests.server.in_process import make
from tests.waiting import TIMEOUT_SECONDS

SCENARIO = """
scenario: one-snapshot
cloud: {disks: [{id: vol-1}], snapshots: [{id: snap-1, disk: vol-1}]}
faults: [{rpc: GetMetadataAllocated, calls: 2, when: after, code: UNAVAILABLE}]
"""


def received(stream: Any) -> tuple[list[int], str]:
    """Return the offsets of the blocks that came, and how the stream ended."""
    offsets = []
    try:
        for part in stream:
            (block,) = part.block_metadata
            offsets.append(block.byte_offset)
    except grpc.RpcError as error:
        failed: Any = error  # it is a grpc.Call too
        return offsets, failed.code().name
    return offsets, "OK"


def test_parts_come_before_an_error(tmp_path: Path) -> None:
    write(tmp_path / "snap-1", {1: b"a", 3: b"a", 5: b"a"})
    server = make(SCENARIO, overrides=DriverOverrides(contents=Images(tmp_path)))
    socket = tmp_path / "csi.sock"
    try:
        server.listen(socket, None)
        with grpc.insecure_channel(grpc_target(socket)) as channel:
            stub = csi_pb2_grpc.SnapshotMetadataStub(channel)
            request = csi_pb2.GetMetadataAllocatedRequest(snapshot_id="snap-1", max_results=1)
            ask = stub.GetMetadataAllocated
            ended = [received(ask(request, timeout=TIMEOUT_SECONDS)) for _ in range(3)]
    finally:
        server.stop(0)
    whole = [4096, 3 * 4096, 5 * 4096]
    assert ended == [(whole, "OK"), (whole[:1], "UNAVAILABLE"), (whole, "OK")]
