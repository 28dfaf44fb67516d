"""Charges a call that arrives after its run has ended to that run, instead of to the next one.

This can happen only on a shared driver, because a private driver's clients end with each run. The
command must use fresh names there, so a call is late if it names something of an earlier run.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from mockdriver.client import Call
from mockdriver.explore.call_identity import created_ids, subject
from mockdriver.explore.run import Run

REMEMBERED_RUNS = 50

_GENERATED_NAME = re.compile(r"[0-9a-f]{6}", re.IGNORECASE)
"""Matches a name with a UID or a timestamp. Any run can use a plain name such as `data` again."""


class RunHistory:
    """The latest runs on one driver, by their numbers."""

    def __init__(self) -> None:
        self._runs: dict[int, Run] = {}
        self._owners: dict[str, int] = {}
        """The run that created each name and ID."""

    def __contains__(self, number: int) -> bool:
        return number in self._runs

    def add(self, number: int, run: Run) -> dict[int, Run]:
        """Return the earlier runs that gain late calls from `run`, and then `run` without them."""
        # A command that has not used a single new name must be reusing its names.
        names = [subject(call) for call in run.calls if call.rpc.startswith("Create")]
        reuses_names = all(name in self._owners for name in names)
        run, changed = self._distribute(run, reuses_names=reuses_names)
        self._runs[number] = run
        self._owners |= dict.fromkeys(_created(run.calls), number)
        if len(self._runs) > REMEMBERED_RUNS:
            del self._runs[next(iter(self._runs))]
            self._owners = {key: n for key, n in self._owners.items() if n in self._runs}
        return {**changed, number: run}

    def add_late_calls(self, idle: Run) -> dict[int, Run]:
        """Return the runs that gain calls from a period in which no command ran."""
        return self._distribute(idle, reuses_names=False)[1]

    def _distribute(self, run: Run, *, reuses_names: bool) -> tuple[Run, dict[int, Run]]:
        changed = {}
        for owner, calls in sorted(self._late_calls(run, reuses_names=reuses_names).items()):
            run, changed[owner] = _move(calls, run, self._runs[owner])
            self._owners |= dict.fromkeys(_created(calls), owner)
        # A run whose calls keep arriving moves to the end, so that it is not forgotten.
        self._runs = {n: item for n, item in self._runs.items() if n not in changed} | changed
        return run, changed

    def _late_calls(self, run: Run, *, reuses_names: bool) -> dict[int, list[Call]]:
        owners = dict(self._owners)
        late: dict[int, list[Call]] = {}
        for call in run.calls:
            owner = owners.get(subject(call))
            if owner is None or (reuses_names and call.rpc.startswith("Create")):
                for key in _created([call]):
                    owners.pop(key, None)
            else:
                owners |= dict.fromkeys(_created([call]), owner)
                late.setdefault(owner, []).append(call)
        return late


def _created(calls: Iterable[Call]) -> Iterator[str]:
    """Yield the names that calls tried to create, and the IDs that they returned."""
    for call in (call for call in calls if call.rpc.startswith("Create")):
        if _GENERATED_NAME.search(name := subject(call)):
            yield name
        yield from created_ids(call)


def _move(calls: Sequence[Call], source: Run, target: Run) -> tuple[Run, Run]:
    """Return both runs after moving calls, with the problems that they caused."""
    moved = {call.sequence for call in calls}
    late = [item for item in source.occurrences if item.sequence in moved]
    own = [item for item in source.occurrences if item.sequence not in moved]
    late_names, own_names = (Counter(item.name for item in items) for items in (late, own))
    faulted = [call for call in source.faulted if call.sequence not in moved]
    return (
        source._replace(
            calls=[call for call in source.calls if call.sequence not in moved],
            faulted=faulted,
            was_reached=source.was_reached and bool(faulted or not source.faulted),
            leaks=[leak for leak in source.leaks if leak.sequence not in moved],
            violations=source.violations & own_names,
            warnings=source.warnings & own_names,
            occurrences=own,
        ),
        target._replace(
            calls=[*target.calls, *calls],
            leaks=[*target.leaks, *(leak for leak in source.leaks if leak.sequence in moved)],
            violations=target.violations + (source.violations & late_names),
            warnings=target.warnings + (source.warnings & late_names),
            occurrences=[*target.occurrences, *late],
        ),
    )
