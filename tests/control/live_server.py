"""An in-process server on a real socket, with CSI and control API clients."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import grpc
from google.protobuf import message_factory

from mockdriver.co.csi_client import CsiClient
from mockdriver.control.services import DESCRIPTORS
from mockdriver.endpoint import grpc_target
from mockdriver.runtime import Runtime, WallRuntime
from mockdriver.scenario.build import build
from mockdriver.scenario.loader import loads
from mockdriver.server.mock_server import NO_OVERRIDES, DriverOverrides, MockServer, make_server
from tests.control.small_server import SCENARIO, make_request
from tests.waiting import wait_until


class LiveServer:
    """A server on a socket. `csi` is a CSI client, and `call` calls the control API."""

    def __init__(self, server: MockServer, runtime: Runtime, path: Path, csi: CsiClient) -> None:
        self.server = server
        self.runtime = runtime
        self.path = path
        self.csi = csi
        self.channel = grpc.insecure_channel(
            grpc_target(path), options=[("grpc.use_local_subchannel_pool", 1)]
        )

    def call(self, rpc: str, **fields: Any) -> Any:
        """Call a control API RPC and return its response."""
        return self.begin(rpc, **fields).result()

    def begin(self, rpc: str, **fields: Any) -> Any:
        """Start a control API RPC and return its future."""
        service, _, name = rpc.partition(".")
        method = DESCRIPTORS[service].methods_by_name[name]
        stub: Any = self.channel.unary_unary(
            f"/{DESCRIPTORS[service].full_name}/{name}",
            request_serializer=lambda request: request.SerializeToString(),
            response_deserializer=message_factory.GetMessageClass(method.output_type).FromString,
        )
        return stub.future(make_request(rpc, **fields), timeout=60)

    def call_error(self, rpc: str, **fields: Any) -> tuple[str, str, str]:
        """Call an RPC that must fail, and return its status code, message and error name."""
        try:
            self.call(rpc, **fields)
        except grpc.RpcError as error:
            trailing: Any = error.trailing_metadata()
            return error.code().name, error.details() or "", dict(trailing)["mockdriver-error"]
        raise AssertionError(f"{rpc} unexpectedly succeeded")

    def wait_until_in_flight(self, rpc: str, count: int = 1) -> None:
        """Block until at least `count` calls of a CSI RPC are in flight."""
        wait_until(
            lambda: sum(entry.rpc == rpc and not entry.ended for entry in self.entries()) >= count,
            f"{count} calls of {rpc}",
        )

    def entries(self) -> list[Any]:
        """Return the journal's entries."""
        return list(self.server.journal.entries())


@contextmanager
def run_live_server(
    directory: Path,
    scenario: str = SCENARIO,
    *,
    node_id: str | None = "i-1",
    follow: bool = True,
    overrides: DriverOverrides = NO_OVERRIDES,
) -> Iterator[LiveServer]:
    """Serve a scenario while the block runs."""
    runtime = WallRuntime()
    loaded = loads(scenario)
    server = make_server(loaded, build(loaded, runtime), runtime, overrides)
    path = directory / "csi.sock"
    try:
        server.state.endpoints.node_id = node_id
        server.listen(path, node_id, follow=follow)
        with CsiClient(path) as csi:
            live = LiveServer(server, runtime, path, csi)
            with live.channel:
                yield live
    finally:
        server.stop(0)
