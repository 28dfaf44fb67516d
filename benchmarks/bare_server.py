"""The baseline: a grpcio server that returns constant responses as large as mockdriver's."""

from __future__ import annotations

import sys
from concurrent.futures import ThreadPoolExecutor

import grpc

from csi_spec import csi_pb2, csi_pb2_grpc

WORKER_THREADS = 1_000
NODE_INFO = csi_pb2.ControllerGetNodeInfoResponse(
    max_volumes_per_node=23,
    accessible_topology=csi_pb2.Topology(
        segments={
            "topology.mock.csi.example.com/zone": "region-1a",
            "topology.mock.csi.example.com/region": "region-1",
        }
    ),
    published_volumes=[
        csi_pb2.ControllerGetNodeInfoResponse.PublishedVolume(volume_id=id)
        for id in ("boot-1000", *(f"i-1000-published-{n}" for n in range(1, 10)))
    ],
)
VOLUME = csi_pb2.Volume(
    volume_id="vol-00000001",
    capacity_bytes=10 * 1024**3,
    accessible_topology=[NODE_INFO.accessible_topology],
)
RESPONSES = {
    "ControllerGetNodeInfo": NODE_INFO,
    "CreateVolume": csi_pb2.CreateVolumeResponse(volume=VOLUME),
    "ControllerPublishVolume": csi_pb2.ControllerPublishVolumeResponse(),
    "ControllerUnpublishVolume": csi_pb2.ControllerUnpublishVolumeResponse(),
    "DeleteVolume": csi_pb2.DeleteVolumeResponse(),
}


def main() -> None:
    """Serve on the Unix socket that the first argument names, until killed."""
    server = grpc.server(ThreadPoolExecutor(WORKER_THREADS))
    servicer = type("Bare", (csi_pb2_grpc.ControllerServicer,), {})()
    for rpc, response in RESPONSES.items():
        setattr(servicer, rpc, lambda request, context, response=response: response)
    csi_pb2_grpc.add_ControllerServicer_to_server(servicer, server)
    server.add_insecure_port(f"unix:{sys.argv[1]}")
    server.start()
    server.wait_for_termination()


if __name__ == "__main__":
    main()
