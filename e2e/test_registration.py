"""The kubelet registers the driver, and records the NodeGetInfo response in the CSINode."""

from __future__ import annotations

import pytest

from cluster.api import ApiError
from cluster.mock_driver import MockDriver
from cluster.namespace import Namespace
from cluster.objects.volumes import csi_driver
from cluster.waiting import wait_until
from e2e.fixtures import StartNode, StartNodes

SCENARIO = """
scenario: three-machines
cloud:
  region: eu-1
  instance_types:
    small: {slots: 5}
    large: {slots: 25, network_interfaces_share_slots: true}
  instances:
    - {id: i-small, type: small, zone: eu-1a, attached: 1, published: 2}
    - {id: i-large, type: large, zone: eu-1b, boot_disk: vol-boot, network_interfaces: 2}
    - {id: rack/No_Type, zone: eu-1c}
"""

pytestmark = [pytest.mark.scenario(SCENARIO), pytest.mark.gate_off]


def test_registration_fills_csinode_and_labels_the_node(
    driver: MockDriver, node: StartNode
) -> None:
    small = node("i-small")

    assert small.registered(driver.name) == {
        "name": driver.name,
        "nodeID": "i-small",
        "topologyKeys": [f"topology.{driver.name}/region", f"topology.{driver.name}/zone"],
        # 5 slots - 1 out-of-band disk. The two CSI-published volumes are not subtracted.
        "allocatable": {"count": 4},
    }
    labels = small.labels()
    assert labels[f"topology.{driver.name}/zone"] == "eu-1a"
    assert labels[f"topology.{driver.name}/region"] == "eu-1"


def test_each_node_registers_its_own_id_limit_and_zone(
    driver: MockDriver, nodes: StartNodes
) -> None:
    untyped = "rack/No_Type"
    workers = nodes("i-small", "i-large", untyped)

    entries = [worker.wait_until_registered(driver.name) for worker in workers]
    assert [entry["nodeID"] for entry in entries] == ["i-small", "i-large", untyped]
    assert [worker.allocatable_count(driver.name) for worker in workers] == [
        4,
        22,  # 25 slots - 2 network interfaces - 1 boot disk
        None,  # an instance without a type has no volume limit
    ]
    zones = [worker.labels()[f"topology.{driver.name}/zone"] for worker in workers]
    assert zones == ["eu-1a", "eu-1b", "eu-1c"]


def test_stopped_driver_is_removed_from_csinode_until_restart(
    driver: MockDriver, node: StartNode
) -> None:
    small = node("i-small")

    assert driver.stop() == 0
    wait_until(lambda: small.registered(driver.name) is None, "the driver has left CSINode")
    driver.start()
    assert small.wait_until_registered(driver.name)["nodeID"] == "i-small"


def test_killed_driver_registers_again_after_restart(driver: MockDriver, node: StartNode) -> None:
    small = node("i-small")
    calls_before = len(driver.calls.wait_for("NodeGetInfo"))

    with driver.calls.registering_again():
        driver.kill()
        driver.start()

    driver.calls.wait_for("NodeGetInfo", more_than=calls_before)
    assert small.wait_until_registered(driver.name)["nodeID"] == "i-small"


def test_restarted_kubelet_registers_the_driver_again(driver: MockDriver, node: StartNode) -> None:
    small = node("i-small")
    calls_before = len(driver.calls.wait_for("NodeGetInfo"))

    with driver.calls.registering_again():
        small.kill()
        small.start()

    driver.calls.wait_for("NodeGetInfo", more_than=calls_before)
    assert small.wait_until_registered(driver.name)["nodeID"] == "i-small"


def test_api_server_rejects_update_period_under_10_seconds(
    driver: MockDriver, namespace: Namespace
) -> None:
    with pytest.raises(ApiError, match="must be greater than or equal to 10") as error:
        namespace.create(csi_driver(driver.name, nodeAllocatableUpdatePeriodSeconds=9))

    assert error.value.code == 422


def test_kubelet_repeats_node_get_info_at_the_update_period(
    driver: MockDriver, node: StartNode, namespace: Namespace
) -> None:
    namespace.create(csi_driver(driver.name, nodeAllocatableUpdatePeriodSeconds=10))
    node("i-small")
    calls_before = len(driver.calls.wait_for("NodeGetInfo"))

    driver.calls.wait_for("NodeGetInfo", more_than=calls_before + 1)
