"""Selects what a fixture tells a test about the scenario that the test starts with."""

from __future__ import annotations

from mockdriver.driver.capabilities import NODE_INFO_FROM_CONTROLLER
from mockdriver.state.server_state import ServerState
from mockdriver.validation.errors import TakesEffect, UnknownName


def starting_warnings(state: ServerState) -> tuple[list[str], list[str]]:
    """Return the warnings, which fail a strict test, and the notices, which do not.

    A notice is about a setting that takes effect as written, which a test may want.
    """
    warnings: list[str] = []
    notices = [
        *map(str, state.loaded.notices),
        *state.driver.config.capabilities.broken_invariants(),
    ]
    config = state.driver.config
    is_reply_from_flag = config.node_info_reply not in ("omit", state.loaded.driver.node_info_reply)
    if is_reply_from_flag and NODE_INFO_FROM_CONTROLLER not in config.capabilities:
        notices.append(f"--node-info-reply has no effect without {NODE_INFO_FROM_CONTROLLER}")
    for item in state.loaded.warnings:
        if item.path.startswith("story"):  # A fixture does not play the story.
            continue
        # An UnknownName is a fault's node, which the test may still add.
        is_notice = isinstance(item.text, TakesEffect | UnknownName)
        (notices if is_notice else warnings).append(str(item))
    return warnings, notices
