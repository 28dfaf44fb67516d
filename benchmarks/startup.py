"""The time from starting a process to its first response."""

from __future__ import annotations

import time
from statistics import median

import grpc

from benchmarks.processes import running
from csi_spec import csi_pb2, csi_pb2_grpc

ROUNDS = 9


def main() -> None:
    """Time from exec to the first response, against a bare grpcio server."""
    rounds = [(_seconds(bare=True), _seconds(bare=False)) for _ in range(ROUNDS)]
    bare, ours = map(median, zip(*rounds, strict=True))
    print(f"mockdriver {ours * 1000:.0f} ms, bare {bare * 1000:.0f} ms")
    print(f"mockdriver / bare: {ours / bare:.2f} (target: at most 4.5)")


def _seconds(*, bare: bool) -> float:
    started = time.perf_counter()
    with running(bare=bare) as server, grpc.insecure_channel(f"unix:{server.socket}") as channel:
        request = csi_pb2.ControllerGetNodeInfoRequest(node_id="i-worker-1")
        csi_pb2_grpc.ControllerStub(channel).ControllerGetNodeInfo(request)
        return time.perf_counter() - started
