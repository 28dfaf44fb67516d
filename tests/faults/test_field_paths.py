"""Reading, matching and overriding message fields by path."""

from __future__ import annotations

from functools import partial
from typing import Any

import pytest
from google.protobuf import wrappers_pb2

from csi_spec import csi_pb2
from mockdriver.faults.field_paths import (
    MAX_PATH_CHARACTERS,
    parse,
    parse_condition,
    parse_in_schemas,
    to_json_dict,
)
from mockdriver.faults.overrides import apply_overrides, override_problem
from mockdriver.faults.secret_fields import SERVICE_ACCOUNT_TOKENS

Mode = csi_pb2.VolumeCapability.AccessMode

REQUEST = csi_pb2.CreateVolumeRequest(
    name="pvc-1",
    capacity_range=csi_pb2.CapacityRange(required_bytes=-5),
    volume_capabilities=[
        csi_pb2.VolumeCapability(
            mount=csi_pb2.VolumeCapability.MountVolume(fs_type="ext4", mount_flags=["ro", "x"]),
            access_mode=Mode(mode=Mode.SINGLE_NODE_WRITER),
        ),
        csi_pb2.VolumeCapability(
            block=csi_pb2.VolumeCapability.BlockVolume(),
            access_mode=Mode(mode=99),  # type: ignore[arg-type]  # not a CSI access mode
        ),
    ],
    parameters={"type": "fast", "csi.storage.k8s.io/fstype": "xfs", 'a"[0]': "odd", "": "empty"},
    secrets={"key": "a secret"},
    accessibility_requirements=csi_pb2.TopologyRequirement(
        requisite=[csi_pb2.Topology(segments={"zone": "z-1"}), csi_pb2.Topology()]
    ),
)


def strings_at(path: str, message: Any = REQUEST) -> list[str | None]:
    return list(parse(path, message.DESCRIPTOR).strings(to_json_dict(message)))


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("name", ["pvc-1"]),
        ("capacity_range.required_bytes", ["-5"]),
        ("capacity_range.limit_bytes", ["0"]),
        ("capacity_range", ["there"]),
        ("volume_content_source", [None]),
        ("volume_content_source.snapshot.snapshot_id", [None]),
        ("volume_content_source.type", [None]),
        ("volume_capabilities[0].access_mode.mode", ["SINGLE_NODE_WRITER"]),
        ("volume_capabilities.0.access_mode.mode", ["SINGLE_NODE_WRITER"]),
        ("volume_capabilities[2].access_mode.mode", [None]),
        ("volume_capabilities[*].access_mode.mode", ["SINGLE_NODE_WRITER", "99"]),
        ("volume_capabilities.*.access_type", ["mount", "block"]),
        ("volume_capabilities[1].mount.fs_type", [None]),
        ("volume_capabilities[1].block", ["there"]),
        ("volume_capabilities[0].mount.mount_flags[*]", ["ro", "x"]),
        ("volume_capabilities[0].mount.mount_flags", ["there"]),
        ("volume_capabilities[0]", ["there"]),
        ("parameters", ["there"]),
        ("mutable_parameters", [None]),
        ("parameters.type", ["fast"]),
        ("parameters.other", [None]),
        ("parameters.csi.storage.k8s.io/fstype", ["xfs"]),
        ('parameters["csi.storage.k8s.io/fstype"]', ["xfs"]),
        ("parameters['csi.storage.k8s.io/fstype']", ["xfs"]),
        ('parameters.a"[0]', ["odd"]),
        ('parameters[""]', ["empty"]),
        ("accessibility_requirements.requisite[*].segments.zone", ["z-1", None]),
        ("accessibility_requirements.preferred[*].segments.zone", [None]),
    ],
)
def test_path_yields_field_values_as_strings(path: str, expected: list[str | None]) -> None:
    assert strings_at(path) == expected


def test_booleans_wrappers_and_timestamps_are_read_as_scalars() -> None:
    assert strings_at("readonly", csi_pb2.ControllerPublishVolumeRequest(readonly=True)) == ["true"]
    assert strings_at("readonly", csi_pb2.ControllerPublishVolumeRequest()) == ["false"]
    ready = csi_pb2.ProbeResponse(ready=wrappers_pb2.BoolValue(value=False))
    assert strings_at("ready", ready) == ["false"]
    assert strings_at("ready", csi_pb2.ProbeResponse()) == [None]
    snapshot = csi_pb2.Snapshot()
    snapshot.creation_time.FromJsonString("2026-11-30T12:00:00Z")
    assert strings_at("creation_time", snapshot) == ["2026-11-30T12:00:00Z"]


