"""Which RPCs and cloud APIs a fault targets, and how invalid faults are reported."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product
from typing import Any

import pytest

from csi_spec import csi_pb2
from mockdriver.cloud import API_NAMES, errors
from mockdriver.faults.matching import (
    MAX_FIELDS,
    MAX_HEADER_BYTES,
    MAX_PATTERN_CHARACTERS,
    compile_fault,
)
from mockdriver.faults.secret_fields import SERVICE_ACCOUNT_TOKENS
from mockdriver.faults.targets import CLOUD_ERRORS, CLOUD_FIELDS, ERROR_NAMES, rpcs
from mockdriver.journal.filters import CallFilter
from mockdriver.validation.errors import InvalidInput, format_path
from tests.faults.calls import make_fault

DETAIL = {"@type": "google.rpc.ErrorInfo"}


def problems(**keys: Any) -> list[str]:
    reported = compile_fault(make_fault(**keys))[1]
    return [f"{format_path(('fault', *location))}: {text}" for location, text in reported]


def targets(**keys: Any) -> set[str]:
    matcher, reported = compile_fault(make_fault(code="ABORTED", **keys))
    assert reported == []
    return set(matcher.names)


@pytest.mark.parametrize("rpc", rpcs())
def test_every_csi_rpc_can_be_a_fault_target(rpc: str) -> None:
    assert targets(rpc=rpc) == {rpc}


@pytest.mark.parametrize("pattern", ["Identity/*", "csi.v1.Identity*"])
def test_rpc_pattern_can_name_a_service(pattern: str) -> None:
    assert targets(rpc=pattern) == {"GetPluginInfo", "GetPluginCapabilities", "Probe"}


def test_every_cloud_api_accepts_only_its_own_errors() -> None:
    assert set(CLOUD_FIELDS) == set(CLOUD_ERRORS) == set(API_NAMES)
    for api in API_NAMES:
        for error in ERROR_NAMES:
            assert issubclass(getattr(errors, error), errors.CloudError)
            assert bool(problems(cloud_api=api, error=error)) == (error not in CLOUD_ERRORS[api])


def test_wildcard_fault_targets_only_rpcs_that_have_every_field_in_its_conditions() -> None:
    assert targets(rpc="*") == set(rpcs())
    assert targets(rpc="Controller*Volume", request={"node_id": "i-1"}) == {
        "ControllerPublishVolume",
        "ControllerUnpublishVolume",
    }
    assert targets(rpc="Node*", request={"target_path": "*", "readonly": "true"}) == {
        "NodePublishVolume"
    }
    assert targets(cloud_api="*", request={"disk": "vol-*"}, node_id="i-1") == {"attach", "detach"}
    assert compile_fault(make_fault(cloud_api="*", error="SlotsExhausted"))[0].names == ("attach",)


GET_INFO = {"rpc": "ControllerGetNodeInfo"}


@pytest.mark.parametrize(
    ("keys", "problem"),
    [
        ({"code": "ABORTED"}, "fault: exactly one of rpc and cloud_api"),
        ({"code": "ABORTED", "rpc": "Probe", "cloud_api": "attach"}, "fault: exactly one"),
        ({"rpc": "GetNodeInfo", "code": "ABORTED"}, 'rpc: unknown RPC "GetNodeInfo", did you '),
        ({"rpc": "GetMetadata", "code": "ABORTED"}, "rpc: unknown RPC"),
        ({"cloud_api": "attach_disk", "code": "ABORTED"}, 'did you mean "attach"?'),
        ({"rpc": "DeleteVolume", "node_id": "i", "code": "ABORTED"}, "node_id: DeleteVolume calls"),
        (
            {"cloud_api": "delete_disk", "node_id": "i", "code": "ABORTED"},
            "delete_disk calls have no node",
        ),
        (
            {"rpc": "Node*", "request": {"volume_capability.mount.type": "x"}, "hold": "b"},
            'request["volume_capability.mount.type"]: unknown MountVolume field',
        ),
        ({"cloud_api": "attach", "request": {"instanc": "i"}, "hold": "b"}, 'mean "instance"?'),
        (
            {"rpc": "*", "request": {"name": "a", "snapshot_id": "b"}, "hold": "b"},
            "rpc: no RPC has",
        ),
        ({**GET_INFO, "reply": {"max_volume_per_node": 1}}, 'mean "max_volumes_per_node"?'),
        ({"rpc": "CreateVolume", "reply": {"volume.content_source.type": {}}}, 'field "type"'),
        ({"rpc": "Create*", "request": {"x": "y"}, "hold": "b"}, "unknown CreateVolumeRequest"),
        ({"rpc": "Probe"}, "fault: the fault has no action; set one of code, error, no_answer, "),
        (
            {**GET_INFO, "exit": 0, "no_answer": True},
            "at most one of code, error, no_answer, reply, exit",
        ),
        (
            {"rpc": "Probe", "no_answer": True, "message": "m"},
            "message: this key requires a code other",
        ),
        (
            {"rpc": "Probe", "code": "OK", "details": (DETAIL,)},
            "details: this key requires a code other",
        ),
        ({"rpc": "Probe", "error": "Throttled"}, "error: error requires cloud_api"),
        ({"cloud_api": "attach", "reply": {"a": 1}}, "reply: a cloud API's response cannot"),
        ({"cloud_api": "attach", "code": "OK"}, "code: a cloud API's response cannot"),
        ({"rpc": "Probe", "code": "ABORTED", "details": ({},)}, '"@type" is required'),
        (
            {"rpc": "Probe", "code": "ABORTED", "details": (DETAIL, {"@type": "google.rpc.Hel"})},
            'details[1]: unknown detail type "google.rpc.Hel"',
        ),
        (
            {"rpc": "Probe", "code": "ABORTED", "details": ({**DETAIL, "reasn": "r"},)},
            'unknown field "reasn"',
        ),
        (
            {"rpc": "Probe", "code": "ABORTED", "message": "é" * (MAX_HEADER_BYTES // 6 + 1)},
            "message: the error needs 7002 bytes",
        ),
        (
            {
                "rpc": "Probe",
                "code": "ABORTED",
                "details": ({**DETAIL, "reason": "r" * MAX_HEADER_BYTES},),
            },
            "details: the error needs",
        ),
        ({"rpc": "*" * (MAX_PATTERN_CHARACTERS + 1), "code": "ABORTED"}, "rpc: "),
        (
            {
                "rpc": "CreateVolume",
                "request": {f"parameters.{n}": "*" for n in range(MAX_FIELDS + 1)},
                "code": "ABORTED",
            },
            "request: 101 fields exceed",
        ),
    ],
    ids=lambda item: str(item)[:50],
)
def test_invalid_fault_is_rejected_with_a_reason(keys: dict[str, Any], problem: str) -> None:
    (line,) = problems(**keys)
    assert problem in line


def test_fault_can_reach_each_size_limit() -> None:
    request = {f"parameters.{n}": "*" for n in range(MAX_FIELDS - 1)}
    request["name"] = "n" * MAX_PATTERN_CHARACTERS
    message = "m" * MAX_HEADER_BYTES
    assert problems(rpc="CreateVolume", request=request, code="ABORTED", message=message) == []


def test_oversized_filter_is_rejected_only_for_its_size() -> None:
    with pytest.raises(InvalidInput, match="at most") as error:
        CallFilter(rpc="x" * (MAX_PATTERN_CHARACTERS + 1))
    assert len(error.value.problems) == 1


@pytest.mark.parametrize("when", [None, "before", "after"])
@pytest.mark.parametrize("action", [{}, {"code": "ABORTED"}, {"no_answer": True}, {"exit": 0}])
def test_delay_and_hold_work_alone_or_with_any_response_action(
    action: dict[str, Any], when: str | None
) -> None:
    assert problems(**GET_INFO, **action, delay_seconds=1.0, hold="b", when=when) == []


# ----------------------------------------------------------------------------------------- secrets


def secret_paths(type_: Any, prefix: str = "") -> Iterator[str]:
    """Recursively yield every path that can hold a secret in a message type."""
    for field in type_.fields:
        path = prefix + field.name
        if field.message_type is None:
            assert not field.GetOptions().Extensions[csi_pb2.csi_secret]
        elif field.GetOptions().Extensions[csi_pb2.csi_secret]:
            yield f"{path}.password"
            yield f"{path}['password']"
        elif field.message_type.GetOptions().map_entry:
            yield f"{path}.{SERVICE_ACCOUNT_TOKENS}"
            yield f'{path}["{SERVICE_ACCOUNT_TOKENS}"]'
        elif not field.message_type.full_name.startswith("google."):
            yield from secret_paths(field.message_type, f"{path}{'[*]' * field.is_repeated}.")


def test_faults_and_filters_cannot_match_on_secrets() -> None:
    tried = 0
    for rpc, method in rpcs().items():
        sides = {"request": method.input_type, "response": method.output_type}
        paths = [(side, path) for side, type_ in sides.items() for path in secret_paths(type_)]
        for (side, path), pattern in product(paths, ("*", "", "s*", "swordfish")):
            tried += 1
            for rpc_pattern in (rpc, "*"):
                fields: dict[str, Any] = {"rpc": rpc_pattern, side: {path: pattern}}
                with pytest.raises(InvalidInput, match="secret fields"):
                    CallFilter(**fields)
            if side == "request":
                (line,) = problems(rpc=rpc, request={path: pattern}, code="ABORTED")
                assert "secret fields" in line
    assert tried > 100
