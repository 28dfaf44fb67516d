"""The call latency histograms and their labels."""

from __future__ import annotations

from prometheus_client import CollectorRegistry

from csi_spec import csi_pb2
from mockdriver.journal import CloudCall, Entry
from mockdriver.metrics.metrics import CallMetrics

DRIVER = {"driver_name": "d"}


def completed_call(code: str, duration_seconds: float, *cloud_calls: CloudCall) -> Entry:
    """Return the journal entry of a completed ControllerGetNodeInfo call."""
    entry = Entry(
        started_seconds=0.0,
        service="Controller",
        rpc="ControllerGetNodeInfo",
        request_type=csi_pb2.ControllerGetNodeInfoRequest,
        response_type=csi_pb2.ControllerGetNodeInfoResponse,
        request_bytes=b"",
        node_id=None,
    )
    entry.code, entry.duration_seconds = code, duration_seconds
    for call in cloud_calls:
        entry.cloud_calls.append(call)
    return entry


def registry_with(*entries: Entry) -> CollectorRegistry:
    """Return a registry in which the entries have been recorded."""
    registry = CollectorRegistry()
    metrics = CallMetrics(registry, lambda: "d")
    for entry in entries:
        metrics.record(entry)
    return registry


def test_csi_calls_are_counted_by_method_and_code() -> None:
    registry = registry_with(
        completed_call("OK", 0.0007), completed_call("OK", 2), completed_call("NOT_FOUND", 0.2)
    )

    ok = DRIVER | {
        "method_name": "/csi.v1.Controller/ControllerGetNodeInfo",
        "grpc_status_code": "OK",
    }
    name = "csi_plugin_operations_seconds"
    assert registry.get_sample_value(f"{name}_count", ok) == 2
    assert registry.get_sample_value(f"{name}_sum", ok) == 2.0007
    assert registry.get_sample_value(f"{name}_bucket", ok | {"le": "0.0005"}) == 0
    assert registry.get_sample_value(f"{name}_bucket", ok | {"le": "0.001"}) == 1
    assert registry.get_sample_value(f"{name}_bucket", ok | {"le": "2.5"}) == 2
    not_found = ok | {"grpc_status_code": "NotFound"}
    assert registry.get_sample_value(f"{name}_count", not_found) == 1


def test_cloud_calls_are_counted_by_api_and_outcome() -> None:
    registry = registry_with(
        completed_call(
            "OK",
            1,
            CloudCall("attach", ("v",), 0.25, "Throttled"),
            CloudCall("attach", ("v",), 0.25, ""),
            CloudCall("describe_disks", ("v",), 0.0, ""),
        ),
        completed_call("OK", 1, CloudCall("attach", ("v",), 0.25, "")),
    )

    def count(api: str, outcome: str) -> float | None:
        return registry.get_sample_value(
            "csi_mock_cloud_api_calls_seconds_count", DRIVER | {"api": api, "outcome": outcome}
        )

    assert count("attach", "ok") == 2
    assert count("attach", "Throttled") == 1
    assert count("describe_disks", "ok") == 1


def test_created_timestamp_series_are_not_exported() -> None:
    families = registry_with(completed_call("OK", 1)).collect()

    suffixes = {sample.name.rpartition("_")[2] for family in families for sample in family.samples}
    assert suffixes == {"bucket", "count", "sum"}
