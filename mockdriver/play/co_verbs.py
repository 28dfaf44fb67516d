"""The verbs of the CO: what it asks the driver, over the CSI sockets."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from csi_spec import csi_pb2
from mockdriver.client import ControlError
from mockdriver.co import registration
from mockdriver.co.calling import CallResult, Stub
from mockdriver.co.csi_client import CsiClient
from mockdriver.co.registration import Lookup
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
from mockdriver.validation.errors import plural
from mockdriver.validation.proto_json import fill

_GIB = 1024**3
_Mode = csi_pb2.VolumeCapability.AccessMode.Mode
_Reason = csi_pb2.ControllerUnpublishVolumeRequest.Reason


def register(session: StorySession, step: NodeStep) -> Outcome:
    """Register a node by the flow that its capabilities allow; it alone retries."""
    return _lookup(
        registration.register(
            session.node(step.node),
            session.controller,
            session.records,
            session.call,
            session.pause,
        )
    )


def refresh(session: StorySession, step: NodeStep) -> Outcome:
    return _lookup(
        registration.refresh(step.node, session.controller, session.records, session.call)
    )


def node_info(session: StorySession, step: NodeStep) -> Outcome:
    return _lookup(registration.plain_node_info(session.node(step.node), session.call))


def create_volume(session: StorySession, step: CreateVolume) -> Outcome:
    """Create one volume; later steps can name it by its CSI name."""
    topology = None if step.zone is None else _topology_of_zone(session, step.zone)
    name = session.fresh_volume_name() if step.name is None else step.name
    request = _create_request(name, topology, step)
    required_bytes = step.required_bytes if step.size_gib is None else step.size_gib * _GIB
    if required_bytes is not None or step.limit_bytes is not None:
        request.capacity_range.required_bytes = required_bytes or 0
        request.capacity_range.limit_bytes = step.limit_bytes or 0
    answer = session.call(session.controller.controller.CreateVolume, request)
    if not answer.ok:
        return _counted([answer])
    volume = answer.response.volume
    session.volume_ids[name] = volume.volume_id
    fields: dict[str, Any] = {
        "volume_id": volume.volume_id,
        "capacity_bytes": volume.capacity_bytes,
    }
    if volume.accessible_topology:
        fields["accessible_topology"] = dict(volume.accessible_topology[0].segments)
    return _counted([answer], fields)


def delete_volume(session: StorySession, step: DeleteVolume) -> Outcome:
    request = csi_pb2.DeleteVolumeRequest(volume_id=session.volume_id(step.volume))
    return _counted([session.call(session.controller.controller.DeleteVolume, request)])


def publish(session: StorySession, step: Publish) -> Callable[[], Outcome]:
    """Make the volumes of a step that gives a count; return what publishes them.

    They are made in the node's zone. One that cannot be made does not keep the others back.
    """
    volume_ids, unmade = [], []
    if step.volume is not None:
        volume_ids.append(session.volume_id(step.volume))
    topology = None if step.count is None else _topology_of_node(session, step.node)
    for _ in range(step.count or 0):
        request = _create_request(session.fresh_volume_name(), topology, step)
        answer = session.call(session.controller.controller.CreateVolume, request)
        if answer.ok:
            volume_ids.append(answer.response.volume.volume_id)
        else:
            unmade.append(f"{answer.code}: {answer.message}")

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
            session.records.remember(step.node, request.volume_id, published=False)
        answers = []
        for request, answer in _call_each(session, method, requests, concurrent=step.concurrent):
            if answer.ok:
                session.records.remember(step.node, request.volume_id, published=True)
            answers.append(answer)
        one = answers[0] if len(answers) == 1 and answers[0].ok else None
        fields = {"publish_context": dict(one.response.publish_context)} if one else {}
        return _counted(answers, fields, unmade)

    return run


def unpublish(session: StorySession, step: Unpublish) -> Outcome:
    """Unpublish volumes from a node, or one volume from every node."""
    node_id = step.node or ""
    reason = step.reason
    if reason is None:
        # This CO uses no volume on a node, so there is nothing that could be left to clean up.
        reason = "NODE_CLEANUP_SUCCEEDED" if node_id else "UNKNOWN"
    number = _Reason.Value(reason) if isinstance(reason, str) else _Reason.ValueType(reason)
    if step.volume is not None:
        volume_ids = [session.volume_id(step.volume)]
    else:
        volume_ids = session.records.on_node(node_id)[: step.count]
        if len(volume_ids) != step.count:
            return Outcome(
                problem=f"cannot unpublish {plural(step.count or 0, 'volume')}: the CO knows of "
                f"{len(volume_ids)} on {node_id}"
            )
    requests = [
        csi_pb2.ControllerUnpublishVolumeRequest(
            volume_id=volume_id, node_id=node_id, reason=number
        )
        for volume_id in volume_ids
    ]
    method = session.controller.controller.ControllerUnpublishVolume
    answers = []
    for request, answer in _call_each(session, method, requests, concurrent=step.concurrent):
        nodes = [node_id] if node_id else session.records.nodes_with(request.volume_id)
        for node in nodes if answer.ok else ():
            session.records.forget(node, request.volume_id)
        answers.append(answer)
    return _counted(answers)


def call(session: StorySession, step: CallRpc) -> Outcome:
    """Call any RPC; later steps can name what it has made."""
    client: CsiClient = session.controller if step.node is None else session.node(step.node)
    request: Any = getattr(csi_pb2, f"{step.rpc}Request")()
    fill(request, _with_ids(session, step.request))
    answer = session.call(client.rpc(step.service, step.rpc), request)
    if answer.ok and "name" in request.DESCRIPTOR.fields_by_name:
        [(field, made), *_] = answer.response.ListFields()
        session.volume_ids[request.name] = str(getattr(made, f"{field.name}_id"))
    return _counted([answer])


def _with_ids(session: StorySession, value: Any, key: str = "") -> Any:
    """Return plain data with ids in the place of names, where it has ids."""
    if isinstance(value, dict):
        return {name: _with_ids(session, item, name) for name, item in value.items()}
    if isinstance(value, list):
        return [_with_ids(session, item, key) for item in value]
    return session.volume_id(value) if key.endswith(("_id", "_ids")) else value


def _call_each(
    session: StorySession, method: Stub, requests: list[Any], *, concurrent: bool
) -> Iterator[tuple[Any, CallResult]]:
    """Make calls, one after the other or all at once; yield each request with its answer."""
    for batch in [requests] if concurrent else [[request] for request in requests]:
        answers = session.call_all([(method, request) for request in batch])
        yield from zip(batch, answers, strict=True)


def _topology_of_node(session: StorySession, node_id: str) -> Mapping[str, str] | None:
    """Return where volumes for a node go, nowhere special if there is no such node."""
    try:
        info = session.ask("get_node_info", node_id=node_id)
    except ControlError as error:
        if error.error not in ("InstanceNotFound", "InstanceTypeNotFound"):
            raise
        return None
    return dict(info.accessible_topology) or None


def _topology_of_zone(session: StorySession, wanted: str) -> Mapping[str, str]:
    """Return the topology of a zone, also of one that is not there: as another one's, renamed."""
    zones = session.ask("list_zones").zones
    zone = next((zone for zone in zones if zone.name == wanted), zones[-1])
    topology = dict(zone.accessible_topology)
    return {key: wanted if text == zone.name else text for key, text in topology.items()}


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


def _lookup(lookup: Lookup) -> Outcome:
    view = lookup.view
    if view is None:
        return _counted([lookup.answer])
    fields: dict[str, Any] = {
        "node_id": view.node_id,
        "max_volumes_per_node": view.max_volumes_per_node,
        "effective_limit": view.effective_limit,
        "accessible_topology": dict(view.accessible_topology),
    }
    if view.published_volumes is not None:
        fields["published_volumes"] = view.published_volumes
    return _counted([lookup.answer], fields)


def _counted(
    answers: Sequence[CallResult],
    fields: Mapping[str, Any] | None = None,
    unmade: Sequence[str] = (),
) -> Outcome:
    messages = [answer.message for answer in answers if answer.message]
    return Outcome(
        codes=Counter(answer.code for answer in answers),
        fields=fields or {},
        messages=tuple(dict.fromkeys((*messages, *unmade))),
        unmade=unmade,
    )
