"""Sends hostile values in every field of every RPC, over a socket.

Each request is valid except for one value. The response must have a code that the CSI spec allows,
and an INVALID_ARGUMENT message must name the field.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, cast

import grpc
import pytest
from google.protobuf.descriptor import Descriptor, FieldDescriptor
from google.protobuf.message import Message

from csi_spec import csi_pb2
from mockdriver.co.calling import CallResult, call
from mockdriver.driver.rpcs import RPCS, Rpc
from mockdriver.endpoint import grpc_target
from tests.driver.request_fields import (
    LIMITED_FIELDS,
    SECRET,
    LimitedField,
    fill_secrets,
    limited_fields,
)
from tests.mounts.watched_tree import State, canaries, state_of
from tests.requests import CAPABILITY, is_ready
from tests.serving import ServerHandle, serving

SCENARIO = """
scenario: hostile
cloud:
  instance_types: {t: {slots: 20}}
  instances: [{id: i-1, type: t, zone: a, boot_disk: boot, attached: [vol-1]}]
  disks: [{id: vol-free, zone: a}]
  snapshots:
    - {id: snap-1, disk: vol-1}
    - {id: snap-2, disk: vol-1, tags: {csi-group-snapshot: group-1}}
"""

HOSTILE_STRINGS = [
    *("", " ", "\0", "\n", "\r\n", "\t", "\x1b[31m", "\x7f", "\x85", "\u2028", "\u202e", "\ufeff"),
    *("../../etc/passwd", "/etc/passwd", "/dev/null", "/proc/self/mem", "/", "//", ".", "..", "~"),
    *("%s%n%x", "{}{0}{x!r}", "${HOME}", "$(touch pwned)", "`id`", "; rm -rf x", "' OR 1=1 --"),
    *("<script>", '{"a": 1}', "!!python/object:os.system", "\U0001f600" * 30, "e\u0301" * 40),
    *("-1", "0", "9" * 100, "NaN", "null", "true", "vol-1\0", "vol-1 ", "VOL-1", "boot"),
]
"""Strings that careless handling of an ID, name, path or token could misinterpret."""

UNKNOWN_FIELDS = b"\xfa\x3e\x05hello" + b"\xf8\x3e\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01"
"""Two fields that CSI does not define: a string and the largest possible varint."""

ALLOWED_CODES = {
    "CreateVolume": {"ALREADY_EXISTS", "OUT_OF_RANGE", "RESOURCE_EXHAUSTED"},
    "DeleteVolume": {"FAILED_PRECONDITION"},
    "ControllerPublishVolume": {"NOT_FOUND", "ALREADY_EXISTS", "FAILED_PRECONDITION"},
    "ControllerUnpublishVolume": {"FAILED_PRECONDITION"},  # A boot disk cannot be detached.
    "ValidateVolumeCapabilities": {"NOT_FOUND"},
    "ListVolumes": {"ABORTED"},
    "ControllerGetVolume": {"NOT_FOUND"},
    "ControllerGetNodeInfo": {"NOT_FOUND"},
    "ControllerExpandVolume": {"NOT_FOUND"},
    "ControllerModifyVolume": {"NOT_FOUND"},
    "CreateSnapshot": {"NOT_FOUND", "ALREADY_EXISTS", "RESOURCE_EXHAUSTED"},
    "ListSnapshots": {"ABORTED"},
    "GetSnapshot": {"NOT_FOUND"},
    "ControllerGetVolumeHealth": {"NOT_FOUND"},
    "ControllerListVolumeHealth": {"ABORTED"},
    "CreateVolumeGroupSnapshot": {"NOT_FOUND", "ALREADY_EXISTS"},
    "GetVolumeGroupSnapshot": {"NOT_FOUND"},
    "GetMetadataAllocated": {"NOT_FOUND"},
    "GetMetadataDelta": {"NOT_FOUND"},
    "NodeStageVolume": {"NOT_FOUND", "ALREADY_EXISTS", "FAILED_PRECONDITION"},
    "NodeUnstageVolume": {"NOT_FOUND"},
    "NodePublishVolume": {"NOT_FOUND", "ALREADY_EXISTS", "FAILED_PRECONDITION"},
    "NodeUnpublishVolume": {"NOT_FOUND", "FAILED_PRECONDITION"},
    "NodeGetVolumeStats": {"NOT_FOUND"},
    "NodeExpandVolume": {"NOT_FOUND"},
    "NodeGetVolumeHealth": {"NOT_FOUND"},
}
"""The codes that the spec allows for each RPC, besides OK and INVALID_ARGUMENT."""

_FIELD_OVERRIDES = {
    "DeleteVolume": {"volume_id": "vol-not-there"},
    "ControllerUnpublishVolume": {"volume_id": "vol-free"},
    "DeleteSnapshot": {"snapshot_id": "snap-not-there"},
    "DeleteVolumeGroupSnapshot": {"group_snapshot_id": "group-not-there"},
}
"""Field overrides that keep destructive RPCs away from the resources that later tests need."""

WATCHED_SYSTEM_FILES = (Path("/etc/passwd"), Path("/dev/null"))


@dataclass(frozen=True)
class Target:
    """The server under test, a channel to it, and the directory for staging and target paths."""

    server: ServerHandle
    channel: grpc.Channel
    directory: Path

    def send(self, rpc: str, request: Message | bytes) -> CallResult:
        """Send a request message, or raw bytes, to an RPC."""
        row = next(row for row in RPCS if row.name == rpc)
        body = request if isinstance(request, bytes) else request.SerializeToString()
        response = getattr(csi_pb2, f"{rpc}Response")
        method: Any = self.channel.unary_unary(
            f"/csi.v1.{row.service}/{rpc}", response_deserializer=response.FromString
        )
        return call(method, body)

    def valid_request(self, rpc: str) -> Any:
        """Return a request that succeeds."""
        request: Any = getattr(csi_pb2, f"{rpc}Request")()
        values = {
            "name": "pvc-valid",
            "volume_id": "vol-1",
            "source_volume_id": "vol-1",
            "source_volume_ids": ["vol-1"],
            "snapshot_id": "snap-1",
            "base_snapshot_id": "snap-1",
            "target_snapshot_id": "snap-1",
            "group_snapshot_id": "group-1",
            "snapshot_ids": ["snap-2"],
            "node_id": "i-1",
            "staging_target_path": str(self.directory / "staging"),
            "target_path": str(self.directory / "pods" / "target"),
            "volume_path": str(self.directory / "staging"),
            **_FIELD_OVERRIDES.get(rpc, {}),
        }
        for name, field in request.DESCRIPTOR.fields_by_name.items():
            if name in values and field.is_repeated:
                getattr(request, name).extend(values[name])
            elif name in values:
                setattr(request, name, values[name])
            elif name == "capacity_range":
                request.capacity_range.required_bytes = 1
            elif name == "volume_capability":
                request.volume_capability.CopyFrom(CAPABILITY)
            elif name == "volume_capabilities":
                request.volume_capabilities.append(CAPABILITY)
        return request

    def undo(self, rpc: str, request: Any) -> None:
        """Revert a request's effects on the node, so that the next request sees the same state."""
        reverse = {
            "NodeStageVolume": "NodeUnstageVolume",
            "NodePublishVolume": "NodeUnpublishVolume",
        }.get(rpc)
        if reverse is not None:
            undo_request = getattr(csi_pb2, f"{reverse}Request")()
            for name in undo_request.DESCRIPTOR.fields_by_name:
                setattr(undo_request, name, getattr(request, name))
            self.send(reverse, undo_request)
        self.send("NodeStageVolume", self.valid_request("NodeStageVolume"))

    def state(self) -> State:
        """Return a snapshot of the filesystem state that must not change."""
        system_files = {
            str(path): (path.stat().st_mode, path.stat().st_size, path.stat().st_nlink)
            for path in WATCHED_SYSTEM_FILES
        }
        roots = {
            str(root): tuple(sorted(root.iterdir())) for root in (Path("/"), self.server.directory)
        }
        return {**state_of(self.directory), **system_files, **roots}


