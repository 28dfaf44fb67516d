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
from mockdriver.play.targets import NotServed, PrivateTarget, StoryTarget
from mockdriver.story.load import PlayableScenario
from mockdriver.story.model import Step
from mockdriver.story.shorthands import count_of
from mockdriver.validation.errors import plural

_CLOUD_ERRORS = frozenset(kind.__name__ for kind in CloudError.__subclasses__())

_NEW_CLOUD = ("load_scenario", "reset", "restore_snapshot")
"""The RPCs that put another cloud in the place of the one that was there."""


@dataclass(frozen=True)
class StepResult:
    """One step of a story as it was played; no `mismatches` is a pass."""

    file: str
    step: Step
    outcome: Outcome
    cloud_calls: Mapping[str, int]
    mismatches: tuple[str, ...]

    @property
    def passed(self) -> bool:
        return not self.mismatches


def play(loaded: PlayableScenario, target: StoryTarget | None = None) -> Iterator[StepResult]:
    """Play the story of a scenario, yielding each step's result.

    It is played in a private server, or at another target. A step that fails does not end the
    story: what follows may tell why. Raises ControlError if nobody answers at the target, or the
    scenario cannot be loaded there.
    """
    with StorySession(target or PrivateTarget(loaded)) as session:
        for step in loaded.story:
            outcome, cloud_calls = _play_step(session, step)
            found = mismatches(step.expect, outcome, cloud_calls)
            yield StepResult(loaded.file, step, outcome, cloud_calls, tuple(found))


def _play_step(session: StorySession, step: Step) -> tuple[Outcome, Mapping[str, int]]:
    run = _prepared(session, step)
    before, starts = session.cloud_calls(), session.times_started_over
    outcome = run()
    session.settle()
    after = session.cloud_calls()
    # Where the scenario started over, the counters began at nothing.
    since = before if session.times_started_over == starts else dict.fromkeys(after, 0)
    return outcome, {api: after[api] - since[api] for api in after}


def _prepared(session: StorySession, step: Step) -> Callable[[], Outcome]:
    """Do what comes before the step's counters start; return what carries it out."""
    if step.verb == "collect":
        return lambda: session.collect(step.under_way)
    if step.arguments is None:
        return lambda: _refusable(lambda: _by_the_control_api(session, step))
    if step.verb == "publish":
        try:
            run = co_verbs.publish(session, step.arguments)
        except NotServed as error:
            return partial(Outcome, problem=str(error))
    else:
        run = partial(getattr(co_verbs, step.verb), session, step.arguments)
    if not step.under_way:
        return lambda: _refusable(run)

    def leave_under_way() -> Outcome:
        session.begin(step.under_way, lambda: _refusable(run))
        return Outcome(note="started")

    return leave_under_way


def _refusable(run: Callable[[], Outcome]) -> Outcome:
    """Return what a step comes to; raises ControlError where nobody answers."""
    try:
        return run()
    except NotServed as error:
        return Outcome(problem=str(error))
    except ControlError as error:
        if not error.error:
            raise
        words = error.message.removeprefix(f"{error.error}: ")
        if error.error not in _CLOUD_ERRORS:
            return Outcome(problem=words)
        return Outcome(error=error.error, cloud_code=error.code.name, messages=(words,))


# ------------------------------------------------------------------------- verbs of the control API


def _by_the_control_api(session: StorySession, step: Step) -> Outcome:
    if step.verb in ("attach", "detach"):
        return _move_disks(session, step)
    outcome = Outcome(cloud_code="OK")
    for verb, request in step.requests:
        answer = session.ask(verb, request)
        if verb in _NEW_CLOUD and "cloud" in (getattr(request, "parts", None) or ["cloud"]):
            session.start_over()
        elif verb == "add_instance":
            for volume_id in request.published:
                session.records.remember(request.id, volume_id, published=True)
        elif verb in ("expect_calls", "verify_rules") and answer.problem:
            return Outcome(problem=answer.problem)
        elif verb == "list_calls":
            notes = dict.fromkeys(note for call in answer.calls for note in call.notes)
            outcome = replace(outcome, fields={"count": answer.total}, messages=tuple(notes))
    return outcome


def _move_disks(session: StorySession, step: Step) -> Outcome:
    """Attach or detach disks out of band, one or so many."""
    [(verb, message)] = step.requests
    request = deepcopy(message)
    count = count_of(step.given)
    find = _new_disks if verb == "attach" else _disks_by_hand
    disks = [request.disk] if count is None else find(session, request.instance, count)
    if count is not None and len(disks) < count:
        return Outcome(
            problem=f"cannot detach {plural(count, 'disk')}: {request.instance} has "
            f"{len(disks)} attached out of band"
        )
    waits = request.wait
    # What does not end by itself would keep the step for ever.
    request.wait = waits and not re.search(
        "held|read", getattr(session.ask("get_transitions"), verb)
    )
    for disk in disks:
        request.disk = disk
        answer = session.ask(verb, request)
        attachment = answer if verb == "attach" else answer.attachment
        if waits and attachment.waits_for:
            needed = "it is released" if attachment.waits_for == "held" else "it is read"
            return Outcome(
                problem=f"disk {disk} stays {attachment.state} until {needed}, which cannot "
                "happen while this step waits; set wait: false"
            )
    return Outcome(cloud_code="OK")


def _new_disks(session: StorySession, instance: str, count: int) -> list[str]:
    prefix = f"{instance}-attached-"
    pattern = prefix.replace("*", "?")
    taken = {disk.id for disk in session.disks(f"{pattern}*")}
    names = (f"{prefix}{number}" for number in range(1, count + len(taken) + 1))
    return [name for name in names if name not in taken][:count]


def _disks_by_hand(session: StorySession, instance: str, count: int) -> list[str]:
    """Return the disks that the CO did not publish, oldest first."""
    attachments = session.ask("get_instance", id=instance).attachments
    return [item.disk for item in attachments if item.out_of_band and not item.boot][:count]
