"""deploy/base on two real nodes. The tests share one installation."""

import re
from contextlib import closing, suppress
from http.client import HTTPConnection

import grpc
import pytest

from cluster.installation import AGENT, AGENT_PORT, CONTROLLER, DRIVER_NAME, Installation
from cluster.objects.kinds import CLAIM, POD, VOLUME
from cluster.objects.volumes import storage_class
from cluster.snapshots import create_snapshot_crds
from cluster.waiting import wait_until
from e2e.deployment.port_forward import port_forward
from e2e.deployment.workloads import PodApp, Workloads
from mockdriver.agent.controller_client import ControllerClient
from mockdriver.relay import relay_pb2
from tests.go.apps import PARALLEL_CASES, case_runner, serving_apps
from tools.bootstrap import ROOT

CONTROL_PORT, DASHBOARD_PORT, METRICS_PORT = 9000, 8080, 9808


@pytest.fixture(scope="module")
def base(cluster, environment):
    installation = Installation(cluster, environment)
    installation.apply()
    return installation


@pytest.fixture(scope="module")
def controller_node(base):
    return base.controller_node()


@pytest.fixture(scope="module")
def other_node(environment, controller_node):
    return next(node for node in environment.nodes if node is not controller_node)


@pytest.fixture(scope="module")
def workloads(cluster, environment, other_node):
    """Start the pod `bystander`, whose volume must stay writable through every injected failure."""
    workloads = Workloads(cluster, environment.namespace)
    workloads.create("bystander", other_node)
    workloads.assert_writable("bystander")
    return workloads


@pytest.fixture(scope="module")
def control_endpoint(cluster, base):
    with port_forward(cluster, CONTROL_PORT) as address:
        yield f"tcp://{address}"


@pytest.fixture
def driver(control_endpoint, workloads, mockdriver_factory):
    return mockdriver_factory.connect(control_endpoint, reconnect_seconds=300)


def pod_on(installation, app, node):
    return next(item for item in installation.pods(app) if item["spec"]["nodeName"] == node.name)


def container_id(pod, name):
    return next(
        item["containerID"] for item in pod["status"]["containerStatuses"] if item["name"] == name
    )


def hold_publish(driver, workloads, name, node):
    """Start a pod, and return when its volume is mounted but the kubelet has no response yet."""
    held = driver.hold("NodePublishVolume", when="after", times=1)
    workloads.create(name, node)
    held.wait_for(timeout_seconds=120)


def test_nodes_register_without_the_controller_side_flow(base, environment):
    for node in environment.nodes:
        assert node.allocatable_count(DRIVER_NAME) == 23


def test_dashboard_and_metrics_are_reachable(cluster, base):
    for port, path, text in (
        (DASHBOARD_PORT, "/", "<title>mockdriver"),
        (METRICS_PORT, "/metrics", f'csi_mock_nodes{{driver_name="{DRIVER_NAME}"}} 2'),
    ):
        with port_forward(cluster, port) as address, closing(HTTPConnection(*address)) as http:
            http.request("GET", path)
            assert text in http.getresponse().read().decode()


def test_agent_port_requires_a_node_rpc_and_the_token_of_that_nodes_agent(
    cluster, base, controller_node, other_node, tmp_path
):
    def token(account, *flags):
        return base.kubectl("create", "token", account, *flags)

    def code(token, node=other_node, rpc="NodeGetInfo"):
        (tmp_path / "token").write_text(token)
        file = tmp_path / "token" if token else None
        with closing(ControllerClient(address, node.name, file)) as client:
            call = client.relay(iter([relay_pb2.AgentMessage(call={"rpc": rpc})]), 60)
            with suppress(grpc.RpcError):
                list(call)
            return call.code().name

    agent = pod_on(base, AGENT, other_node)["metadata"]["name"]
    agent_token = token(
        AGENT, "--audience=mockdriver", "--bound-object-kind=Pod", f"--bound-object-name={agent}"
    )
    with port_forward(cluster, AGENT_PORT) as address:
        assert code(agent_token) == "OK"
        assert code(agent_token, rpc="ListVolumes") == "PERMISSION_DENIED"
        assert code(agent_token, node=controller_node) == "PERMISSION_DENIED"
        assert code(token("default", "--audience=mockdriver")) == "PERMISSION_DENIED"
        assert code(token(AGENT)) == "UNAUTHENTICATED"
        assert code("") == "UNAUTHENTICATED"


