"""Any calls about volumes and snapshots, over sockets, from clients that repeat themselves."""

from __future__ import annotations

import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from copy import deepcopy
from itertools import permutations, product
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from google.protobuf.message import Message
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, rule

from csi_spec import csi_pb2
from mockdriver.co.calling import CallResult, call
from mockdriver.co.csi_client import CsiClient
from tests.driver.csi_model import GIB, MUTABLE, NODES, ROOM_GIB, SLOTS, CsiModel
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
  capacity_gib: {ROOM_GIB}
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
    """Stands for one of the ids, or paths, that there are when a call is made.

    A `place` of -1 is one that there never was.
    """

    kind: str
    place: int


Fields = dict[str, Any]
Asked = tuple[str, Fields]
Call = tuple[str, Message]


def _any(kind: str) -> st.SearchStrategy[Pick]:
    # Mostly the oldest, so that more than one thing happens to it.
    return st.sampled_from([0, 0, 0, 0, 1, 1, 2, -1]).map(lambda place: Pick(kind, place))


def _one(**fields: st.SearchStrategy[Any]) -> st.SearchStrategy[Fields]:
    return st.fixed_dictionaries(fields)


_NAME, _READONLY, _USE = st.sampled_from("abc"), st.booleans(), st.just(capability())
_USES, _NODE = st.just([capability()]), st.sampled_from([*NODES, "no-such"])
_SIZE = st.sampled_from([8, 12, 30]).map(lambda gib: {"required_bytes": gib * GIB})
_MUTABLE = st.dictionaries(st.sampled_from(MUTABLE), st.sampled_from("12"), max_size=1)
_VOLUME, _SNAPSHOT, _GROUP = _any("volume"), _any("snapshot"), _any("group")
_STAGING, _TARGET = st.just(Pick("path", 0)), st.sampled_from([Pick("path", 1), Pick("path", 2)])
_SOURCE = (
    st.none() | _one(snapshot=_one(snapshot_id=_SNAPSHOT)) | _one(volume=_one(volume_id=_VOLUME))
)

REQUESTS = {
    "CreateVolume": _one(
        name=_NAME,
        volume_capabilities=_USES,
        capacity_range=st.none() | _SIZE,
        volume_content_source=_SOURCE,
        mutable_parameters=_MUTABLE,
    ),
    "DeleteVolume": _one(volume_id=_VOLUME),
    "ControllerExpandVolume": _one(volume_id=_VOLUME, capacity_range=_SIZE),
    "ControllerModifyVolume": _one(
        volume_id=_VOLUME, mutable_parameters=_MUTABLE | st.just({"color": "red"})
    ),
    "ValidateVolumeCapabilities": _one(
        volume_id=_VOLUME, volume_capabilities=_USES, mutable_parameters=_MUTABLE
    ),
    "GetCapacity": _one(),
    "ControllerGetVolume": _one(volume_id=_VOLUME),
    "ControllerGetVolumeHealth": _one(volume_id=_VOLUME),
    "CreateSnapshot": _one(name=_NAME, source_volume_id=_VOLUME),
    "DeleteSnapshot": _one(snapshot_id=_SNAPSHOT),
    "GetSnapshot": _one(snapshot_id=_SNAPSHOT),
    "ListSnapshots": _one(
        snapshot_id=st.just("") | _SNAPSHOT, source_volume_id=st.just("") | _VOLUME
    ),
    "CreateVolumeGroupSnapshot": _one(
        name=st.sampled_from(["group-a", "group-b"]),
        source_volume_ids=st.lists(_VOLUME, min_size=1, max_size=3),
    ),
    "DeleteVolumeGroupSnapshot": _one(group_snapshot_id=_GROUP),
    "GetVolumeGroupSnapshot": _one(group_snapshot_id=_GROUP),
    "GetMetadataAllocated": _one(snapshot_id=_SNAPSHOT),
    "GetMetadataDelta": _one(base_snapshot_id=_SNAPSHOT, target_snapshot_id=_SNAPSHOT),
    "ControllerPublishVolume": _one(
        volume_id=_VOLUME, node_id=_NODE, volume_capability=_USE, readonly=_READONLY
    ),
    "ControllerUnpublishVolume": _one(volume_id=_VOLUME, node_id=_NODE | st.just("")),
    "NodeStageVolume": _one(
        volume_id=_VOLUME, staging_target_path=_STAGING, volume_capability=_USE
    ),
    "NodeUnstageVolume": _one(volume_id=_VOLUME, staging_target_path=_STAGING),
    "NodePublishVolume": _one(
        volume_id=_VOLUME,
        target_path=_TARGET,
        staging_target_path=_STAGING,
        volume_capability=_USE,
        readonly=_READONLY,
    ),
    "NodeUnpublishVolume": _one(volume_id=_VOLUME, target_path=_TARGET),
    "NodeExpandVolume": _one(
        volume_id=_VOLUME, volume_path=_STAGING | _TARGET, capacity_range=st.none() | _SIZE
    ),
    "NodeGetVolumeStats": _one(volume_id=_VOLUME, volume_path=_STAGING | _TARGET),
    "NodeGetVolumeHealth": _one(volume_id=_VOLUME),
}
ANY = st.sampled_from(sorted(REQUESTS)).flatmap(lambda rpc: st.tuples(st.just(rpc), REQUESTS[rpc]))


