"""Scenarios accept the same capabilities, status codes and reply modes as the driver and gRPC."""

from __future__ import annotations

import grpc

from mockdriver.driver import capabilities
from mockdriver.driver.context import NodeInfoReply
from mockdriver.scenario.capability_names import NAMES
from mockdriver.story.load import loads
from mockdriver.validation.status_codes import STATUS_CODES


def test_scenario_capabilities_match_driver_capabilities() -> None:
    ours = {(service, name) for service, names in NAMES.items() for name in names}
    assert ours == {(item.service, item.name) for item in capabilities.ALL}


def test_status_codes_match_grpc() -> None:
    assert tuple(code.name for code in grpc.StatusCode) == STATUS_CODES


def test_scenario_accepts_every_node_info_reply_mode() -> None:
    for reply in NodeInfoReply:
        loaded = loads(f"scenario: x\ndriver: {{node_info_reply: {reply}}}\n")
        assert loaded.driver.node_info_reply == reply
