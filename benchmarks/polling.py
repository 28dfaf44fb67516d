"""What the journal keeps, and the memory that it uses, while a large cluster polls."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from contextlib import suppress
from typing import Any, NoReturn

from benchmarks.processes import FLEET, NODES
from csi_spec import csi_pb2
from mockdriver.cloud import CallContext
from mockdriver.control.v1 import diagnostics_pb2
from mockdriver.journal import Entry
from mockdriver.runtime import VirtualRuntime
from mockdriver.scenario.build import build
from mockdriver.scenario.loader import loads
from mockdriver.server.mock_server import MockServer, make_server

PERIOD_SECONDS = 10
_CAPABILITY = {"mount": {}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}


class _Failed(Exception):
    """A call ended with an error."""


class _Peer:
    """The part of grpc.ServicerContext that an in-process call needs."""

    def abort(self, code: object, details: str) -> NoReturn:
        raise _Failed


def main() -> None:
    """Keep an error through ten virtual minutes of lookups of 5,000 nodes."""
    print("lookups  other calls  failed lookups  calls kept  journal size  timeline of the volume")
    _run(rounds=60, other_calls=0, failed_lookups=0)
    # This nearly fills every part of the journal, which stops growing after four rounds.
    _run(rounds=6, other_calls=9_000, failed_lookups=NODES // 2)


def _run(rounds: int, other_calls: int, failed_lookups: int) -> None:
    """Fail a publish, make `other_calls`, and then poll. `failed_lookups` is per round."""
    runtime = VirtualRuntime()
    scenario = loads(str({"scenario": "fleet", "cloud": FLEET}))
    server = make_server(scenario, build(scenario, runtime), runtime)
    _call(server, "CreateVolume", [{"name": "pvc-1", "volume_capabilities": [_CAPABILITY]}])
    volume_id = server.journal.entries()[0].response()["volume"]["volume_id"]
    publish = {"volume_id": volume_id, "node_id": "gone", "volume_capability": _CAPABILITY}
    _call(server, "ControllerPublishVolume", [publish])
    _call(server, "DeleteVolume", [{"volume_id": f"old-{n}"} for n in range(other_calls)])
    nodes = [f"gone-{n}" if n <= failed_lookups else f"i-{n}" for n in range(1, NODES + 1)]
    for _ in range(rounds):
        _call(server, "ControllerGetNodeInfo", [{"node_id": node} for node in nodes])
        _call(server, "ListVolumes", [{"max_entries": 500}])
        runtime.advance(PERIOD_SECONDS)
    entries = server.journal.entries()
    print(
        f"{NODES * rounds:7,}  {other_calls:11,}  {failed_lookups * rounds:14,}",
        f"{len(entries):11,}  {_size_bytes(entries) / 2**20:8.1f} MiB ",
        _timeline(server, volume_id),
        flush=True,
    )


def _call(server: MockServer, rpc: str, requests: Iterable[dict[str, Any]]) -> None:
    handler: Any = server.state.driver.handlers(None)["Controller"][rpc]
    for fields in requests:
        with suppress(_Failed):
            handler(getattr(csi_pb2, f"{rpc}Request")(**fields).SerializeToString(), _Peer())


def _size_bytes(entries: list[Entry]) -> int:
    """Return the memory that the entries and their attributes use. Shared objects count once."""
    sizes: dict[int, int] = {}
    pending: list[object] = [*entries]
    while pending:
        item = pending.pop()
        sizes[id(item)] = sys.getsizeof(item)
        if isinstance(item, Entry):
            pending.append(vars(item))
        elif isinstance(item, dict | list | tuple):
            pending += item.values() if isinstance(item, dict) else item
    return sum(sizes.values())


def _timeline(server: MockServer, volume_id: str) -> str:
    request = diagnostics_pb2.GetTimelineRequest(volume_id=volume_id)
    caller = CallContext(server.state.runtime)
    timeline = server.control.call("Diagnostics", "GetTimeline", request, caller)
    calls = [f"{event.rpc} {event.call.code}" for event in timeline.events]
    return ", ".join([*calls, timeline.incomplete or "complete"])
