"""Tests for CSIDriverSpec fields. They share one real node.

test_csi_driver_object.py covers attachRequired, podInfoOnMount and fsGroupPolicy. A kubelet acts on
seLinuxMount only on an SELinux host, so tests/mounts/test_publishing.py covers that field by
sending the request that such a kubelet would send.
"""

import pytest

from cluster.namespace import ENVIRONMENT_LABEL
from cluster.objects.kinds import CAPACITY, CSI_DRIVER, POD
from cluster.objects.pods import pod
from cluster.objects.volumes import claim_of_class, csi_driver, storage_class
from cluster.waiting import wait_until

SCENARIO = """
scenario: full-zone
cloud:
  capacity_gib: 4
  instance_types: {t: {slots: 8}}  # The scheduler retries promptly only if a limit increases.
  instances: [{id: i-1, type: t}]
  disks:
    - {id: volume-context, size_gib: 1}
    - {id: secrets, size_gib: 1}
    - {id: early, size_gib: 1}
    - {id: filler, size_gib: 1}
"""
TOKENS = "csi.storage.k8s.io/serviceAccount.tokens"
POD_NAME = "csi.storage.k8s.io/pod.name"
JWT_PREFIX = "eyJhbGci"


@pytest.fixture(scope="module")
def shared(containers, cluster):
    with cluster.driver_environment() as environment:
        environment.namespace.create(
            csi_driver(
                environment.driver_name,
                volumeLifecycleModes=["Persistent", "Ephemeral"],
                # Together, these tokens exceed CSI's limit of 4 KiB for a map.
                tokenRequests=[{"audience": f"audience-{n}"} for n in range(6)],
                requiresRepublish=True,
                storageCapacity=True,
                seLinuxMount=True,
                preventPodSchedulingIfMissing=True,
            )
        )
        scenario = environment.directory / "scenario.yaml"
        scenario.write_text(SCENARIO, encoding="utf-8")
        environment.start_real_nodes(["i-1"])
        environment.start_driver(scenario)
        environment.start_sidecar("csi-attacher")
        yield environment


def configure(environment, **spec):
    environment.namespace.api.patch(CSI_DRIVER, environment.driver_name, {"spec": spec})


@pytest.mark.parametrize("pod_info", [False, True])
def test_inline_volume_lives_as_long_as_its_pod(shared, pod_info):
    configure(shared, podInfoOnMount=pod_info)
    shared.namespace.create(
        pod(
            "inline",
            claims=["scratch"],
            node_selector={ENVIRONMENT_LABEL: shared.name},
            script="touch /volumes/scratch/hello && exec sleep infinity",
            volumes=[{"name": "scratch", "csi": {"driver": shared.driver_name}}],
        )
    )
    (file,) = wait_until(
        lambda: list(shared.directory.glob("*.volumes/*.inline/files/hello")), "the pod has written"
    )
    data = file.parent.parent
    wait_until(  # The kubelet republishes, so it soon applies the changed CSIDriver.
        lambda: any(
            (POD_NAME in call.request.get("volume_context", {})) == pod_info
            for call in shared.driver.calls.matching("NodePublishVolume", volume_id=data.stem)
        ),
        f"NodePublishVolume names the pod: {pod_info}",
    )

    shared.namespace.delete_and_wait(POD, "inline")

    calls = shared.driver.calls.order(data.stem, until="NodeUnpublishVolume")
    assert [rpc for rpc in calls if "Get" not in rpc] == [
        "NodePublishVolume",
        "NodeUnpublishVolume",
    ]
    assert not data.exists()


@pytest.mark.parametrize("field", ["volume_context", "secrets"])
def test_service_account_tokens_are_sent_on_republish_and_never_logged(shared, field):
    configure(shared, serviceAccountTokenInSecrets=field == "secrets")
    name, namespace, calls = field.replace("_", "-"), shared.namespace, shared.driver.calls
    namespace.claim_disk(name)
    namespace.start_pod(name, claims=[name])
    namespace.wait_until_ready(name)

    published = calls.wait_for("NodePublishVolume", volume_id=name, more_than=1)

    assert all(TOKENS in call.request[field] for call in published)
    assert {call.code for call in calls.matching("NodePublishVolume", volume_id=name)} == {"OK"}
    for log in (calls.journal, shared.driver.process.log):
        assert JWT_PREFIX not in log.read_text(encoding="utf-8")


def test_storage_capacity_keeps_a_pod_out_of_a_full_zone(shared):
    namespace = shared.namespace
    namespace.create(storage_class(shared.name, driver=shared.driver_name))
    shared.start_sidecar(
        "csi-provisioner",
        ["--enable-capacity", "--capacity-ownerref-level=-1", "--capacity-poll-interval=1s"],
    )
    wait_until(lambda: namespace.api.all(CAPACITY, shared.name), "the capacity is published")
    namespace.create(claim_of_class("new", shared.name))
    namespace.start_pod("new", claims=["new"])

    namespace.wait_until_unschedulable("new", "did not have enough free storage")
    assert shared.driver.calls.matching("CreateVolume") == []

    shared.driver.control.cloud.RemoveDisk(id="filler")
    namespace.wait_until_ready("new")


def test_pod_is_not_scheduled_while_the_driver_is_missing(shared):
    namespace, (node,) = shared.namespace, shared.nodes
    shared.driver.stop()
    wait_until(lambda: node.registered(shared.driver_name) is None, "the driver is unregistered")
    namespace.claim_disk("early")
    namespace.start_pod("early", claims=["early"])

    namespace.wait_until_unschedulable("early", "CSI driver is not installed on the node")

    shared.driver.start()
    shared.start_sidecar("csi-attacher")  # The old attacher exits when it loses the driver.
    assert wait_until(lambda: namespace.node_of("early"), "the pod is scheduled") == node.name
