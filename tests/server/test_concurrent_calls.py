"""Thousands of concurrent calls, and the limit on blocked calls."""

from __future__ import annotations

import json
from collections import Counter
from contextlib import ExitStack
from typing import Any

import grpc
import pytest
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import (
    ProtoReflectionDescriptorDatabase,
)

from csi_spec import csi_pb2
from mockdriver.client import ControlClient
from mockdriver.co.csi_client import CsiClient
from mockdriver.driver.in_flight import MAX_WAITING
from mockdriver.endpoint import grpc_target
from tests.conftest import Serve
from tests.requests import is_ready, publish
from tests.server.health_checks import SERVING, check, health_client
from tests.waiting import wait_until

NODES, VOLUMES = 50, 5_000


def make_scenario(volumes: int, *, held: bool) -> str:
    """Return a scenario with many disks. Attachments are instant, or held until released."""
    return json.dumps(
        {
            "scenario": "many",
            "cloud": {
                "instances": [{"id": "i-{n}", "count": NODES + 1}],
                "disks": [{"id": f"vol-{number}"} for number in range(1, volumes + 1)],
                "transitions": {"attach": "held"} if held else {},
            },
        }
    )


def start_calls(clients: list[CsiClient], volumes: int) -> list[Any]:
    """Start two calls per volume, and return their futures.

    The ControllerPublishVolume calls are spread over NODES nodes. The ControllerGetNodeInfo calls
    all look up one extra node, to which nothing is published.
    """
    request = csi_pb2.ControllerGetNodeInfoRequest(node_id=f"i-{NODES + 1}")
    calls: list[Any] = []
    for number in range(1, volumes + 1):
        client = clients[number % len(clients)].controller
        node_id = f"i-{number % NODES + 1}"
        calls.append(client.ControllerPublishVolume.future(publish(f"vol-{number}", node_id)))
        calls.append(client.ControllerGetNodeInfo.future(request))
    return calls


def count_codes(calls: list[Any]) -> Counter[str]:
    return Counter(item.code().name for item in calls)


@pytest.mark.extended
@pytest.mark.slow
def test_5000_concurrent_publishes_and_lookups_all_succeed(serve: Serve) -> None:
    server = serve(scenario=make_scenario(VOLUMES, held=False))
    with ExitStack() as stack:
        clients = [stack.enter_context(CsiClient(server.path)) for _ in range(8)]
        assert count_codes(start_calls(clients, VOLUMES)) == {"OK": 2 * VOLUMES}


def test_other_services_respond_at_the_blocked_call_limit(serve: Serve) -> None:
    server = serve(scenario=make_scenario(1_000, held=True))
    with (
        server.connect() as client,
        ControlClient(server.path) as control,
        health_client(server.path) as health,
        grpc.insecure_channel(grpc_target(server.path)) as channel,
    ):
        calls = start_calls([client], 1_000)
        wait_until(
            lambda: sum(item.done() for item in calls) == 2_000 - MAX_WAITING,
            "the unblocked calls to finish",
        )
        assert is_ready(client)
        assert check(health) == SERVING
        assert "csi.v1.Node" in ProtoReflectionDescriptorDatabase(channel).get_services()
        assert control.cloud.GetCloud().attachments == MAX_WAITING
        rejected = next(item for item in calls[::2] if item.done())
        assert rejected.details().startswith(
            f"{MAX_WAITING} calls are already blocked on the cloud or"
        )
        control.cloud.Release()
        assert count_codes(calls[::2]) == {"OK": MAX_WAITING, "UNAVAILABLE": 1_000 - MAX_WAITING}
        expected = f"calls rejected because too many were blocked: {1_000 - MAX_WAITING}"
        wait_until(lambda: expected in server.log(), "the rejection count in the log")
