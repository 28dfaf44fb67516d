"""Fixtures that provide one cluster per session, and a separate driver and nodes per test.

    SCENARIO = '''
    scenario: two-slots
    cloud:
      instance_types: {t: {slots: 2}}
      instances: [{id: i-1, type: t}]
      disks: [{id: vol-1}]
    '''

    @pytest.mark.scenario(SCENARIO)
    def test_pod_runs(driver, attacher, node, namespace):
        node("i-1")
        namespace.claim_disk("vol-1")
        namespace.start_pod("pod", claims=["vol-1"])
        namespace.wait_until_ready("pod")

The marker takes a scenario as YAML, followed by options for `mockdriver serve`. It can also be
applied to a module or class. The closest marker wins.

With `@pytest.mark.real("i-1")`, those instances get real nodes that run containers, and the driver
makes real mounts. With `@pytest.mark.gate_off`, kubelets start without the KEP-6011 feature gate.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Protocol

import pytest

from cluster.builds.real_node import unavailable_reason
from cluster.cluster import Cluster, running_cluster
from cluster.driver_environment import DriverEnvironment
from cluster.mock_driver import MockDriver
from cluster.namespace import Namespace
from cluster.node import Node
from cluster.programs import Programs
from cluster.run_directory import RunDirectory, run_directory
from cluster.sidecars import Sidecar
from e2e.reporting import LOGS, RUN


class StartNode(Protocol):
    """Starts a node for an instance of the scenario, and waits until the driver is registered."""

    def __call__(self, instance: str) -> Node: ...


class StartNodes(Protocol):
    """Starts several nodes in parallel."""

    def __call__(self, *instances: str) -> list[Node]: ...


@pytest.fixture(scope="session")
def run(pytestconfig: pytest.Config) -> Iterator[RunDirectory]:
    """The temporary directory of this test session."""
    with run_directory() as directory:
        pytestconfig.stash[RUN] = directory
        yield directory
        saved_logs = directory.move_logs()
        if saved_logs is not None:
            pytestconfig.stash[LOGS] = saved_logs


@pytest.fixture(scope="session")
def containers() -> None:
    """Skips the test unless this machine can run real nodes."""
    if missing := unavailable_reason():
        pytest.skip(f"no real node: {missing}")


@pytest.fixture(scope="session")
def cluster(run: RunDirectory) -> Iterator[Cluster]:
    """A control plane: etcd, API server, controllers, scheduler."""
    with running_cluster(run, Programs.from_environment()) as cluster:
        yield cluster


@pytest.fixture
def environment(cluster: Cluster, request: pytest.FixtureRequest) -> Iterator[DriverEnvironment]:
    """The test's driver environment. Its processes and objects are removed after the test."""
    with cluster.driver_environment() as environment:
        if request.node.get_closest_marker("gate_off"):
            environment.gate = False
        yield environment


@pytest.fixture
def driver(environment: DriverEnvironment, request: pytest.FixtureRequest) -> MockDriver:
    """A uniquely named mockdriver that runs the scenario from the test's `scenario` marker."""
    mark = request.node.get_closest_marker("scenario")
    if mark is None:
        raise pytest.UsageError(f"{request.node.nodeid}: `driver` needs a mark `scenario`")
    real = request.node.get_closest_marker("real")
    if real is not None:
        request.getfixturevalue("containers")
        environment.start_real_nodes(real.args)
    text, *flags = mark.args
    file = environment.directory / "scenario.yaml"
    file.write_text(text, encoding="utf-8")
    return environment.start_driver(file, flags)


@pytest.fixture
def attacher(environment: DriverEnvironment, driver: MockDriver) -> Sidecar:
    """csi-attacher on the driver's socket."""
    return environment.start_sidecar("csi-attacher")


@pytest.fixture
def provisioner(environment: DriverEnvironment, driver: MockDriver) -> Sidecar:
    """csi-provisioner on the driver's socket."""
    return environment.start_sidecar("csi-provisioner")


@pytest.fixture
def nodes(environment: DriverEnvironment, driver: MockDriver) -> StartNodes:
    """A function that starts nodes for several instances in parallel."""
    return lambda *instances: environment.start_nodes(instances)


@pytest.fixture
def node(environment: DriverEnvironment, driver: MockDriver) -> StartNode:
    """A function that starts a node for one instance."""
    return lambda instance: environment.start_nodes([instance])[0]


@pytest.fixture
def namespace(environment: DriverEnvironment) -> Namespace:
    """The test's namespace, which also manages the driver's cluster-scoped objects."""
    return environment.namespace