@pytest.mark.parametrize(
    ("path", "problem"),
    [
        ("nam", 'unknown CreateVolumeRequest field "nam", did you mean "name"?'),
        ("capacity_range.limit_byte", 'did you mean "limit_bytes"?'),
        ("volume_capabilities[0].mount.type", "unknown MountVolume field"),
        ("", 'unknown CreateVolumeRequest field ""'),
        (".name", "unknown CreateVolumeRequest field"),
        ("capacity_range.", "unknown CapacityRange field"),
        ("capacity_range[0]", "expected a path such as capacity_range"),
        ("volume_capabilities[0]x", "expected a path such as"),
        ("volume_capabilities[0][0]", "expected a path such as"),
        ("name.x", "expected a path such as"),
        ("volume_capabilities[0].access_type.mount", "expected a path such as volume_"),
        ("volume_capabilities.mount", "expected a path such as volume_capabilities[0]"),
        ("volume_capabilities[-1]", "expected a path such as volume_capabilities[0]"),
        ("volume_capabilities[1000]", "expected a path such as volume_capabilities[0]"),
        ("parameters.", 'expected a path such as parameters["key"]'),
        ("parameters[type]", 'expected a path such as parameters["key"]'),
        ('parameters["a"].key', 'expected a path such as parameters["a"]'),
        ("secrets>", "secret fields"),
        ("capacity_range.limit_bytes>", "its value can be a comparison"),
        ("n" * MAX_PATH_CHARACTERS, "unknown CreateVolumeRequest field"),
        ("n" * (MAX_PATH_CHARACTERS + 1), f"at most {MAX_PATH_CHARACTERS} characters"),
    ],
)
def test_invalid_path_error_explains_what_is_allowed(path: str, problem: str) -> None:
    assert problem in str(parse(path, csi_pb2.CreateVolumeRequest.DESCRIPTOR).problem)


@pytest.mark.parametrize("item", ["volume_capabilities[0]", 'parameters["parameters"]'])
def test_suggested_path_has_no_second_subscript(item: str) -> None:
    assert str(parse(f"{item}x", REQUEST.DESCRIPTOR).problem).endswith(f"such as {item}")


# ---------------------------------------------------------------------------------- conditions


@pytest.mark.parametrize(
    ("path", "value", "is_met"),
    [
        ("name", "pvc-*", True),
        ("name", "pvc", False),
        ("capacity_range.required_bytes", "-5", True),
        ("volume_capabilities[0].access_mode.mode", "SINGLE_*", True),
        ("volume_capabilities[*].access_mode.mode", "MULTI_NODE_MULTI_WRITER", False),
        ("volume_capabilities[0].access_mode.mode", "1", True),
        ("volume_capabilities[0].access_type", "mount", True),
        ("volume_content_source", "", True),
        ("volume_content_source", "*", False),
        ("capacity_range", "*", True),
        ("capacity_range", "", False),
        ("parameters.other", "", True),
        ("parameters.other", "*", False),
        ("parameters.type", "", False),
        ("accessibility_requirements.requisite[*].segments.zone", "", True),
        ("secrets", "*", True),
    ],
)
def test_condition_compares_field_values_as_strings(path: str, value: str, is_met: bool) -> None:
    paths, pattern, _ = parse_condition(path, value, {"CreateVolume": REQUEST.DESCRIPTOR})
    actual = paths["CreateVolume"].strings(to_json_dict(REQUEST))
    assert any(map(pattern.matches, actual)) == is_met


@pytest.mark.parametrize(
    ("path", "value", "problem"),
    [
        ("capacity_range.required_bytes", "big", "an integer"),
        ("capacity_range", "x", 'expected "*" (set)'),
        ("capacity_range.required_bytes", ">5,<6", "that some number satisfies"),
        ("volume_capabilities[0].mount.mount_flags", "ro", 'expected "*" (set)'),
        ("parameters", "fast", 'expected "*" (set)'),
        ("volume_capabilities[0].access_mode.mode", "SINGLE_NODE_WRITR", "did you mean"),
        ("volume_capabilities[0].access_type", "mounted", 'did you mean "mount"?'),
        ("secrets.key", "a*", "secret fields"),
        ("secrets.key", "*", "secret fields"),
        (f"parameters.{SERVICE_ACCOUNT_TOKENS}", "a*", "secret fields"),
    ],
)
def test_condition_on_an_impossible_value_or_a_secret_is_rejected(
    path: str, value: str, problem: str
) -> None:
    paths, _, message = parse_condition(path, value, {"CreateVolume": REQUEST.DESCRIPTOR})
    assert not paths
    assert problem in str(message)


# ----------------------------------------------------------------------------------- overrides

