"""Timelines of volumes and nodes, and their text form."""

from __future__ import annotations

import re
from collections.abc import Iterator
from datetime import UTC

from mockdriver.client.calls import Call
from mockdriver.client.control_rpcs import Diagnostics
from mockdriver.client.partial_results import EvidenceMissing
from mockdriver.control.v1 import diagnostics_pb2
from mockdriver.message_text import printable

MAX_RELEVANT = 3
"""How many volumes, and how many nodes, `relevant_timelines` selects."""

_LABELS = {"change": "out-of-band", "fault": "fault"}
_NAMED = 3
"""The rank of a volume or node that the failure message names.

It is higher than any result of `_severity`, so these timelines come first.
"""
_INDENT = " " * 27


class Timeline:
    """The calls, fault changes and out-of-band changes of a volume or a node.

    A timeline is true if it has events. If it has none but some may be missing, `bool` raises
    EvidenceMissing.
    """

    def __init__(self, timeline: diagnostics_pb2.Timeline) -> None:
        self.original = timeline
        """The message that the control API returned."""
        self.events = list(timeline.events)
        """The events, oldest first.

        Each has a `kind`, an `rpc` and a `summary`. For a CSI call, `call` is its journal entry.
        """

    def __bool__(self) -> bool:
        if self.original.incomplete and not self.events:
            raise EvidenceMissing(f"{self!r} may be incomplete: {self.original.incomplete}")
        return bool(self.events)

    def __str__(self) -> str:
        return "\n".join(map(printable, self._lines()))

    def __repr__(self) -> str:
        return f"<timeline of {printable(self.original.title)}>"

    def _lines(self) -> Iterator[str]:
        timeline = self.original
        yield f"timeline of {timeline.title}"
        if timeline.incomplete:
            yield f"(incomplete: {timeline.incomplete})"
        if older := timeline.total - len(self.events):
            yield f"(older events omitted: {older})"
        for event in self.events:
            yield from _event_lines(event)
        if not self.events:
            yield "no events"
        if timeline.hidden:
            yield f"(polling calls hidden: {timeline.hidden})"


def missing_events(timeline: diagnostics_pb2.Timeline, limit: int) -> list[str]:
    """Return warnings about events that were lost, or omitted although `limit` allows them."""
    reasons = [timeline.incomplete]
    if len(timeline.events) < min(timeline.total, limit or timeline.total):
        reasons.append(f"it omits the oldest of {timeline.total} events")
    return [f"the timeline of {timeline.title} is incomplete: {text}" for text in reasons if text]


def _event_lines(event: diagnostics_pb2.TimelineEvent) -> Iterator[str]:
    call = event.call
    time = event.time.ToDatetime(tzinfo=UTC).time().isoformat("milliseconds")
    label = _LABELS.get(event.kind, f"call {call.sequence}")
    duration = f"  [{call.duration_seconds:.1f} s]" if call.duration_seconds >= 0.1 else ""
    yield f"{time}  {label:11}  {event.rpc} {event.summary}{duration}".rstrip()
    notes = (("fault", call.faults), ("spec violation", call.notes), ("warning", call.warnings))
    for heading, texts in notes:
        yield from (f"{_INDENT}{heading}: {text}" for text in texts)


def relevant_timelines(
    diagnostics: Diagnostics, failure: str, *, after: int = 0, limit: int = 0
) -> list[Timeline]:
    """Return the timelines that are most likely to explain a failure.

    Volumes and nodes that the `failure` message names come first, then those with a violation, a
    warning, an error or a fault. If none qualifies, the most recently used are selected.
    """
    words = {word.rstrip(".") for word in re.split(r"""[\s'",:;()\[\]{}<>=]+""", failure)}
    volumes: dict[str, tuple[int, int]] = {}
    nodes: dict[str, tuple[int, int]] = {}
    for position, event in enumerate(diagnostics.GetTimeline(after=after).events):
        severity = _severity(event)
        # An event that involves a volume already appears in the volume's timeline. It counts for
        # the node too only if the node is the problem, because it has no free slot.
        about_node = not event.volume_id or event.call.code == "RESOURCE_EXHAUSTED"
        for ranks, name, rank in (
            (volumes, event.volume_id, _NAMED if words & _aliases(event) else severity),
            (nodes, event.node_id, severity if about_node else 0),
        ):
            if name:
                current = (_NAMED if name in words else rank, position)
                ranks[name] = max(ranks.get(name, current), current)
    ranked = [
        (field, name, ranks[name][0])
        for field, ranks in (("volume", volumes), ("node", nodes))
        for name in sorted(ranks, key=ranks.__getitem__, reverse=True)[:MAX_RELEVANT]
    ]
    chosen = [item for item in ranked if item[2]] or [
        item for item in ranked if item[0] == ranked[0][0]
    ]
    return [
        Timeline(
            diagnostics.GetTimeline(
                volume_id=name if field == "volume" else "",
                node_id=name if field == "node" else "",
                after=after,
                limit=limit,
            )
        )
        for field, name, _ in chosen
    ]


def _aliases(event: diagnostics_pb2.TimelineEvent) -> set[str]:
    """Return other names by which a failure message may refer to an event's volume.

    These are the `name` in a CreateVolume or CreateSnapshot request, and the new snapshot's ID.
    """
    if event.rpc not in ("CreateVolume", "CreateSnapshot"):
        return set()
    call = Call(event.call)
    snapshot_id = call.response.get("snapshot", {}).get("snapshot_id", "")
    return {call.request.get("name", ""), snapshot_id} - {""}


def _severity(event: diagnostics_pb2.TimelineEvent) -> int:
    call = event.call
    if call.notes or call.warnings:
        return 2
    return int(event.kind == "call" and (call.code != "OK" or bool(call.faults)))
