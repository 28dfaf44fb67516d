"""Follow the deployment guides, with the unmodified manifests, on the cluster that they start."""

import json
import re
import shlex
import signal
import subprocess

from cluster.installation import DRIVER_NAME
from e2e.released.clusters import start_cluster
from tests.docs.blocks import ROOT, blocks_of
from tests.docs.transcripts import commands_of, mismatches
from tests.go.go_commands import go_variables
from tools.go_toolchain import go

KINDS = "namespaces,pv,storageclasses,csidrivers,clusterroles,clusterrolebindings,leases"
STEPS = [block for block in blocks_of("docs/deploy.md") if "cluster" in block.attributes]
TEST_GUIDE = blocks_of("docs/guides/test-a-deployed-driver.md")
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
    names = ("CGO_ENABLED", "GOCACHE", "GOENV", "GOFLAGS", "GOMODCACHE", "GOPATH", "GOTOOLCHAIN")
    command = [go(), "env", "-json", *names]
    settings = json.loads(subprocess.check_output(command, env=go_variables()))
    return [
        f"export PATH=$PATH:{shlex.quote(str(go().parent))}",
        *(f"export {name}={shlex.quote(value)}" for name, value in settings.items()),
    ]


def port_forward_loop():
    (loop,) = (block.text for block in TEST_GUIDE if block.language == "sh")
    return [
        f"({loop}) >forward.log 2>&1 &",
        "until grep -qs Forwarding forward.log; do sleep 0.1; done",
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
        script = [*before, *(port_forward_loop() if block in TEST_GUIDE else ())]
        differences = mismatches(commands_of(block), before="\n".join(script))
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

    # To save an installation, the guide for tests runs before the scenario is replaced.
    edit = next(index for index, block in enumerate(STEPS) if "apply -k .\n" in block.text)
    tests = [block for block in TEST_GUIDE if "cluster" in block.attributes]

    follow(run, [*STEPS[:edit], *tests, *STEPS[edit:]])

    objects = run.run_script(f"kubectl get {KINDS} --namespace=kube-system -o name")
    nodes = run.run_script("kubectl get nodes,csinodes -o jsonpath={..labels}{..drivers}")
    assert (objects.returncode, nodes.returncode) == (0, 0), objects.stdout + nodes.stdout
    # `make cluster` itself creates the namespace `mock`.
    assert [name for name in objects.stdout.split() if "mock" in name] == ["namespace/mock"]
    assert DRIVER_NAME not in nodes.stdout
    data_directories = work_directory.glob("t/mock-e2e-*/mock/m/node-*/data")
    assert [list(directory.iterdir()) for directory in data_directories] == [[], []]
    assert run.stop(signal.SIGINT) == 0
