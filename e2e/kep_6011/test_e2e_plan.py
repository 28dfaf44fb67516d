"""The "e2e tests" and first user story of KEP-6011. Any KEP-6011 attacher must pass them."""

import pytest

from cluster.objects.kinds import CLAIM, POD
from cluster.objects.volumes import claim_of_class, csi_driver, storage_class
from e2e.running import needs_containers

TRADITIONAL = ("--capability=GET_NODE_INFO=off", "--capability=NODE_INFO_FROM_CONTROLLER=off")

ONE_NODE = """
scenario: one-node
driver: {node_credentials: false}
cloud:
  instance_types: {t: {slots: 5}}
  instances: [{id: i-1, type: t, boot_disk: boot, attached: 2}]
"""


def run_pod_with_new_volume(environment, **spec):
    environment.start_sidecar("csi-provisioner")
    environment.namespace.create(storage_class(environment.name, driver=environment.driver_name))
    environment.namespace.create(claim_of_class("data", environment.name))
    environment.namespace.start_pod("pod", claims=["data"], **spec)
    environment.namespace.wait_until_ready("pod")
    return environment.driver.calls.wait_for("CreateVolume")[0].volume_id


@needs_containers
@pytest.mark.real("i-1")
@pytest.mark.scenario(ONE_NODE)
def test_volume_lifecycle_with_the_controller_side_flow(
    set_up, environment, driver, attacher, namespace
):
    disk = run_pod_with_new_volume(environment)
    namespace.delete(POD, "pod")
    namespace.delete(CLAIM, "data")

    assert environment.nodes[0].registration(driver.name)
    assert environment.nodes[0].allocatable_count(driver.name) == 2
    assert driver.calls.order(disk, until="DeleteVolume") == [
        *("CreateVolume", "ControllerPublishVolume", "NodeStageVolume", "NodePublishVolume"),
        *("NodeUnpublishVolume", "NodeUnstageVolume", "ControllerUnpublishVolume", "DeleteVolume"),
    ]


def test_driver_without_kep_6011_capabilities_keeps_the_traditional_flow(set_up, environment):
    kep = set_up(environment, *TRADITIONAL)
    kep.start_sidecars()
    node = kep.node()

    run_pod_with_new_volume(environment)

    assert node.registration(kep.name) is None
    assert node.allocatable_count(kep.name) == 3
    assert kep.lookups().count == 0


@pytest.mark.scenario(ONE_NODE.replace("node_credentials: false", "attach_on_stage: true"))
def test_attach_not_required_keeps_the_traditional_flow(environment, driver, node, namespace):
    namespace.create(csi_driver(driver.name, attachRequired=False))
    started = node("i-1")  # no attacher is running

    disk = run_pod_with_new_volume(environment)

    assert started.registration(driver.name) is None
    assert started.allocatable_count(driver.name) == 2
    assert driver.calls.wait_for("NodeGetInfo")[0].request == {}
    assert driver.control.cloud.GetDisk(id=disk).instances == ["i-1"]
    namespace.delete(POD, "pod")
    assert driver.calls.order(disk, until="NodeUnstageVolume") == [
        *("CreateVolume", "NodeStageVolume", "NodePublishVolume"),
        *("NodeUnpublishVolume", "NodeUnstageVolume"),
    ]
    driver.control.verify_rules()


def test_scheduling_uses_controller_side_topology(kep, environment, namespace):
    kep.start_sidecars()
    _, in_zone_b = environment.start_nodes(["i-1", "i-2"])

    disk = run_pod_with_new_volume(environment, nodeSelector={kep.zone_key: "b"})

    assert namespace.node_of("pod") == in_zone_b.name
    assert kep.cloud.GetDisk(id=disk).zone == "b"


def test_scheduler_stops_after_the_volume_limit_is_reached(kep, namespace):
    kep.enable_refresh()
    kep.start_sidecars()
    node = kep.node()
    kep.fill()
    namespace.claim_disk("vol-1")
    namespace.start_pod("first", claims=["vol-1"])
    node.wait_for_count(kep.name, 0)

    namespace.claim_disk("vol-2")
    namespace.start_pod("second", claims=["vol-2"])

    namespace.wait_until_unschedulable("second", "exceed max volume count")
    assert namespace.node_of("second") is None


def test_two_drivers_on_one_node_use_different_flows(kep, set_up, environment, cluster):
    node = kep.pending_node()
    with cluster.driver_environment() as other_environment:
        other_environment.kubelets = environment.kubelets
        other = set_up(other_environment, *TRADITIONAL)
        other_environment.start_node_info()
        traditional_entry = node.wait_until_registered(other.name)
        kep.cloud.attach("i-1", "manual")

        environment.start_node_info()

        node.wait_for_count(kep.name, 2)
        assert node.registered(other.name) == traditional_entry
        assert node.registration(other.name) is None
        assert other.lookups().count == 0


def test_node_without_credentials_overcommits_in_the_traditional_flow(set_up, environment):
    kep = set_up(environment, scenario=ONE_NODE)
    environment.gate = False

    # Only 2 slots are free, but without cloud credentials the node cannot see the 2 out-of-band
    # disks.
    assert kep.node().allocatable_count(kep.name) == 4
    assert sum(api.calls for api in kep.cloud.ListApis().apis) == 0
