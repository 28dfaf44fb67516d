"""Which calls a filter finds, and what a filter may not ask."""

from __future__ import annotations

from typing import Any

import pytest

from csi_spec import csi_pb2
from kubelet_spec import pluginregistration_pb2
from mockdriver.journal.filters import CallFilter
from mockdriver.journal.log_lines import LogFormat, call_line
from mockdriver.validation.errors import InvalidInput
from tests.journal.recorded import SmallJournal
from tests.requests import volumes


def publish(**fields: Any) -> csi_pb2.ControllerPublishVolumeRequest:
    return csi_pb2.ControllerPublishVolumeRequest(**fields)


# -------------------------------------------------------------------------------- what is found


def some_calls() -> SmallJournal:
    """Return a journal of five calls, of which the fourth is in flight."""
    small = SmallJournal()
    small.call(publish(volume_id="vol-1", node_id="i-1"), "ControllerPublishVolume")
    second = small.begin(publish(volume_id="vol-10", node_id="i-2"), "ControllerPublishVolume")
    second.faults = ("flaky", "slow")
    small.end(second, "ABORTED", number=10, message="no disk vol-1")
    third = small.call(
        csi_pb2.NodeUnpublishVolumeRequest(volume_id="vol-2"),
        "NodeUnpublishVolume",
        service="Node",
        node_id="i-1",
    )
    third.notes = ("still staged",)
    small.begin(b"", "NodeGetInfo", service="Node", node_id="i-2")
    small.fail("NOT_FOUND", csi_pb2.DeleteVolumeRequest(volume_id="vol-1"))
    return small


@pytest.mark.parametrize(
    ("wanted", "found"),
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
def test_a_filter_finds_the_calls_that_meet_all_of_it(
    wanted: dict[str, Any], found: list[int]
) -> None:
    assert some_calls().sequences(CallFilter(**wanted)) == found


# ----------------------------------------------------------------------------- fields of messages


def test_bytes_that_are_no_request_have_no_fields() -> None:
    small = SmallJournal()
    small.call(b"\x0a\xff")
    assert small.sequences(CallFilter(request={"volume_id": ""})) == []


def test_a_response_has_fields_only_if_the_call_was_ok() -> None:
    small = SmallJournal()
    response = csi_pb2.ControllerGetNodeInfoResponse(published_volumes=volumes("a", "b"))
    entry = small.begin(b"", "ControllerGetNodeInfo")
    unset = CallFilter(response={"max_volumes_per_node": "0"})
    assert small.sequences(unset) == []
    small.end(entry, response=response)
    small.fail("ABORTED", b"", "ControllerGetNodeInfo")
    assert small.sequences(unset) == [1]
    assert small.sequences(CallFilter(response={"published_volumes[*].volume_id": "b"})) == [1]
    assert small.sequences(CallFilter(response={"published_volumes[0].volume_id": "b"})) == []


def test_the_node_that_a_request_names_comes_before_the_one_that_was_asked() -> None:
    small = SmallJournal()
    small.call(publish(node_id="i-1"), "ControllerPublishVolume", node_id="i-9")
    assert small.sequences(CallFilter(node_id="i-1")) == [1]
    assert small.sequences(CallFilter(node_id="i-9")) == []


# --------------------------------------------------------------------------------------- mistakes

MISTAKES: list[tuple[dict[str, Any], str]] = [
    (
        {"rpc": "ControlerGetNodeInfo"},
        'rpc: unknown RPC "ControlerGetNodeInfo", did you mean "ControllerGetNodeInfo"\\?',
    ),
    ({"rpc": "NodeGetInfo", "service": "Controller"}, 'rpc: unknown RPC "NodeGetInfo"'),
    ({"service": "node"}, 'service: unknown service "node", did you mean "Node"\\?'),
    ({"code": "OKAY"}, 'code: "OKAY" is not a status code, did you mean "OK"\\?'),
    ({"code": "!17"}, 'code: "17" is not a status code; expected one of: OK, '),
    ({"after": -1}, "after: -1 is not allowed; expected 0 or more"),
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


@pytest.mark.parametrize(("fields", "text"), MISTAKES, ids=[item[1][:40] for item in MISTAKES])
def test_what_no_call_can_ever_meet_is_a_mistake(fields: dict[str, Any], text: str) -> None:
    with pytest.raises(InvalidInput, match=text):
        CallFilter(**fields)


def test_a_filter_in_words_has_its_conditions_in_the_order_of_its_fields() -> None:
    wanted = CallFilter(
        request={"volume_id": "v", "node_id": "i-1"}, code="!OK", rpc="Controller*", after=3
    )
    assert str(wanted) == (
        ' with rpc="Controller*", code="!OK", request.node_id="i-1", request.volume_id="v" '
        "after call 3"
    )
    assert str(CallFilter()) == ""


def test_a_hostile_pattern_does_not_take_its_time() -> None:
    small = SmallJournal()
    small.call(csi_pb2.CreateVolumeRequest(name="a" * 100_000), "CreateVolume")
    hostile = "*a" * 2_000 + "b"
    assert small.sequences(CallFilter(request={"name": hostile})) == []


def test_the_kubelets_calls_at_a_registration_socket_can_be_asked_for() -> None:
    small = SmallJournal()
    request = pluginregistration_pb2.RegistrationStatus(plugin_registered=True)
    entry = small.journal.begin(
        service="Registration",
        rpc="NotifyRegistrationStatus",
        request_type=pluginregistration_pb2.RegistrationStatus,
        response_type=pluginregistration_pb2.RegistrationStatusResponse,
        request_bytes=request.SerializeToString(),
        node_id="i-1",
    )
    small.end(entry)
    wanted = CallFilter(service="Registration", request={"plugin_registered": "true"})
    assert small.sequences(wanted) == [1]
    assert small.sequences(CallFilter(rpc="Notify*", node_id="i-1")) == [1]
    assert '"Method":"/pluginregistration.Registration/NotifyRegistrationStatus"' in call_line(
        entry, LogFormat.KUBERNETES_E2E, 0
    )
