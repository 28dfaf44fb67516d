"""Each module gets its own cluster, because a DaemonSet would also run on other tests' nodes."""

from dataclasses import replace
from pathlib import Path

import pytest

from cluster.cluster import running_cluster
from cluster.installation import DRIVER_NAME
from cluster.programs import Programs
from cluster.run_directory import run_directory


@pytest.fixture(scope="module")
def cluster(containers, request, run):
    yield from _cluster(request, run)


@pytest.fixture
def new_cluster(containers, request, run):
    """A cluster for one test."""
    yield from _cluster(request, run)


def _cluster(request, run):
    programs = Programs.from_environment()
    if request.node.get_closest_marker("gate_off"):
        programs = replace(programs, gate=False)
    with run_directory() as directory:
        # Log below the session's log directory, which is saved if a test fails.
        directory.logs = run.logs / Path(request.node.name).stem
        directory.logs.mkdir()
        with running_cluster(directory, programs) as cluster:
            yield cluster


@pytest.fixture(scope="module")
def environment(cluster):
    with cluster.driver_environment("test", driver_name=DRIVER_NAME) as environment:
        environment.start_standard_nodes(["node-a", "node-b"])
        yield environment
