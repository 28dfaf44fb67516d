"""Pods that use the installed driver."""

from cluster.cluster import Cluster
from cluster.namespace import Namespace
from cluster.node import Node
from cluster.objects.kinds import CLAIM, POD, VOLUME
from cluster.objects.pods import pod
from cluster.objects.volumes import claim_of_class
from cluster.waiting import wait_until


class Workloads:
    """Manages test pods. Each pod uses one claim, which is named after the pod."""

    def __init__(self, cluster: Cluster, namespace: Namespace) -> None:
        self.cluster, self.namespace = cluster, namespace

    def create(
        self, name: str, node: Node, storage_class: str = "mock", *, block: bool = False
    ) -> None:
        claim = claim_of_class(name, storage_class)
        manifest = pod(name, claims=[name], node_selector={"kubernetes.io/hostname": node.name})
        if block:
            claim["spec"]["volumeMode"] = "Block"
            device = {"name": name, "devicePath": "/device"}
            manifest["spec"]["containers"][0] |= {"volumeMounts": [], "volumeDevices": [device]}
        if self.namespace.find(CLAIM, name) is None:
            self.namespace.create(claim)
        self.namespace.create(manifest)

    def shell(self, name: str, script: str) -> str:
        self.namespace.wait_until_ready(name)
        return self.cluster.kubectl(
            "exec", "-n", self.namespace.name, name, "--", "sh", "-ec", script
        )

    def assert_writable(self, name: str) -> None:
        script = f"cd /volumes/{name}; echo line >>file; head -1 file"
        assert self.shell(name, script) == "line\n"

    def volume_id(self, name: str) -> str:
        volume = self.namespace.get(CLAIM, name)["spec"]["volumeName"]
        return str(self.namespace.get(VOLUME, volume)["spec"]["csi"]["volumeHandle"])


class PodApp:
    """A claim and a pod, as the app of a test in tests/go/portable."""

    def __init__(self, workloads: Workloads, name: str, storage_class: str) -> None:
        self._workloads, self._namespace = workloads, workloads.namespace
        self._name, self._storage_class = name, storage_class

    def create(self) -> str:
        self._namespace.create(claim_of_class(self._name, self._storage_class))
        wait_until(
            lambda: self._namespace.get(CLAIM, self._name)["status"]["phase"] == "Bound",
            f"the claim {self._name} is bound",
        )
        return self._workloads.volume_id(self._name)

    def start(self, node: str) -> None:
        selector = {"kubernetes.io/hostname": node}
        self._namespace.create(pod(self._name, claims=[self._name], node_selector=selector))

    def ready(self) -> None:
        self._namespace.wait_until_ready(self._name)

    def stop(self) -> None:
        self._namespace.delete(POD, self._name)
