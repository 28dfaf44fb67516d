"""Capability switches, and the rules between capabilities."""

from __future__ import annotations

import pytest

from mockdriver.driver.capabilities import (
    ALL,
    CREATE_DELETE_VOLUME,
    GET_NODE_INFO,
    LIST_VOLUMES,
    LIST_VOLUMES_PUBLISHED_NODES,
    NODE_INFO_FROM_CONTROLLER,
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
def test_every_built_capability_can_be_switched_by_its_full_name(
    capability: Capability, value: str
) -> None:
    assert parse_switch(f"{capability}={value}") == (capability, value == "on")


@pytest.mark.parametrize(
    "text", ["", "GET_NODE_INFO", "GET_NODE_INFO=", "GET_NODE_INFO=ON", "GET_NODE_INFO=yes", "=on="]
)
def test_a_switch_is_a_name_and_on_or_off(text: str) -> None:
    with pytest.raises(CapabilityError, match=r"expected \[service\.\]NAME=on"):
        parse_switch(text)


@pytest.mark.parametrize("name", ["EXPAND_VOLUME", "SINGLE_NODE_MULTI_WRITER", "GET_VOLUME_HEALTH"])
def test_a_name_that_two_services_have_needs_its_prefix(name: str) -> None:
    with pytest.raises(CapabilityError, match=f"use one of: controller.{name}, node.{name}"):
        parse_switch(f"{name}=on")


@pytest.mark.parametrize(
    "name",
    [
        "",
        ".",
        "NOPE",
        "get_node_info",
        "UNKNOWN",
        "node.UNKNOWN",
        "node.GET_NODE_INFO",
        "pod.GET_NODE_INFO",
        ".GET_NODE_INFO",
        "a.controller.GET_NODE_INFO",
        " GET_NODE_INFO",
    ],
)
def test_an_unknown_name_is_told_which_there_are(name: str) -> None:
    with pytest.raises(CapabilityError, match="unknown capability; expected one of: plugin"):
        parse_switch(f"{name}=on")


# ------------------------------------------------------------------------------ rules between them


@pytest.mark.parametrize(
    ("off", "said"),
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
        ([CREATE_DELETE_VOLUME], []),
        ([VOLUME_ACCESSIBILITY_CONSTRAINTS], []),
        (
            [GET_NODE_INFO, VOLUME_ACCESSIBILITY_CONSTRAINTS],
            ["NODE_INFO_FROM_CONTROLLER is on without"],
        ),
    ],
)
def test_broken_rules_are_warned_about_and_none_else(
    off: list[Capability], said: list[str]
) -> None:
    broken = list(Capabilities(dict.fromkeys(off, False)).broken_invariants())
    assert len(broken) == len(said)
    for sentence, part in zip(broken, said, strict=True):
        assert part in sentence