@pytest.fixture(scope="module")
def target() -> Iterator[Target]:
    """A server shared by all tests. Teardown checks that it is healthy and logged no secret."""
    with ExitStack() as stack:
        directory = Path(stack.enter_context(TemporaryDirectory(prefix="mockdriver-test-")))
        (directory / "staging").mkdir()
        (directory / "pods").mkdir()
        canaries(directory)
        server = stack.enter_context(serving(scenario=SCENARIO))
        options = [("grpc.max_receive_message_length", -1)]
        channel = grpc.insecure_channel(grpc_target(server.path), options=options)
        with channel:
            target = Target(server, channel, directory)
            target.undo("", None)
            # Create this volume first, so that no test can create it with other parameters.
            target.send("CreateVolume", target.valid_request("CreateVolume"))
            yield target
        with server.connect() as client:
            assert is_ready(client)
        assert server.stop() == 0
        log = server.log()
    for fragment in ("Traceback", " INTERNAL ", " UNKNOWN ", "\x1b", "\u2028", "\x85"):
        assert fragment not in log
    assert SECRET not in log


def assert_allowed_result(rpc: str, field: str, result: CallResult) -> None:
    """Assert that the spec allows the code, and that INVALID_ARGUMENT names the field."""
    assert result.code in {"OK", "INVALID_ARGUMENT", *ALLOWED_CODES.get(rpc, ())}, result
    if result.code == "INVALID_ARGUMENT":
        assert result.message.startswith((f"{field}: ", f"{field}[", f"{field}.")), result.message
        assert len(result.message) < 500
    assert not any(ord(character) < 0x20 for character in result.message)


