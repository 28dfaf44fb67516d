"""Runs the optional checks. The journal counts their findings, but does not show them on calls."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from mockdriver.checks.history import History
from mockdriver.checks.optional import targets
from mockdriver.checks.optional.backoff import Backoff
from mockdriver.checks.optional.concurrency import VOLUME_RPCS, Concurrency
from mockdriver.checks.optional.expansion import Expansions
from mockdriver.checks.optional.limits import Limits
from mockdriver.checks.origins import Leak
from mockdriver.checks.steps import PUBLISHED, Call, Step, step_of
from mockdriver.checks.tables import Tables
from mockdriver.driver.capabilities import NODE_EXPAND_VOLUME
from mockdriver.driver.context import DriverContext
from mockdriver.driver.in_flight import RpcContext
from mockdriver.driver.rpcs import RPCS
from mockdriver.journal import Journal
from mockdriver.journal.deadline import NO_DEADLINE_SECONDS
from mockdriver.journal.violations import OptionalCheck, Violations
from mockdriver.request_errors import OperationPending
from mockdriver.runtime import Lock, Runtime

CHECKED_RPCS = frozenset(
    {*(rpc.name for rpc in RPCS if rpc.key is not None), "ControllerGetNodeInfo", "NodeGetInfo"}
)
"""The RPCs that change something or look up a node.

