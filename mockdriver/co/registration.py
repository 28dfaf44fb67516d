"""What kubelet and external-attacher do to learn a node's topology and limit."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from collections.abc import Set as AbstractSet
from dataclasses import dataclass, field

from csi_spec import csi_pb2
from mockdriver.co.calling import Call, CallResult, Stub
from mockdriver.co.csi_client import CsiClient
from mockdriver.co.volume_records import VolumeRecords

MAX_RETRIES = 10
_FIRST_PAUSE_SECONDS = 1.0
_LONGEST_PAUSE_SECONDS = 30.0

_RETRYABLE_CODES = frozenset({"UNAVAILABLE", "ABORTED", "DEADLINE_EXCEEDED"})
_LASTING_CODES = frozenset({"OK", "UNIMPLEMENTED"})

_FROM_CONTROLLER = csi_pb2.NodeServiceCapability.RPC.NODE_INFO_FROM_CONTROLLER
_GET_NODE_INFO = csi_pb2.ControllerServiceCapability.RPC.GET_NODE_INFO


@dataclass(frozen=True, slots=True)
class NodeView:
    """What the CO learns of a node.

    `published_volumes` is None in the plain flow, which has no such list. `effective_limit`
    None means that no limit is set.
    """

    node_id: str
    max_volumes_per_node: int
    accessible_topology: Mapping[str, str] = field(default_factory=dict)
    published_volumes: tuple[str, ...] | None = None
    effective_limit: int | None = None


@dataclass(frozen=True, slots=True)
class Lookup:
    """The outcome of a lookup: the last call's answer, and the view if that was OK."""

    answer: CallResult
    view: NodeView | None = None


def register(
    node: CsiClient,
    controller: CsiClient,
    records: VolumeRecords,
    call: Call,
    pause: Callable[[float], None],
) -> Lookup:
    """Register a node, by the flow that its capabilities allow (KEP-6011, Workflow).

    A node with NODE_INFO_FROM_CONTROLLER is asked for its id alone, and the controller for the
    rest. Calls that fail are retried up to `MAX_RETRIES` times, after a `pause` in seconds: those
    of the node if the code may pass, those of the controller whatever it is but UNIMPLEMENTED.

    A registration that ends before the lookup has the code that the lookup would have had.
    """
    ask_node = _retried(call, pause, lambda code: code in _RETRYABLE_CODES)
    ask_controller = _retried(call, pause, lambda code: code not in _LASTING_CODES)

    answer = ask_node(node.node.NodeGetCapabilities, csi_pb2.NodeGetCapabilitiesRequest())
    if not answer.ok:
        return Lookup(answer)
    from_controller = _has(answer, _FROM_CONTROLLER)
    request = csi_pb2.NodeGetInfoRequest(controller_get_node_info=from_controller)
    answer = ask_node(node.node.NodeGetInfo, request)
    if answer.ok and not answer.response.node_id:
        return Lookup(
            CallResult("INVALID_ARGUMENT", message="NodeGetInfo returned an empty node_id")
        )
    if not answer.ok or not from_controller:
        return _as_told(answer)

    # Topology and limit in this answer must not be used, even if they are there.
    node_id = answer.response.node_id
    answer = ask_controller(
        controller.controller.ControllerGetCapabilities,
        csi_pb2.ControllerGetCapabilitiesRequest(),
    )
    if not answer.ok:
        return Lookup(answer)
    if not _has(answer, _GET_NODE_INFO):
        message = "the node has NODE_INFO_FROM_CONTROLLER, but the controller lacks GET_NODE_INFO"
        return Lookup(CallResult("UNIMPLEMENTED", message=message))
    return refresh(node_id, controller, records, ask_controller)


def refresh(node_id: str, controller: CsiClient, records: VolumeRecords, call: Call) -> Lookup:
    """Ask the controller about a node and compute its effective limit (KEP-6011)."""
    with records.recording(node_id) as managed:
        answer = call(
            controller.controller.ControllerGetNodeInfo,
            csi_pb2.ControllerGetNodeInfoRequest(node_id=node_id),
        )
    if not answer.ok:
        return Lookup(answer)
    info = answer.response
    published_volumes = tuple(item.volume_id for item in info.published_volumes)
    view = NodeView(
        node_id=node_id,
        max_volumes_per_node=info.max_volumes_per_node,
        accessible_topology=dict(info.accessible_topology.segments),
        published_volumes=published_volumes,
        effective_limit=effective_limit(info.max_volumes_per_node, published_volumes, managed),
    )
    return Lookup(answer, view)


def effective_limit(
    max_volumes_per_node: int, published_volumes: Iterable[str], csi_managed: AbstractSet[str]
) -> int | None:
    """Return how many CSI volumes the node can hold, or None where no limit is set.

    `max_volumes_per_node` and `published_volumes` are the SP's answer. `csi_managed` are the
    ids that the CO has a record of on this node, and those that it processed while the call ran
    (KEP-6011, "volume classification" and "Race Condition Mitigation"). An id that is listed
    twice is one volume.
    """
    if max_volumes_per_node == 0:
        return None
    not_csi = set(published_volumes) - csi_managed
    return max(0, max_volumes_per_node - len(not_csi))


def plain_node_info(node: CsiClient, call: Call) -> Lookup:
    """Ask a node about itself, without the flag: its limit is the CO's limit as it is."""
    return _as_told(call(node.node.NodeGetInfo, csi_pb2.NodeGetInfoRequest()))


def _as_told(answer: CallResult) -> Lookup:
    if not answer.ok:
        return Lookup(answer)
    info = answer.response
    view = NodeView(
        node_id=info.node_id,
        max_volumes_per_node=info.max_volumes_per_node,
        accessible_topology=dict(info.accessible_topology.segments),
        effective_limit=info.max_volumes_per_node or None,
    )
    return Lookup(answer, view)


def _has(answer: CallResult, capability: int) -> bool:
    return any(item.rpc.type == capability for item in answer.response.capabilities)


def _retried(call: Call, pause: Callable[[float], None], may_pass: Callable[[str], bool]) -> Call:
    """Return a `call` that is repeated, after growing pauses, while its code may pass."""

    def retried(method: Stub, request: object) -> CallResult:
        pause_seconds = _FIRST_PAUSE_SECONDS
        for _ in range(MAX_RETRIES):
            answer = call(method, request)
            if not may_pass(answer.code):
                return answer
            pause(pause_seconds)
            pause_seconds = min(pause_seconds * 2, _LONGEST_PAUSE_SECONDS)
        return call(method, request)

    return retried
