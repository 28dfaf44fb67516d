"""Chooses the volumes and nodes whose timelines are most likely to explain a failure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from enum import IntEnum

from mockdriver.control.diagnostics.call_index import CallIndex, IndexedCall
from mockdriver.control.diagnostics.changes import FAULT_RPCS, Change
from mockdriver.control.diagnostics.timeline import Event
from mockdriver.control.session_scope import Session
from mockdriver.faults.pattern import Pattern
from mockdriver.journal.entry import parse_message
from mockdriver.journal.filters import CallFilter
from mockdriver.validation.id_fields import NODE, selects_volume

MAX_RELEVANT = 3
"""How many volumes, and how many nodes, are chosen."""

MAX_OWN_CALLS = 50

_WORD_SEPARATORS = re.compile(r"""[\s'"`\\,:;()\[\]{}<>=]+""")
_NEAREST_CALLS = re.compile(r"; nearest: .*(\n  #.*)*")
"""The end of an assertion's message, which can quote the calls of any test."""


class _Rank(IntEnum):
    """Why a volume or a node is relevant, from the weakest reason to the strongest."""

    USED = 0
    FAILED = 1
    VIOLATED = 2
    NAMED = 3


_Ranks = dict[str, tuple[_Rank, int]]
"""The highest rank of each ID, and the position of the last event with that rank."""


def choose_timelines(
    events: Iterable[Event], index: CallIndex, failure: str
) -> tuple[list[str], list[str]]:
    """Return the IDs of the relevant volumes and of the relevant nodes, the most relevant first.

    Those that the `failure` message names come first, then those with a violation, a warning, an
    error or a fault. If none qualifies, the most recently used are chosen.
    """
    volumes, nodes = _rank_all(events, _named_ids(index, failure) | _claimed_ids(index, failure))
    suspects = _highest(volumes, _Rank.FAILED), _highest(nodes, _Rank.FAILED)
    if any(suspects):
        return suspects
    return (_highest(volumes, _Rank.USED), []) if volumes else ([], _highest(nodes, _Rank.USED))


def choose_own(
    events: Sequence[Event], index: CallIndex, failure: str, session: Session
) -> tuple[list[str], list[str], list[IndexedCall] | None] | None:
    """Return the relevant volumes, nodes and calls of one test on a shared server.

    A volume is the test's own if its requests or its `failure` identify it. Any other volume is a
    guess, and the calls are None if one is chosen. Returns None if the test has left no clue.
    """
    failure = _NEAREST_CALLS.sub("", failure)
    named = _named_ids(index, failure)
    all_volumes, all_nodes = _rank_all(events, named)
    volumes = {id: rank for id, rank in all_volumes.items() if id in named}
    nodes = {id: rank for id, rank in all_nodes.items() if id in named}
    ids_by_name = {name: [id] for id, name in index.names.items()} | index.sources
    unused = _Rank.USED, -1
    for kind, name in session.ids.copy():
        if not Pattern(name).is_exact:
            continue
        if kind == NODE:
            nodes[name] = all_nodes.get(name, unused)
        else:
            volumes |= {id: all_volumes.get(id, unused) for id in ids_by_name.get(name, [name])}
    filters = list(session.filters())
    if not (volumes or nodes or filters or session.fault_names):
        return None
    calls = [event for event in events if isinstance(event, IndexedCall)]
    volumes |= {id: all_volumes[id] for item in filters if (id := _only_volume(item, calls))}
    faulted = {call.entry for call in calls if session.fault_names.intersection(call.entry.faults)}
    selected = [
        call
        for call in calls
        if not volumes.keys().isdisjoint(call.volumes)
        or call.entry in faulted
        or any(item.matches(call.entry) for item in filters)
    ]
    more_volumes, more_nodes = _rank_all(selected, named)
    likely = _claimed_ids(index, failure) | {call.volume for call in calls if call.entry in faulted}
    guesses = {id: rank for id, rank in all_volumes.items() if id in likely}
    chosen = _first(_highest(volumes, _Rank.USED) + _highest(guesses, _Rank.USED))
    chosen = chosen or _highest(more_volumes, _Rank.USED)
    own = [call for call in selected if not call.volumes or volumes.keys() & call.volumes]
    return (
        chosen,
        _first(_highest(nodes, _Rank.USED) + _highest(more_nodes, _Rank.FAILED)),
        own if volumes.keys() >= set(chosen) else None,
    )


def _only_volume(call_filter: CallFilter, calls: list[IndexedCall]) -> str:
    """Return the volume that a filter selects by ID, name or claim, or "" if it is not just one."""
    if not any(
        selects_volume(item.name.removeprefix("request.")) for item in call_filter.conditions
    ):
        return ""
    ids = {call.volume for call in calls if call_filter.matches(call.entry)}
    return ids.pop() if len(ids) == 1 else ""


def _first(ids: list[str]) -> list[str]:
    return list(dict.fromkeys(ids))[:MAX_RELEVANT]


def _rank_all(events: Iterable[Event], named: set[str]) -> tuple[_Ranks, _Ranks]:
    volumes: _Ranks = {}
    nodes: _Ranks = {}
    for position, event in enumerate(events):
        if isinstance(event, Change) and event.rpc in FAULT_RPCS:
            continue  # A fault's volume and node are patterns.
        volume_rank, node_rank = _ranks(event)
        for ranks, id, rank in (
            (volumes, event.volume, volume_rank),
            (nodes, event.node, node_rank),
        ):
            if id:
                current = (_Rank.NAMED if id in named else rank, position)
                ranks[id] = max(ranks.get(id, current), current)
    return volumes, nodes


def _named_ids(index: CallIndex, failure: str) -> set[str]:
    """Return the words of a message, and the IDs of the volumes that they refer to.

    A message can refer to a volume by its CSI name, or by the ID or CSI name of its snapshot.
    """
    words = _words(failure)
    ids = {id for id, name in index.names.items() if name in words}
    ids.update(id for word in words for id in index.sources.get(word, ()))
    for call in index.calls:
        entry = call.entry
        if entry.rpc in ("CreateSnapshot", "CreateVolumeGroupSnapshot"):
            request = parse_message(entry.request_type, entry.request_bytes)
            if getattr(request, "name", "") in words:
                ids.update(call.volumes)
    return words | ids


def _claimed_ids(index: CallIndex, failure: str) -> set[str]:
    """Return the volumes whose claim has a name in a message, such as `data` in `pvc/data`."""
    words = _words(failure.replace("/", " "))
    return {call.volume for call in index.calls if call.references.claim_name in words}


def _words(message: str) -> set[str]:
    return {word.rstrip(".") for word in _WORD_SEPARATORS.split(message)} - {""}


def _ranks(event: Event) -> tuple[_Rank, _Rank]:
    """Return the ranks that an event gives to its volume and to its node."""
    if isinstance(event, Change):
        return _Rank.USED, _Rank.USED
    rank = _call_rank(event)
    # A call that involves a volume already appears in the volume's timeline. It counts for the
    # node too only if the node is the problem, because it has no free slot.
    is_about_node = not event.volume or event.entry.code == "RESOURCE_EXHAUSTED"
    return rank, rank if is_about_node else _Rank.USED


def _call_rank(call: IndexedCall) -> _Rank:
    entry = call.entry
    if entry.notes or entry.warnings:
        return _Rank.VIOLATED
    return _Rank.FAILED if call.failed or not entry.ended or entry.faults else _Rank.USED


def _highest(ranks: _Ranks, lowest: _Rank) -> list[str]:
    """Return the IDs with the highest ranks. Among equal ranks, later events come first."""
    ids = [id for id, (rank, _) in ranks.items() if rank >= lowest]
    return sorted(ids, key=ranks.__getitem__, reverse=True)[:MAX_RELEVANT]
