"""Follow docs/deploy.md, with the unmodified manifests, on the cluster that it starts."""

import json
import re
import shlex
import signal
import subprocess

from cluster.installation import DRIVER_NAME
from e2e.released.clusters import start_cluster
from tests.docs.blocks import ROOT, blocks_of
from tests.docs.transcripts import commands_of, mismatches
from tools.go_toolchain import go, go_environment

KINDS = "namespaces,pv,storageclasses,csidrivers,clusterroles,clusterrolebindings,leases"
STEPS = [block for block in blocks_of("docs/deploy.md") if "cluster" in block.attributes]
FULL_OVERLAY, KEP_OVERLAY = (
    block for block in blocks_of("docs/reference/manifests.md") if "cluster" in block.attributes
)

SNAPSHOT = """
kubectl apply -f deploy/examples/pod.yaml
kubectl wait --for=condition=Ready pod/demo --timeout=5m
kubectl apply -f - <<END
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshot
metadata: {name: demo}
spec: {volumeSnapshotClassName: mock, source: {persistentVolumeClaimName: demo}}
END
kubectl wait volumesnapshot/demo --for=jsonpath={.status.readyToUse}=true --timeout=5m
"""


def go_exports():
    """The shell has its own HOME, so give it the Go that built the sidecars, and its modules."""
    command = [go(), "env", "-json", "GOENV", "GOMODCACHE", "GOPATH", "GOTOOLCHAIN"]
    settings = json.loads(subprocess.check_output(command, env=go_environment()))
    return [
        f"export PATH=$PATH:{shlex.quote(str(go().parent))}",
        *(f"export {name}={shlex.quote(value)}" for name, value in settings.items()),
    ]


def follow(run, blocks):
    """Run each block in a new shell, and stop at the first one whose output differs."""
    commands = [command.text for block in blocks for command in commands_of(block)]
    before = [
        *re.findall(r"^export .*", run.output(), re.MULTILINE),
        *go_exports(),
        f"ln -s {shlex.quote(str(ROOT / 'deploy'))} .",
        *(command for command in commands if command.startswith("ctl()")),
    ]
    for block in blocks:
        differences = mismatches(commands_of(block), before="\n".join(before))
        assert not differences, "\n\n".join(differences)


def test_kep_6011_overlay_fails_with_the_documented_error(start):
    follow(start_cluster(start, "--empty"), [KEP_OVERLAY])


def test_full_overlay_takes_a_snapshot_after_the_documented_commands(start):
    run = start_cluster(start, "--empty")

    follow(run, [FULL_OVERLAY])

    result = run.run_script(f"cd {shlex.quote(str(ROOT))}\n{SNAPSHOT}")
    assert result.returncode == 0, result.stdout


def test_deployment_guide_prints_the_documented_output_and_leaves_nothing(start, work_directory):
    run = start_cluster(start, "--empty")

    follow(run, STEPS)

    objects = run.run_script(f"kubectl get {KINDS} --namespace=kube-system -o name")
    nodes = run.run_script("kubectl get nodes,csinodes -o jsonpath={..labels}{..drivers}")
    assert (objects.returncode, nodes.returncode) == (0, 0), objects.stdout + nodes.stdout
    # `make cluster` itself creates the namespace `mock`.
    assert [name for name in objects.stdout.split() if "mock" in name] == ["namespace/mock"]
    assert DRIVER_NAME not in nodes.stdout
    data_directories = work_directory.glob("t/mock-e2e-*/mock/m/node-*/data")
    assert [list(directory.iterdir()) for directory in data_directories] == [[], []]
    assert run.stop(signal.SIGINT) == 0
