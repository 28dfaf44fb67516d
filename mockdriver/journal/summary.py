"""What the journal knows about all calls since it was cleared, including those that it has lost.

A server stores the summary for the process that replaces it (see `state/evidence.py`). That
process can then tell which verdicts its missing calls could change. Storing every call instead
would slow each one down.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace

from mockdriver.journal.violations import Deviation, Violations, merge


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


class Summary:
    """The RPCs that were called, and a tally of each kind of finding.

    `persist` is called only for the first call or finding of a kind, so most calls write nothing.
    The journal's lock must be held.
    """

    def __init__(self) -> None:
        self.earlier = SummaryRecord()
        """What earlier processes served since the journal was last cleared."""
        self.rpcs: set[str] = set()
        self._eventful: set[str] = set()
        self.tallies: dict[tuple[str, Deviation | None, str], Violations] = {}
        self._provisional: tuple[Violations, ...] = ()
        self._persist: Callable[[SummaryRecord], None] | None = None

    def resume(self, earlier: SummaryRecord, persist: Callable[[SummaryRecord], None]) -> None:
        """Take over the summary of earlier processes, and pass every change to `persist`."""
        self.earlier = earlier
        self.rpcs |= earlier.rpcs
        self._eventful |= earlier.rpcs - earlier.uneventful
        for tally in earlier.findings:
            self.add_finding(tally)
        self._persist = persist
        self._store()

    def add_rpc(self, rpc: str) -> None:
        self.rpcs.add(rpc)
        self._store()

    def add_eventful(self, rpc: str) -> None:
        if rpc not in self._eventful:
            self._eventful.add(rpc)
            self._store()

    def add_finding(self, tally: Violations) -> None:
        key = tally.rule, tally.deviation, tally.former_rule
        if first := self.tallies.get(key):
            self.tallies[key] = first._replace(times=first.times + tally.times)
        else:
            self.tallies[key] = tally
            self._store()

    def set_provisional(self, findings: Iterable[Violations]) -> None:
        """Store the findings that a later call can withdraw. A restart makes them final."""
        provisional = tuple(item._replace(times=1) for item in merge(findings))
        if provisional != self._provisional:
            self._provisional = provisional
            self._store()

    def clear(self, rpcs_in_flight: Iterable[str]) -> None:
        self.earlier, self.rpcs = SummaryRecord(), set(rpcs_in_flight)
        self._eventful = set(self.rpcs)
        self.tallies, self._provisional = {}, ()
        self._store()

    def _store(self) -> None:
        if self._persist is not None:
            findings = *self.tallies.values(), *self._provisional
            rpcs = frozenset(self.rpcs)
            uneventful = rpcs - self._eventful
            self._persist(
                replace(self.earlier, rpcs=rpcs, findings=findings, uneventful=uneventful)
            )