NODE = csi_pb2.ControllerGetNodeInfoResponse(
    max_volumes_per_node=23,
    accessible_topology=csi_pb2.Topology(segments={"zone": "z-1", "region": "r"}),
    published_volumes=[csi_pb2.ControllerGetNodeInfoResponse.PublishedVolume(volume_id="vol-1")],
)


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        ({"max_volumes_per_node": 5}, {"max_volumes_per_node": "5"}),
        (
            {"max_volumes_per_node": "-9007199254740993"},
            {"max_volumes_per_node": str(-(2**53) - 1)},
        ),
        ({"max_volumes_per_node": None}, {"max_volumes_per_node": None}),
        ({"published_volumes": []}, {"published_volumes": None}),
        (
            {"published_volumes": ["a", {"volume_id": "b"}]},
            {"published_volumes": [{"volume_id": "a"}, {"volume_id": "b"}]},
        ),
        (
            {"published_volumes[2]": "z"},
            {"published_volumes": [{"volume_id": "vol-1"}, {}, {"volume_id": "z"}]},
        ),
        ({"published_volumes[0].volume_id": None}, {"published_volumes": [{}]}),
        ({"published_volumes[0]": None}, {"published_volumes": [{}]}),
        ({"accessible_topology": {}}, {"accessible_topology": {}}),
        (
            {
                "accessible_topology.segments.zone": "z-9",
                "accessible_topology.segments.region": None,
                'accessible_topology.segments["topology.x/rack"]': "r-1",
            },
            {"accessible_topology": {"segments": {"zone": "z-9", "topology.x/rack": "r-1"}}},
        ),
    ],
)
def test_override_changes_only_the_addressed_field(
    values: dict[str, Any], expected: dict[str, Any]
) -> None:
    merged = {**to_json_dict(NODE), **expected}
    assert to_json_dict(apply_overrides(NODE, values)) == {
        name: value for name, value in merged.items() if value is not None
    }


def test_override_creates_missing_parents_and_list_items() -> None:
    actual = apply_overrides(
        csi_pb2.ListVolumesResponse(),
        {
            "entries[1].volume.accessible_topology[0].segments.zone": "z",
            "entries[0].status.published_node_ids[1]": "i-1",
        },
    )
    assert to_json_dict(actual)["entries"] == [
        {"status": {"published_node_ids": ["", "i-1"]}},
        {"volume": {"accessible_topology": [{"segments": {"zone": "z"}}]}},
    ]


@pytest.mark.parametrize("count", [0, 2])
def test_override_clears_a_field_of_each_list_item(count):
    entry = {"volume": {"volume_id": "v"}}
    response = csi_pb2.ListVolumesResponse(entries=[entry | {"status": {}}] * count)

    actual = apply_overrides(response, {"entries[*].status": None})

    assert actual == csi_pb2.ListVolumesResponse(entries=[entry] * count)
    assert override_problem(parse("entries[*].status", response.DESCRIPTOR), None) is None


def test_overriding_a_oneof_member_clears_the_other() -> None:
    source = csi_pb2.VolumeContentSource
    volume = csi_pb2.Volume(content_source=source(volume=source.VolumeSource(volume_id="v")))
    actual = apply_overrides(volume, {"content_source.snapshot.snapshot_id": "s"})
    assert to_json_dict(actual) == {"content_source": {"snapshot": {"snapshot_id": "s"}}}


@pytest.mark.parametrize(
    ("path", "value", "problem"),
    [
        ("max_volumes", 5, 'did you mean "max_volumes_per_node"?'),
        ("max_volumes_per_node", "x", '"x" is not allowed; '),
        ("max_volumes_per_node", 1.5, "an integer"),
        ("max_volumes_per_node", float("nan"), "an integer"),
        ("max_volumes_per_node", 2**63, "expected at most"),
        ("published_volumes", "x", '"x" is not allowed; '),
        ("published_volumes", [[3]], "expected a mapping"),
        ("published_volumes[*]", "x", "an index such as [0]"),
        ("published_volumes[*]", None, "an index such as [0]"),
        ("published_volumes[*].volume_id", "x", "an index such as [0]"),
        ("accessible_topology", {"segment": {}}, 'unknown field "segment"'),
        ("accessible_topology.segments", {"\udfff": "a"}, "surrogate"),
        ("accessible_topology.segments.zone", [], "expected a string"),
    ],
)
def test_invalid_override_is_rejected_with_a_reason(path: str, value: Any, problem: str) -> None:
    check = partial(override_problem, value=value)
    paths, message = parse_in_schemas(path, {"ControllerGetNodeInfo": NODE.DESCRIPTOR}, check)
    assert not paths
    assert problem in str(message)
    assert str(message).isprintable()
