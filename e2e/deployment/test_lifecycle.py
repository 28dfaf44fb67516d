"""Installs, upgrades and reinstalls the driver. The tests share one cluster and run in order."""

import json
import shlex
from pathlib import Path

import pytest

from cluster.builds.node_images import RELEASE_DRIVERS
from cluster.installation import AGENT, CONTROLLER, DRIVER_NAME, Installation
from cluster.objects.kinds import CLAIM, NODE, POD
from cluster.services import cluster_dns
from cluster.waiting import wait_until
from e2e.deployment import guide
from e2e.deployment.port_forward import port_forward
from e2e.deployment.releases import release_image
from e2e.deployment.workloads import Workloads

MANUAL_AGENT_UPDATES = {
    "target": {"kind": "DaemonSet"},
    "patch": json.dumps(
        [{"op": "replace", "path": "/spec/updateStrategy", "value": {"type": "OnDelete"}}]
    ),
}


@pytest.fixture(scope="module")
def environment(cluster):
    """The nodes and the DNS of `make cluster EMPTY=1`."""
    with (
        cluster.driver_environment("test", driver_name=DRIVER_NAME) as environment,
        cluster_dns(cluster.api, environment.real),
    ):
        environment.start_standard_nodes(["node-1", "node-2"])
        yield environment


@pytest.fixture
def exports(cluster, environment):
    """The shell commands that give the deployment guide its kubectl."""
    if not cluster.programs.gate:
        pytest.skip("the KEP-6011 flow needs the feature gate")
    kubectl = Path(cluster.programs.command("kubectl")[0])
    return [
        f"export KUBECONFIG={shlex.quote(str(cluster.kubeconfig))}",
        f"export PATH={shlex.quote(str(kubectl.parent))}:$PATH",
    ]


@pytest.fixture(scope="module")
def installation(cluster, environment):
    return Installation(cluster, environment)


def images(installation, app):
    return {pod["spec"]["containers"][0]["image"] for pod in installation.pods(app)}


def test_guides_show_the_kep_6011_flow(cluster, exports):
    steps = guide.steps("kep-6011")
    edit = steps.index(guide.EDIT_SCENARIO)
    python_steps = [
        block
        for block in guide.steps("kep-6011", guide.TEST_GUIDE)
        if block.text.startswith(("$ kubectl", "$ pytest"))
    ]

    guide.follow(steps[:edit], exports, guide.WITH_SIDECAR)
    with port_forward(cluster, 9000) as address:  # Another test may be forwarding port 9000.
        guide.follow(python_steps, [*exports, f"sed -i s/9000/{address.port}/ *.py"])
    guide.follow(steps[edit:], exports, guide.WITH_SIDECAR)


def test_deployment_guide_works_with_an_attacher_in_place_of_the_sidecar(cluster, exports):
    steps = guide.steps("kep-6011")
    edit = steps.index(guide.EDIT_SCENARIO)

    guide.follow(steps[:edit], exports, guide.WITH_OWN_ATTACHER)

    (pod,) = (
        it for it in cluster.api.all(POD, "mockdriver") if CONTROLLER in it["metadata"]["name"]
    )
    containers = {item["name"]: item["image"] for item in pod["spec"]["containers"]}
    guide.follow(steps[edit + 1 :], exports, guide.WITH_OWN_ATTACHER)
    assert containers["csi-attacher"] == "csi-attacher:dev"
    assert "node-info-sidecar" not in containers


def test_upgrade_keeps_running_pods_and_their_data(cluster, environment, installation, tmp_path):
    old_image = release_image("fbde1f3", tmp_path)
    installation.customize(tmp_path, images=[old_image], patches=[MANUAL_AGENT_UPDATES])
    installation.apply()
    namespace, (first, second) = environment.namespace, environment.nodes
    workloads = Workloads(cluster, namespace)
    files = {name: f"/volumes/{name}/file" for name in ("running", "during")} | {"block": "/device"}

    def write(name):
        workloads.shell(name, f"printf %8s {name} >{files[name]}; sync {files[name]}")

    def assert_data(*names):
        for name in names:
            assert workloads.shell(name, f"head -c8 {files[name]}").strip() == name

    workloads.create("running", first)
    workloads.create("block", second, block=True)
    write("running")
    write("block")

    installation.customize(patches=[MANUAL_AGENT_UPDATES])
    installation.apply()
    installation.kubectl("rollout", "status", f"deployment/{CONTROLLER}", "--timeout=5m")
    workloads.create("during", second)
    write("during")
    assert images(installation, CONTROLLER) == {"mockdriver:dev"}
    assert images(installation, AGENT) == {RELEASE_DRIVERS["fbde1f3"]}
    assert_data(*files)

    installation.kubectl("delete", "pods", f"--selector=app.kubernetes.io/name={AGENT}")
    installation.wait_until_ready()
    assert images(installation, AGENT) == {"mockdriver:dev"}
    assert_data(*files)
    assert namespace.get(POD, "running")["status"]["containerStatuses"][0]["restartCount"] == 0

    # The new agents must unmount, mount again and finally delete the old agents' volumes.
    cluster.kubectl("-n", namespace.name, "delete", "pods", "--all")
    wait_until(lambda: not namespace.attachments(), "the volumes are detached")
    for name in files:
        workloads.create(name, first if name == "running" else second, block=name == "block")
    assert_data(*files)
    directories = [
        environment.real.data_directory(node) / DRIVER_NAME / "volumes" / workloads.volume_id(name)
        for node, name in ((first, "running"), (second, "block"), (second, "during"))
    ]
    assert all(directory.exists() for directory in directories)
    for name in files:
        namespace.delete(POD, name)
        namespace.delete(CLAIM, name)
    wait_until(lambda: not any(item.exists() for item in directories), "the space is reclaimed")


def test_reinstalled_controller_moves_to_the_node_with_its_state_file(
    cluster, environment, installation
):
    installation.apply()
    home = installation.controller_node()
    assert installation.ctl("attach", home.name, "by-hand").returncode == 0
    installation.delete()

    # The taint makes the scheduler first choose the node that lacks the state file.
    cluster.kubectl("taint", "node", home.name, "avoid:PreferNoSchedule")
    installation.apply()

    assert installation.controller_node() is home
    assert "by-hand" in installation.ctl("volumes").stdout
    events = installation.kubectl("get", "events", "--field-selector=reason=Scheduled")
    assert events.count(f"assigned mockdriver/{CONTROLLER}") == 2


def test_reinstall_without_the_node_says_how_to_start_afresh(cluster, environment, installation):
    """If the node with the state file is gone, an Event explains how to start with empty state."""
    installation.apply()
    home = installation.controller_node()
    assert installation.ctl("attach", home.name, "lost").returncode == 0
    installation.delete()
    home.kill()
    environment.nodes.remove(home)
    cluster.api.delete(NODE, home.name)

    installation.kubectl("apply", "-k", str(installation.directory))

    selector = ("--field-selector=reason=StateNotFound", "-o=jsonpath={.items[*].message}")
    message = wait_until(lambda: installation.kubectl("get", "events", *selector), "the Event")
    assert f'the state file is on node "{home.name}", which no longer exists' in message
    for command in message.split("`")[1:4:2]:
        cluster.kubectl(*command.split()[1:])
    installation.wait_until_ready()
    volumes = installation.ctl("volumes")
    assert (volumes.returncode, "lost" in volumes.stdout) == (0, False)
