"""Plays a story, step by step."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from mockdriver.client import ControlError
from mockdriver.cloud.errors import CloudError
from mockdriver.message_text import nearest
from mockdriver.play import co_verbs, control_verbs
from mockdriver.play.names import Names
from mockdriver.play.outcome import Outcome, mismatches
from mockdriver.play.references import in_data, replace_in_data
from mockdriver.play.session import StorySession
from mockdriver.play.targets import MissingEndpoint, PrivateTarget, StoryTarget
from mockdriver.story.load import PlayableScenario
from mockdriver.story.model import CO_VERBS, Expect, Step
from mockdriver.story.reader import FilterWarning
from mockdriver.validation.errors import Diagnostic, UnknownName, format_path

_CLOUD_ERRORS = frozenset(kind.__name__ for kind in CloudError.__subclasses__())

_STEP_PATH = re.compile(r"story\[([0-9]+)\]", re.IGNORECASE)


@dataclass(frozen=True)
class StepResult:
    """The result of one story step. The step passed if it has no `mismatches`.

    `warnings` holds the step's own warnings. The first step also gets the warnings about parts of
    the file outside the story, and the last step gets those about faults that never fired.
    """

    file: str
    step: Step
    outcome: Outcome
    cloud_calls: Mapping[str, int]
    mismatches: tuple[str, ...]
    warnings: tuple[Diagnostic, ...] = ()

    @property
    def passed(self) -> bool:
        return not self.mismatches


def play(
    loaded: PlayableScenario, target: StoryTarget | None = None, *, strict: bool = False
) -> Iterator[StepResult]:
    """Play a scenario's story and yield the result of each step.

    The default target is a private in-process server. The story continues after a failed step,
    because later steps may explain the failure. With `strict`, each warning is also a mismatch.
    Raises ControlError if the target is unreachable or cannot load the scenario.
    """
    file_warnings, file_notices = _by_step(loaded.warnings), _by_step(loaded.notices)
    with StorySession(target or PrivateTarget(loaded), loaded.file) as session:
        session.faults.watch_scenario(loaded)
        session.reported_nodes.update(
            warning.text.name
            for warning in loaded.warnings
            if isinstance(warning.text, UnknownName)
        )
        for index, step in enumerate(loaded.story):
            outcome, cloud_calls, problems = _play_step(session, step)
            outcome = _without_notices(outcome, file_notices.get(index, []))
            warnings = file_warnings.get(index, [])
            if outcome.warnings or not outcome.problem:  # A wait that times out has no response.
                warnings = [item for item in warnings if not isinstance(item.text, FilterWarning)]
            warnings += [session.diagnostic(step, text) for text in dict.fromkeys(outcome.warnings)]
            if index == len(loaded.story) - 1:
                warnings += session.faults.never_fired()
                warnings += session.never_joined()
            if strict:
                problems += [f"warning: {warning}" for warning in warnings]
            yield StepResult(
                loaded.file, step, outcome, cloud_calls, tuple(problems), tuple(warnings)
            )


def _without_notices(outcome: Outcome, reported: Iterable[Diagnostic]) -> Outcome:
    texts = tuple(str(notice.text) for notice in reported)
    notices = tuple(text for text in outcome.notices if not text.endswith(texts))
    return replace(outcome, notices=notices)


def _by_step(warnings: Iterable[Diagnostic]) -> dict[int, list[Diagnostic]]:
    by_step: dict[int, list[Diagnostic]] = {}
    for warning in warnings:
        match = _STEP_PATH.match(warning.path)
        by_step.setdefault(int(match[1]) if match else 0, []).append(warning)
    return by_step


def _play_step(session: StorySession, step: Step) -> tuple[Outcome, Mapping[str, int], list[str]]:
    """Return a step's outcome, its cloud API calls and its mismatches."""
    # Resolve the names in `expect` before the step runs, because the step may reuse one of them for
    # a new volume. Names that do not exist yet are resolved after the step.
    expect = _with_ids(session, step.expect)
    warnings, notices = _name_warnings(session, step)
    run = _prepare(session, step)
    before, resets = session.cloud_calls(), session.cloud_resets
    outcome = run()
    session.settle()
    after = session.cloud_calls()
    # Replacing the cloud resets its call counters to zero.
    baseline = before if session.cloud_resets == resets else dict.fromkeys(after, 0)
    cloud_calls = {api: after[api] - baseline[api] for api in after}
    if step.verb == "collect":
        if (own := session.collect_cloud_calls(step.background_name)) is not None:
            cloud_calls = {api: own[api] for api in after}
        elif expect.cloud_calls:
            problem = "the cloud calls are unknown: the journal lacks some of the step's calls"
            outcome = replace(outcome, problem=problem)
    session.faults.resolve_names()
    if step.name:
        session.mark(step.name)
    if not outcome.codes.keys() - {"OK"}:  # a failed call already reveals the unknown name
        outcome = replace(
            outcome, warnings=(*warnings, *outcome.warnings), notices=(*notices, *outcome.notices)
        )
    return outcome, cloud_calls, mismatches(_with_ids(session, expect), outcome, cloud_calls)


