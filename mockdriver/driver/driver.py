"""Assembles the CSI services into handlers that a gRPC server can register."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from enum import StrEnum
from functools import partial

from csi_spec import csi_pb2
from mockdriver.cloud import CallContext, Cloud, Instance, InstanceDescription, InstanceType
from mockdriver.cloud.errors import CallerGone
from mockdriver.driver.context import DriverConfig, DriverContext
from mockdriver.driver.controller import ControllerService
from mockdriver.driver.group_controller import GroupControllerService
from mockdriver.driver.identity import IdentityService
from mockdriver.driver.new_volumes import NAME_TAG
from mockdriver.driver.node import NodeService
from mockdriver.driver.node_metadata import NodeMetadata, require_running
from mockdriver.driver.observer import CallObserver
from mockdriver.driver.pipeline import EndProcess, Handler, Handlers, RpcPipeline
from mockdriver.driver.snapshot_metadata import SnapshotMetadataService
from mockdriver.driver.stage_attachments import StageAttachments
from mockdriver.driver.volume_limits import NodeInfo, controller_side_limit
from mockdriver.faults.engine import FaultEngine
from mockdriver.journal import Journal
from mockdriver.mounts.mount_table import MountTables
from mockdriver.runtime import Runtime


class Role(StrEnum):
    """The plugin that a socket serves. Every role includes the Identity service."""

    ALL = "all"
    CONTROLLER = "controller"
    NODE = "node"


class Driver(DriverContext):
    """One CSI driver: a controller, and node plugins that are created on demand.

    Durable state is in the cloud and the mount tables, so a new driver on top of them continues
    where the previous one stopped.
    """

    def __init__(
        self,
        config: DriverConfig,
        cloud: Cloud,
        runtime: Runtime,
        journal: Journal,
        faults: FaultEngine | None = None,
        end_process: EndProcess | None = None,
        mounts: MountTables | None = None,
        observer: CallObserver | None = None,
    ) -> None:
        """Create a driver. By default it has no faults, no mounts and no observer.

        `end_process` exits the process for an `exit` fault. Without it, only the call fails.
        `mounts` holds the staged and published volumes of all nodes, and survives a driver restart.
        """
        self.faults = FaultEngine(runtime) if faults is None else faults
        super().__init__(config, cloud, runtime, self.faults, mounts or MountTables(runtime))
        self.journal = journal
        observer = observer or CallObserver()
        observer.watch(self)
        self._pipeline = RpcPipeline(
            runtime,
            journal,
            config,
            self.faults,
            end_process,
            observer,
            partial(require_running, cloud),
            self.joining.admit if self.joining.is_on else None,
        )
        self._identity = self._pipeline.handlers("Identity", IdentityService(self), None)
        self._controller = self._pipeline.handlers("Controller", ControllerService(self), None)
        self._group_controller = self._pipeline.handlers(
            "GroupController", GroupControllerService(self), None
        )
        self._snapshot_metadata = self._pipeline.handlers(
            "SnapshotMetadata", SnapshotMetadataService(self), None
        )
        self._nodes: dict[str, Handlers] = {}

    def stop(self, caller: CallContext) -> None:
        """Reject new calls, fail blocked calls with UNAVAILABLE, and wait for all calls to end.

        Returns early if `caller` is canceled.
        """
        with suppress(CallerGone):
            self._pipeline.stop(caller)

    def topology_of(self, instance_id: str) -> Mapping[str, str]:
        instance = self.cloud.inspect(lambda store: store.instances[instance_id])
        return self.topology_of_zone(instance.zone)

    def topology_of_zone(self, zone: str) -> Mapping[str, str]:
        return dict(self.topology.of_zone(zone).segments)

    def node_topology(self, instance: Instance, type_: InstanceType) -> csi_pb2.Topology | None:
        return self.topology.of_node(instance, type_)

    def node_info(self, description: InstanceDescription, type_: InstanceType) -> NodeInfo:
        """Return the limit and the volumes that ControllerGetNodeInfo would report."""
        lists_volumes = self.config.report_published_volumes
        return controller_side_limit(description, type_, lists_volumes=lists_volumes)

    def forget_timeouts(self) -> None:
        """Make the retries of timed-out calls start over, because the cloud was replaced."""
        self._pipeline.interrupted.clear()

    def size_of(self, disk_id: str) -> int:
        """Return a disk's size in bytes, without a cloud API call."""
        return self.cloud.inspect(lambda store: store.disks[disk_id].size_bytes)

    def id_of_volume(self, name: str, node_id: str | None = None) -> str:
        """Return the ID of the volume with this name, or the ID that CreateVolume would assign."""
        existing = self.cloud.inspect(lambda store: store.disks_tagged((NAME_TAG, name)))
        if existing:
            return existing[0].id
        with self.cloud.core as store:
            zones = [store.instances[node_id].zone] if node_id else []
            return store.next_id("vol", self.cloud.core.run_id, zones)[1]

    def handlers(self, node_id: str | None, role: Role = Role.ALL) -> dict[str, Handlers]:
        """Return the handlers of a socket, by service and RPC name."""
        services = {"Identity": self._identity}
        if role is not Role.NODE:
            services["Controller"] = self._controller
            services["GroupController"] = self._group_controller
            services["SnapshotMetadata"] = self._snapshot_metadata
        if role is not Role.CONTROLLER:
            services["Node"] = self.node_handlers(node_id)
        return services

    def node_handlers(self, node_id: str | None) -> Handlers:
        """Return a node's handlers. They are cached only if the instance exists.

        None stands for a socket that started without a node. It serves the oldest instance.
        """
        if node_id is None:
            without_node = self._pipeline.handlers("Node", self._node_service(None), None)
            return {rpc: self._on_first_instance(rpc, item) for rpc, item in without_node.items()}
        handlers = self._nodes.get(node_id)
        if handlers is None:
            handlers = self._pipeline.handlers("Node", self._node_service(node_id), node_id)
            if self.cloud.inspect(lambda store: node_id in store.instances):
                # If two calls create a node's handlers at once, both must use the same set. Each
                # set has its own locks, so separate sets would not detect conflicting calls.
                handlers = self._nodes.setdefault(node_id, handlers)
        return handlers

    def _on_first_instance(self, rpc: str, without_node: Handler) -> Handler:
        def handle(body: bytes, context: object) -> bytes:
            first = self.region.first_instance()
            handler: Handler = without_node if first is None else self.node_handlers(first.id)[rpc]
            return handler(body, context)

        return handle

    def _node_service(self, node_id: str | None) -> NodeService:
        metadata = NodeMetadata(self.cloud, self.topology, node_id)
        return NodeService(
            metadata=metadata,
            attachments=StageAttachments(self, metadata) if self.config.attach_on_stage else None,
            mounts=None if node_id is None else self.mounts.of_node(node_id),
            config=self.config,
            cloud=self.client if self.config.node_credentials else None,
        )
