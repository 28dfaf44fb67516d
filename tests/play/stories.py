"""Stories inside tests: told in a few lines of YAML, and played in this process."""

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
"""The `cloud` of most tests: 3 slots are free on i-1, 4 on i-2."""


def load_story(steps: str, cloud: str = SMALL, driver: str = "{}") -> LoadedScenario:
    """Return the scenario with these steps; fails if there are mistakes in it."""
    parts = [
        f"scenario: told\ndriver: {driver}\ncloud:",
        indent(dedent(cloud), "  "),
        "story:",
        indent(dedent(steps), "  "),
    ]
    return loads("\n".join(parts), "told.yaml")


def played(
    steps: str, cloud: str = SMALL, driver: str = "{}", *, impatient: int = 0
) -> list[StepResult]:
    """Play the steps; return all results. In so many first ones the CO gives held calls up soon."""
    story = play(load_story(steps, cloud, driver))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(session, "DEADLINE_SECONDS", 1.0)
        results = [next(story) for _ in range(impatient)]
    return [*results, *story]


def assert_passes(
    steps: str, cloud: str = SMALL, driver: str = "{}", *, impatient: int = 0
) -> None:
    """Play the steps; fails unless each comes to what it expects."""
    wrong = mismatches(steps, cloud, driver, impatient=impatient)
    assert wrong == {}, wrong


def mismatches(
    steps: str, cloud: str = SMALL, driver: str = "{}", *, impatient: int = 0
) -> dict[int, list[str]]:
    """Play the steps; return the mismatches by the number of the step, from 1."""
    results = played(steps, cloud, driver, impatient=impatient)
    return {
        number: list(result.mismatches)
        for number, result in enumerate(results, 1)
        if not result.passed
    }