def _with_ids(session: StorySession, model: Any) -> Any:
    """Return a step's arguments or expectation with IDs in place of names."""
    return model.model_copy(update=replace_in_data(_id_fields(model), session.names.resolve))


def _id_fields(model: Any) -> dict[str, Any]:
    keys = (
        ("volume_id", "published_volumes") if isinstance(model, Expect) else ("volume", "request")
    )
    return {key: value for key in keys if (value := getattr(model, key, None))}


def _name_warnings(session: StorySession, step: Step) -> tuple[list[str], list[str]]:
    """Return the warnings and notices about unknown volume and snapshot names in a CSI step.

    A typo could otherwise go unnoticed, because deleting an unknown volume returns OK.

    A step that states its expected code may use an unknown ID on purpose, so it gets only a notice,
    if the value resembles one of the story's names. A background step has no expectation, so its
    `collect` step gets the warnings.
    """
    if step.verb == "collect":
        unknown = session.unknown_names.pop(step.background_name)
    else:
        unknown = _unknown_names(session.names, step)
        if step.background_name:
            session.unknown_names[step.background_name] = unknown
            return [], []
    if step.expect.code or step.expect.codes:
        return [], [text for text, is_similar in unknown.items() if is_similar]
    return list(unknown), []


def _unknown_names(names: Names, step: Step) -> dict[str, bool]:
    """Return a warning for each unknown name, and whether it resembles one of the story's names."""
    return {
        f"{format_path(item.path)}: {problem}": bool(nearest(item.value, names.known(item.kind)))
        for item in in_data(_id_fields(step.arguments))
        if (problem := names.problem(item))
    }


def _prepare(session: StorySession, step: Step) -> Callable[[], Outcome]:
    """Do a step's setup, and return a function that runs the step itself.

    The two are separate so that the setup's cloud calls, such as creating the volumes for a
    `publish` step, do not count toward `expect.cloud_calls`.
    """
    if step.verb == "collect":
        return lambda: session.collect(step.background_name)
    if step.verb not in CO_VERBS:
        return lambda: _catch_errors(lambda: control_verbs.run(session, step))
    arguments = _with_ids(session, step.arguments)
    if step.verb == "publish":
        try:
            run = co_verbs.publish(session, arguments)
        except MissingEndpoint as error:
            return partial(Outcome, problem=str(error))
    else:
        run = partial(getattr(co_verbs, step.verb), session, arguments)
    if not step.background_name:
        return lambda: _catch_errors(run)

    def run_in_background() -> Outcome:
        session.start_background_step(step.background_name, lambda: _catch_errors(run))
        return Outcome(note="started")

    return run_in_background


def _catch_errors(run: Callable[[], Outcome]) -> Outcome:
    """Run a step and convert errors to an outcome. Raises ControlError on a transport error."""
    try:
        return run()
    except MissingEndpoint as error:
        return Outcome(problem=str(error))
    except ControlError as error:
        if not error.error:
            raise
        message = error.message.removeprefix(f"{error.error}: ")
        if error.error not in _CLOUD_ERRORS:
            return Outcome(problem=message)
        return Outcome(error=error.error, cloud_code=error.code.name, messages=(message,))
