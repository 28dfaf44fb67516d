"""The Kubernetes kinds that the tests use, and their API paths. Objects are dictionaries."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

Json = dict[str, Any]
"""A JSON object, such as a manifest, a response or a part of either."""


@dataclass(frozen=True)
class Kind:
    """A Kubernetes kind. `version` is its apiVersion."""

    name: str
    version: str
    plural: str
    namespaced: bool = False

    def path(self, namespace: str | None) -> str:
        """Return the collection's URL path. `namespace` is ignored for cluster-scoped kinds."""
        root = "/api/v1" if self.version == "v1" else f"/apis/{self.version}"
        if self.namespaced and namespace is not None:
            return f"{root}/namespaces/{namespace}/{self.plural}"
        return f"{root}/{self.plural}"

    def manifest(self, name: str, **fields: Any) -> Json:
        """Return a manifest of this kind. `fields` are additional top-level fields."""
        return {
            "apiVersion": self.version,
            "kind": self.name,
            "metadata": {"name": name},
            **fields,
        }


_STORAGE = "storage.k8s.io/v1"
_RBAC = "rbac.authorization.k8s.io/v1"
_SNAPSHOTS = "snapshot.storage.k8s.io/v1"
_GROUPS = "groupsnapshot.storage.k8s.io/v1"

NAMESPACE = Kind("Namespace", "v1", "namespaces")
NODE = Kind("Node", "v1", "nodes")
POD = Kind("Pod", "v1", "pods", namespaced=True)
EVENT = Kind("Event", "v1", "events", namespaced=True)
SERVICE_ACCOUNT = Kind("ServiceAccount", "v1", "serviceaccounts", namespaced=True)
SECRET = Kind("Secret", "v1", "secrets", namespaced=True)
SERVICE = Kind("Service", "v1", "services", namespaced=True)
ENDPOINT_SLICE = Kind("EndpointSlice", "discovery.k8s.io/v1", "endpointslices", namespaced=True)
REPLICA_SET = Kind("ReplicaSet", "apps/v1", "replicasets", namespaced=True)
VOLUME = Kind("PersistentVolume", "v1", "persistentvolumes")
CLAIM = Kind("PersistentVolumeClaim", "v1", "persistentvolumeclaims", namespaced=True)
STORAGE_CLASS = Kind("StorageClass", _STORAGE, "storageclasses")
ATTRIBUTES_CLASS = Kind("VolumeAttributesClass", _STORAGE, "volumeattributesclasses")
CSI_DRIVER = Kind("CSIDriver", _STORAGE, "csidrivers")
CSI_NODE = Kind("CSINode", _STORAGE, "csinodes")
ATTACHMENT = Kind("VolumeAttachment", _STORAGE, "volumeattachments")
CAPACITY = Kind("CSIStorageCapacity", _STORAGE, "csistoragecapacities", namespaced=True)
CRD = Kind("CustomResourceDefinition", "apiextensions.k8s.io/v1", "customresourcedefinitions")
CLUSTER_ROLE = Kind("ClusterRole", _RBAC, "clusterroles")
CLUSTER_ROLE_BINDING = Kind("ClusterRoleBinding", _RBAC, "clusterrolebindings")
SNAPSHOT = Kind("VolumeSnapshot", _SNAPSHOTS, "volumesnapshots", namespaced=True)
SNAPSHOT_CLASS = Kind("VolumeSnapshotClass", _SNAPSHOTS, "volumesnapshotclasses")
SNAPSHOT_CONTENT = Kind("VolumeSnapshotContent", _SNAPSHOTS, "volumesnapshotcontents")
GROUP_SNAPSHOT = Kind("VolumeGroupSnapshot", _GROUPS, "volumegroupsnapshots", namespaced=True)
GROUP_CLASS = Kind("VolumeGroupSnapshotClass", _GROUPS, "volumegroupsnapshotclasses")
GROUP_CONTENT = Kind("VolumeGroupSnapshotContent", _GROUPS, "volumegroupsnapshotcontents")

KINDS = {
    kind.name: kind
    for kind in (
        *(NAMESPACE, NODE, POD, EVENT, SECRET, VOLUME, CLAIM),
        *(STORAGE_CLASS, ATTRIBUTES_CLASS, CSI_DRIVER, CSI_NODE, ATTACHMENT, CAPACITY),
        *(SERVICE_ACCOUNT, REPLICA_SET, CRD, CLUSTER_ROLE, CLUSTER_ROLE_BINDING),
        *(SNAPSHOT, SNAPSHOT_CLASS, SNAPSHOT_CONTENT, GROUP_SNAPSHOT, GROUP_CLASS, GROUP_CONTENT),
    )
}
