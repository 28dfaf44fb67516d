"""pluginregistration.proto matches v1 of the kubelet's API exactly."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from kubelet_spec import pluginregistration_pb2, pluginregistration_pb2_grpc
from tests.csi_spec.facts import FACTS_DIRECTORY, compiled_facts, differences, published_facts


def published() -> dict[str, Any]:
    """Return a JSON description of the kubelet's API: its services, messages and fields.

    It describes pkg/apis/pluginregistration/v1 in k8s.io/kubelet v0.37.2.
    """
    text = (FACTS_DIRECTORY / "kubelet-registration-v1.json").read_text(encoding="utf-8")
    document: dict[str, Any] = json.loads(text)
    return document


def compiled() -> dict[str, str]:
    """Return a description of each service, message and field in our compiled proto.

    The file name is left out, because it is not part of the wire format.
    """
    facts = compiled_facts(pluginregistration_pb2.DESCRIPTOR)
    assert facts.pop("file") == "kubelet_spec/pluginregistration.proto"
    return facts


def test_compiled_registration_proto_matches_the_kubelet_api() -> None:
    assert differences(published_facts(published()), compiled()) == []


def test_changed_field_number_is_reported() -> None:
    document = published()
    document["messages"]["pluginregistration.RegistrationStatus"]["fields"][1]["number"] = 3

    (line,) = differences(published_facts(document), compiled())
    assert line.endswith("RegistrationStatus field error: published 3 string, compiled 2 string")


def test_service_has_a_typed_stub_and_servicer() -> None:
    for name in ("RegistrationStub", "RegistrationServicer"):
        assert hasattr(pluginregistration_pb2_grpc, name)
    directory = Path(pluginregistration_pb2.__file__).parent
    assert (directory / "py.typed").is_file()
    assert (directory / "pluginregistration_pb2.pyi").is_file()