def test_data_stays_on_its_node_until_the_volume_is_deleted(
    environment, workloads, driver, controller_node, other_node
):
    namespace, paths = environment.namespace, {"files": "/volumes/files/file", "block": "/device"}
    for script in ("printf hello | tee {0}; sync {0}", "head -c5 {0}"):
        for name in paths:
            workloads.create(name, other_node, block=name == "block")
        for name, path in paths.items():
            assert workloads.shell(name, script.format(path)) == "hello"
            namespace.delete_and_wait(POD, name)
        wait_until(lambda: len(namespace.attachments()) == 1, "only the bystander is attached")

    workloads.create("files", controller_node)
    assert workloads.shell("files", "ls /volumes/files") == ""
    (warning,) = (text for call in driver.calls() for text in call.warnings)
    assert f"last used on node {other_node.name!r}" in warning

    directories = [
        environment.real.data_directory(node) / DRIVER_NAME / "volumes" / workloads.volume_id(name)
        for node, name in ((other_node, "block"), (other_node, "files"), (controller_node, "files"))
    ]
    assert all(directory.exists() for directory in directories)
    namespace.delete(POD, "files")
    for name in paths:
        namespace.delete(CLAIM, name)
    wait_until(lambda: not any(item.exists() for item in directories), "the space is reclaimed")


@pytest.mark.parametrize("language", ["python", "go"])
def test_connected_tests_pass_in_parallel_and_leave_nothing(
    environment, workloads, driver, language, tmp_path
):
    def out_of_band():
        node = driver.cloud.GetInstance(id="node-b")
        return [*node.network_interfaces, *(item for item in node.attachments if item.out_of_band)]

    environment.namespace.create(storage_class(language, driver=DRIVER_NAME, wait=False))
    run, before = case_runner(language, tmp_path), out_of_band()

    with serving_apps(lambda name: PodApp(workloads, name, storage_class=language)) as url:
        run(PARALLEL_CASES, E2E_APPS=url, E2E_CONTROL=driver.control_endpoint)

    assert out_of_band() == before
    assert not driver.control.faults.ListFaults().faults
    workloads.assert_writable(f"{language}-eni")
    workloads.assert_writable("bystander")


def test_partitioned_node_does_not_block_other_nodes_and_recovers(
    environment, workloads, driver, controller_node, other_node
):
    hold_publish(driver, workloads, "cut-off", other_node)

    with environment.real.partitioned(other_node):
        workloads.create("unaffected", controller_node)
        workloads.assert_writable("unaffected")
        workloads.assert_writable("bystander")
        wait_until(
            lambda: re.search(
                "Pod cut-off: .*Unavailable", "\n".join(environment.namespace.events())
            ),
            "the kubelet reports UNAVAILABLE",
        )

    workloads.assert_writable("cut-off")


@pytest.mark.parametrize("victim", ["agent", "kubelet", "controller"])
def test_publish_completes_after_agent_kubelet_or_controller_is_killed(
    environment, base, workloads, driver, controller_node, other_node, victim
):
    hold_publish(driver, workloads, victim, other_node)

    if victim == "agent":
        environment.real.kill_container(
            other_node, container_id(pod_on(base, AGENT, other_node), "agent")
        )
    elif victim == "kubelet":
        environment.real.kill_service(other_node, "kubelet")
    else:
        environment.real.kill_container(
            controller_node, container_id(pod_on(base, CONTROLLER, controller_node), "mockdriver")
        )

    volume = {"volume_id": workloads.volume_id(victim)}
    driver.calls("NodePublishVolume", request=volume, code="OK").wait(timeout_seconds=300)
    workloads.assert_writable(victim)
    workloads.assert_writable("bystander")


def test_replacement_controller_pod_restores_the_saved_state(
    environment, base, workloads, controller_node
):
    affinity = environment.namespace.get(VOLUME, "mockdriver-state")["spec"]["nodeAffinity"]
    (term,) = affinity["required"]["nodeSelectorTerms"]
    assert term["matchExpressions"][0]["values"] == [controller_node.name]

    base.kubectl("delete", "pod", pod_on(base, CONTROLLER, controller_node)["metadata"]["name"])
    base.apply()

    assert workloads.volume_id("bystander") in base.ctl("volumes").stdout


def test_second_driver_has_its_own_cloud(cluster, environment, base, workloads, other_node):
    second = Installation(cluster, environment, ["second-driver"])
    second.apply()

    workloads.create("second", other_node, storage_class="mock-2")

    workloads.assert_writable("second")
    volume = workloads.volume_id("second")
    assert [volume in item.ctl("volumes").stdout for item in (base, second)] == [False, True]


def test_overlays_pass_strict_server_side_validation(cluster, base):
    create_snapshot_crds(cluster.api)
    for overlay in sorted((ROOT / "deploy/overlays").iterdir()):
        # test_second_driver_has_its_own_cloud validates the second-driver manifests.
        if overlay.name != "second-driver":
            flags = ("--server-side", "--force-conflicts", "--dry-run=server", "--validate=strict")
            assert f"deployment.apps/{CONTROLLER}" in cluster.kubectl(
                "apply", *flags, "-k", overlay
            )
