"""The gRPC health service."""

from __future__ import annotations

from pathlib import Path

import grpc
import pytest
from grpc_health.v1 import health_pb2

from mockdriver.driver.driver import Role
from tests.server.health_checks import NOT_SERVING, SERVING, check, health_client
from tests.server.in_process import make
from tests.waiting import TIMEOUT_SECONDS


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
