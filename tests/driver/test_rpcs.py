"""The RPC table must match csi.proto and the service classes."""

from __future__ import annotations

import pytest

from csi_spec import csi_pb2
from mockdriver.driver.controller import ControllerService
from mockdriver.driver.group_controller import GroupControllerService
from mockdriver.driver.identity import IdentityService
from mockdriver.driver.node import NodeService
from mockdriver.driver.rpcs import RPCS, Rpc
from mockdriver.driver.snapshot_metadata import SnapshotMetadataService
from mockdriver.explore.rpcs import EXPLORED_RPCS

SERVICES: dict[str, type] = {
    "Identity": IdentityService,
    "Controller": ControllerService,
    "GroupController": GroupControllerService,
    "SnapshotMetadata": SnapshotMetadataService,
    "Node": NodeService,
}
DESCRIPTORS = csi_pb2.DESCRIPTOR.services_by_name


def public_methods(service: type) -> list[str]:
    """Return the names of a service's public methods, including inherited ones."""
    return [name for name in dir(service) if name[0] != "_" and callable(getattr(service, name))]


@pytest.mark.parametrize("rpc", RPCS, ids=lambda rpc: rpc.name)
def test_every_rpc_table_entry_is_a_csi_rpc(rpc: Rpc) -> None:
    assert rpc.name in DESCRIPTORS[rpc.service].methods_by_name


@pytest.mark.parametrize("rpc", RPCS, ids=lambda rpc: rpc.name)
def test_every_required_field_exists_in_the_request(rpc: Rpc) -> None:
    request = DESCRIPTORS[rpc.service].methods_by_name[rpc.name].input_type
    assert set(rpc.required) <= set(request.fields_by_name)


@pytest.mark.parametrize("service", SERVICES)
def test_rpc_table_entries_match_the_service_methods(service: str) -> None:
    rows = {rpc.name for rpc in RPCS if rpc.service == service}
    assert rows == set(public_methods(SERVICES[service]))


def test_explore_covers_every_rpc_that_takes_a_lock() -> None:
    assert {rpc.name for rpc in RPCS if rpc.key} <= set(EXPLORED_RPCS)
