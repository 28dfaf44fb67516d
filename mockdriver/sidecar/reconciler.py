"""Look up one node and publish the result (KEP-6011, "external-attacher Changes")."""

from __future__ import annotations

from http import HTTPStatus

from mockdriver.co.registration import effective_limit
from mockdriver.sidecar.attachments import Attachments
from mockdriver.sidecar.csi_plugin import CsiPlugin
from mockdriver.sidecar.errors import ApiError, LookupFailed, StaleSnapshot
from mockdriver.sidecar.events import Events
from mockdriver.sidecar.kubernetes import CSI_NODES, NODES, Json, Kubernetes

_MAX_COUNT = 2**31 - 1
"""The largest `allocatable.count`, an int32. CSI reports an int64, so larger limits are capped."""

_LABEL_ATTEMPTS = 5


def find_entry(csinode: Json, field: str, driver_name: str) -> Json | None:
    """Return the driver's entry in `spec.drivers` or `spec.driverRegistrations`."""
    entries = csinode["spec"].get(field) or []
    return next((entry for entry in entries if entry["name"] == driver_name), None)


def _require_owner(node: Json, csinode: Json) -> None:
    """Raise LookupFailed if the CSINode belongs to an earlier Node with the same name."""
    references = csinode["metadata"].get("ownerReferences") or []
    owners = [item["uid"] for item in references if item["kind"] == "Node"]
    if owners and node["metadata"]["uid"] not in owners:
        raise LookupFailed(
            f"the CSINode belongs to an earlier Node named {node['metadata']['name']}"
        )


class Reconciler:
    def __init__(
        self, kubernetes: Kubernetes, plugin: CsiPlugin, attachments: Attachments, events: Events
    ) -> None:
        self._kubernetes = kubernetes
        self._plugin = plugin
        self._attachments = attachments
        self._events = events
        self.snapshots: dict[str, Json] = {}
        """CSINodes with a pending registration, by node name, as the watch delivered them. The
        first `reconcile` of a node uses this copy to avoid a GET request. A retry reads the CSINode
        from the API server."""

    async def reconcile(self, node: str, *, refresh: bool) -> None:
        """Complete a pending registration or, with `refresh`, update a completed one.

        If this raises LookupFailed or StaleSnapshot, the CSINode is unchanged.
        """
        csinode = self.snapshots.pop(node, None) or await self._kubernetes.get(CSI_NODES, node)
        if csinode is None:
            return
        registration = find_entry(csinode, "driverRegistrations", self._plugin.name)
        entry = find_entry(csinode, "drivers", self._plugin.name)
        if registration is None or (entry is not None and not refresh):
            return
        try:
            await self._look_up(csinode, registration["nodeID"], entry)
        except LookupFailed as error:
            self._events.failed(csinode, str(error))
            raise

    async def _look_up(self, csinode: Json, node_id: str, entry: Json | None) -> None:
        node = csinode["metadata"]["name"]
        async with self._attachments.recording(node) as managed:
            info = await self._plugin.node_info(node_id)
        published = {volume.volume_id for volume in info.published_volumes}
        limit = effective_limit(info.max_volumes_per_node, published, managed)
        allocatable = None if limit is None else {"count": min(limit, _MAX_COUNT)}

        if entry is None:
            topology = dict(info.accessible_topology.segments)
            await self._label_node(csinode, topology)
            entry = {"name": self._plugin.name, "nodeID": node_id, "topologyKeys": sorted(topology)}
        elif entry.get("allocatable") == allocatable:
            return
        await self._write_entry(csinode, entry | {"allocatable": allocatable})

        message = "no volume limit"
        if allocatable is not None:
            message = (
                f"allocatable count is {allocatable['count']} (reported limit: "
                f"{info.max_volumes_per_node}, non-CSI attachments: {len(published - managed)})"
            )
        self._events.updated(csinode, message)

    async def _label_node(self, csinode: Json, topology: dict[str, str]) -> None:
        name = csinode["metadata"]["name"]
        for attempts_left in reversed(range(_LABEL_ATTEMPTS)):
            node = await self._kubernetes.get(NODES, name)
            if node is None:
                raise LookupFailed(f"the Node {name} does not exist")
            _require_owner(node, csinode)
            labels = node["metadata"].get("labels", {})
            for key, value in topology.items():
                if labels.get(key, value) != value:
                    raise LookupFailed(
                        f"topology collision: the driver reports {key}={value!r}, "
                        f"but the Node has the label {key}={labels[key]!r}"
                    )
            try:
                if topology.keys() - labels.keys():
                    await self._kubernetes.patch(NODES, node, {"metadata": {"labels": topology}})
                return
            except ApiError as error:
                # Retry conflicts, because even a status update by the kubelet causes one.
                if error.status != HTTPStatus.CONFLICT or not attempts_left:
                    raise

    async def _write_entry(self, csinode: Json, entry: Json) -> None:
        drivers = {other["name"]: other for other in csinode["spec"].get("drivers") or []}
        drivers[entry["name"]] = entry
        patch = {"spec": {"drivers": list(drivers.values())}}
        try:
            await self._kubernetes.patch(CSI_NODES, csinode, patch)
        except ApiError as error:
            if error.status in (HTTPStatus.CONFLICT, HTTPStatus.NOT_FOUND):
                raise StaleSnapshot("the CSINode changed") from error
            raise
