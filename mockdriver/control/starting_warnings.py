"""Selects what a fixture tells a test about the scenario that the test starts with."""

from __future__ import annotations

from mockdriver.driver.capabilities import NODE_INFO_FROM_CONTROLLER
from mockdriver.state.server_state import ServerState
from mockdriver.validation.errors import Diagnostic


def starting_warnings(state: ServerState) -> tuple[list[str], list[str]]:
    """Return the warnings and the notices, except those about the story, which is not played."""
    warnings = _without_story(state.loaded.warnings)
    notices = [
        *_without_story(state.loaded.notices),
        *state.option_notices,
        *state.driver.config.capabilities.broken_invariants(),
    ]
    config = state.driver.config
    is_reply_from_flag = config.node_info_reply not in ("omit", state.loaded.driver.node_info_reply)
    if is_reply_from_flag and NODE_INFO_FROM_CONTROLLER not in config.capabilities:
        notices.append(f"--node-info-reply has no effect without {NODE_INFO_FROM_CONTROLLER}")
    return warnings, notices


def _without_story(messages: tuple[Diagnostic, ...]) -> list[str]:
    return [str(item) for item in messages if not item.path.startswith("story")]
