"""Streaming RPCs over a socket, including an error in the middle of a stream."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import grpc

from csi_spec import csi_pb2, csi_pb2_grpc
from mockdriver.endpoint import grpc_target
from mockdriver.server.mock_server import DriverOverrides
from tests.driver.block_images import Images, write_image
from tests.server.in_process import make
from tests.waiting import TIMEOUT_SECONDS

SCENARIO = """
scenario: one-snapshot
cloud: {disks: [{id: vol-1}], snapshots: [{id: snap-1, disk: vol-1}]}
faults: [{rpc: GetMetadataAllocated, calls: 2, when: after, code: UNAVAILABLE}]
"""


def read_stream(stream: Any) -> tuple[list[int], str]:
    """Return the offsets of the received blocks and the stream's final status code."""
    offsets = []
    try:
        for response in stream:
            (block,) = response.block_metadata
            offsets.append(block.byte_offset)
    except grpc.RpcError as error:
        failed: Any = error  # The error is also a grpc.Call.
        return offsets, failed.code().name
    return offsets, "OK"


def test_stream_delivers_responses_before_an_injected_error(tmp_path: Path) -> None:
    write_image(tmp_path / "snap-1", {1: b"a", 3: b"a", 5: b"a"})
    server = make(SCENARIO, overrides=DriverOverrides(contents=Images(tmp_path)))
    socket = tmp_path / "csi.sock"
    try:
        server.listen(socket, None)
        with grpc.insecure_channel(grpc_target(socket)) as channel:
            stub = csi_pb2_grpc.SnapshotMetadataStub(channel)
            request = csi_pb2.GetMetadataAllocatedRequest(snapshot_id="snap-1", max_results=1)
            method = stub.GetMetadataAllocated
            results = [read_stream(method(request, timeout=TIMEOUT_SECONDS)) for _ in range(3)]
    finally:
        server.stop(0)
    all_offsets = [4096, 3 * 4096, 5 * 4096]
    assert results == [(all_offsets, "OK"), (all_offsets[:1], "UNAVAILABLE"), (all_offsets, "OK")]
