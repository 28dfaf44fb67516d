"""The names that scenarios use are those of gRPC and of the driver."""

from __future__ import annotations

import grpc

from mockdriver.driver import capabilities
from mockdriver.driver.context import NodeInfoReply
from mockdriver.scenario.capability_names import NAMES
from mockdriver.story.load import loads
from mockdriver.validation.status_codes import STATUS_CODES


def test_what_scenarios_can_switch_is_what_the_driver_has() -> None:
    ours = {(service, name) for service, names in NAMES.items() for name in names}
    assert ours == {(item.service, item.name) for item in capabilities.ALL}


def test_codes_are_those_of_grpc() -> None:
    assert tuple(code.name for code in grpc.StatusCode) == STATUS_CODES


def test_scenarios_can_ask_for_each_reply_of_the_driver() -> None:
    for reply in NodeInfoReply:
        loaded = loads(f"scenario: x\ndriver: {{node_info_reply: {reply}}}\n")
        assert loaded.driver.node_info_reply == reply
