"""The clients with which a run's commands reach the API server and the driver."""

from __future__ import annotations

import json
import os
from collections.abc import Hashable, Iterable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from functools import cached_property
from itertools import dropwhile, takewhile
from pathlib import Path

from cluster import bare_nodes
from cluster.api import Api
from cluster.objects.kinds import (
    ATTACHMENT,
    ATTRIBUTES_CLASS,
    CLAIM,
    CSI_NODE,
    GROUP_CONTENT,
    GROUP_SNAPSHOT,
    POD,
    SNAPSHOT,
    SNAPSHOT_CLASS,
    SNAPSHOT_CONTENT,
    STORAGE_CLASS,
    VOLUME,
    Json,
    Kind,
)
from cluster.objects.volumes import attachment_name
from e2e.explore.run.patience import Patience
from e2e.explore.run.run_record import environment_directory, has_bare_nodes, run_record
from mockdriver.client import Call, ControlClient
from mockdriver.control.v1.journal_pb2 import CallFilter
from mockdriver.explore.rpcs import RPCS

NODES_VARIABLE = "MOCKDRIVER_E2E_NODES"
"""Holds the names of the workload's nodes by instance ID, as a JSON object."""

RESIDENT = "resident-"
"""The prefix of a resident volume's disk ID and PersistentVolume name."""

_KINDS = (
    *(POD, GROUP_SNAPSHOT, SNAPSHOT, CLAIM),
    *(GROUP_CONTENT, SNAPSHOT_CONTENT, ATTACHMENT, VOLUME, ATTRIBUTES_CLASS),
)
"""The kinds that a run creates. Each comes before the kinds that it depends on."""

_MAX_CALLS = 1000


class CurrentRun:
    """One run of the workload in `namespace`, which is also the name of its StorageClass."""

    def __init__(self, api: Api, control: ControlClient, namespace: str) -> None:
        self.api = api
        self.control = control
        self.namespace = namespace
        self.driver = str(api.get(STORAGE_CLASS, namespace)["provisioner"])
        self.nodes = node_names()
        self._calls: list[Call] = []
        self.patience = Patience(self.calls, self._poll_quiet_step)
        with run_record() as record:
            if not record.started:
                record.started = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S")
                record.after = control.journal.CountCalls().last_sequence
            self.started, self.after = record.started, record.after

    @cached_property
    def _has_snapshots(self) -> bool:
        return self.api.find(SNAPSHOT_CLASS, self.namespace) is not None

    def calls(self) -> list[Call]:
        """Return the run's latest CSI calls, except those that components only poll with."""
        return [call for call in self.all_calls() if call.rpc in RPCS]

    def all_calls(self) -> list[Call]:
        """Return the run's latest CSI calls. Only those that may have changed are requested."""
        finished = list(takewhile(lambda call: call.code != "RUNNING", self._calls))
        after = finished[-1].sequence if finished else self.after
        listed = self.control.journal.ListCalls(filter=CallFilter(after=after), limit=_MAX_CALLS)
        self._calls = [*finished, *map(Call, listed.calls)][-_MAX_CALLS:]
        return self._calls

    def objects(self) -> list[Json]:
        """Return the objects in the namespace, and the driver's cluster-scoped objects."""
        return [item for kind in _KINDS for item in self.objects_of(kind)]

    def object_states(self) -> list[Hashable]:
        """Return how far each object has come, without the fields that a retry rewrites."""
        return [_state(item) for item in self.objects()]

    def _poll_quiet_step(self) -> list[Hashable]:
        """Return the objects' states. The step may be waiting for a bare node's status report."""
        for node in self.nodes.values() if has_bare_nodes() else ():
            bare_nodes.report_status(self.api, node)
        return self.object_states()

    def objects_of(self, kind: Kind) -> list[Json]:
        if "snapshot" in kind.version and not self._has_snapshots:
            return []
        return [
            {"kind": kind.name, **item}
            for item in self.api.all(kind, self.namespace)
            if kind.namespaced or (_driver_of(item) == self.driver and not _is_resident(item))
        ]

    def has_capability(self, name: str) -> bool:
        """Return whether the driver has told its sidecars of this controller capability."""
        answered = CallFilter(rpc="ControllerGetCapabilities", code="OK")
        calls = self.control.journal.ListCalls(filter=answered, limit=1).calls
        return any({"rpc": {"type": name}} in Call(call).response["capabilities"] for call in calls)

    def has_snapshot(self, id: str) -> bool:
        listed = self.control.cloud.ListDiskSnapshots(page_size=1000)
        return any(snapshot.id == id for snapshot in listed.snapshots)

    def has_attachment(self, disk: str, instance: str) -> bool:
        name = attachment_name(disk, self.driver, self.nodes[instance])
        return self.api.find(ATTACHMENT, name) is not None

    def detach_disks(self) -> None:
        """Detach the disks of the run's volumes out of band."""
        used = {volume["spec"]["csi"]["volumeHandle"] for volume in self.objects_of(VOLUME)}
        for instance in self.nodes:
            for attachment in self.control.cloud.GetInstance(id=instance).attachments:
                if attachment.disk in used:
                    self.control.cloud.Detach(instance=instance, disk=attachment.disk)

    def register_bare_node(self, instance: str) -> None:
        node = self.nodes[instance]
        bare_nodes.register(self.api, node, instance, self.driver, environment_directory())

    def is_pending(self, node: str) -> bool:
        """Return whether a node's registration is waiting for a lookup."""
        spec = (self.api.find(CSI_NODE, node) or {}).get("spec", {})
        inputs = [entry["name"] for entry in spec.get("driverRegistrations") or []]
        return self.driver in inputs and self.registration(node) is None

    def registration(self, node: str) -> Json | None:
        """Return the driver's entry in a node's CSINode, if it has one."""
        entries = (self.api.find(CSI_NODE, node) or {}).get("spec", {}).get("drivers") or []
        return next((entry for entry in entries if entry["name"] == self.driver), None)

    def limit(self, node: str) -> int | None:
        """Return the driver's volume limit in a node's CSINode, if it has one."""
        count: int | None = (self.registration(node) or {}).get("allocatable", {}).get("count")
        return count


