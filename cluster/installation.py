"""Install the shipped manifests on real nodes, overriding only the controller's addresses.

The nodes already have images under the names that the manifests use; see builds/node_images.py.
"""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any

import yaml

from cluster.cluster import Cluster
from cluster.driver_environment import DriverEnvironment
from cluster.node import Node
from cluster.objects.kinds import CLUSTER_ROLE, POD, SERVICE, Json
from cluster.services import ready_pod
from cluster.users import SIDECAR_RULES
from cluster.waiting import wait_until
from tools.bootstrap import ROOT

DRIVER_NAME = "mock.csi.example.com"
CONTROLLER, AGENT = "mockdriver-controller", "mockdriver-node"
AGENT_PORT = 9809
MICROK8S_DIRECTORY = "/var/snap/microk8s/common/var/lib/kubelet"

_START_SECONDS = 300


class Installation:
    """A driver that is installed from deploy/base or an `overlay`, and the Kustomize `components`.

    Start its nodes with `DriverEnvironment.start_standard_nodes`.
    """

    def __init__(
        self,
        cluster: Cluster,
        environment: DriverEnvironment,
        components: Sequence[str] = (),
        scenario: str | None = None,
        *,
        overlay: str | None = None,
        control_on_socket: bool = False,
    ) -> None:
        """Write the Kustomize overlay. Nothing is installed until `apply` is called.

        With `control_on_socket`, the controller serves the control API on its CSI socket instead of
        a TCP port.
        """
        self._control_on_socket = control_on_socket
        self._base = "base" if overlay is None else f"overlays/{overlay}"
        self.features = {*components, *_components_of(self._base)}
        """The names of all components, including those of the overlay."""
        second = "second-driver" in self.features
        self.namespace = "mockdriver-2" if second else "mockdriver"
        self.driver_name = "mock-2.csi.example.com" if second else DRIVER_NAME
        self.address = "10.0.0.12" if second else "10.0.0.11"
        self.directory = environment.directory / self.namespace
        self.socket = self.directory / "csi.sock"
        """A symlink to the CSI socket in the controller's pod; see `link_socket`."""
        self._cluster = cluster
        self._environment = environment
        self._components, self._scenario = components, scenario
        self.directory.mkdir()
        self.customize()
        controller = partial(ready_pod, cluster.api, self.namespace, CONTROLLER)
        environment.real.serve_service(self.address, AGENT_PORT, controller)

    def apply(self, *, registered: bool = True) -> None:
        """Install the driver, and wait until its pods are Ready.

        If `registered` is true, also wait until the driver is registered on all nodes.
        """
        self.kubectl("apply", "--validate=strict", "-k", str(self.directory))
        self.wait_until_ready(registered=registered)

    def wait_until_ready(self, *, registered: bool = True) -> None:
        wait_until(self._is_ready, f"the pods in {self.namespace} are Ready", _START_SECONDS)
        self.link_socket()
        for node in self._environment.nodes if registered else ():
            node.wait_until_registered(self.driver_name)

    def delete(self) -> None:
        """Uninstall the driver, and wait until its objects are gone."""
        self.kubectl("delete", "-k", str(self.directory))

    def controller_node(self) -> Node:
        (controller,) = self.pods(CONTROLLER)
        name = controller["spec"]["nodeName"]
        return next(node for node in self._environment.nodes if node.name == name)

    def kubectl(self, *arguments: str) -> str:
        """Run kubectl in the driver's namespace, and return its output."""
        return self._cluster.kubectl(f"--namespace={self.namespace}", *arguments)

    def ctl(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        """Run `mockdriver ctl` through `kubectl exec`."""
        command = self._cluster.kubectl_command(
            *(f"--namespace={self.namespace}", "exec", f"deployment/{CONTROLLER}"),
            *("--", "mockdriver", "ctl", *arguments),
        )
        return subprocess.run(command, capture_output=True, text=True, check=False)  # noqa: S603

    def pods(self, app: str) -> list[Json]:
        return [
            pod
            for pod in self._cluster.api.all(POD, self.namespace)
            if pod["metadata"].get("labels", {}).get("app.kubernetes.io/name") == app
        ]

    def link_socket(self) -> None:
        """Point the symlink `socket` at the CSI socket of the current controller pod.

        Clients need the symlink because the real path exceeds the length limit for Unix sockets.
        """
        for pod in self.pods(CONTROLLER):
            relative = f"pods/{pod['metadata']['uid']}/volumes/kubernetes.io~empty-dir/sockets"
            for node in self._environment.nodes:
                if (node.directory / relative).exists():
                    link = self.socket.with_suffix(".new")
                    link.symlink_to(node.directory / relative / "csi.sock")
                    link.replace(self.socket)

    def _is_ready(self) -> bool:
        pods = [*self.pods(CONTROLLER), *self.pods(AGENT)]
        if any("deletionTimestamp" in pod["metadata"] for pod in pods):
            return False
        conditions = [item for pod in pods for item in pod["status"].get("conditions", [])]
        ready = [item for item in conditions if (item["type"], item["status"]) == ("Ready", "True")]
        return len(ready) == 1 + len(self._environment.nodes)

    def customize(self, checkout: Path = ROOT, **additions: list[Any]) -> None:
        """Write a Kustomize overlay for the manifests of the source tree at `checkout`.

        Each keyword in `additions` names a list in kustomization.yaml, such as `patches`, and gives
        the items to append to it.
        """
        components, scenario = self._components, self._scenario
        # Kustomize rejects absolute paths to bases and components.
        deploy = os.path.relpath(checkout / "deploy", self.directory)
        address = {"name": "MOCKDRIVER_CONTROLLER", "value": f"{self.address}:{AGENT_PORT}"}
        patches = [
            _patch(SERVICE.manifest(CONTROLLER, spec={"clusterIP": self.address})),
            _patch_containers("DaemonSet", {"name": "agent", "env": [address]}),
        ]
        if self._control_on_socket:
            unset = {"name": "MOCKDRIVER_CONTROL_ENDPOINT", "$patch": "delete"}
            patches.append(_patch_containers("Deployment", {"name": "mockdriver", "env": [unset]}))
        if self._cluster.programs.attacher is not None and "kep-6011" in self.features:
            direct = {"name": "CSI_ADDRESS", "value": "/csi/csi.sock"}
            patches.append(
                _patch_containers(
                    "Deployment",
                    {"name": "node-info-sidecar", "$patch": "delete"},
                    {"name": "csi-attacher", "env": [direct]},
                )
            )
            role = CLUSTER_ROLE.manifest("any", rules=SIDECAR_RULES["csi-attacher"])
            patches.append(_patch(role, name="mockdriver-node-info-sidecar"))
        kustomization: Json = {
            "resources": [f"{deploy}/{self._base}"],
            "components": [f"{deploy}/components/{name}" for name in components],
            "patches": patches,
        }
        if scenario is not None:
            (self.directory / "scenario.yaml").write_text(scenario, encoding="utf-8")
            generator = {"name": "mockdriver-scenario", "namespace": "mockdriver"}
            kustomization["configMapGenerator"] = [
                generator | {"behavior": "replace", "files": ["scenario.yaml"]}
            ]
        for key, items in additions.items():
            kustomization[key] = [*kustomization.get(key, ()), *items]
        (self.directory / "kustomization.yaml").write_text(json.dumps(kustomization, indent=1))


def _components_of(directory: str) -> list[str]:
    text = (ROOT / "deploy" / directory / "kustomization.yaml").read_text(encoding="utf-8")
    return [Path(path).name for path in yaml.safe_load(text).get("components", ())]


def _patch(manifest: Json, **target: str) -> Json:
    return {"target": {"kind": manifest["kind"], **target}, "patch": json.dumps(manifest)}


def _patch_containers(kind: str, *containers: Json) -> Json:
    spec = {"template": {"spec": {"containers": containers}}}
    return _patch(
        {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "any"}, "spec": spec}
    )
