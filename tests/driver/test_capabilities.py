"""Capability switches, and the dependencies between capabilities."""

from __future__ import annotations

import pytest

from mockdriver.driver.capabilities import (
    ALL,
    CREATE_DELETE_VOLUME,
    EXPAND_VOLUME,
    GET_NODE_INFO,
    LIST_VOLUMES,
    LIST_VOLUMES_PUBLISHED_NODES,
    NODE_EXPAND_VOLUME,
    NODE_INFO_FROM_CONTROLLER,
    ONLINE,
    PUBLISH_UNPUBLISH_VOLUME,
    VOLUME_ACCESSIBILITY_CONSTRAINTS,
    Capabilities,
    Capability,
    CapabilityError,
    parse_switch,
)

# -------------------------------------------------------------------------------------- switches


@pytest.mark.parametrize("value", ["on", "off"])
@pytest.mark.parametrize("capability", ALL, ids=str)
def test_every_capability_can_be_switched_by_its_full_name(
    capability: Capability, value: str
) -> None:
    assert parse_switch(f"{capability}={value}") == (capability, value == "on")


@pytest.mark.parametrize(
    "switch",
    ["", "GET_NODE_INFO", "GET_NODE_INFO=", "GET_NODE_INFO=onn", "GET_NODE_INFO=2", "=on="],
)
def test_malformed_capability_switch_is_rejected(switch: str) -> None:
    with pytest.raises(CapabilityError, match=r"expected \[service\.\]NAME=on"):
        parse_switch(switch)


@pytest.mark.parametrize("name", ["EXPAND_VOLUME", "SINGLE_NODE_MULTI_WRITER", "GET_VOLUME_HEALTH"])
def test_ambiguous_capability_name_requires_a_service_prefix(name: str) -> None:
    with pytest.raises(CapabilityError, match=f"use one of: controller.{name}, node.{name}"):
        parse_switch(f"{name}=on")


@pytest.mark.parametrize(
    "name",
    [
        "",
        ".",
        "NOPE",
        "get_node_inf",
        "UNKNOWN",
        "node.UNKNOWN",
        "node.GET_NODE_INFO",
        "pod.GET_NODE_INFO",
        ".GET_NODE_INFO",
        "a.controller.GET_NODE_INFO",
        " GET_NODE_INFO",
    ],
)
def test_unknown_capability_error_lists_the_valid_names(name: str) -> None:
    with pytest.raises(CapabilityError, match="unknown capability; expected one of: plugin"):
        parse_switch(f"{name}=on")


# ------------------------------------------------------------------------------------- dependencies


@pytest.mark.parametrize(
    ("off", "expected"),
    [
        ([GET_NODE_INFO], ["NODE_INFO_FROM_CONTROLLER is on without GET_NODE_INFO"]),
        ([NODE_INFO_FROM_CONTROLLER], []),
        ([GET_NODE_INFO, NODE_INFO_FROM_CONTROLLER], []),
        (
            [PUBLISH_UNPUBLISH_VOLUME],
            [
                "GET_NODE_INFO is on without PUBLISH_UNPUBLISH_VOLUME",
                "LIST_VOLUMES_PUBLISHED_NODES is on without PUBLISH_UNPUBLISH_VOLUME",
            ],
        ),
        (
            [
                PUBLISH_UNPUBLISH_VOLUME,
                LIST_VOLUMES_PUBLISHED_NODES,
                GET_NODE_INFO,
                NODE_INFO_FROM_CONTROLLER,
            ],
            [],
        ),
        ([LIST_VOLUMES], []),
        ([EXPAND_VOLUME], []),
        ([NODE_EXPAND_VOLUME], []),
        ([ONLINE], ["EXPAND_VOLUME requires ONLINE or OFFLINE"]),
        ([CREATE_DELETE_VOLUME], []),
        ([VOLUME_ACCESSIBILITY_CONSTRAINTS], []),
        (
            [GET_NODE_INFO, VOLUME_ACCESSIBILITY_CONSTRAINTS],
            ["NODE_INFO_FROM_CONTROLLER is on without"],
        ),
    ],
)
def test_only_unmet_capability_dependencies_produce_warnings(
    off: list[Capability], expected: list[str]
) -> None:
    warnings = list(Capabilities(dict.fromkeys(off, False)).broken_invariants())
    assert len(warnings) == len(expected)
    for warning, part in zip(warnings, expected, strict=True):
        assert part in warning
