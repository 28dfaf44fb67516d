"""Matching and validation of call filters."""

from __future__ import annotations

from typing import Any

import pytest

from csi_spec import csi_pb2
from kubelet_spec import pluginregistration_pb2
from mockdriver.journal.filters import CallFilter
from mockdriver.journal.log_lines import LogFormat, call_line
from mockdriver.validation.errors import InvalidInput
from tests.journal.small_journal import SmallJournal
from tests.requests import volumes


def publish(**fields: Any) -> csi_pb2.ControllerPublishVolumeRequest:
    return csi_pb2.ControllerPublishVolumeRequest(**fields)


# ----------------------------------------------------------------------------------------- matching


def some_calls() -> SmallJournal:
    """Return a journal of five calls, of which the fourth is in flight."""
    recorder = SmallJournal()
    recorder.call(publish(volume_id="vol-1", node_id="i-1"), "ControllerPublishVolume")
    second = recorder.begin(publish(volume_id="vol-10", node_id="i-2"), "ControllerPublishVolume")
    second.faults = ("flaky", "slow")
    recorder.end(second, "ABORTED", number=10, message="no disk vol-1")
    third = recorder.call(
        csi_pb2.NodeUnpublishVolumeRequest(volume_id="vol-2"),
        "NodeUnpublishVolume",
        service="Node",
        node_id="i-1",
    )
    third.notes = ("still staged",)
    recorder.begin(b"", "NodeGetInfo", service="Node", node_id="i-2")
    recorder.fail("NOT_FOUND", csi_pb2.DeleteVolumeRequest(volume_id="vol-1"))
    return recorder


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({}, [1, 2, 3, 4, 5]),
        ({"after": 3}, [4, 5]),
        ({"rpc": "Controller*"}, [1, 2]),
        ({"rpc": "*Publish*", "service": "Controller"}, [1, 2]),
        ({"service": "Node"}, [3, 4]),
        ({"node_id": "i-1"}, [1, 3]),
        ({"node_id": "i-?"}, [1, 2, 3, 4]),
        ({"code": "OK"}, [1, 3]),
        ({"code": "!OK"}, [2, 5]),
        ({"code": "RUNNING"}, [4]),
        ({"code": "!RUNNING"}, [1, 2, 3, 5]),
        ({"code": "!*O*"}, []),
        ({"request": {"volume_id": "vol-1"}}, [1, 5]),
        ({"request": {"volume_id": "vol-1*"}, "code": "!OK"}, [2, 5]),
        ({"request": {"volume_id": ""}}, []),
        ({"fault": "f*"}, [2]),
        ({"fault": "*"}, [2]),
        ({"message": "disk*1"}, [2]),
        ({"note": "staged"}, [3]),
        ({"note": "*"}, [3]),
        ({"rpc": "Node*", "node_id": "i-2", "code": "OK"}, []),
    ],
)
def test_filter_selects_calls_that_meet_all_conditions(
    fields: dict[str, Any], expected: list[int]
) -> None:
    assert some_calls().sequences(CallFilter(**fields)) == expected


# ----------------------------------------------------------------------------------- message fields


def test_malformed_request_matches_no_field_condition() -> None:
    recorder = SmallJournal()
    recorder.call(b"\x0a\xff")
    assert recorder.sequences(CallFilter(request={"volume_id": ""})) == []


def test_response_conditions_match_only_successful_calls() -> None:
    recorder = SmallJournal()
    response = csi_pb2.ControllerGetNodeInfoResponse(published_volumes=volumes("a", "b"))
    entry = recorder.begin(b"", "ControllerGetNodeInfo")
    unset = CallFilter(response={"max_volumes_per_node": "0"})
    assert recorder.sequences(unset) == []
    recorder.end(entry, response=response)
    recorder.fail("ABORTED", b"", "ControllerGetNodeInfo")
    assert recorder.sequences(unset) == [1]
    assert recorder.sequences(CallFilter(response={"published_volumes[*].volume_id": "b"})) == [1]
    assert recorder.sequences(CallFilter(response={"published_volumes[0].volume_id": "b"})) == []


