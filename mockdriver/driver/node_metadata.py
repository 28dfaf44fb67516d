"""The information that a node plugin has without cloud credentials.

On a real machine it comes from the instance metadata service, from the driver's built-in table of
instance types, and from the local block devices. Here it is read from the simulated cloud. These
reads are not cloud API calls, so they are never throttled, delayed or stale.
"""

from __future__ import annotations

from csi_spec import csi_pb2
from mockdriver.cloud import Attachment, Cloud, Disk, Instance, InstanceState, InstanceType
from mockdriver.cloud.errors import DiskNotFound
from mockdriver.driver.capabilities import Capability
from mockdriver.driver.topology import TopologyBuilder
from mockdriver.message_text import single_quoted
from mockdriver.request_errors import NodeStopped, NotUsable
from mockdriver.scenario.provider_model import provider

NO_INSTANCE = "the scenario has no instance for this Node service to run on"


class NodeMetadata:
    """The local view of the instance `node_id`, which is None if the scenario has no instance."""

    def __init__(self, cloud: Cloud, topology: TopologyBuilder, node_id: str | None) -> None:
        self._cloud = cloud
        self._topology = topology
        self._node_id = node_id

    def node_id(self) -> str:
        """Return the instance ID. Raises NotUsable if there is no instance."""
        if self._node_id is None:
            raise NotUsable(NO_INSTANCE)
        return self._node_id

    def instance(self) -> Instance:
        node_id = self.node_id()
        with self._cloud.core as store:
            return store.instances[node_id]

    def instance_type(self, instance: Instance) -> InstanceType:
        with self._cloud.core as store:
            return store.type_of(instance)

    def node_topology(self, instance: Instance, type_: InstanceType) -> csi_pb2.Topology | None:
        return self._topology.of_node(instance, type_)

    def zone_topology(self, zone: str) -> csi_pb2.Topology:
        return self._topology.of_zone(zone)

    def real_driver_lacks(self, capability: Capability) -> bool:
        """Return whether the cloud has a provider, and its driver lacks a capability."""
        listed = provider(self._cloud.settings.provider).capabilities
        return bool(listed) and capability.name not in listed.get(capability.service, ())

    def require_running(self) -> None:
        require_running(self._cloud, self.node_id())

    def disk(self, volume_id: str) -> Disk:
        """Return a volume's disk. Raises DiskNotFound, also for a boot disk."""
        with self._cloud.core as store:
            disk = store.disks[volume_id]
        if disk.boot:
            raise DiskNotFound([volume_id])
        return disk

    def attachment(self, volume_id: str) -> Attachment | None:
        """Return the volume's attachment to this instance, if there is one."""
        with self._cloud.core as store:
            return store.attachments.get((volume_id, self._node_id or ""))


def require_running(cloud: Cloud, node_id: str) -> None:
    """Raise NodeStopped if the node's instance is stopped."""
    with cloud.core as store:
        instance = store.instances.get(node_id)
    if instance is not None and instance.state is InstanceState.STOPPED:
        raise NodeStopped(
            f"the node plugin is down because instance {single_quoted(instance.id)} is stopped"
        )
