"""Format Events for failure reports."""

from __future__ import annotations

from collections.abc import Iterable

from cluster.objects.kinds import Json


def event_time(event: Json) -> str:
    """Return when the Event last occurred, in the RFC 3339 format, which sorts by time."""
    series = event.get("series", {})
    return str(series.get("lastObservedTime") or event.get("lastTimestamp") or event["eventTime"])


def event_lines(events: Iterable[Json]) -> list[str]:
    """Return one line per Event, oldest first."""
    return [
        f"{event_time(event)} {event.get('type')} "
        f"{event['involvedObject']['kind']} {event['involvedObject'].get('name')}: "
        f"{event.get('reason')}: {event.get('message')}"
        for event in sorted(events, key=event_time)
    ]
