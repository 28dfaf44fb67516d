"""Each module gets its own cluster, because a DaemonSet would also run on other tests' nodes."""

from dataclasses import replace

import pytest

from e2e.cluster.cluster import running_cluster
from e2e.cluster.installation import DRIVER_NAME
from e2e.cluster.programs import Programs
from e2e.cluster.run_directory import run_folder
from tools.real_node import what_is_missing


@pytest.fixture(scope="module")
def cluster(request, run):
    if missing := what_is_missing():
        pytest.skip(f"no real node: {missing}")
    programs = Programs.from_environment()
    if request.node.get_closest_marker("gate_off"):
        programs = replace(programs, gate=False)
    with run_folder() as folder:
        folder.logs = run.logs / request.path.stem  # Kept with the session's logs on failure.
        folder.logs.mkdir()
        with running_cluster(folder, programs) as cluster:
            yield cluster


@pytest.fixture(scope="module")
def bench(cluster):
    with cluster.bench("test", driver_name=DRIVER_NAME) as bench:
        bench.start_standard_nodes(["node-a", "node-b"])
        yield bench
