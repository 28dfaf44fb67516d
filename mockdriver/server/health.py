"""The gRPC health service, grpc.health.v1.Health.

Container probes, service meshes and `mockdriver wait` use it. Watch is not implemented: clients
fall back to Check, and shutdown never has to wait for a watcher.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import grpc
from grpc_health.v1 import health_pb2

SERVICE = "grpc.health.v1.Health"

_Response = health_pb2.HealthCheckResponse


class Health:
    """The serving status, which all sockets and services of a server share."""

    def __init__(self) -> None:
        self.serving = False

    def methods(self, services: Sequence[str]) -> dict[str, grpc.RpcMethodHandler[Any, Any]]:
        def status() -> Any:
            return _Response(status=_Response.SERVING if self.serving else _Response.NOT_SERVING)

        def check(request: Any, context: grpc.ServicerContext) -> Any:
            if request.service not in ("", *services):
                context.abort(
                    grpc.StatusCode.NOT_FOUND,
                    f"service: {request.service[:100]!r} is not served at this endpoint; "
                    f"expected one of: {', '.join(services)}",
                )
            return status()

        def list_all(request: Any, context: grpc.ServicerContext) -> Any:
            return health_pb2.HealthListResponse(statuses=dict.fromkeys(("", *services), status()))

        methods: dict[str, grpc.RpcMethodHandler[Any, Any]] = {
            "Check": grpc.unary_unary_rpc_method_handler(
                check, health_pb2.HealthCheckRequest.FromString, _Response.SerializeToString
            ),
        }
        if hasattr(health_pb2, "HealthListRequest"):  # Older grpcio-health-checking lacks List.
            methods["List"] = grpc.unary_unary_rpc_method_handler(
                list_all,
                health_pb2.HealthListRequest.FromString,
                health_pb2.HealthListResponse.SerializeToString,
            )
        return methods
