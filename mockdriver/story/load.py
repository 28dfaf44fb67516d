"""Loads a scenario together with its story."""

from __future__ import annotations

from dataclasses import dataclass

from mockdriver.scenario.load import LoadedScenario, read_scenario, read_source
from mockdriver.scenario.report import Report
from mockdriver.story.model import Step
from mockdriver.story.reader import StoryReader
from mockdriver.validation.mistakes import ScenarioMistakes


@dataclass(frozen=True, kw_only=True)
class PlayableScenario(LoadedScenario):
    story: tuple[Step, ...]


def load(file_or_name: str) -> PlayableScenario:
    """Load a file, a built-in scenario, or standard input for `-`. Raises ScenarioMistakes."""
    return loads(*read_source(file_or_name))


def loads(text: str, file: str = "scenario") -> PlayableScenario:
    """Load a scenario from text. Raises ScenarioMistakes with the errors of all sections."""
    report = Report(text, file)
    scenario = read_scenario(report)
    story = StoryReader(report, scenario.start.store if scenario else None).steps()
    if scenario is None or report.mistakes:
        raise ScenarioMistakes(report.mistakes)
    return PlayableScenario(**vars(scenario) | {"warnings": report.warnings(), "story": story})
