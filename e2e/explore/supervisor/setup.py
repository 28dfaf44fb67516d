"""Start the components that a workload needs, and restart those that exit."""

from __future__ import annotations

import sys
from pathlib import Path

import yaml

from cluster import bare_nodes, snapshots
from cluster.cluster import Cluster
from cluster.driver_environment import DriverEnvironment
from cluster.objects.kinds import GROUP_CLASS, SNAPSHOT_CLASS
from cluster.objects.volumes import csi_driver, storage_class
from cluster.published_volumes import create_published_volumes
from cluster.waiting import wait_until
from e2e.explore import run_workload
from e2e.explore.families import actions
from e2e.explore.families.catalog import ERRORS
from e2e.explore.families.family import Family
from e2e.explore.run import api_proxy, driver_relay, evidence, fork_server
from e2e.explore.run.current_run import RESIDENT
from e2e.explore.run.evidence import VERSIONS
from e2e.explore.supervisor import user_setup, versions
from e2e.explore.verdicts import settling, sidecar_checks
from e2e.explore.workloads.definition import Workload

_RETRY_FLAGS = ("--retry-interval-max=2s",)
"""Limits the sidecars' backoff, so that a pending retry is not mistaken for a leak."""

_RATE_LIMIT_FLAGS = ("--kube-api-qps=100", "--kube-api-burst=200")
"""By default, a sidecar sends 5 requests per second, and a group snapshot alone takes about 50."""

_SWEEP_FLAG = "--snapshot-orphan-sweep-interval=5s"
"""Lets csi-provisioner remove its leftover finalizers within a run, instead of after 5 minutes."""

_SCENARIO = Path(__file__).parent.parent / "workloads" / "scenario.yaml"


def prepare(
    cluster: Cluster, environment: DriverEnvironment, workload: Workload, family: Family = ERRORS
) -> None:
    """Start the driver, nodes and sidecars that a workload needs, and create its classes.

    The cluster needs a fork server, and for a workload with snapshots, their CRDs.
    """
    _create_classes(environment, workload)
    api_proxy.start(cluster, environment)
    family.before_driver(cluster, environment)
    if workload.real_nodes:
        environment.real.kubelet_settings = workload.kubelet_settings
        environment.start_real_nodes(workload.nodes)
    scenario = environment.directory / "scenario.yaml"
    scenario.write_text(_scenario(environment, workload), encoding="utf-8")
    flags = [*workload.driver_flags, *(f"--nodes={instance}" for instance in workload.nodes)]
    environment.start_driver(
        workload.scenario or scenario, flags, node_info=False, registered=False
    )
    nodes = {instance: environment.node_name(instance) for instance in workload.nodes}
    driver = environment.driver_name
    if workload.has_resident_volume:
        create_published_volumes(cluster.api, environment.driver.control, driver, nodes)
    for instance, node_name in nodes.items() if workload.bare_nodes else ():
        bare_nodes.register(cluster.api, node_name, instance, driver, environment.directory)
    family.after_driver(environment)
    _start_sidecars(cluster, environment, workload, family)
    if not (workload.real_nodes or workload.bare_nodes):
        environment.start_nodes(workload.nodes, registered=False)
    for node in environment.nodes:
        node.wait_until_registered(environment.driver_name)
    text = versions.describe(environment.programs, [workload])
    (environment.directory / VERSIONS).write_text(text, encoding="utf-8")
    _follow_logs(cluster, environment, workload)


def start_fork_server(cluster: Cluster) -> None:
    """Start the process in which the commands of all of the cluster's runs are forked."""
    modules = [module.__name__ for module in (run_workload, actions, settling)]
    server = [sys.executable, "-m", fork_server.__name__, str(fork_socket(cluster)), *modules]
    cluster.processes.start("fork-server", server)
    wait_until(fork_socket(cluster).exists, "the fork server is listening")


def fork_socket(cluster: Cluster) -> Path:
    return cluster.kubeconfig.with_name("fork.sock")


def _scenario(environment: DriverEnvironment, workload: Workload) -> str:
    scenario = yaml.safe_load(_SCENARIO.read_bytes())
    for instance in scenario["cloud"]["instances"]:
        if workload.has_resident_volume and instance["id"] == workload.nodes[0]:
            instance["published"] = [RESIDENT + environment.name]
    return yaml.safe_dump(scenario)


def _create_classes(environment: DriverEnvironment, workload: Workload) -> None:
    name, driver = environment.name, environment.driver_name
    environment.namespace.create(csi_driver(driver, **workload.driver_spec))
    classes = [storage_class(name, driver=driver, wait=False)]
    kinds = (SNAPSHOT_CLASS, GROUP_CLASS) if workload.has_snapshots else ()
    classes += [kind.manifest(name, driver=driver, deletionPolicy="Delete") for kind in kinds]
    classes = [user_setup.with_user_fields(manifest, workload.classes) for manifest in classes]
    if workload.waits_for_consumer:
        classes[0]["volumeBindingMode"] = "WaitForFirstConsumer"
    for manifest in [*classes, *user_setup.secrets(workload.classes)]:
        environment.namespace.api.create(manifest, name, strict=True)


def _start_sidecars(
    cluster: Cluster, environment: DriverEnvironment, workload: Workload, family: Family
) -> None:
    environment.sidecar_variables[sidecar_checks.DETECTOR_VARIABLE] = "true"
    flags = [*_RETRY_FLAGS, *family.sidecar_flags]
    environment.sidecar_variables["NODE_NAME"] = environment.node_name(workload.nodes[0])
    if environment.gate and not workload.bare_nodes:
        environment.start_node_info(flags)
    flags += _RATE_LIMIT_FLAGS
    sweep = []
    if workload.has_snapshots:
        sweep = environment.programs.supported_flags("csi-provisioner", _SWEEP_FLAG)
    environment.start_sidecar("csi-provisioner", [*flags, *sweep])
    for sidecar in workload.sidecars:
        environment.start_sidecar(sidecar, flags)
    if workload.has_snapshots:
        if not workload.checks_controller_cache:
            del environment.sidecar_variables[sidecar_checks.DETECTOR_VARIABLE]
        environment.start_sidecar(snapshots.CONTROLLER, [*_RETRY_FLAGS, *_RATE_LIMIT_FLAGS])


def _follow_logs(cluster: Cluster, environment: DriverEnvironment, workload: Workload) -> None:
    """Give the first run the sidecars' whole logs, so that it reports an exit at startup."""
    sidecars = {sidecar.process.log for sidecar in environment.sidecars}
    others = {*environment.processes.logs.glob("*.log"), *cluster.processes.logs.glob("*.log")}
    evidence.follow_logs(environment.directory, whole=sidecars, from_now=others - sidecars)


def restart_components(environment: DriverEnvironment) -> None:
    """Restart the sidecars and hollow nodes that have exited, and note each exit in the log.

    A real node restarts its own kubelet. Raises UnexpectedExit if it or the driver has exited.
    """
    restartable = [sidecar.process for sidecar in environment.sidecars]
    if not environment.real.started:
        restartable += [node.process for node in environment.nodes]
    for process in environment.processes.unexpected_exits():
        if process in restartable or process.name == driver_relay.NAME:
            process.restart()
        else:
            process.require_running()
