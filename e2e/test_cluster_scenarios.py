"""`make cluster` with scenarios that the shipped manifests cannot run as they are."""

import signal

import pytest

from cluster.local_cluster import FIRST_POD, node_names
from e2e.running import cluster_command

COUNTS = "kubectl get csinode -o jsonpath='{.items[*].spec.drivers[0].allocatable.count}'"


@pytest.fixture
def start_cluster(start, tmp_path):
    def start_cluster(text):
        file = tmp_path / "scenario.yaml"
        file.write_text(f"scenario: test\n{text}")
        run = start(cluster_command(str(file), "--hollow"))
        # `make cluster` waits up to a minute for nodes that cannot register.
        run.wait_for_output("Ctrl-C here", seconds=240)
        return run

    return start_cluster


def test_cluster_starts_with_a_large_cloud_and_long_instance_ids(start_cluster):
    run = start_cluster("""
cloud:
  provider: gcp
  instance_types: {t: {slots: 7}}
  instances: [{type: t, attached: 1, published: 2}, {type: t, count: 300}]
""")

    assert run.run_script(COUNTS).stdout == "6 7 7 7 7"
    shell = run.run_script(
        f"kubectl apply -f - <<'END'\n{FIRST_POD}END\n"
        "kubectl wait pod/first --timeout=4m --for=condition=Ready"
    )
    assert shell.returncode == 0, shell.stdout
    assert run.stop(signal.SIGINT) == 0


def test_node_from_instance_template_registers_after_a_blocking_fault_is_removed(start_cluster):
    run = start_cluster("""
cloud:
  instance_types: {t: {slots: 7}}
  instance_template: {type: t}
faults: [{rpc: ControllerGetNodeInfo, hold: lookup}, {rpc: NodeGetInfo, hold: lookup}]
""")

    assert "Not registered yet: node-1." in run.output()
    shell = run.run_script(
        "mockdriver ctl call ClearFaults\n"
        "kubectl wait csinode/node-1 --timeout=3m "
        "--for='jsonpath={.spec.drivers[0].allocatable.count}=7'"
    )
    assert shell.returncode == 0, shell.stdout


def test_generated_node_names_do_not_collide_with_instance_ids():
    assert node_names(["A_1", "node-1"]) == {"A_1": "node-1", "node-1": "node-2"}


def test_scenario_without_nodes_is_rejected(start, tmp_path):
    file = tmp_path / "empty.yaml"
    file.write_text("scenario: empty")

    run = start(cluster_command(str(file)))

    assert run.process.wait(120) == 2
    assert "add cloud.instances or cloud.instance_template" in run.output()
