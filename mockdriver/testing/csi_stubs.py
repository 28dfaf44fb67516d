"""CSI stubs for the sockets of a running driver."""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from mockdriver.client import CsiError
from mockdriver.client.deprecated import with_published_volume_ids
from mockdriver.client.rpc import Connection

if TYPE_CHECKING:
    from types import ModuleType

    import grpc

    from mockdriver.client import csi_rpcs

DEADLINE_SECONDS = 60.0
"""The default deadline of a CSI call."""


class CsiStubsConflict(ImportError):
    """The process has already loaded another csi.proto, and protobuf allows only one."""


class CsiStubs:
    """Typed stubs for a driver's CSI services."""

    def __init__(self, endpoint: Path, nodes: Callable[[], Mapping[str, Path]]) -> None:
        """Create stubs for the socket `endpoint`. `nodes` returns the node sockets by node ID.

        Raises CsiStubsConflict if the process has loaded another csi.proto.
        """
        module: Any = _csi_module()
        self._module = module
        self._nodes = nodes
        self._is_closed = False
        self._connections: dict[str, Connection] = {}
        connection = self._connection("", endpoint)
        self.identity: csi_rpcs.Identity = module.Identity(connection)
        self.controller: csi_rpcs.Controller = module.Controller(connection)
        self.group_controller: csi_rpcs.GroupController = module.GroupController(connection)
        self.snapshot_metadata: csi_rpcs.SnapshotMetadata = module.SnapshotMetadata(connection)
        self.node: csi_rpcs.Node = module.Node(connection)
        """The Node service on the main CSI socket. For other nodes, use `node_of`."""

    def node_of(self, node_id: str) -> csi_rpcs.Node:
        """Return a node's Node service. Raises LookupError if the node has no socket."""
        path = socket_of(node_id, self._nodes())
        node: csi_rpcs.Node = self._module.Node(self._connection(node_id, path))
        return node

    def close(self) -> None:
        """Close the stubs' channels."""
        self._is_closed = True
        for channel in self._channels():
            channel.close()

    def _channels(self) -> list[grpc.Channel]:
        return [connection.channel for connection in self._connections.values()]

    def _connection(self, node_id: str, path: Path) -> Connection:
        if node_id not in self._connections:
            self._connections[node_id] = Connection(path, DEADLINE_SECONDS, CsiError)
        return self._connections[node_id]


def socket_of(node_id: str, nodes: Mapping[str, Path]) -> Path:
    """Return a node's socket, or raise a LookupError that lists the nodes that have one."""
    if node_id not in nodes:
        known = (
            ", ".join(list(nodes)[:20]) or "none; start the driver with nodes=[...] or nodes='*'"
        )
        raise LookupError(f"node {node_id!r} has no socket; nodes with a socket: {known}")
    return nodes[node_id]


def _csi_module() -> ModuleType:
    try:
        from csi_spec import csi_pb2  # noqa: PLC0415 - it can conflict with the user's stubs
        from mockdriver.client import csi_rpcs  # noqa: PLC0415 - it needs csi_spec
    except (TypeError, KeyError) as error:
        if "csi_spec.csi_pb2" in sys.modules:
            raise
        raise CsiStubsConflict(
            "driver.csi needs csi_spec.csi_pb2, but this process has already loaded another "
            "csi.proto, and protobuf allows only one. Use your own stubs with driver.channel() or "
            "driver.endpoint. All other driver features still work"
        ) from error
    with_published_volume_ids(csi_pb2.ControllerGetNodeInfoResponse)
    return csi_rpcs
