"""`make cluster` registers nodes through NodeGetInfo on a released Kubernetes."""

import signal

from cluster.local_cluster import FIRST_POD
from e2e.released.clusters import start_cluster

COUNTS = "kubectl get csinode -o jsonpath='{.items[*].spec.drivers[0].allocatable.count}'"

FAILING_REGISTRATION = """
scenario: failing-registration
cloud:
  instance_types: {t: {slots: 7}}
  instances: [{id: i-1, type: t}]
faults: [{rpc: NodeGetInfo, code: UNAVAILABLE, times: 2}]
"""


def test_kep_6011_example_has_the_limits_of_the_kep_and_runs_a_pod(start):
    run = start_cluster(start, "kep-6011-example")

    assert run.run_script(COUNTS).stdout == "21 8"
    shell = run.run_script(
        f"kubectl apply -f - <<'END'\n{FIRST_POD}END\n"
        "kubectl wait pod/first --timeout=4m --for=condition=Ready\n"
        "kubectl exec first -- touch /data/hello\n"
        "mockdriver ctl expect ControllerGetNodeInfo never"
    )
    assert shell.returncode == 0, shell.stdout
    assert "the count stays the same" in run.output()
    assert run.stop(signal.SIGINT) == 0


def test_node_registers_after_two_failed_registrations(start, tmp_path):
    """A kubelet before 1.36 tries each socket once, so the agent must recreate the socket."""
    file = tmp_path / "scenario.yaml"
    file.write_text(FAILING_REGISTRATION)

    run = start_cluster(start, str(file))

    shell = run.run_script(
        "kubectl wait csinode/i-1 --timeout=3m "
        "--for='jsonpath={.spec.drivers[0].allocatable.count}=7'\n"
        "mockdriver ctl expect NodeGetInfo code=UNAVAILABLE exactly=2\n"
        "kubectl -n mockdriver logs daemonset/mockdriver-node"
    )
    assert shell.returncode == 0, shell.stdout
    assert "so that the kubelet retries the registration" in shell.stdout
