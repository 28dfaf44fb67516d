"""Every way to install the driver survives an upgrade, restarts and a reinstall."""

import pytest

from cluster.installation import CONTROLLER, DRIVER_NAME, MICROK8S_DIRECTORY, Installation
from cluster.objects.kinds import CLAIM, POD, VOLUME
from cluster.objects.volumes import storage_class
from cluster.real_nodes import KUBELET_DIRECTORY
from cluster.snapshots import create_snapshot_crds
from cluster.waiting import wait_until
from e2e.deployment.releases import release_image
from e2e.deployment.workloads import Workloads
from tests.agent.certificates import self_signed
from tools.bootstrap import ROOT

OVERLAYS = sorted({path.name for path in (ROOT / "deploy/overlays").iterdir()} - {"own-attacher"})
"""The overlays that the earlier release has too. test_lifecycle.py installs own-attacher."""
COMPONENTS = ["selinux", "state-claim", "tls"]
"""The components that change the controller's pod and are in no overlay."""


@pytest.fixture
def cluster(new_cluster):
    create_snapshot_crds(new_cluster.api)
    return new_cluster


@pytest.fixture
def environment(cluster, variant):
    directory = MICROK8S_DIRECTORY if variant == "microk8s" else KUBELET_DIRECTORY
    with cluster.driver_environment("test", driver_name=DRIVER_NAME) as environment:
        environment.start_standard_nodes(["node-a", "node-b"], directory)
        yield environment


def tls_secret(installation):
    self_signed(installation.directory / "tls", installation.address)
    files = ["tls.crt", "tls.key", "ca.crt=tls.crt"]
    return {"name": "mockdriver-tls", "namespace": "mockdriver", "files": files}


def create_default_class(environment):
    """Create a default StorageClass with one local volume, which outlives its claim."""
    node = environment.nodes[0]
    (environment.real.data_directory(node) / "claim").mkdir(parents=True)
    local = storage_class("local", driver="kubernetes.io/no-provisioner")
    local["metadata"]["annotations"] = {"storageclass.kubernetes.io/is-default-class": "true"}
    match = {"key": "kubernetes.io/hostname", "operator": "In", "values": [node.name]}
    spec = {
        "storageClassName": "local",
        "capacity": {"storage": "1Gi"},
        "accessModes": ["ReadWriteOnce"],
        "local": {"path": "/var/lib/mockdriver/claim"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [match]}]}},
    }
    environment.namespace.create(local)
    environment.namespace.create(VOLUME.manifest("local", spec=spec))


@pytest.mark.parametrize("variant", ["base", *OVERLAYS, *COMPONENTS])
def test_data_survives_an_upgrade_three_restarts_and_a_reinstall(
    cluster, environment, variant, tmp_path
):
    installation = Installation(
        cluster,
        environment,
        [variant] if variant in COMPONENTS else [],
        overlay=variant if variant in OVERLAYS else None,
    )
    additions = {"secretGenerator": [tls_secret(installation)]} if variant == "tls" else {}
    if variant == "state-claim":
        create_default_class(environment)
    namespace, (first, second) = environment.namespace, environment.nodes
    workloads = Workloads(cluster, namespace)
    class_name = "mock-2" if variant == "second-driver" else "mock"

    def assert_data_is_kept():
        assert workloads.shell("data", "cat /volumes/data/file") == "precious\n"
        assert workloads.volume_id("data") in installation.ctl("volumes").stdout

    def wait_for_rollout():
        installation.kubectl("rollout", "status", f"deployment/{CONTROLLER}", "--timeout=5m")
        installation.wait_until_ready()

    installation.customize(tmp_path, images=[release_image("cef37169", tmp_path)], **additions)
    installation.apply()
    workloads.create("data", first, class_name)
    workloads.shell("data", "echo precious >/volumes/data/file")

    installation.customize(**additions)
    installation.apply()
    wait_for_rollout()
    assert_data_is_kept()

    for _ in range(3):
        installation.kubectl("rollout", "restart", f"deployment/{CONTROLLER}")
        wait_for_rollout()
        assert_data_is_kept()

    installation.delete()
    if variant == "state-claim":  # Let the new claim bind to the released volume.
        cluster.kubectl("patch", "pv", "local", '--patch={"spec": {"claimRef": null}}')
    installation.apply()
    assert_data_is_kept()

    # The new agents unmount the volume, mount it again, and finally free its space.
    cluster.kubectl("-n", namespace.name, "delete", "pod", "data")
    is_shared = "shared-data" in installation.features
    workloads.create("data", second if is_shared else first)
    assert_data_is_kept()
    root = (
        environment.real.shared_directory if is_shared else environment.real.data_directory(first)
    )
    directory = root / installation.driver_name / "volumes" / workloads.volume_id("data")
    assert directory.exists()
    namespace.delete(POD, "data")
    namespace.delete(CLAIM, "data")
    wait_until(lambda: not directory.exists(), "the space is reclaimed")