RPC_NAMES = [rpc.name for rpc in RPCS]


def string_fields() -> list[tuple[str, str]]:
    """Return (RPC, field name) for each top-level string field of a request."""
    return [
        (rpc.name, field.name)
        for rpc in RPCS
        for field in request_fields(rpc)
        if field.type == FieldDescriptor.TYPE_STRING
    ]


def request_fields(rpc: Rpc) -> list[Any]:
    descriptor = cast(Descriptor, getattr(csi_pb2, f"{rpc.name}Request").DESCRIPTOR)
    return list(descriptor.fields)


@pytest.mark.parametrize("rpc", RPC_NAMES)
def test_request_without_hostile_values_succeeds(rpc: str, target: Target) -> None:
    request = target.valid_request(rpc)
    assert target.send(rpc, request).code == "OK"
    target.undo(rpc, request)


@pytest.mark.extended_except(every=5)
@pytest.mark.parametrize(("rpc", "field"), string_fields(), ids=lambda value: value)
def test_hostile_string_field_returns_an_allowed_code(rpc: str, field: str, target: Target) -> None:
    before = target.state()
    for text in HOSTILE_STRINGS:
        # For a path field, also try the string as a name in an existing directory.
        inside = [f"{target.directory}/canaries/{text}"] if field.endswith("_path") else []
        for value in (text, *inside):
            if (
                rpc == "NodePublishVolume"
                and field == "target_path"
                and is_unused_path(value, target)
            ):
                continue  # This is a valid target path.
            request = target.valid_request(rpc)
            if request.DESCRIPTOR.fields_by_name[field].is_repeated:
                getattr(request, field)[:] = [value]
            else:
                setattr(request, field, value)
            assert_allowed_result(rpc, field, target.send(rpc, request))
            target.undo(rpc, request)
    assert target.state() == before


