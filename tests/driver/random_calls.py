"""A state machine that makes random CSI calls, and compares the results with a model."""

from __future__ import annotations

import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from copy import deepcopy
from itertools import permutations, product
from pathlib import Path
from typing import Any, NamedTuple

from google.protobuf.message import Message
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, rule

from csi_spec import csi_pb2
from mockdriver.co.calling import CallResult, call
from mockdriver.co.csi_client import CsiClient
from tests.driver.csi_model import CAPACITY_GIB, GIB, MUTABLE, NODES, SLOTS, CsiModel
from tests.driver.small_driver import capability, request_class
from tests.server.in_process import make

CLIENTS = 3
SCENARIO = f"""
scenario: any-calls
driver:
  # The model has one zone.
  capabilities:
    plugin: {{VOLUME_ACCESSIBILITY_CONSTRAINTS: false, SNAPSHOT_ACCESSIBILITY_CONSTRAINTS: false}}
cloud:
  capacity_gib: {CAPACITY_GIB}
  instance_types: {{t: {{slots: {SLOTS}}}}}
  instances:
    - {{id: {NODES[0]}, type: t}}
    - {{id: {NODES[1]}, type: t}}
"""

SERVICES = {
    method: service.name
    for service in csi_pb2.DESCRIPTOR.services_by_name.values()
    for method in service.methods_by_name
}


class Pick(NamedTuple):
    """A placeholder that resolves to an existing id or a path when the request is built.

    An `index` of -1 selects an id that never existed.
    """

    kind: str
    index: int


Fields = dict[str, Any]
RequestSpec = tuple[str, Fields]
Call = tuple[str, Message]


def _pick(kind: str) -> st.SearchStrategy[Pick]:
    # Prefer the oldest resource, so that several calls act on the same one.
    return st.sampled_from([0, 0, 0, 0, 1, 1, 2, -1]).map(lambda index: Pick(kind, index))


def _fields(**fields: st.SearchStrategy[Any]) -> st.SearchStrategy[Fields]:
    return st.fixed_dictionaries(fields)


_NAME, _READONLY, _CAPABILITY = st.sampled_from("abc"), st.booleans(), st.just(capability())
_CAPABILITIES, _NODE = st.just([capability()]), st.sampled_from([*NODES, "no-such"])
_SIZE = st.sampled_from([8, 12, 30]).map(lambda gib: {"required_bytes": gib * GIB})
_MUTABLE = st.dictionaries(st.sampled_from(MUTABLE), st.sampled_from("12"), max_size=1)
_VOLUME, _SNAPSHOT, _GROUP = _pick("volume"), _pick("snapshot"), _pick("group")
_STAGING, _TARGET = st.just(Pick("path", 0)), st.sampled_from([Pick("path", 1), Pick("path", 2)])
_SOURCE = (
    st.none()
    | _fields(snapshot=_fields(snapshot_id=_SNAPSHOT))
    | _fields(volume=_fields(volume_id=_VOLUME))
)

