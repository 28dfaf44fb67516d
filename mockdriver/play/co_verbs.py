"""The story steps, such as `publish`, that act as the CO by calling the driver's CSI services."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from csi_spec import csi_pb2
from mockdriver.client import ControlError
from mockdriver.co import registration
from mockdriver.co.calling import CallResult, Stub
from mockdriver.co.csi_client import CsiClient
from mockdriver.co.registration import Lookup
from mockdriver.message_text import plural
from mockdriver.play.outcome import Outcome
from mockdriver.play.session import StorySession
from mockdriver.story.model import (
    CallRpc,
    CreateVolume,
    DeleteVolume,
    NodeStep,
    Publish,
    Unpublish,
)
from mockdriver.validation.id_fields import GROUP, SNAPSHOT, VOLUME
from mockdriver.validation.proto_json import fill

_GIB = 1024**3
_Mode = csi_pb2.VolumeCapability.AccessMode.Mode
_Reason = csi_pb2.ControllerUnpublishVolumeRequest.Reason

_CREATED = {
    "CreateVolume": (VOLUME, "volume"),
    "CreateSnapshot": (SNAPSHOT, "snapshot"),
    "CreateVolumeGroupSnapshot": (GROUP, "group_snapshot"),
}
"""Maps each creating RPC to the kind of resource and the response field that holds it."""


def register(session: StorySession, step: NodeStep) -> Outcome:
    """Register a node with the simulated CO. This is the only step that retries failed calls."""
    return _lookup_outcome(
        registration.register(
            session.node(step.node),
            session.controller,
            session.records,
            session.call,
            session.pause,
        )
    )


def refresh(session: StorySession, step: NodeStep) -> Outcome:
    return _lookup_outcome(
        registration.refresh(step.node, session.controller, session.records, session.call)
    )


def node_info(session: StorySession, step: NodeStep) -> Outcome:
    return _lookup_outcome(registration.node_side_info(session.node(step.node), session.call))


def create_volume(session: StorySession, step: CreateVolume) -> Outcome:
    """Create a volume. Later steps can refer to it by its CSI name."""
    topology = None if step.zone is None else _topology_of_zone(session, step.zone)
    name = session.next_volume_name() if step.name is None else step.name
    request = _create_request(name, topology, step)
    required_bytes = step.required_bytes if step.size_gib is None else step.size_gib * _GIB
    if required_bytes is not None or step.limit_bytes is not None:
        request.capacity_range.required_bytes = required_bytes or 0
        request.capacity_range.limit_bytes = step.limit_bytes or 0
    session.names.on_request(VOLUME, name)
    result = session.call(session.controller.controller.CreateVolume, request)
    if not result.ok:
        return _outcome([result])
    volume = result.response.volume
    session.names.record(VOLUME, name, volume.volume_id)
    fields: dict[str, Any] = {
        "volume_id": volume.volume_id,
        "capacity_bytes": volume.capacity_bytes,
    }
    if volume.accessible_topology:
        fields["accessible_topology"] = dict(volume.accessible_topology[0].segments)
    return _outcome([result], fields)


def delete_volume(session: StorySession, step: DeleteVolume) -> Outcome:
    request = csi_pb2.DeleteVolumeRequest(volume_id=step.volume)
    return _outcome([session.call(session.controller.controller.DeleteVolume, request)])


def publish(session: StorySession, step: Publish) -> Callable[[], Outcome]:
    """Prepare a publish step, and return a function that publishes its volumes.

    A step with `count` first creates that many volumes in the node's zone. If some cannot be
    created, the others are still published.
    """
    volume_ids, create_errors = [], []
    if step.volume is not None:
        volume_ids.append(step.volume)
    topology = None if step.count is None else _topology_of_node(session, step.node)
    for _ in range(step.count or 0):
        request = _create_request(session.next_volume_name(), topology, step)
        result = session.call(session.controller.controller.CreateVolume, request)
        if result.ok:
            volume_ids.append(result.response.volume.volume_id)
        else:
            create_errors.append(f"{result.code}: {result.message}")

    def run() -> Outcome:
        requests = [
            csi_pb2.ControllerPublishVolumeRequest(
                volume_id=volume_id,
                node_id=step.node,
                volume_capability=_capability(step.access_mode),
                readonly=step.readonly,
            )
            for volume_id in volume_ids
        ]
        method = session.controller.controller.ControllerPublishVolume
        for request in requests:
            _record_attempt(session, request)
        results = _call_each(session, method, requests, concurrent=step.concurrent)
        only_result = results[0] if len(results) == 1 and results[0].ok else None
        fields = (
            {"publish_context": dict(only_result.response.publish_context)} if only_result else {}
        )
        return _outcome(results, fields, create_errors)

    return run


def unpublish(session: StorySession, step: Unpublish) -> Outcome:
    """Unpublish volumes from a node, or one volume from every node."""
    node_id = step.node or ""
    reason = step.reason
    if reason is None:
        # This CO never stages or mounts a volume, so node cleanup always succeeds.
        reason = "NODE_CLEANUP_SUCCEEDED" if node_id else "UNKNOWN"
    reason_number = _Reason.Value(reason) if isinstance(reason, str) else _Reason.ValueType(reason)
    if step.volume is not None:
        volume_ids = [step.volume]
    else:
        volume_ids = session.records.on_node(node_id)[: step.count]
        if len(volume_ids) != step.count:
            return Outcome(
                problem=f"cannot unpublish {plural(step.count or 0, 'volume')}: the CO knows of "
                f"{len(volume_ids)} on {node_id}"
            )
    requests = [
        csi_pb2.ControllerUnpublishVolumeRequest(
            volume_id=volume_id, node_id=node_id, reason=reason_number
        )
        for volume_id in volume_ids
    ]
    method = session.controller.controller.ControllerUnpublishVolume
    return _outcome(_call_each(session, method, requests, concurrent=step.concurrent))


def call(session: StorySession, step: CallRpc) -> Outcome:
    """Call any RPC. Later steps can refer to a created resource by its CSI name."""
    client: CsiClient = session.controller if step.node is None else session.node(step.node)
    request: Any = getattr(csi_pb2, f"{step.rpc}Request")()
    fill(request, step.request)
    kind, field = _CREATED.get(step.rpc, ("", ""))
    if kind:
        session.names.on_request(kind, request.name)
    _record_attempt(session, request)
    [result] = _call_each(session, client.rpc(step.service, step.rpc), [request], concurrent=False)
    if kind and result.ok:
        resource = getattr(result.response, field)
        session.names.record(kind, request.name, getattr(resource, f"{field}_id"))
    return _outcome([result])


def _call_each(
    session: StorySession, method: Stub, requests: list[Any], *, concurrent: bool
) -> list[CallResult]:
    """Send requests sequentially or concurrently, and update the CO's records as they succeed."""
    results = []
    for batch in [requests] if concurrent else [[request] for request in requests]:
        batch_results = session.call_all([(method, request) for request in batch])
        for request, result in zip(batch, batch_results, strict=True):
            if result.ok:
                _record_success(session, request)
        results += batch_results
    return results