def is_unused_path(value: str, target: Target) -> bool:
    """Return whether a path is absolute and unused, so that a target could be created there."""
    path = Path(value.replace("\0", ""))
    return path.is_absolute() and not os.path.lexists(path) and ".." not in path.parts


def test_target_with_a_hostile_name_is_created_and_removed(target: Target) -> None:
    before = target.state()
    for text in HOSTILE_STRINGS:
        if "/" in text or text in {"", ".", ".."} or "\0" in text or len(text.encode()) > 255:
            continue
        request = target.valid_request("NodePublishVolume")
        request.target_path = f"{target.directory}/pods/{text}"
        assert target.send("NodePublishVolume", request).ok
        assert [path.name for path in (target.directory / "pods").iterdir()] == [text]
        target.undo("NodePublishVolume", request)
        assert target.state() == before


def map_fields() -> list[tuple[str, str]]:
    """Return (RPC, field name) for each top-level map field of a request."""
    return [
        (rpc.name, field.name)
        for rpc in RPCS
        for field in request_fields(rpc)
        if field.message_type is not None and field.message_type.GetOptions().map_entry
    ]


@pytest.mark.extended_except(every=5)
@pytest.mark.parametrize(("rpc", "field"), map_fields(), ids=lambda value: value)
def test_hostile_map_entry_returns_an_allowed_code(rpc: str, field: str, target: Target) -> None:
    before = target.state()
    for text in HOSTILE_STRINGS:
        for entry in ({text: text}, {"max_attachments": text}):
            request = target.valid_request(rpc)
            getattr(request, field).update(entry)
            assert_allowed_result(rpc, field, target.send(rpc, request))
            target.undo(rpc, request)
    assert target.state() == before


def nested_strings() -> list[LimitedField]:
    """Return the string and map fields of nested messages."""
    return [place for place in LIMITED_FIELDS if "." in place.path]


@pytest.mark.parametrize("place", nested_strings(), ids=str)
def test_nested_field_of_any_length_returns_an_allowed_code(
    place: LimitedField, target: Target
) -> None:
    outer = place.path.split(".")[0].split("[")[0]
    for size in (0, 1, 127, 200):
        request = target.valid_request(place.rpc)
        if size >= 101 or not place.path.endswith(("segments", "mount_flags")):
            place.fill(request, size)
        assert_allowed_result(place.rpc, outer, target.send(place.rpc, request))
        target.undo(place.rpc, request)


NUMBERS = [0, 1, -1, 2**31 - 1, -(2**31), 2**63 - 1, -(2**63), 2**62]


@pytest.mark.parametrize("limit", NUMBERS)
@pytest.mark.parametrize("required", NUMBERS)
def test_extreme_capacity_range_returns_an_allowed_code(
    required: int, limit: int, target: Target
) -> None:
    request = target.valid_request("CreateVolume")
    request.name = f"pvc-{required}-{limit}"
    request.capacity_range.required_bytes = required
    request.capacity_range.limit_bytes = limit
    result = target.send("CreateVolume", request)
    assert_allowed_result("CreateVolume", "capacity_range", result)
    if required < 0 or limit < 0:
        assert result.code == "INVALID_ARGUMENT"


@pytest.mark.parametrize("number", [number for number in NUMBERS if abs(number) <= 2**31])
def test_extreme_max_entries_returns_an_allowed_code(number: int, target: Target) -> None:
    result = target.send("ListVolumes", csi_pb2.ListVolumesRequest(max_entries=number))
    assert_allowed_result("ListVolumes", "max_entries", result)
    assert (result.code == "OK") == (number >= 0)


