"""The cost of saving, restoring and listing the state of a large cloud."""

from __future__ import annotations

import time
from collections.abc import Callable
from statistics import median

import grpc

from benchmarks.processes import FLEET
from mockdriver.control.v1 import cloud_pb2, cloud_pb2_grpc, state_pb2, state_pb2_grpc
from mockdriver.testing.driver import start

ROUNDS = 30


def main() -> None:
    """Snapshot, restore, reset and list 5,000 nodes through the control API."""
    with start({"scenario": "fleet", "cloud": FLEET}) as driver:
        for name, seconds in _measure(driver.channel()).items():
            print(f"{median(seconds) * 1000:8.1f} ms  {name}")


def _measure(channel: grpc.Channel) -> dict[str, list[float]]:
    state, cloud = state_pb2_grpc.StateStub(channel), cloud_pb2_grpc.CloudStub(channel)
    name = {"name": "benchmark"}
    calls: dict[str, Callable[[], object]] = {
        "save a snapshot": lambda: state.SaveSnapshot(state_pb2.SaveSnapshotRequest(**name)),
        "restore it": lambda: state.RestoreSnapshot(state_pb2.RestoreSnapshotRequest(**name)),
        "reset": lambda: state.Reset(state_pb2.ResetRequest()),
        "list 100 of the instances": lambda: cloud.ListInstances(
            cloud_pb2.ListInstancesRequest(id="*7*", page_size=100)
        ),
    }
    samples: dict[str, list[float]] = {call: [] for call in calls}
    for number in range(ROUNDS):
        for label, call in calls.items():
            disk = cloud_pb2.AttachRequest(instance=f"i-{number + 1}", disk=f"{label} {number}")
            cloud.Attach(disk)
            started = time.perf_counter()
            call()
            samples[label].append(time.perf_counter() - started)
    return samples
