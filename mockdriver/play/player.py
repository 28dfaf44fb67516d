"""Plays a story, step by step."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from copy import deepcopy
from dataclasses import dataclass, replace
from functools import partial

from mockdriver.client import ControlError
from mockdriver.cloud.errors import CloudError
from mockdriver.play import co_verbs
from mockdriver.play.outcome import Outcome, mismatches
from mockdriver.play.session import StorySession
from mockdriver.play.targets import MissingEndpoint, PrivateTarget, StoryTarget
from mockdriver.story.load import PlayableScenario
from mockdriver.story.model import Step
from mockdriver.story.shorthands import count_of
from mockdriver.validation.errors import plural

_CLOUD_ERRORS = frozenset(kind.__name__ for kind in CloudError.__subclasses__())

_CLOUD_REPLACING_VERBS = ("load_scenario", "reset", "restore_snapshot")
"""The verbs that replace the whole cloud."""


@dataclass(frozen=True)
class StepResult:
    """The result of one story step. The step passed if it has no `mismatches`."""

    file: str
    step: Step
    outcome: Outcome
    cloud_calls: Mapping[str, int]
    mismatches: tuple[str, ...]

    @property
    def passed(self) -> bool:
        return not self.mismatches


def play(loaded: PlayableScenario, target: StoryTarget | None = None) -> Iterator[StepResult]:
    """Play a scenario's story and yield the result of each step.

    The default target is a private in-process server. The story continues after a failed step,
    because later steps may explain the failure. Raises ControlError if the target is unreachable or
    cannot load the scenario.
    """
    with StorySession(target or PrivateTarget(loaded)) as session:
        for step in loaded.story:
            outcome, cloud_calls = _play_step(session, step)
            problems = mismatches(step.expect, outcome, cloud_calls)
            yield StepResult(loaded.file, step, outcome, cloud_calls, tuple(problems))


def _play_step(session: StorySession, step: Step) -> tuple[Outcome, Mapping[str, int]]:
    run = _prepare(session, step)
    before, resets = session.cloud_calls(), session.cloud_resets
    outcome = run()
    session.settle()
    after = session.cloud_calls()
    # Replacing the cloud resets its call counters to zero.
    baseline = before if session.cloud_resets == resets else dict.fromkeys(after, 0)
    return outcome, {api: after[api] - baseline[api] for api in after}


def _prepare(session: StorySession, step: Step) -> Callable[[], Outcome]:
    """Run the setup whose cloud calls are not counted, and return a function that runs the step."""
    if step.verb == "collect":
        return lambda: session.collect(step.background_name)
    if step.arguments is None:
        return lambda: _catch_errors(lambda: _run_control_step(session, step))
    if step.verb == "publish":
        try:
            run = co_verbs.publish(session, step.arguments)
        except MissingEndpoint as error:
            return partial(Outcome, problem=str(error))
    else:
        run = partial(getattr(co_verbs, step.verb), session, step.arguments)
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


# -------------------------------------------------------------------------------- control API verbs


def _run_control_step(session: StorySession, step: Step) -> Outcome:
    if step.verb in ("attach", "detach"):
        return _attach_or_detach(session, step)
    outcome = Outcome(cloud_code="OK")
    for verb, request in step.requests:
        response = session.control(verb, request)
        if verb in _CLOUD_REPLACING_VERBS and "cloud" in (
            getattr(request, "parts", None) or ["cloud"]
        ):
            session.on_cloud_replaced()
        elif verb == "add_instance":
            for volume_id in request.published:
                session.records.remember(request.id, volume_id, published=True)
        elif verb in ("expect_calls", "verify_rules") and response.problem:
            return Outcome(problem=response.problem)
        elif verb == "list_calls":
            notes = dict.fromkeys(note for call in response.calls for note in call.notes)
            outcome = replace(outcome, fields={"count": response.total}, messages=tuple(notes))
    return outcome


def _attach_or_detach(session: StorySession, step: Step) -> Outcome:
    """Attach or detach one named disk, or `count` disks, out of band."""
    [(verb, message)] = step.requests
    request = deepcopy(message)
    count = count_of(step.raw_arguments)
    find = _new_disk_ids if verb == "attach" else _out_of_band_disks
    disks = [request.disk] if count is None else find(session, request.instance, count)
    if count is not None and len(disks) < count:
        return Outcome(
            problem=f"cannot detach {plural(count, 'disk')}: {request.instance} has "
            f"{len(disks)} attached out of band"
        )
    should_wait = request.wait
    # A transition that needs a release or a read would block the step forever.
    request.wait = should_wait and not re.search(
        "held|read", getattr(session.control("get_transitions"), verb)
    )
    for disk in disks:
        request.disk = disk
        response = session.control(verb, request)
        attachment = response if verb == "attach" else response.attachment
        if should_wait and attachment.waits_for:
            condition = "it is released" if attachment.waits_for == "held" else "it is read"
            return Outcome(
                problem=f"disk {disk} stays {attachment.state} until {condition}, which cannot "
                "happen while this step waits; set wait: false"
            )
    return Outcome(cloud_code="OK")


def _new_disk_ids(session: StorySession, instance: str, count: int) -> list[str]:
    prefix = f"{instance}-attached-"
    pattern = prefix.replace("*", "?")
    taken = {disk.id for disk in session.disks(f"{pattern}*")}
    names = (f"{prefix}{number}" for number in range(1, count + len(taken) + 1))
    return [name for name in names if name not in taken][:count]


def _out_of_band_disks(session: StorySession, instance: str, count: int) -> list[str]:
    """Return the disks that the CO did not publish, oldest first."""
    attachments = session.control("get_instance", id=instance).attachments
    return [item.disk for item in attachments if item.out_of_band and not item.boot][:count]