def test_request_node_id_takes_precedence_over_the_serving_node() -> None:
    recorder = SmallJournal()
    recorder.call(publish(node_id="i-1"), "ControllerPublishVolume", node_id="i-9")
    assert recorder.sequences(CallFilter(node_id="i-1")) == [1]
    assert recorder.sequences(CallFilter(node_id="i-9")) == []


# --------------------------------------------------------------------------------------- validation

INVALID_FILTERS: list[tuple[dict[str, Any], str]] = [
    (
        {"rpc": "ControlerGetNodeInfo"},
        'rpc: unknown RPC "ControlerGetNodeInfo", did you mean "ControllerGetNodeInfo"\\?',
    ),
    ({"rpc": "NodeGetInfo", "service": "Controller"}, 'rpc: unknown RPC "NodeGetInfo"'),
    ({"service": "Nodes"}, 'service: unknown service "Nodes", did you mean "Node"\\?'),
    ({"code": "OKAY"}, 'code: "OKAY" is not a status code, did you mean "OK"\\?'),
    ({"code": "!17"}, 'code: "17" is not a status code; expected one of: OK, '),
    ({"after": -2}, "after: -2 is not allowed; expected a sequence number or a mark"),
    (
        {"rpc": "DeleteVolume", "request": {"volume_idd": "x"}},
        r'request\.volume_idd: unknown DeleteVolumeRequest field "volume_idd", did you mean',
    ),
    ({"response": {"volume_id": "x"}}, r"response\.volume_id: unknown .* field"),
    ({"request": {"": "x"}}, r'request\[""\]: '),
    ({"rpc": "x" * 5_000}, "rpc: .* expected at most 4096 characters"),
    ({"request": {"name": "x" * 5_000}}, "request.name: .* expected at most 4096 characters"),
    (
        {"request": {f"parameters.{n}": "x" for n in range(101)}},
        "request: 101 fields exceed the limit of 100",
    ),
]


@pytest.mark.parametrize(
    ("fields", "text"), INVALID_FILTERS, ids=[item[1][:40] for item in INVALID_FILTERS]
)
def test_invalid_filter_is_rejected_with_a_reason(fields: dict[str, Any], text: str) -> None:
    with pytest.raises(InvalidInput, match=text):
        CallFilter(**fields)


def test_filter_description_lists_conditions_in_a_fixed_order() -> None:
    call_filter = CallFilter(
        request={"volume_id": "v", "node_id": "i-1"}, code="!OK", rpc="Controller*", after=3
    )
    assert str(call_filter) == (
        ' with rpc="Controller*", code="!OK", request.node_id="i-1", request.volume_id="v" '
        "after call 3"
    )
    assert str(CallFilter()) == ""


def test_pathological_filter_pattern_does_not_backtrack() -> None:
    recorder = SmallJournal()
    recorder.call(csi_pb2.CreateVolumeRequest(name="a" * 100_000), "CreateVolume")
    hostile = "*a" * 2_000 + "b"
    assert recorder.sequences(CallFilter(request={"name": hostile})) == []


def test_filter_matches_kubelet_registration_calls() -> None:
    recorder = SmallJournal()
    request = pluginregistration_pb2.RegistrationStatus(plugin_registered=True)
    entry = recorder.journal.begin(
        service="Registration",
        rpc="NotifyRegistrationStatus",
        request_type=pluginregistration_pb2.RegistrationStatus,
        response_type=pluginregistration_pb2.RegistrationStatusResponse,
        request_bytes=request.SerializeToString(),
        node_id="i-1",
    )
    recorder.end(entry)
    call_filter = CallFilter(service="Registration", request={"plugin_registered": "true"})
    assert recorder.sequences(call_filter) == [1]
    assert recorder.sequences(CallFilter(rpc="Notify*", node_id="i-1")) == [1]
    assert '"Method":"/pluginregistration.Registration/NotifyRegistrationStatus"' in call_line(
        entry, LogFormat.KUBERNETES_E2E, 0
    )
