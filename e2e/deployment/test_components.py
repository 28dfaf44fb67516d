"""Tests the optional Kustomize components in deploy/, installed together on one node."""

import json
from contextlib import closing

import grpc
import pytest

from cluster.installation import (
    AGENT_PORT,
    CONTROLLER,
    DRIVER_NAME,
    MICROK8S_DIRECTORY,
    Installation,
)
from cluster.objects.kinds import POD
from cluster.objects.volumes import storage_class
from cluster.waiting import wait_until
from e2e.deployment.port_forward import port_forward
from e2e.deployment.workloads import Workloads
from tests.agent.certificates import self_signed
from tools.bootstrap import ROOT


@pytest.fixture(scope="module")
def environment(cluster):
    with cluster.driver_environment("test", driver_name=DRIVER_NAME) as environment:
        environment.start_standard_nodes(["node-a"], MICROK8S_DIRECTORY)
        yield environment


def kubelet_resource(installation):
    text = (ROOT / "deploy/overlays/microk8s/kubelet.yaml").read_text()
    (installation.directory / "kubelet.yaml").write_text(text)
    return "kubelet.yaml"


@pytest.fixture(scope="module")
def installation(cluster, environment):
    components = ["kubelet-directory", "secrets", "selinux", "tls"]
    installation = Installation(cluster, environment, components)
    self_signed(installation.directory / "tls", installation.address)
    secret = {"name": "mockdriver-tls", "namespace": "mockdriver"}
    installation.customize(
        resources=[kubelet_resource(installation)],
        secretGenerator=[secret | {"files": ["tls.crt", "tls.key", "ca.crt=tls.crt"]}],
    )
    installation.apply()
    return installation


def test_agent_port_requires_tls(cluster, installation):
    def code(channel):
        with closing(channel), pytest.raises(grpc.RpcError) as error:
            channel.unary_unary("/no.Such/Method")(b"", timeout=60)
        return error.value.code().name

    trusted = grpc.ssl_channel_credentials((installation.directory / "tls.crt").read_bytes())
    name = [("grpc.ssl_target_name_override", installation.address)]
    with port_forward(cluster, AGENT_PORT) as address:
        assert code(grpc.secure_channel(str(address), trusted, name)) == "UNIMPLEMENTED"
        assert code(grpc.insecure_channel(str(address))) == "UNAVAILABLE"


def test_storage_class_secrets_reach_the_driver(cluster, environment, installation):
    namespace = environment.namespace
    cluster.kubectl("-n", namespace.name, "create", "secret", "generic", "s", "--from-literal=k=v")
    parameters = {
        f"csi.storage.k8s.io/{use}-secret-{key}": value
        for use in ("provisioner", "controller-publish", "node-stage", "node-publish")
        for key, value in (("name", "s"), ("namespace", namespace.name))
    }
    namespace.create(storage_class("secret", driver=DRIVER_NAME) | {"parameters": parameters})
    workloads = Workloads(cluster, namespace)

    workloads.create("secret", environment.nodes[0], storage_class="secret")

    workloads.assert_writable("secret")
    calls = json.loads(installation.ctl("calls", "-o", "json").stdout)["calls"]
    with_secret = [call for call in calls if "k" in call.get("request", {}).get("secrets", ())]
    assert {call["rpc"] for call in with_secret} == {
        "CreateVolume",
        "ControllerPublishVolume",
        "NodeStageVolume",
        "NodePublishVolume",
    }


def test_cleanup_keeps_the_data_of_a_mounted_volume(cluster, environment, installation):
    workloads = Workloads(cluster, environment.namespace)
    workloads.create("mounted", environment.nodes[0])
    workloads.shell("mounted", "echo precious >/volumes/mounted/file")

    cluster.kubectl("apply", "-k", str(ROOT / "deploy/cleanup"))

    path = "-o=jsonpath={.items[*].status.initContainerStatuses[*].lastState.terminated.message}"
    volume = workloads.volume_id("mounted")

    def refusal():
        messages = cluster.kubectl("-n", "mockdriver-cleanup", "get", "pods", path)
        return volume in messages and messages

    message = wait_until(refusal, "the refusal")
    cluster.kubectl("-n", "mockdriver-cleanup", "delete", "daemonset", "mockdriver-cleanup")
    assert "Keeping all data" in message
    assert f"{volume}: it is still mounted at" in message  # The pod sees the node's mounts.
    assert workloads.shell("mounted", "cat /volumes/mounted/file") == "precious\n"


def test_controller_restarts_with_its_state_on_an_ext4_claim(cluster, environment, installation):
    """The first driver provisions the volume on which a second driver stores its state."""
    ext4 = storage_class("ext4", driver=DRIVER_NAME)
    ext4["metadata"]["annotations"] = {"storageclass.kubernetes.io/is-default-class": "true"}
    environment.namespace.create(ext4 | {"parameters": {"csi.storage.k8s.io/fstype": "ext4"}})
    components = ["kubelet-directory", "state-claim", "second-driver"]
    second = Installation(cluster, environment, components)
    second.customize(resources=[kubelet_resource(second)])
    second.apply()
    assert second.ctl("attach", "node-a", "by-hand").returncode == 0

    (controller,) = second.pods(CONTROLLER)
    cluster.api.delete(POD, controller["metadata"]["name"], second.namespace)
    second.wait_until_ready()

    assert "lost+found" in second.kubectl("exec", f"deployment/{CONTROLLER}", "--", "ls", "/state")
    assert "by-hand" in second.ctl("volumes").stdout
