"""Runs CSI calls, out-of-band cloud changes and state resets concurrently on one server."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from random import Random
from typing import Any

import grpc
import pytest

from csi_spec import csi_pb2
from tests.cloud.consistency import assert_consistent
from tests.control.live_server import LiveServer, run_live_server
from tests.requests import CAPABILITY, create, publish
from tests.waiting import wait_until

pytestmark = pytest.mark.slow

ROUNDS = 60
SCENARIO = """\
scenario: busy
cloud:
  instance_types: {t: {slots: 6}}
  instances: {count: 4, id: "i-{n}", type: t, boot_disk: "boot-{n}", published: 2}
  disks: [{id: a, max_attachments: 2}, {id: b}, {id: c}]
  transitions: {attach: after 2ms, detach: after 3ms}
"""

ALLOWED_CODES = {
    "OK",
    "ABORTED",
    "ALREADY_EXISTS",
    "FAILED_PRECONDITION",
    "NOT_FOUND",
    "RESOURCE_EXHAUSTED",
    "UNAVAILABLE",
}
"""The status codes that are acceptable under any interleaving."""

Action = Callable[[LiveServer, Random], object]


def random_csi_call(live: LiveServer, random: Random) -> object:
    volume = random.choice(["a", "b", "c", "i-1-published-1", "none"])
    node = f"i-{random.randint(1, 5)}"
    controller: Any = live.csi.controller
    requests = [
        (controller.ControllerPublishVolume, publish(volume, node)),
        (
            controller.ControllerUnpublishVolume,
            csi_pb2.ControllerUnpublishVolumeRequest(volume_id=volume, node_id=node),
        ),
        (
            controller.ControllerGetNodeInfo,
            csi_pb2.ControllerGetNodeInfoRequest(node_id=node),
        ),
        (controller.CreateVolume, create(f"pvc-{random.randint(1, 3)}")),
        (controller.DeleteVolume, csi_pb2.DeleteVolumeRequest(volume_id="vol-00000001")),
        (controller.ListVolumes, csi_pb2.ListVolumesRequest()),
        (
            controller.ValidateVolumeCapabilities,
            csi_pb2.ValidateVolumeCapabilitiesRequest(
                volume_id=volume, volume_capabilities=[CAPABILITY]
            ),
        ),
    ]
    method, request = random.choice(requests)
    return method(request, timeout=60)


def random_cloud_call(live: LiveServer, random: Random) -> object:
    disk, instance = random.choice(["a", "b", "x"]), f"i-{random.randint(1, 5)}"
    attachment = {"disk": disk, "instance": instance}
    force = random.random() < 0.5
    calls: list[tuple[str, dict[str, Any]]] = [
        ("Attach", {**attachment, "force": force, "wait": True}),
        ("Detach", {**attachment, "force": force, "wait": True}),
        ("ChangeAttachment", {**attachment, "state": random.choice(["busy", "detaching"])}),
        ("Release", {}),
        ("RemoveDisk", {"id": disk, "force": force}),
        ("AddInstance", {"id": instance, "boot_disk": f"boot-{instance}", "published": ["b"]}),
        ("RemoveInstance", {"id": instance}),
        ("ChangeDisk", {"id": disk, "zone": "region-1b", "force": force}),
        ("ListInstances", {}),
        ("ListDisks", {"instance": instance}),
        ("ListAttachments", {}),
        ("GetNodeInfo", {"node_id": instance}),
    ]
    rpc, fields = random.choice(calls)
    return live.call(f"Cloud.{rpc}", **fields)


def random_state_call(live: LiveServer, random: Random) -> object:
    calls: list[tuple[str, dict[str, Any]]] = [
        ("SaveSnapshot", {"name": "s"}),
        ("RestoreSnapshot", {"name": "s"}),
        ("Reset", {}),
        ("Reset", {"parts": ["cloud"]}),
        ("RestartDriver", {}),
        ("LoadScenario", {"yaml": SCENARIO}),
        ("ExportScenario", {}),
    ]
    rpc, fields = random.choice(calls)
    return live.call(f"State.{rpc}", **fields)


def run_rounds(live: LiveServer, seed: int, action: Action) -> Counter[str]:
    """Run an action ROUNDS times, and count the resulting status codes."""
    random, codes = Random(seed), Counter[str]()
    for _ in range(ROUNDS):
        try:
            action(live, random)
            code, details = "OK", ""
        except grpc.RpcError as error:
            code, details = error.code().name, error.details() or ""
        assert code in ALLOWED_CODES, f"{action.__name__}: {details}"
        codes[code] += 1
    return codes


def test_concurrent_calls_never_hang_or_fail_internally(tmp_path: Path) -> None:
    actions: Sequence[Action] = (
        *[random_csi_call] * 6,
        *[random_cloud_call] * 3,
        random_state_call,
    )
    with run_live_server(tmp_path, SCENARIO) as live, ThreadPoolExecutor(len(actions)) as threads:
        futures = [
            threads.submit(run_rounds, live, seed, action) for seed, action in enumerate(actions)
        ]

        def all_are_done() -> bool:
            live.call("Cloud.Release")  # unblocks calls that wait on a held attachment
            return all(future.done() for future in futures)

        wait_until(all_are_done, "the end of all calls")
        codes = Counter[str]()
        for future in futures:
            codes += future.result()
        assert codes["OK"] > ROUNDS
        live.call("State.Reset")
        assert_consistent(live.server.cloud.core.store)
        assert live.server.cloud.core._watchers == {}
        assert live.server.journal.in_flight() == 0
        assert len(live.call("Cloud.ListInstances").instances) == 4
