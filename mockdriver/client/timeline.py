"""Timelines of volumes and nodes, and their text form."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from datetime import UTC

from mockdriver.client.control_rpcs import Diagnostics
from mockdriver.client.partial_results import EvidenceMissing
from mockdriver.control.v1 import diagnostics_pb2
from mockdriver.deprecated import forward_names
from mockdriver.message_text import printable

forward_names(globals())

_MAX_FAILURE_CHARACTERS = 100_000
_LABELS = {"change": "out-of-band", "fault": "fault"}
INDENT = " " * 27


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
        return "\n".join(map(printable, self._lines(event_lines)))

    def __repr__(self) -> str:
        return f"<timeline of {printable(self.original.title)}>"

    def _lines(
        self, lines_of: Callable[[diagnostics_pb2.TimelineEvent], Iterable[str]]
    ) -> Iterator[str]:
        timeline = self.original
        yield f"timeline of {timeline.title}"
        if timeline.incomplete:
            yield f"(incomplete: {timeline.incomplete})"
        if older := timeline.total - len(self.events):
            yield f"(older events omitted: {older})"
        for event in self.events:
            yield from lines_of(event)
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


def event_lines(event: diagnostics_pb2.TimelineEvent) -> Iterator[str]:
    call = event.call
    time = event.time.ToDatetime(tzinfo=UTC).time().isoformat("milliseconds")
    label = _LABELS.get(event.kind, f"call {call.sequence}")
    duration = f"  [{call.duration_seconds:.1f} s]" if call.duration_seconds >= 0.1 else ""
    yield f"{time}  {label:11}  {event.rpc} {event.summary}{duration}".rstrip()
    notes = (("fault", call.faults), ("spec violation", call.notes), ("warning", call.warnings))
    for heading, texts in notes:
        yield from (f"{INDENT}{heading}: {text}" for text in texts)


def relevant_timelines(
    diagnostics: Diagnostics, failure: str, *, after: int = 0, limit: int = 0
) -> list[Timeline]:
    """Return the timelines that the server chooses to explain the message `failure`."""
    return chosen_timelines(diagnostics, choose(diagnostics, failure, after), after, limit)


def choose(
    diagnostics: Diagnostics, failure: str, after: int = 0
) -> diagnostics_pb2.ChooseTimelinesResponse:
    # A message can quote large values, and characters that protobuf cannot encode.
    text = failure[:_MAX_FAILURE_CHARACTERS].encode(errors="replace").decode()
    return diagnostics.ChooseTimelines(failure=text, after=after)


def chosen_timelines(
    diagnostics: Diagnostics,
    chosen: diagnostics_pb2.ChooseTimelinesResponse,
    after: int = 0,
    limit: int = 0,
) -> list[Timeline]:
    get = diagnostics.GetTimeline
    return [
        *(Timeline(get(volume_id=id, after=after, limit=limit)) for id in chosen.volume_ids),
        *(Timeline(get(node_id=id, after=after, limit=limit)) for id in chosen.node_ids),
    ]
