"""Feed CSINode and CSIDriver changes into the work queue."""

from __future__ import annotations

import logging

from mockdriver.sidecar.errors import ApiError
from mockdriver.sidecar.informer import Informer
from mockdriver.sidecar.kubernetes import CSI_DRIVERS, CSI_NODES, Json, Kubernetes
from mockdriver.sidecar.reconciler import find_entry
from mockdriver.sidecar.work_queue import WorkQueue

log = logging.getLogger(__name__)


class CsiNodes(Informer):
    def __init__(
        self, kubernetes: Kubernetes, driver_name: str, queue: WorkQueue, snapshots: dict[str, Json]
    ) -> None:
        super().__init__(kubernetes, CSI_NODES)
        self._snapshots = snapshots
        self._driver_name = driver_name
        self._queue = queue
        self._gate_checked = False

    async def relist(self) -> str:
        # Check the feature gate again, because the API server may have restarted with other flags.
        self._gate_checked = False
        return await super().relist()

    async def updated(self, name: str, item: Json) -> None:
        self._snapshots.pop(name, None)
        entry = find_entry(item, "drivers", self._driver_name)
        if registration := find_entry(item, "driverRegistrations", self._driver_name):
            if entry is None:
                self._snapshots[name] = item
            self._queue.track(name, registration["nodeID"], pending=entry is None)
            return
        self._queue.forget(name)
        if entry is not None:
            log.info(
                "Node %s: skipped because the kubelet registered the driver through NodeGetInfo. "
                "The controller-side flow needs the kubelet feature gate CSIControllerGetNodeInfo, "
                "the capability NODE_INFO_FROM_CONTROLLER and attachRequired: true.",
                name,
            )
        if not self._gate_checked and not item["spec"].get("driverRegistrations"):
            await self._check_gate(item)

    def deleted(self, name: str) -> None:
        self._snapshots.pop(name, None)
        self._queue.forget(name)

    async def _check_gate(self, csinode: Json) -> None:
        """Warn if the API server's CSIControllerGetNodeInfo feature gate is off.

        With the gate off, the API server drops `spec.driverRegistrations`. A dry-run patch of that
        field detects this without changing the CSINode.
        """
        probe = {"spec": {"driverRegistrations": [{"name": "gate.invalid", "nodeID": "probe"}]}}
        try:
            result = await self._kubernetes.patch(
                CSI_NODES, csinode, probe, retries=0, dryRun="All"
            )
        except ApiError as error:
            # If the API server is throttling, give up instead of repeating the check per node.
            self._gate_checked = bool(error.retry_after)
            log.debug("Cannot check the API server's feature gate: %s", error)
            return
        self._gate_checked = True
        if not result["spec"].get("driverRegistrations"):
            log.warning(
                "The API server drops spec.driverRegistrations, so no node can use the "
                "controller-side flow. Enable the feature gate CSIControllerGetNodeInfo on "
                "kube-apiserver (Kubernetes 1.38 or newer)."
            )


class CsiDrivers(Informer):
    def __init__(self, kubernetes: Kubernetes, driver_name: str, queue: WorkQueue) -> None:
        super().__init__(kubernetes, CSI_DRIVERS)
        self._driver_name = driver_name
        self._queue = queue

    async def updated(self, name: str, item: Json) -> None:
        if name == self._driver_name:
            self._queue.set_period(item["spec"].get("nodeAllocatableUpdatePeriodSeconds"))

    def deleted(self, name: str) -> None:
        if name == self._driver_name:
            self._queue.set_period(None)