class AnyCalls(RuleBasedStateMachine):
    """Clients that ask anything, alone and at once, again and again."""

    def __init__(self) -> None:
        super().__init__()
        # Calls at once can have come in several orders: all that explain the answers so far.
        self.models = [CsiModel()]
        self.sent: list[Call] = []
        self._open = ExitStack()
        self._folder = Path(self._open.enter_context(tempfile.TemporaryDirectory()))
        (self._folder / "path-0").mkdir()  # the CO makes the folder to stage in
        socket, server = self._folder / "csi.sock", make(SCENARIO)
        self._open.callback(server.stop, 0)
        server.listen(socket, NODES[0])
        self._clients = [self._open.enter_context(CsiClient(socket)) for _ in range(CLIENTS)]
        self._threads = self._open.enter_context(ThreadPoolExecutor(CLIENTS))

    def teardown(self) -> None:
        self._open.close()

    # --------------------------------------------------------------------------- what is asked

    @initialize()
    def use_a_volume(self) -> None:
        """Begin where a CO has a volume in use, and another one."""
        use = {"volume_id": Pick("volume", 0), "volume_capability": capability()}
        staging = {"staging_target_path": Pick("path", 0)}
        steps: list[Asked] = [
            ("CreateVolume", {"name": "a", "volume_capabilities": [capability()]}),
            ("CreateVolume", {"name": "b", "volume_capabilities": [capability()]}),
            ("ControllerPublishVolume", {**use, "node_id": NODES[0]}),
            ("NodeStageVolume", {**use, **staging}),
            ("NodePublishVolume", {**use, **staging, "target_path": Pick("path", 1)}),
        ]
        for step in steps:
            self._send(self._call(*step))

    @rule(asked=ANY)
    def ask(self, asked: Asked) -> None:
        self._send(self._call(*asked))

    @rule(asked=ANY)
    def ask_the_same_at_once(self, asked: Asked) -> None:
        self._send(*[self._call(*asked)] * CLIENTS)

    @rule(several=st.lists(ANY, min_size=2, max_size=CLIENTS))
    def ask_several_at_once(self, several: list[Asked]) -> None:
        self._send(*[self._call(*asked) for asked in several])

    @rule(place=st.integers(0, 99), asked=ANY)
    def ask_again_what_was_asked_long_ago(self, place: int, asked: Asked) -> None:
        self._send(self.sent[place % len(self.sent)], self._call(*asked))

    def _call(self, rpc: str, fields: Fields) -> Call:
        request: Any = request_class(rpc)(**self._picked(fields))
        if "group_snapshot_id" in fields:  # the CO has to know which snapshots are in it
            request.snapshot_ids.extend(
                id
                for id, snapshot in self.models[0].snapshots.items()
                if snapshot.group_snapshot_id == request.group_snapshot_id
            )
        return rpc, request

    def _picked(self, value: Any) -> Any:
        """Return a value of a request with ids and paths in the places of picks."""
        match value:
            case Pick(kind="path", place=place):
                return str(self._folder / f"path-{place}")
            case Pick(kind, place):
                snapshots = self.models[0].snapshots
                known = {
                    "volume": list(self.models[0].volumes),
                    "snapshot": list(snapshots),
                    "group": [it.group_snapshot_id for it in snapshots.values()],
                }[kind]
                ids = [id for id in known if id and place >= 0] or ["no-such"]
                return ids[place % len(ids)]
            case dict():
                return {key: self._picked(item) for key, item in value.items()}
            case list():
                return [self._picked(item) for item in value]
        return value

    # ------------------------------------------------------------------------ what is answered

    def _send(self, *calls: Call) -> None:
        """Make calls at the same time; an order of them has to explain the answers."""
        self.sent += calls
        answers = list(self._threads.map(_answered, self._clients, calls))
        for place, asked in enumerate(calls):
            # Another one held what it is about. They have ended now, so that nothing is in its way.
            if len(calls) > 1 and answers[place].code == "ABORTED":
                answers[place] = _answered(self._clients[place], asked)
        given = list(zip(calls, answers, strict=True))
        expected: list[tuple[str, Any]] = []
        explaining: list[CsiModel] = []
        for former, order in product(self.models, permutations(given)):
            model = deepcopy(former)
            with suppress(AssertionError):
                expected = [model.answer(*asked, answer.response) for asked, answer in order]
                answered = [(answer.code, answer.response) for _, answer in order]
                if expected == answered and model not in explaining:
                    explaining.append(model)
        assert explaining, f"{given}\nin no order, in the last one it would be {expected}"
        self.models = explaining

    @invariant()
    def all_volumes_are_listed_page_by_page(self) -> None:
        listed, page = [], None
        while page is None or page.next_token:
            token = "" if page is None else page.next_token
            request = csi_pb2.ListVolumesRequest(max_entries=2, starting_token=token)
            page = self._clients[0].controller.ListVolumes(request)
            listed += [(it.volume, list(it.status.published_node_ids)) for it in page.entries]
        # Two that are created at once are listed in any order.
        listed.sort(key=lambda it: it[0].volume_id)
        expected = [model.listed() for model in self.models]
        assert listed in expected
        self.models = [model for model in self.models if model.listed() == listed]


def _answered(client: CsiClient, asked: Call) -> CallResult:
    rpc, request = asked
    return call(client.rpc(SERVICES[rpc], rpc), request)


TestAnyCalls = pytest.mark.slow(AnyCalls.TestCase)
TestAnyCalls.settings = settings(max_examples=60, stateful_step_count=30, deadline=None)
