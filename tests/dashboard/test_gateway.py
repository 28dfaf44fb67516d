"""The control API as JSON over HTTP, and its streams as server-sent events."""

from __future__ import annotations

import json
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from typing import Any

import pytest

from mockdriver.control.services import DESCRIPTORS
from mockdriver.dashboard.app import MAX_BATCH, MAX_BODY_BYTES
from mockdriver.web.http_server import MAX_CONNECTIONS
from tests.dashboard.client import PACKAGE, Dashboard, serve_dashboard
from tests.requests import begin_publish, published_ids
from tests.waiting import wait_until


@pytest.fixture
def dashboard() -> Iterator[Dashboard]:
    with serve_dashboard() as dashboard:
        yield dashboard


@pytest.fixture(scope="module")
def shared_dashboard() -> Iterator[Dashboard]:
    """A dashboard shared by the tests that do not modify the cloud."""
    with serve_dashboard() as dashboard:
        yield dashboard


def test_response_uses_proto_field_names_and_defaults(shared_dashboard: Dashboard) -> None:
    response = shared_dashboard.call("Cloud/GetInstance", {"id": "i-1"})

    assert response.status == 200
    assert response.headers["Content-Type"] == "application/json"
    assert response.headers["Cache-Control"] == "no-store"
    instance = response.json
    assert (instance["id"], instance["type"]) == ("i-1", "shared")
    # Protobuf's JSON mapping encodes int64 as a string. Default values are included.
    assert (instance["slots"], instance["slot_users"]) == ("4", "3")
    assert [item["out_of_band"] for item in instance["attachments"]] == [True, False]


def test_gateway_change_is_visible_to_the_driver(dashboard: Dashboard) -> None:
    assert dashboard.call("Cloud/Attach", {"instance": "i-1", "disk": "vol-free"}).status == 200

    with dashboard.server.connect() as client:
        assert "vol-free" in published_ids(client, "i-1")


def test_error_response_has_code_name_and_message(dashboard: Dashboard) -> None:
    dashboard.call("Cloud/Attach", {"instance": "i-1", "disk": "vol-free"})

    response = dashboard.call("Cloud/Attach", {"instance": "i-1", "disk": "vol-one-too-many"})

    assert response.status == 429
    assert response.json == {
        "code": "RESOURCE_EXHAUSTED",
        "error": "SlotsExhausted",
        "message": "SlotsExhausted: instance 'i-1' has no free slot (4 of 4 in use)",
    }


@pytest.mark.parametrize(
    ("rpc", "request_", "status", "error"),
    [
        ("Cloud/GetInstance", {"id": "none"}, 404, "InstanceNotFound"),
        ("Cloud/GetInstance", {}, 400, "InvalidInput"),
        ("Cloud/GetInstance", {"id": 7}, 400, "InvalidInput"),
        ("Cloud/GetInstance", {"no_such_field": 1}, 400, "InvalidInput"),
        ("Cloud/GetInstance", [], 400, "InvalidInput"),
        ("Cloud/GetInstance", "text", 400, "InvalidInput"),
        ("Cloud/ListInstances", {"page_size": -1}, 400, "InvalidInput"),
        ("Cloud/NoSuchRpc", {}, 501, "NoSuchRpc"),
        ("Cloud/__init__", {}, 501, "NoSuchRpc"),
        ("NoSuchService/Get", {}, 501, "NoSuchRpc"),
        ("Journal/WatchCalls", {}, 400, "IsStream"),
    ],
)
def test_invalid_request_returns_matching_status_and_error(
    rpc: str, request_: Any, status: int, error: str, shared_dashboard: Dashboard
) -> None:
    response = shared_dashboard.call(rpc, request_)

    assert (response.status, response.json["error"]) == (status, error)
    assert response.json["message"]
    assert set(response.json) == {"code", "error", "message"}


def test_only_control_api_services_are_exposed(shared_dashboard: Dashboard) -> None:
    response = shared_dashboard.request(
        "POST", "/api/csi.v1.Identity/Probe", "{}", Content_Type="application/json"
    )

    assert (response.status, response.json["error"]) == (501, "NoSuchRpc")


@pytest.mark.parametrize("body", ["", "{", "nan,", "[" * 100_000, b"\xff\xfe"])
def test_invalid_json_body_is_rejected(body: str | bytes, shared_dashboard: Dashboard) -> None:
    response = shared_dashboard.request(
        "POST", f"/api/{PACKAGE}.Cloud/GetInstance", body, Content_Type="application/json"
    )

    assert (response.status, response.json["error"]) == (400, "InvalidInput")


def test_oversized_body_is_rejected(shared_dashboard: Dashboard) -> None:
    response = shared_dashboard.call("Cloud/GetInstance", {"id": "x" * MAX_BODY_BYTES})

    assert response.status == 413


@pytest.mark.parametrize(
    "content_type", ["", "text/plain", "application/x-www-form-urlencoded", "multipart/form-data"]
)
def test_non_json_content_type_is_rejected(content_type: str, shared_dashboard: Dashboard) -> None:
    response = shared_dashboard.call("Cloud/GetInstance", {"id": "i-1"}, Content_Type=content_type)

    assert response.status == 415


def test_every_unary_rpc_has_a_route(shared_dashboard: Dashboard) -> None:
    """INVALID_ARGUMENT for an unknown field shows that the route exists and parses its request."""
    for service in DESCRIPTORS.values():
        for method in service.methods:
            if method.server_streaming:
                continue
            path = f"/api/{service.full_name}/{method.name}"
            response = shared_dashboard.request(
                "POST", path, '{"no_such_field": 1}', Content_Type="application/json"
            )
            assert (response.status, response.json["error"]) == (400, "InvalidInput"), path


