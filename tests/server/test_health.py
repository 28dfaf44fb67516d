"""The gRPC health service."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import grpc
import pytest
from grpc_health.v1 import health_pb2, health_pb2_grpc

from mockdriver.driver.driver import Role
from mockdriver.endpoint import grpc_target
from tests.server.in_process import make
from tests.waiting import TIMEOUT_SECONDS

SERVING = health_pb2.HealthCheckResponse.SERVING
NOT_SERVING = health_pb2.HealthCheckResponse.NOT_SERVING


@contextmanager
def health_client(path: Path) -> Iterator[Any]:
    """Connect to a socket's health service."""
    with grpc.insecure_channel(grpc_target(path)) as channel:
        yield health_pb2_grpc.HealthStub(channel)


def check(health: Any, service: str = "") -> Any:
    """Call Check and return the serving status."""
    request = health_pb2.HealthCheckRequest(service=service)
    return health.Check(request, timeout=TIMEOUT_SECONDS).status


def test_health_covers_only_the_services_of_its_socket(tmp_path: Path) -> None:
    server = make()
    server.listen(tmp_path / "c.sock", None, Role.CONTROLLER, control=False)
    with health_client(tmp_path / "c.sock") as health:
        assert check(health) == NOT_SERVING
        server.health.serving = True
        assert check(health) == check(health, "csi.v1.Controller") == SERVING

        with pytest.raises(grpc.RpcError) as caught:
            check(health, "csi.v1.Node")
        assert caught.value.code() is grpc.StatusCode.NOT_FOUND
        assert "'csi.v1.Node' is not served at this endpoint; expected one of: csi.v1.Iden" in str(
            caught.value
        )

        response = health.List(health_pb2.HealthListRequest(), timeout=TIMEOUT_SECONDS)
        assert {"", "csi.v1.Identity", "csi.v1.Controller"} <= response.statuses.keys()
        assert "csi.v1.Node" not in response.statuses
    server.stop(0)
