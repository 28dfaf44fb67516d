"""The gRPC health service, grpc.health.v1.Health: whether this server serves.

Container probes, service meshes and `mockdriver wait` ask it. It has no Watch: clients then ask by
Check, and no stop has to wait for watchers.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import grpc
from grpc_health.v1 import health_pb2

SERVICE = "grpc.health.v1.Health"

_Response = health_pb2.HealthCheckResponse


class Health:
    """Whether a server serves; the same on all of its sockets, and for all of their services."""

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
