"""csi.proto matches the published definition of CSI 1.14.0 exactly."""

from __future__ import annotations

import copy
import json
import re
from typing import Any

import pytest

from csi_spec import csi_pb2, csi_pb2_grpc
from tests.csi_spec.facts import compiled_facts, differences, load_document, published_facts

COMPILED = compiled_facts(csi_pb2.DESCRIPTOR)


def test_compiled_csi_proto_matches_the_published_spec() -> None:
    assert differences(published_facts(load_document()), COMPILED) == []


def test_proto_comparison_covers_every_element_of_the_published_spec() -> None:
    text = json.dumps(load_document())
    facts = published_facts(load_document())

    # Count keys in the JSON text to check that flattening dropped nothing. Each field, enum value
    # and extension has one "number" key, and each method has one "input" key.
    numbered = [path for path in facts if re.search(r"( field| value|^extension \S+) \w+$", path)]
    assert len(numbered) == text.count('"number"') > 0
    methods = [path for path in facts if re.search(r" method \w+$", path)]
    assert len(methods) == text.count('"input"') > 0
    # An option's name appears once in its declaration, and once for each use.
    uses = [path for path in facts if " option " in path]
    declarations = [path for path in facts if path.startswith("extension ")]
    assert len(uses) + len(declarations) == len(re.findall(r'"(?:alpha_\w+|csi_secret)"', text))
    assert len(declarations) == 7


# Changes to the published definition that the comparison must detect. Each row has a path into its
# JSON file, the new value, and the element that the reported difference must name.
DEVIATIONS: list[tuple[list[str | int], Any, str]] = [
    (["package"], "csi.v2", "package"),
    (["file"], "csi/csi.proto", "file"),
    (["extensions", 2, "number"], 1061, "extension google.protobuf.FieldOptions csi_secret"),
    (
        ["services", "csi.v1.Node", "methods", 0, "output"],
        "csi.v1.ProbeResponse",
        "service csi.v1.Node method NodeStageVolume",
    ),
    (
        ["services", "csi.v1.SnapshotMetadata", "methods", 0, "server_streaming"],
        False,
        "service csi.v1.SnapshotMetadata method GetMetadataAllocated",
    ),
    (
        ["services", "csi.v1.SnapshotMetadata", "options"],
        [],
        "service csi.v1.SnapshotMetadata option alpha_service",
    ),
    (
        ["messages", "csi.v1.Volume", "fields", 1, "number"],
        6,
        "message csi.v1.Volume field volume_id",
    ),
    (
        ["messages", "csi.v1.Volume", "fields", 2, "type"],
        "map<string, int64>",
        "message csi.v1.Volume field volume_context",
    ),
    (
        ["messages", "csi.v1.ListVolumesResponse", "fields", 0, "type"],
        "csi.v1.ListVolumesResponse.Entry",
        "message csi.v1.ListVolumesResponse field entries",
    ),
    (
        ["messages", "csi.v1.VolumeCapability", "fields", 2, "oneof"],
        "access_type",
        "message csi.v1.VolumeCapability field access_mode",
    ),
    (
        ["messages", "csi.v1.CreateVolumeRequest", "fields", 4, "options"],
        [],
        "message csi.v1.CreateVolumeRequest field secrets option csi_secret",
    ),
    (
        ["messages", "csi.v1.NodeGetVolumeStatsResponse", "reserved"],
        ["2-3"],
        "message csi.v1.NodeGetVolumeStatsResponse reserved 2-3",
    ),
    (
        ["reserved_enum_numbers", "csi.v1.NodeServiceCapability.RPC.Type"],
        [],
        "enum csi.v1.NodeServiceCapability.RPC.Type reserved 4-4",
    ),
    (
        ["enums", "csi.v1.VolumeUsage.Unit", 2, "number"],
        3,
        "enum csi.v1.VolumeUsage.Unit value INODES",
    ),
]


@pytest.mark.parametrize(("path", "value", "element"), DEVIATIONS)
def test_proto_comparison_names_the_element_that_differs(
    path: list[str | int], value: object, element: str
) -> None:
    release = copy.deepcopy(load_document())
    parent: Any = release
    for step in path[:-1]:
        parent = parent[step]
    assert parent.get(path[-1]) != value
    parent[path[-1]] = value

    report = differences(published_facts(release), COMPILED)

    assert report
    assert any(line.startswith(f"{element}: ") for line in report), report


@pytest.mark.parametrize("kind", ["services", "messages", "enums"])
def test_proto_comparison_reports_missing_and_extra_elements(kind: str) -> None:
    release = copy.deepcopy(load_document())
    name, facts = release[kind].popitem()
    only_compiled = differences(published_facts(release), COMPILED)
    release[kind][name] = facts
    release[kind]["csi.v1.Invented"] = facts
    only_published = differences(published_facts(release), COMPILED)

    assert any(f" {name}: published nothing" in line for line in only_compiled)
    assert any(" csi.v1.Invented: " in line for line in only_published)
    assert all("compiled nothing" in line for line in only_published)


def test_each_service_has_its_generated_grpc_classes() -> None:
    for name in csi_pb2.DESCRIPTOR.services_by_name:
        for attribute in (f"{name}Stub", f"{name}Servicer", f"add_{name}Servicer_to_server"):
            assert hasattr(csi_pb2_grpc, attribute), attribute
