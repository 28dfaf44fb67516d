"""ControllerGetNodeInfo, the RPC that KEP-6011 adds.

NodeGetInfo needs cloud credentials on every node to report an accurate volume limit. With this RPC
the node reports only its ID, and the controller, which has credentials anyway, looks up the rest.

The response splits the slot arithmetic between the driver and the CO. The KEP's example is an
instance with 25 slots, 2 network interfaces, a boot disk, a manually attached disk and 8 volumes:

    driver: max_volumes_per_node = 25 slots - 2 network interfaces = 23
    driver: published_volumes    = all 10 attached disks
    CO:     effective limit      = 23 - 2 listed disks that it did not publish = 21

With `driver.report_published_volumes: false`, the driver itself reports 21, and no list.
"""

from __future__ import annotations

from csi_spec import csi_pb2
from mockdriver.driver import volume_limits
from mockdriver.driver.cloud_client import recent_writes
from mockdriver.driver.controller.base import ControllerBase
from mockdriver.driver.in_flight import RpcContext


class NodeInfoRpc(ControllerBase):
    def ControllerGetNodeInfo(
        self, request: csi_pb2.ControllerGetNodeInfoRequest, caller: RpcContext
    ) -> csi_pb2.ControllerGetNodeInfoResponse:
        """Return a node's volume limit, topology and attached volumes."""
        # 1. Collect the driver's recent publishes and unpublishes, which an eventually consistent
        # cloud may not show yet. This comes first because they can expire during a slow lookup.
        writes = self._cloud.recent_writes_on(request.node_id)

        # 2. Look up the instance and its type. An unknown node fails here with NOT_FOUND. When many
        # nodes register together, batching keeps the lookups within the cloud's rate limit.
        batch = self._context.config.batch_lookups
        description = self._cloud.describe_instance(request.node_id, caller, batch=batch)
        type_ = self._cloud.instance_type(description.instance, caller, batch=batch)

        # 3. Correct a stale result. If an unpublished volume were still listed, the CO would count
        # it as a non-CSI attachment and lower the node's limit.
        description = recent_writes.apply(writes, description)

        # 4. Compute the limit by subtracting the devices that have no volume ID, such as network
        # interfaces, from the instance's slots. List every disk that uses a slot.
        lists_volumes = self._context.config.report_published_volumes
        info = volume_limits.controller_side_limit(description, type_, lists_volumes=lists_volumes)

        # 5. Report the same topology as NodeGetInfo does, because existing volumes refer to it.
        response = csi_pb2.ControllerGetNodeInfoResponse(
            max_volumes_per_node=info.max_volumes_per_node,
            accessible_topology=self._context.topology.of_node(description.instance, type_),
        )
        published = response.published_volumes
        for volume_id in info.published_volumes:
            published.add().volume_id = volume_id
        return response
