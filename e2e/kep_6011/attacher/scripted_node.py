"""A Node and its CSINode, which a test writes as the kubelet would.

Without a kubelet, a node costs no process, and a test decides the moment of each write.
"""

from __future__ import annotations

from itertools import groupby

from cluster.namespace import ENVIRONMENT_LABEL, Namespace
from cluster.objects.kinds import CSI_NODE, NODE, Json
from mockdriver.sidecar.reconciler import find_entry

ABSENT = "no entry"
"""The count of a node without the driver in `spec.drivers`. An entry without a count has None."""

Count = int | str | None

_SUCCESS_REASONS = ("CSINodeInfoUpdated", "CSINodeRegistered")


class ScriptedNode:
    """A node whose name differs from its node ID, `instance`. It starts without any driver."""

    def __init__(self, namespace: Namespace, name: str, instance: str) -> None:
        self.name = name
        self.instance = instance
        self._namespace = namespace
        self._api = namespace.api
        self._driver = namespace.driver
        self._touches = 0
        self.create()

    def create(self) -> None:
        node = NODE.manifest(self.name)
        node["metadata"]["labels"] = {ENVIRONMENT_LABEL: self._namespace.name}
        uid = self._api.create(node)["metadata"]["uid"]
        csinode = CSI_NODE.manifest(self.name, spec={"drivers": []})
        owner = {"apiVersion": "v1", "kind": "Node", "name": self.name, "uid": uid}
        csinode["metadata"]["ownerReferences"] = [owner]
        self._first_version = self._api.create(csinode)

    def delete(self) -> None:
        self._api.delete(CSI_NODE, self.name)
        self._api.delete(NODE, self.name)

    @property
    def registration(self) -> Json:
        """The entry that the kubelet writes to `spec.driverRegistrations`."""
        return {"name": self._driver, "nodeID": self.instance}

    def register(self) -> None:
        """Enter the controller-side flow. An entry in `spec.drivers` stays."""
        self.write(driverRegistrations=[self.registration])

    def register_traditionally(self, count: int) -> None:
        # With other keys, the API server would reject a stale result even without a conflict.
        keys = [f"topology.{self._driver}/{key}" for key in ("region", "zone")]
        entry = self.entry() or self.registration | {"topologyKeys": keys}
        self.write(driverRegistrations=None, drivers=[entry | {"allocatable": {"count": count}}])

    def unregister(self) -> None:
        self.write(driverRegistrations=None, drivers=[])

    def write(self, **spec: list[Json] | None) -> None:
        self._api.patch(CSI_NODE, self.name, {"spec": spec})

    def touch(self) -> None:
        """Give the CSINode a new resourceVersion, without changing its spec."""
        self._touches += 1
        annotations = {"example.com/touches": str(self._touches)}
        self._api.patch(CSI_NODE, self.name, {"metadata": {"annotations": annotations}})

    def label(self, key: str, value: str | None) -> None:
        self._api.patch(NODE, self.name, {"metadata": {"labels": {key: value}}})

    def labels(self) -> dict[str, str]:
        return dict(self._api.get(NODE, self.name)["metadata"].get("labels", {}))

    def csinode(self) -> Json:
        return self._api.get(CSI_NODE, self.name)

    def entry(self) -> Json | None:
        """Return the driver's entry in `spec.drivers`."""
        return find_entry(self.csinode(), "drivers", self._driver)

    def count(self) -> Count:
        return self._count_in(self.csinode())

    def counts(self) -> list[Count]:
        """Return every count since the first entry, even one that a refresh soon repaired."""
        return [count for count, _ in groupby(self._history(), self._count_in)][1:]

    def first_version_with(self, count: int) -> Json:
        return next(version for version in self._history() if self._count_in(version) == count)

    def success_events(self) -> list[Json]:
        events = self._namespace.csinode_events(self.name)
        return [event for event in events if _reports_success(event)]

    def failure_events(self) -> list[Json]:
        """Return all other Events, because the KEP gives failures no type, reason or message."""
        events = self._namespace.csinode_events(self.name)
        return [event for event in events if not _reports_success(event)]

    def _history(self) -> list[Json]:
        return self._api.history(CSI_NODE, self._first_version)

    def _count_in(self, csinode: Json) -> Count:
        entry = find_entry(csinode, "drivers", self._driver)
        return ABSENT if entry is None else entry.get("allocatable", {}).get("count")


def _reports_success(event: Json) -> bool:
    return event.get("reason") in _SUCCESS_REASONS and event.get("type") != "Warning"
