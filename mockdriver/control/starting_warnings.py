"""Selects what a fixture tells a test about the scenario that the test starts with."""

from __future__ import annotations

from mockdriver.state.server_state import ServerState


def starting_warnings(state: ServerState) -> tuple[list[str], list[str]]:
    """Return the warnings, which fail a strict test, and the notices, which do not.

    A notice is about a setting that takes effect as written, which a test may want.
    """
    # A fixture does not play the story.
    warnings = [str(item) for item in state.loaded.warnings if not item.path.startswith("story")]
    return warnings, list(state.driver.config.capabilities.broken_invariants())