REQUESTS = {
    "CreateVolume": _fields(
        name=_NAME,
        volume_capabilities=_CAPABILITIES,
        capacity_range=st.none() | _SIZE,
        volume_content_source=_SOURCE,
        mutable_parameters=_MUTABLE,
    ),
    "DeleteVolume": _fields(volume_id=_VOLUME),
    "ControllerExpandVolume": _fields(volume_id=_VOLUME, capacity_range=_SIZE),
    "ControllerModifyVolume": _fields(
        volume_id=_VOLUME, mutable_parameters=_MUTABLE | st.just({"color": "red"})
    ),
    "ValidateVolumeCapabilities": _fields(
        volume_id=_VOLUME, volume_capabilities=_CAPABILITIES, mutable_parameters=_MUTABLE
    ),
    "GetCapacity": _fields(),
    "ControllerGetVolume": _fields(volume_id=_VOLUME),
    "ControllerGetVolumeHealth": _fields(volume_id=_VOLUME),
    "CreateSnapshot": _fields(name=_NAME, source_volume_id=_VOLUME),
    "DeleteSnapshot": _fields(snapshot_id=_SNAPSHOT),
    "GetSnapshot": _fields(snapshot_id=_SNAPSHOT),
    "ListSnapshots": _fields(
        snapshot_id=st.just("") | _SNAPSHOT, source_volume_id=st.just("") | _VOLUME
    ),
    "CreateVolumeGroupSnapshot": _fields(
        name=st.sampled_from(["group-a", "group-b"]),
        source_volume_ids=st.lists(_VOLUME, min_size=1, max_size=3),
    ),
    "DeleteVolumeGroupSnapshot": _fields(group_snapshot_id=_GROUP),
    "GetVolumeGroupSnapshot": _fields(group_snapshot_id=_GROUP),
    "GetMetadataAllocated": _fields(snapshot_id=_SNAPSHOT),
    "GetMetadataDelta": _fields(base_snapshot_id=_SNAPSHOT, target_snapshot_id=_SNAPSHOT),
    "ControllerPublishVolume": _fields(
        volume_id=_VOLUME, node_id=_NODE, volume_capability=_CAPABILITY, readonly=_READONLY
    ),
    "ControllerUnpublishVolume": _fields(volume_id=_VOLUME, node_id=_NODE | st.just("")),
    "NodeStageVolume": _fields(
        volume_id=_VOLUME, staging_target_path=_STAGING, volume_capability=_CAPABILITY
    ),
    "NodeUnstageVolume": _fields(volume_id=_VOLUME, staging_target_path=_STAGING),
    "NodePublishVolume": _fields(
        volume_id=_VOLUME,
        target_path=_TARGET,
        staging_target_path=_STAGING,
        volume_capability=_CAPABILITY,
        readonly=_READONLY,
    ),
    "NodeUnpublishVolume": _fields(volume_id=_VOLUME, target_path=_TARGET),
    "NodeExpandVolume": _fields(
        volume_id=_VOLUME, volume_path=_STAGING | _TARGET, capacity_range=st.none() | _SIZE
    ),
    "NodeGetVolumeStats": _fields(volume_id=_VOLUME, volume_path=_STAGING | _TARGET),
    "NodeGetVolumeHealth": _fields(volume_id=_VOLUME),
}
ANY = st.sampled_from(sorted(REQUESTS)).flatmap(lambda rpc: st.tuples(st.just(rpc), REQUESTS[rpc]))


