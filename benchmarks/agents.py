"""Measures agents' join time, memory and latency on Linux: `python -m benchmarks.agents`."""

from __future__ import annotations

import asyncio
import resource
import secrets
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import AsyncExitStack, contextmanager
from pathlib import Path
from statistics import median
from typing import Any, cast

import grpc

from benchmarks.processes import peak_mib
from csi_spec import csi_pb2
from mockdriver.co.csi_client import CsiClient
from mockdriver.endpoint import TcpAddress
from mockdriver.relay import relay_pb2
from mockdriver.relay.protocol import NODE_KEY
from mockdriver.relay.relay_pb2_grpc import AgentsStub

AGENTS = 1_000
ROUNDS = 200


def main() -> None:
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    with socket.create_server(("127.0.0.1", 0)) as listener:
        address = TcpAddress(*listener.getsockname())
    serve = (
        f"serve --endpoint=local.sock --node=local --state=state.db --agents={address} "
        "--agent-token-file=token --metrics=127.0.0.1:0 --dashboard=127.0.0.1:0"
    )
    agent = (
        f"agent --endpoint=relayed.sock --node=relayed --controller={address} --token-file=token"
    )
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        (directory / "token").write_text(secrets.token_hex())
        with _running(serve, directory) as controller_pid, _running(agent, directory) as agent_pid:
            _print_latency(directory)
            print(f"agent: peak {peak_mib(agent_pid):.0f} MiB (target: under 80)")
            seconds = asyncio.run(_join_seconds(address, (directory / "token").read_text()))
            print(f"{AGENTS:,} agents joined in {seconds:.1f} s (target: within 30)")
            print(f"controller: peak {peak_mib(controller_pid):.0f} MiB (target: under 400)")


@contextmanager
def _running(arguments: str, directory: Path) -> Iterator[int]:
    command = [sys.executable, "-m", "mockdriver", *arguments.split()]
    with (
        (directory / "log").open("ab") as log,
        subprocess.Popen(command, cwd=directory, stdout=subprocess.PIPE, stderr=log) as process,
    ):
        try:
            if not (process.stdout and process.stdout.readline()):
                raise RuntimeError((directory / "log").read_text())
            yield process.pid
        finally:
            process.terminate()


async def _join_seconds(address: TcpAddress, token: str) -> float:
    """Return the time that AGENTS simulated agents take to join the controller concurrently.

    Each agent opens its own connection, calls Join, and relays one NodeGetInfo call.
    """
    options = [("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0)]
    message = relay_pb2.AgentMessage(call=relay_pb2.Call(rpc="NodeGetInfo"))

    async def join(node: bytes) -> None:
        channel = await stack.enter_async_context(grpc.aio.insecure_channel(str(address), options))
        stub: Any = AgentsStub(cast(Any, channel))
        metadata = [(NODE_KEY, node), ("authorization", f"Bearer {token}")]
        await stub.Join(
            relay_pb2.JoinRequest(starting=True), metadata=metadata, wait_for_ready=True
        )
        async for reply in stub.Relay([message], metadata=metadata):
            assert node in reply.response

    async with AsyncExitStack() as stack:
        start = time.perf_counter()
        await asyncio.gather(*(join(b"node-%d" % n) for n in range(AGENTS)))
        return time.perf_counter() - start


def _print_latency(directory: Path) -> None:
    samples: dict[str, dict[str, list[float]]] = {}
    with (
        CsiClient(directory / "local.sock") as local,
        CsiClient(directory / "relayed.sock") as relayed,
    ):
        clients = {"local": local, "relayed": relayed}
        requests = {node: _requests(local, node, directory / node) for node in clients}
        for _ in range(ROUNDS):
            for node, client in clients.items():
                for request in requests[node]:
                    rpc = request.DESCRIPTOR.name.removesuffix("Request")
                    start = time.perf_counter()
                    getattr(client.node, rpc)(request)
                    seconds = time.perf_counter() - start
                    samples.setdefault(rpc, {}).setdefault(node, []).append(seconds)
    for rpc, by_node in samples.items():
        local_ms, relayed_ms = (median(by_node[node]) * 1000 for node in clients)
        print(
            f"{rpc}: local {local_ms:.2f} ms, relayed {relayed_ms:.2f} ms, "
            f"ratio {relayed_ms / local_ms:.1f} (target: at most 4)"
        )


def _requests(csi: CsiClient, node: str, staging: Path) -> list[Any]:
    """Attach a new volume, and return the Node requests for one pod that uses it."""
    capability = csi_pb2.VolumeCapability(mount=csi_pb2.VolumeCapability.MountVolume())
    capability.access_mode.mode = capability.access_mode.SINGLE_NODE_WRITER
    create = csi_pb2.CreateVolumeRequest(name=node, volume_capabilities=[capability])
    id = csi.controller.CreateVolume(create).volume.volume_id
    fields: dict[str, Any] = {"volume_id": id, "volume_capability": capability}
    attach = csi_pb2.ControllerPublishVolumeRequest(node_id=node, **fields)
    fields["publish_context"] = csi.controller.ControllerPublishVolume(attach).publish_context
    fields["staging_target_path"], target = str(staging), f"{staging}-target"
    staging.mkdir()
    return [
        csi_pb2.NodeGetInfoRequest(),
        csi_pb2.NodeGetCapabilitiesRequest(),
        csi_pb2.NodeStageVolumeRequest(**fields),
        csi_pb2.NodePublishVolumeRequest(target_path=target, **fields),
        csi_pb2.NodeGetVolumeStatsRequest(volume_id=id, volume_path=target),
        csi_pb2.NodeUnpublishVolumeRequest(volume_id=id, target_path=target),
        csi_pb2.NodeUnstageVolumeRequest(volume_id=id, staging_target_path=str(staging)),
    ]


if __name__ == "__main__":
    main()