def _record_attempt(session: StorySession, request: Any) -> None:
    """Make a volume the CO's own on a node before its publish is sent, whatever the result."""
    if isinstance(request, csi_pb2.ControllerPublishVolumeRequest) and request.volume_id:
        session.records.remember(request.node_id, request.volume_id, published=False)


def _record_success(session: StorySession, request: Any) -> None:
    records = session.records
    if isinstance(request, csi_pb2.ControllerPublishVolumeRequest):
        records.remember(request.node_id, request.volume_id, published=True)
    elif isinstance(request, csi_pb2.ControllerUnpublishVolumeRequest):
        nodes = [request.node_id] if request.node_id else records.nodes_with(request.volume_id)
        for node in nodes:
            records.forget(node, request.volume_id)


def _topology_of_node(session: StorySession, node_id: str) -> Mapping[str, str] | None:
    """Return the topology for a node's volumes, or None if the node is unknown or has none."""
    try:
        info = session.control("get_node_info", node_id=node_id)
    except ControlError as error:
        if error.error not in ("InstanceNotFound", "InstanceTypeNotFound"):
            raise
        return None
    return dict(info.accessible_topology) or None


def _topology_of_zone(session: StorySession, name: str) -> Mapping[str, str]:
    """Return a zone's topology.

    For an unknown zone, copy the last zone's topology and replace the zone name in it.
    """
    zones = session.control("list_zones").zones
    zone = next((zone for zone in zones if zone.name == name), zones[-1])
    topology = dict(zone.accessible_topology)
    return {key: name if value == zone.name else value for key, value in topology.items()}


def _capability(access_mode: str) -> csi_pb2.VolumeCapability:
    return csi_pb2.VolumeCapability(
        mount=csi_pb2.VolumeCapability.MountVolume(),
        access_mode=csi_pb2.VolumeCapability.AccessMode(mode=_Mode.Value(access_mode)),
    )


def _create_request(
    name: str, topology: Mapping[str, str] | None, step: CreateVolume | Publish
) -> csi_pb2.CreateVolumeRequest:
    request = csi_pb2.CreateVolumeRequest(
        name=name, volume_capabilities=[_capability(step.access_mode)], parameters=step.parameters
    )
    if topology is not None:
        request.accessibility_requirements.requisite.add(segments=topology)
    return request


def _lookup_outcome(lookup: Lookup) -> Outcome:
    view = lookup.view
    if view is None:
        return _outcome([lookup.result])
    fields: dict[str, Any] = {
        "node_id": view.node_id,
        "max_volumes_per_node": view.max_volumes_per_node,
        "effective_limit": view.effective_limit,
        "accessible_topology": dict(view.accessible_topology),
    }
    if view.published_volumes is not None:
        fields["published_volumes"] = view.published_volumes
    return _outcome([lookup.result], fields)


def _outcome(
    results: Sequence[CallResult],
    fields: Mapping[str, Any] | None = None,
    create_errors: Sequence[str] = (),
) -> Outcome:
    messages = [result.message for result in results if result.message]
    return Outcome(
        codes=Counter(result.code for result in results),
        fields=fields or {},
        messages=tuple(dict.fromkeys((*messages, *create_errors))),
        create_errors=create_errors,
        warnings=() if results else ("the step makes no call",),
    )