The others are exempt, because unrelated parts of a CO poll them with identical requests.
"""

_NO_RELAYED_DEADLINE_SECONDS = 3_590
"""An agent gives a call without a deadline one of an hour."""


class OptionalChecker:
    """Follows the calls in CHECKED_RPCS.

    `lock` guards `history` and this object. The caller must hold it for `reset`, `succeed` and
    `fail`.
    """

    def __init__(
        self,
        driver: DriverContext,
        history: History,
        runtime: Runtime,
        journal: Journal,
        lock: Lock,
    ) -> None:
        self.driver = driver
        self._runtime = runtime
        self._journal = journal
        self._lock = lock
        self._concurrency = Concurrency()
        self._expansions = Expansions()
        self._backoff = Backoff(runtime, journal, self._add)
        self._expansions_are_stored = False
        self.reset(history)

    def reset(self, history: History) -> None:
        """Forget earlier calls, because the cloud was replaced. Their findings remain."""
        for tally in self._provisional():
            self._add(tally)
        self._history = history
        self._backoff = Backoff(self._runtime, self._journal, self._add)
        self._limits = Limits(self.driver.cloud, history)
        self._expansions = Expansions()
        self.tables: Tables = {**self._limits.tables, "expansions": self._expansions.lost}
        self._store_provisional()

    def resume(self) -> None:
        """Keep the lost expansions open, so that a retry can still withdraw their warnings."""
        self._expansions_are_stored = True
        # Release 0.5.0 stored such a warning in the journal's summary too, where it is final.
        final = {(item.rule, item.sequence) for item in self._journal.optional_findings()}
        for volume_id, lost in list(self._expansions.lost.items()):
            if lost.finding and (lost.finding.rule, lost.finding.sequence) in final:
                del self._expansions.lost[volume_id]

    def start(self, call: Call, caller: RpcContext) -> None:
        """Check a call that has locked its volume, before any fault applies."""
        is_local = caller.targets is None
        if (deadline := caller.entry.deadline) is not None:
            seconds = deadline.timeout_seconds
            limit = NO_DEADLINE_SECONDS if is_local else _NO_RELAYED_DEADLINE_SECONDS
            if seconds is None or seconds > limit:
                with self._lock:
                    detail = "the call has no deadline, so the CO may wait for it forever"
                    self._note(OptionalCheck.NO_DEADLINE, call, detail)
        rpc = call.rpc
        if rpc in self._backoff.followed_rpcs:
            with self._lock:
                self._backoff.start(call)
        if rpc not in VOLUME_RPCS:
            return
        self._concurrency.running[call.sequence] = call, caller
        if rpc == "ControllerPublishVolume" or (
            rpc == "NodeStageVolume" and self.driver.config.attach_on_stage
        ):
            with self._lock:
                if finding := self._limits.check(call):
                    self._journal.count(finding)
        elif rpc in ("NodePublishVolume", "NodeUnpublishVolume"):
            self._check_target(call, is_local=is_local)

    def succeed(self, call: Call, response: Any, data: bytes) -> None:
        """Record a response, before the history does."""
        rpc = call.rpc
        if rpc in self._backoff.followed_rpcs:
            self._backoff.succeed(call)
            self._store_provisional()
        if rpc == "ControllerGetNodeInfo":
            self._limits.tell(call.node_id, response, data)
        elif rpc in VOLUME_RPCS:
            if overlaps := self._concurrency.end(call):
                self._add(overlaps)
            lost = self._expansions.lost
            if lost and getattr(call.request, "volume_id", "") in lost:
                self._expansions.succeed(call, response, self._history)
                self._store_provisional()
        elif rpc == "NodeGetInfo" and not call.request.controller_get_node_info:
            self._limits.tell_node_side(response)

    def fail(self, call: Call, error: Exception, code: str) -> None:
        if call.rpc not in CHECKED_RPCS:
            return
        if overlaps := self._concurrency.end(call):
            self._add(overlaps)
        if isinstance(error, OperationPending):
            self._concurrency.abort(call)
        self._backoff.fail(call, error, code)
        if NODE_EXPAND_VOLUME in self._history.capabilities.on:
            self._expansions.fail(call, code, self._history)
        self._store_provisional()

    def findings(self, local_resources: Iterable[Leak]) -> list[Violations]:
        """Return the findings since the journal was cleared, oldest first.

        `local_resources` are those that calls have created since then, except on agents' nodes.
        """
        missing = [
            (item, step)
            for item in local_resources
            if item.rpc == "NodePublishVolume"
            and targets.is_missing(
                item.id, step := Step(PUBLISHED, item.node_id, item.path), self.driver
            )
        ]
        with self._lock:
            tallies = self._journal.optional_findings()
            tallies += filter(self._journal.covers, self._concurrency.in_flight())
            tallies += filter(self._journal.covers, self._provisional())
            tallies += [
                Violations(OptionalCheck.REMOVED_TARGET, 1, item.sequence, item.rpc, detail)
                for item, step in missing
                if (detail := targets.blame(item.id, step, self._history.steps))
            ]
        return sorted(tallies, key=lambda item: item.sequence)

    def _check_target(self, call: Call, *, is_local: bool) -> None:
        volume_id, step = call.request.volume_id, step_of(call)
        if is_local and targets.is_missing(volume_id, step, self.driver):
            with self._lock:
                if detail := targets.blame(volume_id, step, self._history.steps, call.sequence):
                    self._note(OptionalCheck.REMOVED_TARGET, call, detail)
        if self._expansions.lost and call.rpc == "NodeUnpublishVolume":
            with self._lock:
                if volume_id in self._expansions.lost:
                    self._expansions.unpublish(call, self.driver)
                    self._store_provisional()

    def _provisional(self) -> list[Violations]:
        """Return the findings that the CO's next calls can still withdraw."""
        skipped = [lost.finding for lost in self._expansions.lost.values() if lost.finding]
        return [*skipped, *self._backoff.suspicions()]

    def _store_provisional(self) -> None:
        """Give the journal the provisional findings that no stored table has."""
        findings = (
            self._backoff.suspicions() if self._expansions_are_stored else self._provisional()
        )
        self._journal.set_provisional(findings)

    def _note(self, check: OptionalCheck, call: Call, detail: str) -> None:
        self._journal.count(Violations(check, 1, call.sequence, call.rpc, detail))

    def _add(self, tally: Violations) -> None:
        """Count findings about earlier calls, unless the journal has been cleared of them."""
        if self._journal.covers(tally):
            self._journal.count(tally)
