"""Loads a scenario together with its story."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from mockdriver.scenario.document.limits import MAX_BYTES
from mockdriver.scenario.garbage import collector_paused
from mockdriver.scenario.loader import read_scenario, read_source
from mockdriver.scenario.model import LoadedScenario
from mockdriver.scenario.report import Report
from mockdriver.story.model import Step
from mockdriver.story.reader import StoryReader, with_all_requests
from mockdriver.story.shorthands import MULTIPLIERS, count_of, is_count
from mockdriver.validation.errors import Diagnostic, ScenarioErrors
from mockdriver.validation.scalars import as_text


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
    scenario = read_scenario(report, lint=True)
    store = scenario.start.store if scenario else None
    steps = StoryReader(report, store).steps() if story else ()
    if scenario is None or report.errors:
        raise ScenarioErrors(report.errors)
    return PlayableScenario(
        **vars(scenario) | {"warnings": report.warnings(), "notices": report.notices()},
        story=_with_expanded_counts(steps, report.file),
        fault_origins=tuple(report.located(("faults", n), "") for n in range(len(scenario.faults))),
    )


def _with_expanded_counts(steps: Sequence[Step], file: str) -> tuple[Step, ...]:
    """Expand counts into requests, which identical steps share. Raises ScenarioErrors."""
    distinct: dict[str, Step] = {}
    for step in steps:
        if step.verb in MULTIPLIERS:
            distinct.setdefault(_call_of(step), step)
    total_bytes = 0
    for step in distinct.values():
        for key, count, id_bytes in _counts(step):
            total_bytes += count * id_bytes
            if total_bytes > MAX_BYTES:
                text = (
                    f"with {count} more, the IDs that the story's counts generate exceed the limit "
                    f"of {MAX_BYTES // 2**20} MiB"
                )
                error = Diagnostic(file, (step.line, step.column), f"{step.path}.{key}", text)
                raise ScenarioErrors([error])
    requests = {call: with_all_requests(step).requests for call, step in distinct.items()}
    return tuple(
        replace(step, requests=requests[_call_of(step)]) if step.verb in MULTIPLIERS else step
        for step in steps
    )


def _call_of(step: Step) -> str:
    return f"{step.verb} {step.raw_arguments!r}"


def _counts(step: Step) -> Iterator[tuple[str, int, int]]:
    """Yield the name and value of each count in a step, and the size of its longest ID."""
    arguments = {key: as_text(value) for key, value in step.raw_arguments.items()}
    instance = arguments.get("instance") or arguments.get("id")
    for key in MULTIPLIERS[step.verb]:
        if is_count(arguments.get(key)) and (count := count_of(arguments, key)):
            yield key, count, len(f"{instance}-{key}-{count}".encode())
