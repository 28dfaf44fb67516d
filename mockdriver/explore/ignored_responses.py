"""Detects that a CO ignored the response that a kind of fault arranged.

The command may pass all the same, for example because a retry succeeded, so only its calls show it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple

from mockdriver.client import Call


class Detector(NamedTuple):
    warning: str
    description: str
    find: Callable[[Sequence[Call]], Iterator[Call]]

    def warnings(self, calls: Sequence[Call]) -> dict[str, str]:
        """Return a description of the first occurrence, under the name of the warning."""
        for call in self.find(calls):
            where = f"call {call.sequence}, {call.rpc}"
            return {self.warning: f"{self.warning}: {where}: {self.description}"}
        return {}


def _early_restores(calls: Sequence[Call]) -> Iterator[Call]:
    for call in calls:
        if any(cloud_call.error == "DiskSnapshotNotReady" for cloud_call in call.cloud_calls):
            yield call


def _unfinished_lists(calls: Sequence[Call]) -> Iterator[Call]:
    continued = {call.rpc for call in calls if call.request.get("starting_token")}
    return (call for call in calls if call.response.get("next_token") and call.rpc not in continued)


DETECTORS: Mapping[str, Detector] = {
    "unready-snapshot": Detector(
        "ignored-readiness", "the CO used a snapshot before it was ready_to_use", _early_restores
    ),
    "short-pages": Detector(
        "ignored-page", "the CO never requested the page that next_token names", _unfinished_lists
    ),
}
"""The detector for each kind of fault that has one."""
