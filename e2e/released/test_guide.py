"""Follow the deployment guides, with the unmodified manifests, on a Kubernetes before 1.38."""

import json
import re
import shlex
import signal
import subprocess

from cluster.installation import DRIVER_NAME
from e2e.deployment import guide
from e2e.released.clusters import start_cluster
from tests.docs.blocks import ROOT, blocks_of
from tests.go.go_commands import go_variables
from tools.go_toolchain import go

KINDS = "namespaces,pv,storageclasses,csidrivers,clusterroles,clusterrolebindings,leases"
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
    (loop,) = (block.text for block in guide.TEST_GUIDE if block.language == "sh")
    return [
        f"({loop}) >forward.log 2>&1 &",
        "until grep -qs Forwarding forward.log; do sleep 0.1; done",
    ]


def exports(run):
    return [*re.findall(r"^export .*", run.output(), re.MULTILINE), *go_exports()]


def test_kep_6011_overlay_is_rejected_and_the_full_overlay_takes_a_snapshot(start):
    run = start_cluster(start, "--empty")

    guide.follow([KEP_OVERLAY, FULL_OVERLAY], exports(run))

    result = run.run_script(f"cd {shlex.quote(str(ROOT))}\n{SNAPSHOT}")
    assert result.returncode == 0, result.stdout


def test_deployment_guide_prints_the_documented_output_and_leaves_nothing(start, work_directory):
    run = start_cluster(start, "--empty")

    # To save an installation, the guide for tests runs before the scenario is replaced.
    steps = guide.steps("traditional")
    steps.insert(steps.index(guide.NO_ATTACH) + 1, guide.USE_VOLUME)
    edit = steps.index(guide.EDIT_SCENARIO)
    tests = guide.steps("traditional", guide.TEST_GUIDE)

    guide.follow(steps[:edit], exports(run), guide.TRADITIONAL)
    guide.follow(tests, [*exports(run), *port_forward_loop()])
    guide.follow(steps[edit:], exports(run), guide.TRADITIONAL)

    objects = run.run_script(f"kubectl get {KINDS} --namespace=kube-system -o name")
    nodes = run.run_script("kubectl get nodes,csinodes -o jsonpath={..labels}{..drivers}")
    assert (objects.returncode, nodes.returncode) == (0, 0), objects.stdout + nodes.stdout
    # `make cluster` itself creates the namespace `mock`.
    assert [name for name in objects.stdout.split() if "mock" in name] == ["namespace/mock"]
    assert DRIVER_NAME not in nodes.stdout
    data_directories = work_directory.glob("t/mock-e2e-*/mock/m/node-*/data")
    assert [list(directory.iterdir()) for directory in data_directories] == [[], []]
    assert run.stop(signal.SIGINT) == 0