@pytest.mark.parametrize("number", [0, 8, 99, -1, 2**31 - 1, -(2**31)])
@pytest.mark.parametrize(
    ("rpc", "field"),
    [
        (rpc.name, field.name)
        for rpc in RPCS
        for field in request_fields(rpc)
        if field.name.startswith("volume_capabilit")
    ],
    ids=str,
)
def test_unknown_access_mode_error_names_the_field(
    rpc: str, field: str, number: int, target: Target
) -> None:
    request = target.valid_request(rpc)
    value = getattr(request, field)
    capability = value[0] if field.endswith("ies") else value
    capability.access_mode.mode = number
    result = target.send(rpc, request)
    if (rpc, number) == ("GetCapacity", 0):  # external-provisioner 2.0 to 4.0 sends this request.
        assert result.code == "OK"
        return
    assert result.code == "INVALID_ARGUMENT"
    path = f"{field}[0]" if field.endswith("ies") else field
    assert result.message.startswith(f"{path}.access_mode.mode: ")


@pytest.mark.parametrize("rpc", RPC_NAMES)
def test_unknown_fields_are_ignored(rpc: str, target: Target) -> None:
    request = target.valid_request(rpc)
    body = UNKNOWN_FIELDS + request.SerializeToString() + UNKNOWN_FIELDS
    assert target.send(rpc, body).code == "OK"
    target.undo(rpc, request)


@pytest.mark.parametrize("rpc", RPC_NAMES)
def test_responses_never_contain_secrets(rpc: str, target: Target) -> None:
    for volume in ("vol-1", "vol-no-such", "\0"):
        request = target.valid_request(rpc)
        fill_secrets(request)
        if "volume_id" in request.DESCRIPTOR.fields_by_name:
            request.volume_id = volume
        result = target.send(rpc, request)
        assert SECRET not in str(result)
        # Also try a truncated request and one with trailing garbage.
        for body in (request.SerializeToString()[:-3], request.SerializeToString() + b"\xff"):
            assert SECRET not in str(target.send(rpc, body))
        target.undo(rpc, target.valid_request(rpc))


@pytest.mark.extended_except(every=5)
@pytest.mark.slow
@pytest.mark.parametrize("place", LIMITED_FIELDS, ids=str)
def test_oversized_field_is_named_in_a_short_error(place: LimitedField, target: Target) -> None:
    request = target.valid_request(place.rpc)
    place.fill(request, 5_000_000)
    result = target.send(place.rpc, request)
    assert result.code == "INVALID_ARGUMENT"
    assert result.message.startswith(f"{place.path}: has 5000000 bytes")
    assert len(result.message) < 500


def test_huge_unmatched_topology_list_returns_resource_exhausted(target: Target) -> None:
    request = target.valid_request("CreateVolume")
    request.name = "pvc-of-nowhere"
    topology = csi_pb2.Topology(segments={"topology.mock.csi.example.com/zone": "z" * 100})
    request.accessibility_requirements.requisite.extend([topology] * 20_000)
    # No zone matches, so the spec requires this code.
    assert target.send("CreateVolume", request).code == "RESOURCE_EXHAUSTED"


@pytest.mark.parametrize(
    "method",
    [
        *("csi.v1.Identity/NoSuchMethod", "csi.v1.Controller/controllergetnodeinfo"),
        *("csi.v1.NoSuchService/Probe", "csi.v0.Identity/Probe", "Probe", "csi.v1.Identity/", "/"),
        "csi.v1.Controller/VolumeGetHealth",
    ],
)
def test_unknown_method_returns_unimplemented(method: str, target: Target) -> None:
    assert call(target.channel.unary_unary(f"/{method}"), b"").code == "UNIMPLEMENTED"


def test_hostile_cases_cover_every_string_and_map_field() -> None:
    covered = {
        *string_fields(),
        *map_fields(),
        *((place.rpc, place.path) for place in nested_strings()),
    }
    expected = {
        (rpc.name, place.removesuffix("[0]"))
        for rpc in RPCS
        for place, _, _ in limited_fields(
            cast(Descriptor, getattr(csi_pb2, f"{rpc.name}Request").DESCRIPTOR)
        )
    }
    assert covered == expected
