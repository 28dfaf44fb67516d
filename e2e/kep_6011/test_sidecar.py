"""Behavior of `mockdriver node-info-sidecar` that KEP-6011 does not specify.

These tests always run that sidecar, even if the make variable ATTACHER names a replacement.
"""

import asyncio
import re
from dataclasses import replace
from urllib.request import urlopen

import pytest

from cluster.objects.kinds import CLUSTER_ROLE, CSI_DRIVER
from cluster.objects.volumes import csi_driver
from cluster.users import NODE_INFO_SIDECAR, SIDECAR_RULES, without_verbs
from cluster.waiting import wait_for_value
from mockdriver.sidecar.informer import Informer
from mockdriver.sidecar.kubernetes import CSI_DRIVERS, connect

RULES = SIDECAR_RULES[NODE_INFO_SIDECAR]


def wait_for_warning(environment, node, containing=""):
    def matches(event):
        kind = (event["type"], event["reason"])
        return kind == ("Warning", "CSINodeInfoUpdateFailed") and containing in event["message"]

    wait_for_value(
        lambda: environment.namespace.csinode_events(node.name),
        lambda events: any(map(matches, events)),
        f"a warning that contains {containing!r}",
    )


@pytest.fixture
def environment(cluster):
    with cluster.driver_environment(
        programs=replace(cluster.programs, attacher=None)
    ) as environment:
        yield environment


@pytest.mark.parametrize(
    ("resource", "verb"),
    [("volumeattachments", "watch"), ("persistentvolumes", "list"), ("nodes", "patch")],
)
def test_sidecar_reports_missing_permission_and_writes_no_volume_limit(
    kep, environment, cluster, resource, verb
):
    rules = without_verbs(RULES, resource, verb)
    kubeconfig = cluster.create_account(environment.name, rules)
    environment.start_node_info(
        [f"--kubeconfig={kubeconfig}", "--timeout=1s", "--retry-interval-max=1s"]
    )

    node = kep.pending_node()

    wait_for_warning(environment, node, f'cannot {verb} resource "{resource}"')
    assert node.registered(kep.name) is None
    cluster.api.patch(CLUSTER_ROLE, environment.name, {"rules": RULES})
    node.wait_for_count(kep.name, 3)


def test_rotated_token_is_reloaded(kep, environment, cluster):
    kubeconfig = cluster.create_account(environment.name, RULES)
    sidecar = environment.start_node_info([f"--kubeconfig={kubeconfig}", "--retry-interval-max=1s"])
    with kep.faults.add("ControllerGetNodeInfo", code="UNAVAILABLE"):
        node = kep.pending_node()
        wait_for_warning(environment, node)
        cluster.kubectl("--namespace=kube-system", "delete", "serviceaccount", environment.name)
        sidecar.process.wait_for_log("Unauthorized")

    cluster.create_account(f"{environment.name}-new", RULES).replace(kubeconfig)

    node.wait_for_count(kep.name, 3)


def test_informer_reports_a_deletion_missed_while_its_watch_was_expired(environment, cluster):
    environment.namespace.create(csi_driver(environment.driver_name))
    deletions = asyncio.Queue()

    class ExpiredInformer(Informer):
        async def updated(self, name, item):
            pass

        def deleted(self, name):
            deletions.put_nowait(name)

        async def relist(self):
            version = await super().relist()
            if self.interruptions:
                return version
            cluster.api.delete(CSI_DRIVER, environment.driver_name)
            cluster.restart_api_server(gate=cluster.programs.gate)  # discards the watch history
            cluster.kubectl("get", "csidrivers", "--chunk-size=0")  # waits for the watch cache
            return version

    async def watch():
        informer = ExpiredInformer(await connect(str(cluster.kubeconfig)), CSI_DRIVERS)
        async with asyncio.timeout(240), asyncio.TaskGroup() as tasks:
            task = tasks.create_task(informer.run())
            assert await deletions.get() == environment.driver_name
            await informer.synced.wait()
            task.cancel()
        return informer.last_error

    assert "too old resource version" in asyncio.run(watch())


def test_sidecar_reports_invalid_node_info_and_writes_no_volume_limit(kep, environment):
    node = kep.pending_node()
    for reply, message in (
        ({"max_volumes_per_node": -1}, "max_volumes_per_node -1"),
        ({"published_volumes": [{}]}, "empty volume_id"),
        ({"accessible_topology": {"segments": {"zone": "not a label"}}}, "not a label"),
        ({"accessible_topology": {"segments": {"kubernetes.io/os": "other"}}}, "collision"),
    ):
        with kep.faults.add("ControllerGetNodeInfo", reply=reply):
            sidecar = environment.start_node_info()
            wait_for_warning(environment, node, message)
            assert sidecar.stop() == 0
        assert node.registered(kep.name) is None


def test_attach_error_refreshes_the_volume_limit_without_the_csi_proxy(kep, environment, namespace):
    kep.enable_refresh()
    environment.start_node_info(proxy=False)
    environment.start_sidecar("csi-attacher")
    node = kep.node()
    kep.fill()

    namespace.attach("vol-1", node.name)

    node.wait_for_count(kep.name, 0)


def test_metrics_count_controller_get_node_info_calls_by_status_code(kep, environment):
    kep.faults.add("ControllerGetNodeInfo", code="NOT_FOUND", times=1)
    sidecar = environment.start_node_info(["--http-endpoint=127.0.0.1:0"])
    kep.node()
    (port,) = re.findall(r"metrics on port (\d+)", sidecar.process.log.read_text())

    with urlopen(f"http://127.0.0.1:{port}/metrics") as response:
        lines = response.read().decode().splitlines()

    for code in ("NotFound", "OK"):
        assert (
            f'csi_sidecar_operations_seconds_count{{driver_name="{kep.name}",grpc_status_code="{code}",'
            'method_name="/csi.v1.Controller/ControllerGetNodeInfo"} 1.0'
        ) in lines
