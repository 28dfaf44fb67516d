"""Runs the commands of docs/deploy.md in a cluster without the KEP-6011 feature gate."""

import os
import subprocess
from pathlib import Path

import pytest

from e2e.cluster.installation import DRIVER_NAME, Installation
from e2e.cluster.waiting import wait_until
from tests.docs.blocks import ROOT, blocks_of

pytestmark = pytest.mark.gate_off


def test_deployment_guide_commands_work_from_install_to_uninstall(cluster, environment):
    install, exhaust, recover, *uninstall, reapply = (
        block.text for block in blocks_of("docs/deploy.md") if "tested-by" in block.attributes
    )
    define_ctl = next(line for line in install.splitlines() if line.startswith("ctl()"))
    scenario = (ROOT / "deploy/base/scenario.yaml").read_text()
    overlay = Installation(cluster, environment, scenario=scenario).directory
    path = f"{Path(cluster.kubectl_command()[0]).parent}:{os.environ['PATH']}"

    def run(commands):
        script = f"{define_ctl}\n{commands.replace('deploy/base', str(overlay))}"
        variables = {
            "PATH": path,
            "KUBECONFIG": str(cluster.kubeconfig),
            "HOME": str(environment.directory),
        }
        return subprocess.check_output(
            ["bash", "-exc", script], cwd=ROOT, env=variables, text=True, timeout=400
        )

    output = run(install)
    for node in environment.nodes:
        assert node.name in output
        node.wait_for_count(DRIVER_NAME, 23)

    (overlay / "scenario.yaml").write_text(scenario.replace("slots: 25", "slots: 12"))
    run(reapply)
    for node in environment.nodes:
        node.wait_for_count(DRIVER_NAME, 10)

    assert "RESOURCE_EXHAUSTED" in run(exhaust)
    wait_until(lambda: "FailedAttachVolume" in run("kubectl describe pod demo"), "the Event")
    run(recover)

    run("".join(uninstall))
    kinds = "namespaces,pv,storageclasses,csidrivers,clusterroles,clusterrolebindings"
    assert "mock" not in cluster.kubectl("get", kinds)
    assert "mock" not in cluster.kubectl("get", "leases", "--namespace=kube-system")
    for node in environment.nodes:
        assert node.registered(DRIVER_NAME) is None
        assert not [label for label in node.labels() if DRIVER_NAME in label]
        assert not list(environment.real.data_directory(node).iterdir())