def has_registered(calls: Iterable[Call], instance: str, after: int) -> bool:
    """Return whether a kubelet began to register the plugin after a call, and succeeded."""
    later = (call for call in calls if call.node_id == instance and call.sequence > after)
    attempts = dropwhile(lambda call: call.rpc != "GetInfo", later)
    return any(call.request.get("plugin_registered") for call in attempts)


def _state(item: Json) -> Hashable:
    metadata, status = item["metadata"], item.get("status", {})
    return (
        *(metadata["uid"], "deletionTimestamp" in metadata, *metadata.get("finalizers", ())),
        *(status.get(field) for field in ("phase", "readyToUse", "attached")),
    )


def _is_resident(item: Json) -> bool:
    """Return whether an object belongs to the volume that outlives all runs."""
    source = item.get("spec", {}).get("source", {})
    return str(source.get("persistentVolumeName", item["metadata"]["name"])).startswith(RESIDENT)


def _driver_of(item: Json) -> object:
    spec = item.get("spec", {})
    return item.get("driverName") or spec.get("attacher") or spec.get("csi", spec).get("driver")


def node_names() -> dict[str, str]:
    """Return the names of the workload's nodes by instance ID."""
    names: dict[str, str] = json.loads(os.environ[NODES_VARIABLE])
    return names


def connect() -> Api:
    """Connect with $KUBECONFIG, in the format that the local cluster writes."""
    config = json.loads(Path(os.environ["KUBECONFIG"]).read_text(encoding="utf-8"))
    cluster, user = config["clusters"][0]["cluster"], config["users"][0]["user"]
    return Api(cluster["server"], user["token"], Path(cluster["certificate-authority"]))


@contextmanager
def current_run(namespace: str) -> Iterator[CurrentRun]:
    """Connect to the cluster and the driver that the environment variables name."""
    with ControlClient(os.environ["MOCKDRIVER_ENDPOINT"], strict=False) as control:
        yield CurrentRun(connect(), control, namespace)
