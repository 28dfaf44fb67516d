"""Story verbs that call the control API."""

from __future__ import annotations

import re
from collections.abc import Collection
from contextlib import nullcontext
from dataclasses import replace
from functools import partial
from typing import Any

from mockdriver.control.messages import selectors
from mockdriver.message_text import nearest, plural
from mockdriver.play import references
from mockdriver.play.outcome import Outcome
from mockdriver.play.references import Reference
from mockdriver.play.session import StorySession
from mockdriver.state.server_state import PARTS
from mockdriver.story.model import Step
from mockdriver.story.shorthands import count_of
from mockdriver.validation.errors import Path, format_path, unknown_name
from mockdriver.validation.id_fields import NODE, VOLUME

_FAULT_VERBS = ("create_fault", "update_fault")
_REPLACING_VERBS = ("load_scenario", "reset", "restore_snapshot")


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
        is_filter = hasattr(written, "filter")
        resolve = session.names.resolve_in_filter if is_filter else session.names.resolve
        request = references.replace_in_message(written, resolve, verb)
        if step.after:
            getattr(request, "filter", request).after = session.sequence_after(step.after)
        warnings = [] if is_filter else _unknown_name_warnings(session, verb, written)
        response = _call(session, step, verb, request, written)
        if is_filter:
            warnings += _ambiguous_name_warnings(session, request, written)
        # The reader has checked a fault, and its unknown names are reported if it never fires.
        if verb not in _FAULT_VERBS:
            warnings += _server_warnings(session, step, response)
        if verb == "expect_calls" and step.expect.count is not None:
            count = session.control("count_calls", filter=request.filter)
            outcome = _with_result(outcome, "count_calls", count)
        outcome = _with_result(outcome, verb, response)
        notices = (*outcome.notices, *getattr(response, "notices", ()))
        outcome = replace(outcome, warnings=(*outcome.warnings, *warnings), notices=notices)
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


def _call(session: StorySession, step: Step, verb: str, request: Any, written: Any) -> Any:
    """Make a call, and update the session if it replaces state or adds an instance or a fault.

    `written` is the request as it appears in the story, before names were replaced with IDs.
    """
    replaced: Collection[str] = ()
    if verb in _REPLACING_VERBS:
        replaced = [part.lower() for part in getattr(request, "parts", ())] or PARTS
    keeps_calls = "journal" not in replaced
    if "cloud" in replaced and keeps_calls:
        session.names.look_up_pending()
    may_forget = verb in (*_REPLACING_VERBS, "check_faults")
    with session.faults.keeping_results() if may_forget else nullcontext():
        response = session.control(verb, request)
    if "cloud" in replaced:
        session.on_cloud_replaced(keeps_calls=keeps_calls)
    if verb == "load_scenario" or (verb == "reset" and request.HasField("next_test")):
        session.faults.watch_all(session.diagnostic(step, ""))
    elif verb in _FAULT_VERBS:
        session.faults.watch(response, session.diagnostic(step, ""), written.fault)
    elif verb == "add_instance":
        for volume_id in request.published:
            session.records.remember(request.id, volume_id, published=True)
    if verb in (*_FAULT_VERBS, "enable_fault"):
        session.faults.learn_numbers()
    return response


def _unknown_name_warnings(session: StorySession, verb: str, written: Any) -> list[str]:
    """Warn about the unknown volume and snapshot names that the server does not check."""
    if verb in (*_FAULT_VERBS, "list_mounts", "add_instance"):
        return []
    warnings = []
    for reference in references.in_message(written, verb):
        # Call `names.problem` even if its result is unused, because it remembers the IDs that
        # exist. If this step removes the resource, later steps get no warning about its ID.
        problem = session.names.problem(reference)
        if problem and (verb == "release" or verb.startswith("list_")):
            warnings.append(f"{format_path(reference.path)}: {problem}")
    return warnings


def _ambiguous_name_warnings(session: StorySession, request: Any, written: Any) -> list[str]:
    """Warn about each name in a filter whose ID misses calls of that name, or selects others."""
    warnings = []
    for (path, resolved), (_, named) in zip(selectors(request), selectors(written), strict=True):
        for reference in references.in_message(named):
            if session.names.resolve_in_filter(reference) == reference.value:
                continue
            count = partial(_count_calls, session, resolved, request.filter.after, reference.path)
            if problem := session.names.history.problem(reference.kind, reference.value, count):
                warnings.append(f"{format_path((*path, *reference.path))}: {problem}")
    return warnings


def _count_calls(
    session: StorySession, selector: Any, start: int, path: Path, id: str, after: int
) -> int:
    """Count the calls since `start` and `after` that a filter selects with `id` at `path`."""
    variant = references.replace_in_message(
        selector, lambda item: id if item.path == path else item.value
    )
    variant.after = max(variant.after, start, after)
    # Unlike CountCalls, ListCalls does not log its warnings.
    return int(session.control("list_calls", filter=variant, limit=1).total)


def _server_warnings(session: StorySession, step: Step, response: Any) -> list[str]:
    """Return a response's warnings, with suggestions from the story's volume and snapshot names.

    The server cannot suggest those names, because only the player resolves them.
    """
    warnings = {text: text for text in getattr(response, "warnings", ())}
    for unknown in getattr(response, "unknown_names", ()):
        known = [name for name in session.names.known(unknown.kind) if name != unknown.name]
        if unknown.warning not in response.warnings:
            session.postponed.setdefault(unknown.warning, step)
        elif unknown.kind == NODE and unknown.name in session.reported_nodes:
            del warnings[unknown.warning]
        elif nearest(unknown.name, known):
            problem = unknown_name(unknown.kind, unknown.name, known)
            warnings[unknown.warning] = f"{unknown.path}: {problem}"
    return list(warnings.values())


def _attach_or_detach(session: StorySession, step: Step) -> Outcome:
    """Attach or detach one named disk, or `count` disks, out of band."""
    [(verb, message)] = step.requests
    request = references.replace_in_message(message, session.names.resolve, verb)
    notices = _misspelled_disk(session, message.disk) if verb == "attach" else ()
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
        notices += tuple(getattr(response, "notices", ()))
        attachment = response if verb == "attach" else response.attachment
        if should_wait and attachment.waits_for:
            condition = "it is released" if attachment.waits_for == "held" else "it is read"
            return Outcome(
                problem=f"disk {disk} stays {attachment.state} until {condition}, which cannot "
                "happen while this step waits; set wait: false"
            )
    return Outcome(cloud_code="OK", notices=notices)


def _misspelled_disk(session: StorySession, disk: str) -> tuple[str, ...]:
    """Return a notice if `attach` creates a disk whose ID resembles one of the story's names."""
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
