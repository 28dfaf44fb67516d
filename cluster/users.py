"""API server identities, kubeconfigs, and the RBAC rules of the sidecars.

Sidecars use ServiceAccount tokens. Kubelets and the control plane use the administrator's token
with impersonation, which limits their permissions and needs no API server restart for a new node.
"""

from __future__ import annotations

import json
from dataclasses import dataclass, replace
from pathlib import Path

import yaml

from cluster.objects.kinds import CLUSTER_ROLE, CLUSTER_ROLE_BINDING, SERVICE_ACCOUNT, Json
from tools.bootstrap import ROOT

SIDECAR_NAMESPACE = "kube-system"
NODE_INFO_SIDECAR = "node-info-sidecar"
KUBELET = "kubelet"
ATTACHER = "csi-attacher"
PROVISIONER = "csi-provisioner"
RESIZER = "csi-resizer"
SNAPSHOTTER = "csi-snapshotter"

_NODE_INFO_ROLE = ROOT / "deploy" / "components" / "kep-6011" / "node-info-rbac.yaml"
_ATTACHER_ROLE = ROOT / "deploy" / "overlays" / "own-attacher" / "rbac.yaml"
_SNAPSHOTTER_RBAC = ROOT / "deploy" / "components" / "snapshots" / "rbac.yaml"


@dataclass(frozen=True)
class User:
    """A Kubernetes user and its groups."""

    name: str
    groups: tuple[str, ...] = ()


ADMINISTRATOR = User("admin", ("system:masters",))
CONTROLLER_MANAGER = User("system:kube-controller-manager")
SCHEDULER = User("system:kube-scheduler")


def kubelet(node: str) -> User:
    """Return a kubelet's identity, with the name and group that the Node authorizer expects."""
    return User(f"system:node:{node}", ("system:nodes",))


def service_account(namespace: str, name: str) -> User:
    """Return the identity that a pod with this ServiceAccount has."""
    groups = ("system:serviceaccounts", f"system:serviceaccounts:{namespace}")
    return User(f"system:serviceaccount:{namespace}:{name}", groups)


@dataclass(frozen=True)
class ApiAccess:
    """The API server's URL, its CA certificate, and a bearer token."""

    server: str
    ca_file: Path
    token: str

    def through(self, server: str, component: str) -> ApiAccess:
        """Return a component's access through the tools/go/api-proxy at the URL `server`."""
        return replace(self, server=f"{server}/{component}")

    def write_kubeconfig(self, path: Path, user: User | None = None) -> Path:
        """Write a kubeconfig with this token. If `user` is given, it impersonates that user."""
        login: Json = {"token": self.token}
        if user is not None:
            login |= {"as": user.name, "as-groups": list(user.groups)}
        config = {
            "apiVersion": "v1",
            "kind": "Config",
            "current-context": "e2e",
            "clusters": [
                {
                    "name": "e2e",
                    "cluster": {
                        "server": self.server,
                        "certificate-authority": str(self.ca_file),
                    },
                }
            ],
            "users": [{"name": "e2e", "user": login}],
            "contexts": [{"name": "e2e", "context": {"cluster": "e2e", "user": "e2e"}}],
        }
        path.write_text(json.dumps(config, indent=1), encoding="utf-8")  # JSON is YAML too
        path.chmod(0o600)
        return path


def rule(group: str, resources: str, verbs: str = "get list watch") -> Json:
    return {"apiGroups": [group], "resources": resources.split(), "verbs": verbs.split()}


_SNAPSHOTS = "snapshot.storage.k8s.io"
_GROUPS = "groupsnapshot.storage.k8s.io"
_ALL = "get list watch create update patch delete"

SIDECAR_RULES: dict[str, list[Json]] = {
    NODE_INFO_SIDECAR: yaml.safe_load(_NODE_INFO_ROLE.read_bytes())["rules"],
    "csi-attacher": yaml.safe_load(_ATTACHER_ROLE.read_bytes())["rules"],
    "csi-provisioner": [
        rule("", "persistentvolumes", "get list watch create patch delete"),
        rule("", "persistentvolumeclaims", "get list watch update"),
        rule("", "nodes"),
        rule("", "events", "list watch create update patch"),
        rule("storage.k8s.io", "storageclasses csinodes volumeattachments"),
        rule("storage.k8s.io", "volumeattributesclasses", "get"),
        rule(_SNAPSHOTS, "volumesnapshots", "get list watch update"),
        rule(_SNAPSHOTS, "volumesnapshotcontents", "get list"),
        # The provisioner needs these rules for --enable-capacity.
        rule("storage.k8s.io", "csistoragecapacities", _ALL),
    ],
    "csi-resizer": [
        rule("", "persistentvolumes", "get list watch patch"),
        rule("", "persistentvolumeclaims pods"),
        rule("", "persistentvolumeclaims/status", "patch"),
        rule("", "events", "list watch create update patch"),
        rule("storage.k8s.io", "volumeattributesclasses"),
    ],
    "csi-snapshotter": [
        *next(yaml.safe_load_all(_SNAPSHOTTER_RBAC.read_bytes()))["rules"],
        rule("", "events", "create patch"),  # In the manifests, the base role grants this.
    ],
    # A single snapshot controller serves all drivers.
    "snapshot-controller": [
        rule("", "persistentvolumes"),
        rule("", "persistentvolumeclaims", "get list watch update"),
        rule("", "events", "list watch create update patch"),
        rule(_SNAPSHOTS, "volumesnapshotclasses"),
        rule(_SNAPSHOTS, "volumesnapshots volumesnapshotcontents", _ALL),
        rule(_SNAPSHOTS, "volumesnapshots/status volumesnapshotcontents/status", "update patch"),
        rule(_GROUPS, "volumegroupsnapshotclasses"),
        rule(_GROUPS, "volumegroupsnapshots volumegroupsnapshotcontents", _ALL),
        rule(
            _GROUPS,
            "volumegroupsnapshots/status volumegroupsnapshotcontents/status",
            "update patch",
        ),
    ],
}
"""The RBAC rules of each sidecar, for a single replica without leader election."""


def without_verbs(rules: list[Json], resource: str, *verbs: str) -> list[Json]:
    """Return rules that do not allow these verbs on a resource or its subresources."""
    remaining = []
    for each in rules:
        for name in each["resources"]:
            denied = verbs if name.partition("/")[0] == resource else ()
            if allowed := [verb for verb in each["verbs"] if verb not in denied]:
                remaining.append(each | {"resources": [name], "verbs": allowed})
    return remaining


def sidecar_role(name: str, rules: list[Json]) -> list[Json]:
    """Return a sidecar's ServiceAccount, ClusterRole and ClusterRoleBinding."""
    account = {"kind": "ServiceAccount", "name": name, "namespace": SIDECAR_NAMESPACE}
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": name}
    return [
        SERVICE_ACCOUNT.manifest(name),
        CLUSTER_ROLE.manifest(name, rules=rules),
        CLUSTER_ROLE_BINDING.manifest(name, roleRef=role, subjects=[account]),
    ]
