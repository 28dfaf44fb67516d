"""Eventually consistent reads: descriptions of instances lag behind changes."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Mapping
from heapq import merge
from itertools import count
from typing import Generic, TypeVar

from mockdriver.cloud.resources import Attachment, NetworkInterface

_Item = TypeVar("_Item")
_Record = TypeVar("_Record", Attachment, NetworkInterface)


class ExpiringLog(Generic[_Item]):
    """Items grouped by key, each with an expiry time. Adding an item evicts expired ones."""

    def __init__(self) -> None:
        self._by_key: dict[str, deque[tuple[int, float, _Item]]] = {}
        self._oldest_first: deque[str] = deque()
        self._sequence = count()

    def add(self, key: str, item: _Item, now_seconds: float, expiry_seconds: float) -> None:
        while self._oldest_first and self._by_key[self._oldest_first[0]][0][1] <= now_seconds:
            oldest = self._oldest_first.popleft()
            self._by_key[oldest].popleft()
            if not self._by_key[oldest]:
                del self._by_key[oldest]
        self._by_key.setdefault(key, deque()).append((next(self._sequence), expiry_seconds, item))
        self._oldest_first.append(key)

    def get(self, now_seconds: float, *keys: str) -> list[_Item]:
        """Return the unexpired items for the given keys, oldest first."""
        entries = merge(*(self._by_key.get(key, ()) for key in keys))
        return [item for _, expiry_seconds, item in entries if expiry_seconds > now_seconds]

    def expire(self, key: str) -> None:
        if key in self._by_key:
            self._by_key[key] = deque((n, 0.0, item) for n, _, item in self._by_key[key])

    def clear(self) -> None:
        self._by_key.clear()
        self._oldest_first.clear()


class History(ExpiringLog[tuple[int, _Record | None]]):
    """A table index that remembers the previous version of each changed record, by instance.

    An entry is the record's table position and its previous version, or None if the record is new.
    An entry expires after the read lag, which is how long a change stays invisible to describe
    calls.
    """

    def __init__(self, now_and_lag_seconds: Callable[[], tuple[float, float]]) -> None:
        super().__init__()
        self._now_and_lag_seconds = now_and_lag_seconds

    def replace(self, position: int, previous: _Record | None, record: _Record | None) -> None:
        now_seconds, lag_seconds = self._now_and_lag_seconds()
        if not lag_seconds or (changed := previous or record) is None:
            return
        changed_at = now_seconds
        if (due_seconds := _due_seconds(previous)) is not None:
            # The store completes a transition only on the next access, possibly long after it was
            # due. Measure the lag from the due time, when the change logically happened.
            changed_at = min(now_seconds, due_seconds)
        self.add(changed.instance, (position, previous), now_seconds, changed_at + lag_seconds)

    def copy_from(self, other: object) -> None:
        self.clear()

    def visible(self, instance: str, current: Mapping[int, _Record]) -> tuple[_Record, ...]:
        """Return an instance's records as they were before the changes that the read lag hides.

        `current` holds its up-to-date records, keyed by table position.
        """
        now_seconds, _ = self._now_and_lag_seconds()
        stale = {**current, **dict(reversed(self.get(now_seconds, instance)))}
        return tuple(record for _, record in sorted(stale.items()) if record is not None)


def _due_seconds(record: object) -> float | None:
    if isinstance(record, Attachment) and record.pending and not record.is_stuck:
        return record.pending.due_seconds
    return None