class RandomCalls(RuleBasedStateMachine):
    """Sends random requests: sequentially, concurrently and as retries."""

    def __init__(self) -> None:
        super().__init__()
        # Concurrent calls can execute in several orders. Keep every model state that is
        # consistent with the responses so far.
        self.models = [CsiModel()]
        self.sent: list[Call] = []
        self._exit_stack = ExitStack()
        self._directory = Path(self._exit_stack.enter_context(tempfile.TemporaryDirectory()))
        (self._directory / "path-0").mkdir()  # the CO creates the staging directory
        socket, server = self._directory / "csi.sock", make(SCENARIO)
        self._exit_stack.callback(server.stop, 0)
        server.listen(socket, NODES[0])
        self._clients = [self._exit_stack.enter_context(CsiClient(socket)) for _ in range(CLIENTS)]
        self._threads = self._exit_stack.enter_context(ThreadPoolExecutor(CLIENTS))

    def teardown(self) -> None:
        self._exit_stack.close()

    # ------------------------------------------------------------------------------------- requests

    @initialize()
    def publish_first_volume(self) -> None:
        """Start with two volumes, one of them published on a node."""
        use = {"volume_id": Pick("volume", 0), "volume_capability": capability()}
        staging = {"staging_target_path": Pick("path", 0)}
        steps: list[RequestSpec] = [
            ("CreateVolume", {"name": "a", "volume_capabilities": [capability()]}),
            ("CreateVolume", {"name": "b", "volume_capabilities": [capability()]}),
            ("ControllerPublishVolume", {**use, "node_id": NODES[0]}),
            ("NodeStageVolume", {**use, **staging}),
            ("NodePublishVolume", {**use, **staging, "target_path": Pick("path", 1)}),
        ]
        for step in steps:
            self._send(self._call(*step))

    @rule(spec=ANY)
    def send_one(self, spec: RequestSpec) -> None:
        self._send(self._call(*spec))

    @rule(spec=ANY)
    def send_duplicates_concurrently(self, spec: RequestSpec) -> None:
        self._send(*[self._call(*spec)] * CLIENTS)

    @rule(specs=st.lists(ANY, min_size=2, max_size=CLIENTS))
    def send_several_concurrently(self, specs: list[RequestSpec]) -> None:
        self._send(*[self._call(*spec) for spec in specs])

    @rule(index=st.integers(0, 99), spec=ANY)
    def resend_an_old_request(self, index: int, spec: RequestSpec) -> None:
        self._send(self.sent[index % len(self.sent)], self._call(*spec))

    def _call(self, rpc: str, fields: Fields) -> Call:
        request: Any = request_class(rpc)(**self._resolve(fields))
        if "group_snapshot_id" in fields:  # the request must list the group's snapshots
            request.snapshot_ids.extend(
                id
                for id, snapshot in self.models[0].snapshots.items()
                if snapshot.group_snapshot_id == request.group_snapshot_id
            )
        return rpc, request

    def _resolve(self, value: Any) -> Any:
        """Replace each Pick in a request value with an actual id or path."""
        match value:
            case Pick(kind="path", index=index):
                return str(self._directory / f"path-{index}")
            case Pick(kind, index):
                snapshots = self.models[0].snapshots
                known = {
                    "volume": list(self.models[0].volumes),
                    "snapshot": list(snapshots),
                    "group": [item.group_snapshot_id for item in snapshots.values()],
                }[kind]
                ids = [id for id in known if id and index >= 0] or ["no-such"]
                return ids[index % len(ids)]
            case dict():
                return {key: self._resolve(item) for key, item in value.items()}
            case list():
                return [self._resolve(item) for item in value]
        return value

    # ------------------------------------------------------------------------------------ responses

    def _send(self, *calls: Call) -> None:
        """Send calls concurrently, and assert that some serial order explains the responses."""
        self.sent += calls
        results = list(self._threads.map(_invoke, self._clients, calls))
        for index, spec in enumerate(calls):
            # ABORTED means that the call conflicted with a concurrent one. All calls have finished
            # by now, so retry it.
            if len(calls) > 1 and results[index].code == "ABORTED":
                results[index] = _invoke(self._clients[index], spec)
        observed = list(zip(calls, results, strict=True))
        expected: list[tuple[str, Any]] = []
        candidates: list[CsiModel] = []
        for previous, order in product(self.models, permutations(observed)):
            model = deepcopy(previous)
            with suppress(AssertionError):
                expected = [model.expected_result(*spec, result.response) for spec, result in order]
                actual = [(result.code, result.response) for _, result in order]
                if expected == actual and model not in candidates:
                    candidates.append(model)
        assert candidates, (
            f"{observed}\nno serial order explains these results; the last order expects {expected}"
        )
        self.models = candidates

    @invariant()
    def paginated_list_matches_the_model(self) -> None:
        listed, page = [], None
        while page is None or page.next_token:
            token = "" if page is None else page.next_token
            request = csi_pb2.ListVolumesRequest(max_entries=2, starting_token=token)
            page = self._clients[0].controller.ListVolumes(request)
            listed += [(item.volume, list(item.status.published_node_ids)) for item in page.entries]
        # Concurrently created volumes can be listed in any order.
        listed.sort(key=lambda item: item[0].volume_id)
        expected = [model.listed() for model in self.models]
        assert listed in expected
        self.models = [model for model in self.models if model.listed() == listed]


def _invoke(client: CsiClient, spec: Call) -> CallResult:
    rpc, request = spec
    return call(client.rpc(SERVICES[rpc], rpc), request)
