"""What the journal knows about all calls since it was cleared, including those that it has lost.

A server stores the summary for the process that replaces it (see `state/evidence.py`). That
process can then tell which verdicts its missing calls could change. Storing every call instead
would slow each one down.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace

from mockdriver.journal.violations import Deviation, Violations, merge

_Kind = tuple[str, Deviation | None, str]


@dataclass(frozen=True)
class SummaryRecord:
    """The stored form of a summary."""

    rpcs: frozenset[str] = frozenset()
    """The RPCs that were called."""
    findings: tuple[Violations, ...] = ()
    """The first finding of each kind."""
    lost_findings: frozenset[str] = frozenset()
    """The RPCs whose findings a restart has lost."""
    lost_origins: frozenset[str] = frozenset()
    """The RPCs for which a restart has lost the record of what they created."""
    discarded: tuple[Violations, ...] = ()
    """The findings about a cloud that a restart has discarded."""
    uneventful: frozenset[str] = frozenset()
    """The RPCs whose calls all succeeded at once, without a fault or a finding."""
    called_after: Mapping[str, int] = field(default_factory=dict)
    """For each RPC, the newest mark that a call has followed. Earlier releases stored none."""
    eventful_after: Mapping[str, int] = field(default_factory=dict)
    latest: tuple[Violations, ...] = ()
    """For each kind of finding, one that follows as many marks as any other does."""

    def since(self, mark: int) -> SummaryRecord:
        """Omit what is known to precede a mark from `Summary.set_mark`."""
        rpcs = frozenset(rpc for rpc in self.rpcs if self.called_after.get(rpc, mark) >= mark)
        uneventful = {rpc for rpc in rpcs if self.eventful_after.get(rpc, mark) < mark}
        return SummaryRecord(
            rpcs,
            findings=tuple(self._later(self.findings, mark)),
            lost_findings=self.lost_findings & rpcs,
            lost_origins=self.lost_origins & rpcs,
            discarded=tuple(self._later(self.discarded, mark)),
            uneventful=self.uneventful | uneventful,
        )

    def _later(self, findings: Iterable[Violations], mark: int) -> Iterator[Violations]:
        latest = {_kind(item): item for item in self.latest}
        for first in findings:
            if first.sequence > mark or _kind(first) not in latest:
                yield first
            elif latest[_kind(first)].sequence > mark:
                yield latest[_kind(first)]


def _kind(tally: Violations) -> _Kind:
    return tally.rule, tally.deviation, tally.former_rule


class Summary:
    """The RPCs that were called, and a tally of each kind of finding.

    `persist` is called only for the first call or finding of a kind after each mark, so most calls
    write nothing. The journal's lock must be held.
    """

    def __init__(self) -> None:
        self.earlier = SummaryRecord()
        """What earlier processes served since the journal was last cleared."""
        self.rpcs: set[str] = set()
        """The RPCs that were called since the newest mark."""
        self._mark = 0
        self._called_after: dict[str, int] = {}
        self._eventful_after: dict[str, int] = {}
        self._latest: dict[_Kind, Violations] = {}
        self.tallies: dict[_Kind, Violations] = {}
        self._provisional: tuple[Violations, ...] = ()
        self._persist: Callable[[SummaryRecord], None] | None = None

    def resume(self, earlier: SummaryRecord, persist: Callable[[SummaryRecord], None]) -> None:
        """Take over the summary of earlier processes, and pass every change to `persist`."""
        self.earlier = earlier
        for rpc in earlier.rpcs:
            self._called_after[rpc] = earlier.called_after.get(rpc, self._mark - 1)
        for rpc in earlier.rpcs - earlier.uneventful:
            self._eventful_after[rpc] = earlier.eventful_after.get(rpc, self._mark - 1)
        for tally in earlier.findings:
            self.add_finding(tally)
        self._latest = {_kind(item): item for item in earlier.latest}
        self._persist = persist
        self._store()

    def set_mark(self, newest_call: int) -> None:
        """Keep what follows apart, so that a connected test is judged only by its own period."""
        self._mark, self.rpcs = newest_call, set()

    def add_rpc(self, rpc: str) -> None:
        self.rpcs.add(rpc)
        self._called_after[rpc] = self._mark
        self._store()

    def add_eventful(self, rpc: str) -> None:
        if self._eventful_after.get(rpc) != self._mark:
            self._eventful_after[rpc] = self._mark
            self._store()

    def add_finding(self, tally: Violations) -> None:
        kind = _kind(tally)
        first, latest = self.tallies.get(kind), self._latest.get(kind)
        self.tallies[kind] = first._replace(times=first.times + tally.times) if first else tally
        if first is None or latest is None or latest.sequence <= min(self._mark, tally.sequence):
            self._latest[kind] = tally
            self._store()

    def set_provisional(self, findings: Iterable[Violations]) -> None:
        """Store the findings that a later call can withdraw. A restart makes them final."""
        provisional = tuple(item._replace(times=1) for item in merge(findings))
        if provisional != self._provisional:
            self._provisional = provisional
            self._store()

    def clear(self, rpcs_in_flight: Iterable[str]) -> None:
        self.earlier, self.rpcs = SummaryRecord(), set(rpcs_in_flight)
        self._called_after = dict.fromkeys(self.rpcs, self._mark)
        self._eventful_after, self._latest = self._called_after.copy(), {}
        self.tallies, self._provisional = {}, ()
        self._store()

    def _store(self) -> None:
        if self._persist is not None:
            record = replace(
                self.earlier,
                rpcs=frozenset(self._called_after),
                findings=(*self.tallies.values(), *self._provisional),
                uneventful=frozenset(self._called_after.keys() - self._eventful_after),
                called_after=self._called_after.copy(),
                eventful_after=self._eventful_after.copy(),
                latest=tuple(self._latest.values()),
            )
            self._persist(record)
