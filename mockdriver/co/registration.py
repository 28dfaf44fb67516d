"""The calls by which the kubelet and external-attacher get a node's topology and volume limit."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from collections.abc import Set as AbstractSet
from dataclasses import dataclass, field

from csi_spec import csi_pb2
from mockdriver.co.calling import Call, CallResult, Stub
from mockdriver.co.csi_client import CsiClient
from mockdriver.co.volume_records import VolumeRecords

MAX_RETRIES = 10
_FIRST_BACKOFF_SECONDS = 1.0
_MAX_BACKOFF_SECONDS = 30.0

_RETRYABLE_CODES = frozenset({"UNAVAILABLE", "ABORTED", "DEADLINE_EXCEEDED"})
_FINAL_CONTROLLER_CODES = frozenset({"OK", "UNIMPLEMENTED"})

_FROM_CONTROLLER = csi_pb2.NodeServiceCapability.RPC.NODE_INFO_FROM_CONTROLLER
_GET_NODE_INFO = csi_pb2.ControllerServiceCapability.RPC.GET_NODE_INFO


@dataclass(frozen=True, slots=True)
class NodeView:
    """The CO's view of a node.

    `published_volumes` is None if the view comes from NodeGetInfo alone, which returns no such
    list. `effective_limit` is the number of CSI volumes that the node can hold, or None if it has
    no limit.
    """

    node_id: str
    max_volumes_per_node: int
    accessible_topology: Mapping[str, str] = field(default_factory=dict)
    published_volumes: tuple[str, ...] | None = None
    effective_limit: int | None = None


@dataclass(frozen=True, slots=True)
class Lookup:
    """The outcome of a node lookup: the result of its last RPC and, on success, the `NodeView`."""

    result: CallResult
    view: NodeView | None = None


def register(
    node: CsiClient,
    controller: CsiClient,
    records: VolumeRecords,
    call: Call,
    pause: Callable[[float], None],
) -> Lookup:
    """Register a node, using the flow that its capabilities select (KEP-6011, "Workflow").

    A node with NODE_INFO_FROM_CONTROLLER supplies only its ID, and the controller supplies the
    rest. A failed call is retried up to `MAX_RETRIES` times, and `pause` sleeps for the backoff in
    seconds. Node calls are retried on transient errors, and controller calls on every error except
    UNIMPLEMENTED.

    An empty node ID or a missing GET_NODE_INFO capability fails the registration early, with the
    code that ControllerGetNodeInfo would have returned.
    """
    call_node = _with_retries(call, pause, lambda code: code in _RETRYABLE_CODES)
    call_controller = _with_retries(call, pause, lambda code: code not in _FINAL_CONTROLLER_CODES)

    result = call_node(node.node.NodeGetCapabilities, csi_pb2.NodeGetCapabilitiesRequest())
    if not result.ok:
        return Lookup(result)
    from_controller = _has_capability(result, _FROM_CONTROLLER)
    request = csi_pb2.NodeGetInfoRequest(controller_get_node_info=from_controller)
    result = call_node(node.node.NodeGetInfo, request)
    if result.ok and not result.response.node_id:
        return Lookup(
            CallResult("INVALID_ARGUMENT", message="NodeGetInfo returned an empty node_id")
        )
    if not result.ok or not from_controller:
        return _node_side_lookup(result)

    # The CO must ignore any topology and limit in this response.
    node_id = result.response.node_id
    result = call_controller(
        controller.controller.ControllerGetCapabilities,
        csi_pb2.ControllerGetCapabilitiesRequest(),
    )
    if not result.ok:
        return Lookup(result)
    if not _has_capability(result, _GET_NODE_INFO):
        message = "the node has NODE_INFO_FROM_CONTROLLER, but the controller lacks GET_NODE_INFO"
        return Lookup(CallResult("UNIMPLEMENTED", message=message))
    return refresh(node_id, controller, records, call_controller)


def refresh(node_id: str, controller: CsiClient, records: VolumeRecords, call: Call) -> Lookup:
    """Call ControllerGetNodeInfo and compute the node's effective limit (KEP-6011)."""
    with records.recording(node_id) as managed:
        result = call(
            controller.controller.ControllerGetNodeInfo,
            csi_pb2.ControllerGetNodeInfoRequest(node_id=node_id),
        )
    if not result.ok:
        return Lookup(result)
    info = result.response
    published_volumes = tuple(item.volume_id for item in info.published_volumes)
    view = NodeView(
        node_id=node_id,
        max_volumes_per_node=info.max_volumes_per_node,
        accessible_topology=dict(info.accessible_topology.segments),
        published_volumes=published_volumes,
        effective_limit=effective_limit(info.max_volumes_per_node, published_volumes, managed),
    )
    return Lookup(result, view)


def effective_limit(
    max_volumes_per_node: int, published_volumes: Iterable[str], csi_managed: AbstractSet[str]
) -> int | None:
    """Return how many CSI volumes the node can hold, or None if it has no limit.

    `max_volumes_per_node` and `published_volumes` come from the SP's response. `csi_managed` holds
    the IDs of the volumes that the CO has recorded on this node or processed during the call
    (KEP-6011, "volume classification" and "Race Condition Mitigation"). Duplicate IDs count once.
    """
    if max_volumes_per_node == 0:
        return None
    non_csi = set(published_volumes) - csi_managed
    return max(0, max_volumes_per_node - len(non_csi))


def node_side_info(node: CsiClient, call: Call) -> Lookup:
    """Call NodeGetInfo without `controller_get_node_info`. The CO uses the reported limit as is."""
    return _node_side_lookup(call(node.node.NodeGetInfo, csi_pb2.NodeGetInfoRequest()))


def _node_side_lookup(result: CallResult) -> Lookup:
    if not result.ok:
        return Lookup(result)
    info = result.response
    view = NodeView(
        node_id=info.node_id,
        max_volumes_per_node=info.max_volumes_per_node,
        accessible_topology=dict(info.accessible_topology.segments),
        effective_limit=info.max_volumes_per_node or None,
    )
    return Lookup(result, view)


def _has_capability(result: CallResult, capability: int) -> bool:
    return any(item.rpc.type == capability for item in result.response.capabilities)


def _with_retries(
    call: Call, pause: Callable[[float], None], is_retryable: Callable[[str], bool]
) -> Call:
    """Wrap `call` so that it retries retryable codes with exponential backoff."""

    def retrying_call(method: Stub, request: object) -> CallResult:
        backoff = _FIRST_BACKOFF_SECONDS
        for _ in range(MAX_RETRIES):
            result = call(method, request)
            if not is_retryable(result.code):
                return result
            pause(backoff)
            backoff = min(backoff * 2, _MAX_BACKOFF_SECONDS)
        return call(method, request)

    return retrying_call
