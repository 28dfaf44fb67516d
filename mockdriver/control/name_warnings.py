"""Warns about names and conditions in faults and call filters that match nothing.

A misspelled name makes a `never` assertion pass and keeps a fault from firing. It is not an error,
because the resource may be created later, or be unknown on purpose. A node that `auto_join` may
still admit is judged when the test ends, like a fault that has yet to fire.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import chain
from typing import Any, NamedTuple

from mockdriver.cloud.store import Store
from mockdriver.control.messages import selectors, to_dict
from mockdriver.control.v1 import journal_pb2
from mockdriver.driver import new_volumes, snapshots
from mockdriver.faults.fault_model import FaultModel
from mockdriver.faults.matching import has_node
from mockdriver.faults.node_references import unknown_name_severity
from mockdriver.faults.pattern import Pattern
from mockdriver.faults.targets import rpc_matcher, rpcs
from mockdriver.faults.unmatchable import unmatchable
from mockdriver.faults.unused_keys import unused_keys
from mockdriver.journal import Entry
from mockdriver.journal.contradictions import contradictions
from mockdriver.journal.filters import CallFilter
from mockdriver.journal.violations import NOTE_NAMES, Hazard
from mockdriver.message_text import quoted
from mockdriver.state.server_state import ServerState
from mockdriver.validation.errors import WARNING, Message, Path, format_path, unknown_name
from mockdriver.validation.id_fields import GROUP, NODE, SNAPSHOT, VOLUME, kind_of

_log = logging.getLogger(__name__)

_LOGGED_RPCS = ("CreateFault", "UpdateFault", "ExpectCalls", "CountCalls", "WaitForCalls")
"""The RPCs whose warnings are also logged.