def test_batch_returns_a_separate_result_per_call(shared_dashboard: Dashboard) -> None:
    calls = [
        {"call": f"{PACKAGE}.Cloud/GetNodeInfo", "request": {"node_id": "i-1"}},
        {"call": f"{PACKAGE}.Cloud/GetNodeInfo", "request": {"node_id": "none"}},
        {"call": f"{PACKAGE}.Cloud/GetCloud"},
        {"call": f"{PACKAGE}.Journal/WatchCalls"},
        {"call": 7},
        "nonsense",
    ]

    response = shared_dashboard.request(
        "POST", "/api/batch", json.dumps(calls), Content_Type="application/json"
    )

    node_info, missing, cloud, stream, *malformed = response.json
    assert node_info["answer"]["max_volumes_per_node"] == "3"
    assert node_info["answer"]["published_volumes"] == ["boot-1", "i-1-published-1"]
    assert missing["error"]["code"] == "NOT_FOUND"
    assert cloud["answer"]["instances"] == "2"
    assert {item["error"]["error"] for item in (stream, *malformed)} == {"InvalidInput"}


@pytest.mark.parametrize("calls", [{}, [{}] * (MAX_BATCH + 1)])
def test_batch_request_body_must_be_a_list_within_the_size_limit(
    calls: Any, shared_dashboard: Dashboard
) -> None:
    response = shared_dashboard.request(
        "POST", "/api/batch", json.dumps(calls), Content_Type="application/json"
    )

    assert (response.status, response.json["error"]) == (400, "InvalidInput")


def test_stream_reports_call_start_and_completion(dashboard: Dashboard) -> None:
    with dashboard.server.connect() as client, dashboard.stream("Journal/WatchCalls") as events:
        dashboard.call("Cloud/SetTransitions", {"attach": "held"})
        publishing = begin_publish(client, "vol-free", "i-1")

        first = _calls(events, 1)
        assert [(call["rpc"], call["code"]) for call in first] == [
            ("ControllerPublishVolume", "RUNNING")
        ]

        wait_until(lambda: published_ids(client, "i-1"), "the publish to start")
        dashboard.call("Cloud/Release")
        publishing.result()
        ended = [call for call in _calls(events, 3) if call["rpc"] == "ControllerPublishVolume"]
        assert [call["code"] for call in ended] == ["OK"]


def _calls(events: Iterator[tuple[str, Any]], count: int) -> list[dict[str, Any]]:
    """Read at least `count` calls from a stream."""
    calls: list[dict[str, Any]] = []
    while len(calls) < count:
        name, data = next(events)
        if name == "message":
            calls += data["answers"]
    return calls


def test_failed_stream_sends_an_error_event(shared_dashboard: Dashboard) -> None:
    with shared_dashboard.stream("Journal/WatchCalls", {"filter": {"rpc": "NoSuchRpc"}}) as events:
        name, data = next(events)

    assert name == "refused"
    assert data["code"] == "INVALID_ARGUMENT"


def test_malformed_stream_request_is_rejected(shared_dashboard: Dashboard) -> None:
    path = f"/api/{PACKAGE}.Journal/WatchCalls"

    assert shared_dashboard.request("GET", f"{path}?request={{").status == 400
    assert shared_dashboard.request("GET", f"{path}?request=[]").status == 400
    assert shared_dashboard.request("GET", f"/api/{PACKAGE}.Cloud/GetCloud").status == 405


def test_blocked_calls_do_not_starve_other_calls(dashboard: Dashboard) -> None:
    wait_request = {"filter": {"rpc": "DeleteVolume"}, "timeout": "8760h"}
    with ThreadPoolExecutor(80) as pool:
        calls = [
            pool.submit(dashboard.call, "Journal/WaitForCalls", wait_request) for _ in range(80)
        ]
        for _ in range(10):
            assert dashboard.call("Cloud/GetCloud").status == 200
        assert not any(call.done() for call in calls)
        dashboard.server.stop()


def test_blocked_call_is_cancelled_when_the_client_disconnects(dashboard: Dashboard) -> None:
    """If blocked calls outlived their clients, every closed browser tab would leak a thread."""
    wait_request = {"filter": {"rpc": "DeleteVolume"}, "timeout": "8760h"}
    for _ in range(MAX_CONNECTIONS + 1):
        with closing(dashboard.connect()) as connection:
            connection.request(
                "POST",
                f"/api/{PACKAGE}.Journal/WaitForCalls",
                json.dumps(wait_request),
                {"Content-Type": "application/json"},
            )
            # This call hangs if the abandoned ones still occupy every thread.
            assert dashboard.call("Cloud/GetCloud").status == 200

    assert dashboard.server.stop() == 0


def test_server_shuts_down_with_open_streams_and_blocked_calls(dashboard: Dashboard) -> None:
    wait_request = {"filter": {"rpc": "DeleteVolume"}, "timeout": "8760h"}
    with ThreadPoolExecutor() as pool, dashboard.stream("Journal/WatchCalls") as events:
        call = pool.submit(dashboard.call, "Journal/WaitForCalls", wait_request)
        dashboard.server.process.terminate()

        names = [name for name, _ in events]
        assert names[-1:] in ([], ["refused"])
        assert dashboard.server.exit_code() == 0
        assert call.exception() is not None or call.result().status >= 499
