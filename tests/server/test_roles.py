"""A socket serves the CSI services of its role, plus Identity."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import grpc
import pytest
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import (
    ProtoReflectionDescriptorDatabase,
)

from csi_spec import csi_pb2
from mockdriver.co.calling import call
from mockdriver.co.csi_client import CsiClient
from mockdriver.driver.driver import Role
from mockdriver.driver.rpcs import RPCS, Rpc
from mockdriver.endpoint import grpc_target
from tests.conftest import Serve
from tests.server.in_process import make

SERVICES = {
    Role.ALL: {"Identity", "Controller", "GroupController", "SnapshotMetadata", "Node"},
    Role.CONTROLLER: {"Identity", "Controller", "GroupController", "SnapshotMetadata"},
    Role.NODE: {"Identity", "Node"},
}
NODES = """
scenario: two
cloud: {instances: [{id: i-1}, {id: i-2}]}
"""


@pytest.fixture(scope="module")
def sockets() -> Iterator[dict[Role, Path]]:
    """Serve one driver on one socket per role."""
    server = make(NODES)
    with TemporaryDirectory(prefix="mockdriver-test-") as name:
        paths = {role: Path(name) / f"{role}.sock" for role in Role}
        try:
            for role, path in paths.items():
                server.listen(path, "i-1", role)
            yield paths
        finally:
            server.stop(0)


@pytest.mark.parametrize("role", Role)
@pytest.mark.parametrize("rpc", RPCS, ids=lambda rpc: rpc.name)
def test_socket_serves_only_the_rpcs_of_its_role(
    rpc: Rpc, role: Role, sockets: dict[Role, Path]
) -> None:
    with grpc.insecure_channel(grpc_target(sockets[role])) as channel:
        result = call(channel.unary_unary(f"/csi.v1.{rpc.service}/{rpc.name}"), b"")
    assert (result.code == "UNIMPLEMENTED") == (rpc.service not in SERVICES[role])


@pytest.mark.parametrize("role", Role)
def test_reflection_lists_the_services_of_the_role(role: Role, sockets: dict[Role, Path]) -> None:
    with grpc.insecure_channel(grpc_target(sockets[role])) as channel:
        listed = set(ProtoReflectionDescriptorDatabase(channel).get_services())
    assert {name for name in listed if not name.startswith("mockdriver.control.")} == {
        *(f"csi.v1.{service}" for service in SERVICES[role]),
        "grpc.health.v1.Health",
        "grpc.reflection.v1.ServerReflection",
        "grpc.reflection.v1alpha.ServerReflection",
    }


# -------------------------------------------------------------------------------- the --role option


def unimplemented(client: CsiClient) -> dict[str, bool]:
    """Return whether each of the Controller and Node services is unimplemented."""
    calls: dict[str, Any] = {
        "controller": (
            client.controller.ControllerGetCapabilities,
            csi_pb2.ControllerGetCapabilitiesRequest(),
        ),
        "node": (client.node.NodeGetInfo, csi_pb2.NodeGetInfoRequest()),
    }
    return {name: call(*arguments).code == "UNIMPLEMENTED" for name, arguments in calls.items()}


@pytest.mark.parametrize(
    ("flags", "variables", "ready_text", "missing"),
    [
        ([], {}, "node i-1, listening on unix://", set()),
        (["--role", "controller"], {}, "controller, listening on unix://", {"node"}),
        (["--role", "node", "--node", "i-2"], {}, "node i-2, listening on", {"controller"}),
        ([], {"MOCKDRIVER_ROLE": "node"}, "node i-1, listening on unix://", {"controller"}),
    ],
    ids=lambda value: None,
)
def test_role_is_set_by_flag_or_environment(
    flags: list[str], variables: dict[str, str], ready_text: str, missing: set[str], serve: Serve
) -> None:
    server = serve(*flags, variables=variables, scenario=NODES)
    with server.connect() as client:
        services = unimplemented(client)
    assert {name for name, is_missing in services.items() if is_missing} == missing
    first, *lines = server.stdout().splitlines()
    assert ready_text in first
    # The example commands are printed only if the socket serves every service.
    assert bool(lines) == (not missing)