ListCalls is not among them, because the dashboard sends it while the user is still typing a name.
"""

_MAX_AWAITED_NODES = 1_000

_TABLES: Mapping[str, Callable[[Store], Any]] = {
    NODE: lambda store: (store.instances, store.removed_instances),
    VOLUME: lambda store: (store.disks, store.removed_disks),
    SNAPSHOT: lambda store: (store.snapshots, store.removed_snapshots),
}
"""The existing and the removed resources of each kind."""


def add_warnings(rpc: str, request: Any, response: Any, state: ServerState) -> None:
    """Warn about each condition that matches nothing, if the response has a `warnings` field."""
    if not hasattr(response, "warnings"):
        return
    if rpc in ("CreateFault", "UpdateFault"):
        _add_unused_keys(request.fault, response, state)
    for path, problem in _problems(rpc, request, state):
        where = format_path(path)
        warning = f"{where}: {problem}"
        if isinstance(problem, _Unknown) and hasattr(response, "unknown_names"):
            response.unknown_names.add(
                warning=warning, path=where, kind=problem.kind, name=problem.name
            )
        if isinstance(problem, _Unknown) and problem.may_join:
            if len(state.awaited_nodes) < _MAX_AWAITED_NODES:
                state.awaited_nodes[warning] = problem.name
            continue
        severity = unknown_name_severity(path[:1]) if isinstance(problem, _Unknown) else WARNING
        Message(where, str(problem), severity).add_to(response)
        if rpc in _LOGGED_RPCS:
            _log.warning("%s: %s", rpc, warning)


def _add_unused_keys(requested: Any, response: Any, state: ServerState) -> None:
    earlier: list[FaultModel] = []
    for item in state.faults.snapshot().faults if requested.calls or requested.seed else ():
        if item.name == response.name:
            for message in unused_keys(item.fault, earlier):
                message._replace(key=f"fault.{message.key}").add_to(response)
        elif not item.acted:  # A fault that has fired may be used up.
            earlier.append(item.fault)


def drop_joined_nodes(state: ServerState) -> None:
    """Update `awaited_nodes`, before they are reported or the cloud is replaced."""
    for warning, node in state.awaited_nodes.copy().items():
        if _known_names_if_unmatched(NODE, node, state) is None:
            state.awaited_nodes.pop(warning, None)


class _Unknown(NamedTuple):
    """A name that matches nothing so far, with the text of its warning."""

    kind: str
    name: str
    text: str
    may_join: bool = False

    def __str__(self) -> str:
        return self.text


def _problems(rpc: str, request: Any, state: ServerState) -> Iterator[tuple[Path, object]]:
    for path, selector in [((), request)] if rpc == "ListMounts" else selectors(request):
        for field, kind, name in _references(selector):
            if (known := _known_names_if_unmatched(kind, name, state)) is None:
                continue
            if kind != NODE or not state.driver.joining.may_join(name):
                yield (*path, *field), _Unknown(kind, name, unknown_name(kind, name, known))
            elif path != ("fault",):  # A fault that never fires has its own warning.
                text = f"node {quoted(name)} matches auto_join, but never joined"
                yield (*path, *field), _Unknown(kind, name, text, may_join=True)
        for warning in unmatchable(selector):
            if not _has_matched(selector, warning.path, state):
                yield (*path, *warning.path), warning.text
        if path != ("fault",):  # A fault may name a volume that the CO has yet to create.
            yield from _filter_problems(selector, path, state)
        if isinstance(selector, journal_pb2.CallFilter):
            yield from _blind_spots(CallFilter(**to_dict(selector)), path, state)
        if problem := _note_problem(getattr(selector, "note", ""), state):
            yield (*path, "note"), _Unknown("note", selector.note, problem)


def _has_matched(selector: Any, path: Path, state: ServerState) -> bool:
    """Return whether a call meets one condition of a filter, which is then meant literally."""
    if not isinstance(selector, journal_pb2.CallFilter):
        return False
    name = ".".join(map(str, path))
    [condition] = (item for item in CallFilter(**to_dict(selector)).conditions if item.name == name)
    return any(map(condition.is_met, state.journal.calls()))


def _filter_problems(
    selector: Any, path: Path, state: ServerState
) -> Iterator[tuple[Path, object]]:
    """Yield warnings for a node ID on an RPC that has no node, and for an unknown CSI name."""
    rpc = getattr(selector, "rpc", "")
    if selector.node_id and rpc and not any(map(has_node, filter(rpc_matcher(rpc), rpcs()))):
        yield (*path, "node_id"), f"{rpc} calls have no node, so nothing can match; remove node_id"
    name = getattr(selector, "request", {}).get("name", "")
    if name.strip("*") and not any(map(Pattern(name).matches, _csi_names(state))):
        text = unknown_name("name", name, dict.fromkeys(_csi_names(state)))
        yield (*path, "request", "name"), _Unknown("name", name, text)


def _blind_spots(
    call_filter: CallFilter, path: Path, state: ServerState
) -> Iterator[tuple[Path, object]]:
    """Yield warnings about calls that a filter is meant to select, but cannot."""
    for problem in contradictions(call_filter.conditions):
        yield path, problem
    for rpc, sequence in state.journal.unread.items():
        if sequence >= call_filter.after and call_filter.selects_timeouts_of(rpc):
            problem = f"a {rpc} call timed out in the server's queue, so it is not in the journal"
            yield (*path, "code"), problem


def _csi_names(state: ServerState) -> Iterator[str]:
    """Yield the names that were requested, newest first, and then those in the cloud."""
    for entry in reversed(state.journal.entries()):
        if "Create" in entry.rpc and "name" in (request := entry.fields("request") or {}):
            yield request["name"]
    yield from state.cloud.inspect(_names_in_cloud)


def _names_in_cloud(store: Store) -> list[str]:
    tags = (new_volumes.NAME_TAG, snapshots.NAME_TAG, snapshots.GROUP_NAME_TAG)
    resources = chain(*_TABLES[VOLUME](store), *_TABLES[SNAPSHOT](store))
    return [item.tags[tag] for item in resources for tag in tags if tag in item.tags]


def _references(selector: Any) -> Iterator[tuple[Path, str, str]]:
    """Yield the location, kind and value of each name in a fault or a filter."""
    for field, kind in (("node_id", NODE), ("volume_id", VOLUME), ("fault", "fault")):
        if name := getattr(selector, field, ""):
            yield (field,), kind, name
    for side in ("request", "response"):
        for field, name in sorted(getattr(selector, side, {}).items()):
            if name and (found := kind_of(field)):
                yield (side, field), found, name


def is_in_cloud(kind: str, id: str, state: ServerState) -> bool:
    """Return whether a node, a volume or a snapshot exists or was removed."""

    def search(store: Store) -> bool:
        existing, removed = _TABLES[kind](store)
        return id in existing or any(item.id == id for item in reversed(removed))

    return state.cloud.inspect(search)


def known_ids(kind: str, state: ServerState) -> list[str]:
    """Return the IDs of the resources of one kind that exist or were removed."""
    if kind == GROUP:
        members = state.cloud.inspect(lambda store: [*chain(*_TABLES[SNAPSHOT](store))])
        return [id for item in members if (id := item.tags.get(snapshots.GROUP_TAG))]
    ids = state.cloud.inspect(lambda store: [item.id for item in chain(*_TABLES[kind](store))])
    if kind == VOLUME:  # An ephemeral inline volume is not in the cloud.
        ids += [record.volume_id for record in state.mounts.records()]
    return ids


def _known_names_if_unmatched(kind: str, name: str, state: ServerState) -> list[str] | None:
    """Return None if `name` matches something, or else the known names to suggest instead.

    `kind` is a kind of resource, or "fault". A bare wildcard always counts as a match.
    So do removed resources and faults, and the names in the journal.
    """
    if not name.strip("*"):
        return None
    if kind == "fault":
        known = state.faults.names()
    elif kind != GROUP and is_in_cloud(kind, name, state):
        return None
    else:
        known = known_ids(kind, state)
    pattern = Pattern(name)
    if any(map(pattern.matches, known)):
        return None
    for entry in reversed(state.journal.entries()):
        for used in _names_in_call(entry, kind):
            if pattern.matches(used):
                return None
            known.append(used)
    return list(dict.fromkeys(known))


def _names_in_call(entry: Entry, kind: str) -> Iterable[str]:
    if kind == "fault":
        return entry.faults
    names = [entry.node_id] if kind == NODE and entry.node_id else []
    return [*names, *_names_in([entry.fields("request"), entry.fields("response")], kind)]


def _names_in(value: Any, kind: str, field: str = "") -> Iterator[str]:
    if isinstance(value, dict):
        for key, item in value.items():
            yield from _names_in(item, kind, key)
    elif isinstance(value, list):
        for item in value:
            yield from _names_in(item, kind, field)
    elif value and isinstance(value, str) and kind_of(field) == kind:
        yield value


def _note_problem(note: str, state: ServerState) -> str:
    """Return a warning if a filter's `note` field matches nothing, or else an empty string.

    `note` selects calls by their spec violations. It must match the name of a rule or the text of a
    recorded violation. It cannot select a call's warnings.
    """
    rules, pattern = [name.value for name in NOTE_NAMES], Pattern(f"*{note}*")
    if not note or note.partition(":")[0] in rules or any(map(pattern.matches, rules)):
        return ""
    if note.partition(":")[0] in list(Hazard):
        return f"{quoted(note)} is a warning, and warnings are not notes; check it with verify"
    entries = state.journal.entries()
    if any(pattern.matches(text) for item in entries for text in item.notes + item.former_notes):
        return ""
    return f"no note contains {quoted(note)}: {unknown_name('rule', note, rules)}"
