"""Story verbs that call the control API."""

from __future__ import annotations

import re
from dataclasses import replace
from typing import Any

from mockdriver.message_text import nearest, quoted
from mockdriver.play import references
from mockdriver.play.outcome import Outcome
from mockdriver.play.references import Reference
from mockdriver.play.session import StorySession
from mockdriver.state.server_state import PARTS
from mockdriver.story.model import Step
from mockdriver.story.shorthands import count_of
from mockdriver.validation.errors import format_path, plural, unknown_name_error
from mockdriver.validation.id_fields import VOLUME

_FAULT_VERBS = ("create_fault", "update_fault")
_COUNTING_VERBS = ("list_calls", "count_calls", "list_mounts")


def run(session: StorySession, step: Step) -> Outcome:
    """Make a step's control API calls. Raises ControlError."""
    if step.after and (problem := session.missing_evidence(step.after)):
        return Outcome(problem=problem)
    if not step.requests or (
        step.verb in ("attach", "detach") and count_of(step.raw_arguments) == 0
    ):
        return Outcome(warnings=("the step makes no call",))
    if step.verb in ("attach", "detach"):
        return _attach_or_detach(session, step)
    outcome = Outcome(cloud_code="OK")
    for verb, written in step.requests:
        request = references.replace_in_message(written, session.names.resolve, verb)
        if step.after:
            getattr(request, "filter", request).after = session.sequence_after(step.after)
        warnings = _name_warnings(session, verb, written, has_start=bool(step.after))
        response = session.control(verb, request)
        _track_changes(session, step, verb, written, response)
        if verb not in _FAULT_VERBS:  # A fault's unknown names are reported if it never fires.
            warnings += _server_warnings(session, verb, written, response)
        if verb == "expect_calls" and step.expect.count is not None:
            count = session.control("count_calls", filter=request.filter)
            outcome = _with_result(outcome, "count_calls", count)
        outcome = _with_result(outcome, verb, response)
        outcome = replace(outcome, warnings=(*outcome.warnings, *warnings))
        if outcome.problem:
            break
    return outcome


def _with_result(outcome: Outcome, verb: str, response: Any) -> Outcome:
    if problem := getattr(response, "problem", ""):
        return replace(outcome, problem=problem)
    if verb == "list_calls":
        notes = tuple(dict.fromkeys(note for call in response.calls for note in call.notes))
        fields = {"count": response.total}
        return replace(outcome, fields=fields, messages=notes, incomplete=response.incomplete)
    if verb == "count_calls":
        return replace(outcome, fields={"count": response.count}, incomplete=response.incomplete)
    if verb == "list_mounts":
        return replace(outcome, fields={"count": len(response.mounts)}, counted="mount")
    return outcome


def _track_changes(
    session: StorySession, step: Step, verb: str, written: Any, response: Any
) -> None:
    """Update the session after a call that replaced state, or added an instance or a fault.

    `written` is the request as it appears in the story, before names were replaced with IDs.
    """
    replaced: Any = ()
    if verb in ("load_scenario", "reset", "restore_snapshot"):
        replaced = getattr(written, "parts", None) or PARTS
    if "cloud" in replaced:
        session.on_cloud_replaced()
    if verb == "load_scenario":
        session.faults.watch_all(session.diagnostic(step, ""))
    elif "faults" in replaced:
        session.faults.on_faults_restored()
    elif verb in _FAULT_VERBS:
        session.faults.watch(response, session.diagnostic(step, ""), written.fault)
    elif verb == "add_instance":
        for name in written.published:
            volume_id = session.names.resolve(Reference((), VOLUME, name))
            session.records.remember(written.id, volume_id, published=True)


def _name_warnings(session: StorySession, verb: str, written: Any, *, has_start: bool) -> list[str]:
    """Warn about unknown or ambiguous volume and snapshot names, which the server does not check.

    `has_start` is true if the step sets `after`, which limits it to the calls since a named step.
    """
    warnings = []
    for reference in references.in_message(written, verb):
        where = format_path(reference.path)
        if hasattr(written, "filter"):
            if session.names.is_reused(reference) and not has_start:
                name = quoted(reference.value)
                warnings.append(f"{where}: only the newest {reference.kind} named {name} matches")
        elif verb not in (*_FAULT_VERBS, *_COUNTING_VERBS, "add_instance"):
            # Call `names.problem` even if its result is unused, because it remembers the IDs that
            # exist. If this step removes the resource, later steps get no warning about its ID.
            problem = session.names.problem(reference)
            if problem and (verb == "release" or verb.startswith("list_")):
                warnings.append(f"{where}: {problem}")
    return warnings


def _server_warnings(session: StorySession, verb: str, written: Any, response: Any) -> list[str]:
    """Return a response's warnings, with suggestions from the story's volume and snapshot names.

    The server cannot suggest those names, because only the player resolves them.
    """
    warnings = list(getattr(response, "warnings", ()))
    for path, kind, value in references.in_message(written, verb) if warnings else ():
        known = [name for name in session.names.known(kind) if name != value]
        problem = unknown_name_error(kind, value, known)
        start = f"{format_path(path)}: {problem.text}"
        if nearest(value, known):
            better = f"{format_path(path)}: {problem}"
            warnings = [better if text.startswith(start) else text for text in warnings]
    return warnings


def _attach_or_detach(session: StorySession, step: Step) -> Outcome:
    """Attach or detach one named disk, or `count` disks, out of band."""
    [(verb, message)] = step.requests
    request = references.replace_in_message(message, session.names.resolve, verb)
    warnings = _misspelled_disk(session, message.disk) if verb == "attach" else ()
    count = count_of(step.raw_arguments)
    find = _new_disk_ids if verb == "attach" else _out_of_band_disks
    disks = [request.disk] if count is None else find(session, request.instance, count)
    if count is not None and len(disks) < count:
        return Outcome(
            problem=f"cannot detach {plural(count, 'disk')}: {request.instance} has "
            f"{len(disks)} attached out of band"
        )
    should_wait = request.wait
    # A scenario can keep an attach or detach pending until a step releases it ("held") or until it
    # has been read a number of times. Waiting for such an operation would block forever.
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
    return Outcome(cloud_code="OK", warnings=warnings)


def _misspelled_disk(session: StorySession, disk: str) -> tuple[str, ...]:
    """Warn if `attach` is about to create a disk whose ID resembles one of the story's names."""
    is_similar = nearest(disk, session.names.known(VOLUME))
    problem = is_similar and session.names.problem(Reference((), VOLUME, disk))
    return (f"disk: a new disk is created for the {problem}",) if problem else ()


def _new_disk_ids(session: StorySession, instance: str, count: int) -> list[str]:
    prefix = f"{instance}-attached-"
    pattern = prefix.replace("*", "?")
    taken = {disk.id for disk in session.names.resources(VOLUME, f"{pattern}*")}
    names = (f"{prefix}{number}" for number in range(1, count + len(taken) + 1))
    return [name for name in names if name not in taken][:count]


def _out_of_band_disks(session: StorySession, instance: str, count: int) -> list[str]:
    """Return the disks that the CO did not publish, oldest first."""
    attachments = session.control("get_instance", id=instance).attachments
    return [item.disk for item in attachments if item.out_of_band and not item.boot][:count]
