"""Start `make cluster` on the Kubernetes that the make variable KUBERNETES selects."""

from __future__ import annotations

from cluster.programs import Programs
from e2e.running import Run, Starter, cluster_command

_START_SECONDS = 300


def start_cluster(start: Starter, *arguments: str) -> Run:
    """Start a cluster, and check that its API server and kubelets are the selected version."""
    run = start(cluster_command(*arguments))
    run.wait_for_output("Ctrl-C here", _START_SECONDS)
    release = Programs.from_environment().release
    assert release is not None
    if release.version is not None:
        versions = run.run_script("kubectl get --raw /version; kubectl get nodes").stdout
        assert f'"gitVersion": "v{release.version}"' in versions, versions
        assert f" v{release.version}\n" in versions, versions
    return run
