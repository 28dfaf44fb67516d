"""Chooses the volumes and nodes whose timelines are most likely to explain a failure."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from enum import IntEnum

from mockdriver.control.diagnostics.call_index import CallIndex, IndexedCall
from mockdriver.control.diagnostics.changes import FAULT_RPCS, Change
from mockdriver.control.diagnostics.timeline import Event
from mockdriver.journal.entry import parse_message

MAX_RELEVANT = 3
"""How many volumes, and how many nodes, are chosen."""

_WORD_SEPARATORS = re.compile(r"""[\s'"`\\,:;()\[\]{}<>=]+""")


class _Rank(IntEnum):
    """Why a volume or a node is relevant, from the weakest reason to the strongest."""

    USED = 0
    FAILED = 1
    VIOLATED = 2
    NAMED = 3


def choose_timelines(
    events: Iterable[Event], index: CallIndex, failure: str
) -> tuple[list[str], list[str]]:
    """Return the IDs of the relevant volumes and of the relevant nodes, the most relevant first.

    Those that the `failure` message names come first, then those with a violation, a warning, an
    error or a fault. If none qualifies, the most recently used are chosen.
    """
    named = _named_ids(index, failure)
    volumes: dict[str, tuple[_Rank, int]] = {}
    nodes: dict[str, tuple[_Rank, int]] = {}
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
    suspects = _highest(volumes, _Rank.FAILED), _highest(nodes, _Rank.FAILED)
    if any(suspects):
        return suspects
    return (_highest(volumes, _Rank.USED), []) if volumes else ([], _highest(nodes, _Rank.USED))


def _named_ids(index: CallIndex, failure: str) -> set[str]:
    """Return the words of a message, and the IDs of the volumes that they refer to.

    A message can refer to a volume by its CSI name, or by the ID or CSI name of its snapshot.
    """
    words = {word.rstrip(".") for word in _WORD_SEPARATORS.split(failure)} - {""}
    ids = {id for id, name in index.names.items() if name in words}
    ids.update(id for word in words for id in index.sources.get(word, ()))
    for call in index.calls:
        entry = call.entry
        if entry.rpc in ("CreateSnapshot", "CreateVolumeGroupSnapshot"):
            request = parse_message(entry.request_type, entry.request_bytes)
            if getattr(request, "name", "") in words:
                ids.update(call.volumes)
    return words | ids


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


def _highest(ranks: Mapping[str, tuple[_Rank, int]], lowest: _Rank) -> list[str]:
    """Return the IDs with the highest ranks. Among equal ranks, later events come first."""
    ids = [id for id, (rank, _) in ranks.items() if rank >= lowest]
    return sorted(ids, key=ranks.__getitem__, reverse=True)[:MAX_RELEVANT]
