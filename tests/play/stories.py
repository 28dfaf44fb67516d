"""Helpers that play stories, written as inline YAML, in the test process."""

from __future__ import annotations

from textwrap import dedent, indent

import pytest

from mockdriver.play import StepResult, play, session
from mockdriver.scenario.model import LoadedScenario
from mockdriver.story.load import loads

SMALL = """
    zones: [a, b]
    instance_types: {t: {slots: 4}}
    instances:
      - {id: i-1, type: t, zone: a, boot_disk: vol-boot}
      - {id: i-2, type: t, zone: b}
"""
"""The default `cloud` section. i-1 has 3 free slots, and i-2 has 4."""


def load_story(steps: str, cloud: str = SMALL, driver: str = "{}") -> LoadedScenario:
    """Return a scenario with these steps. Raises if it is invalid."""
    parts = [
        f"scenario: inline\ndriver: {driver}\ncloud:",
        indent(dedent(cloud), "  "),
        "story:",
        indent(dedent(steps), "  "),
    ]
    return loads("\n".join(parts), "inline.yaml")


def play_steps(
    steps: str, cloud: str = SMALL, driver: str = "{}", *, short_deadlines: int = 0
) -> list[StepResult]:
    """Play the steps and return their results.

    In the first `short_deadlines` steps, CSI calls have a deadline of 1 second instead of 60.
    """
    story = play(load_story(steps, cloud, driver))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(session, "DEADLINE_SECONDS", 1.0)
        results = [next(story) for _ in range(short_deadlines)]
    return [*results, *story]


def assert_passes(
    steps: str, cloud: str = SMALL, driver: str = "{}", *, short_deadlines: int = 0
) -> None:
    """Play the steps and assert that each meets its expectations."""
    failures = mismatches(steps, cloud, driver, short_deadlines=short_deadlines)
    assert failures == {}, failures


def mismatches(
    steps: str, cloud: str = SMALL, driver: str = "{}", *, short_deadlines: int = 0
) -> dict[int, list[str]]:
    """Play the steps and return the mismatches by step number, starting at 1."""
    results = play_steps(steps, cloud, driver, short_deadlines=short_deadlines)
    return {
        number: list(result.mismatches)
        for number, result in enumerate(results, 1)
        if not result.passed
    }
