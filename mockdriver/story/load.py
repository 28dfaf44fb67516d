"""Loads a scenario together with its story."""

from __future__ import annotations

from dataclasses import dataclass

from mockdriver.scenario.garbage import collector_paused
from mockdriver.scenario.loader import read_scenario, read_source
from mockdriver.scenario.model import LoadedScenario
from mockdriver.scenario.report import Report
from mockdriver.story.model import Step
from mockdriver.story.reader import StoryReader, with_all_requests
from mockdriver.validation.errors import Diagnostic, ScenarioErrors


@dataclass(frozen=True, kw_only=True)
class PlayableScenario(LoadedScenario):
    story: tuple[Step, ...]
    fault_origins: tuple[Diagnostic, ...] = ()
    """The position of each of the scenario's faults in the file."""


def load(file_or_name: str, *, story: bool = True) -> PlayableScenario:
    """Load a file, a built-in scenario, or standard input for `-`. Raises ScenarioErrors."""
    return loads(*read_source(file_or_name), story=story)


@collector_paused()
def loads(text: str, file: str = "scenario", *, story: bool = True) -> PlayableScenario:
    """Load a scenario from text, without steps if `story` is false. Raises ScenarioErrors."""
    report = Report(text, file)
    scenario = read_scenario(
        report, lambda trial, store: story and StoryReader(trial, store).steps()
    )
    store = scenario.start.store if scenario else None
    steps = StoryReader(report, store).steps() if story else ()
    if scenario is None or report.errors:
        raise ScenarioErrors(report.errors)
    return PlayableScenario(
        **vars(scenario) | {"warnings": report.warnings()},
        story=tuple(map(with_all_requests, steps)),
        fault_origins=tuple(report.located(("faults", n), "") for n in range(len(scenario.faults))),
    )
