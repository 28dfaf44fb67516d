"""The RPCs that check a whole test for spec violations, leaked resources and unfired faults."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from google.protobuf.message import Message

from mockdriver.checks.origins import KINDS, Leak
from mockdriver.cloud import CallContext
from mockdriver.control.journal_service import Mark
from mockdriver.control.messages import message
from mockdriver.control.name_warnings import drop_joined_nodes
from mockdriver.control.session_scope import Session, fault_owner, lost_calls
from mockdriver.control.truncation import MAX_RESPONSE_BYTES, while_fitting
from mockdriver.control.v1 import faults_pb2
from mockdriver.control.v1 import journal_pb2 as pb
from mockdriver.journal.journal import RESTART_STRIDE, Journal
from mockdriver.journal.summary import SummaryRecord
from mockdriver.journal.violations import (
    PRESETS,
    Deviation,
    Hazard,
    OptionalCheck,
    Rule,
    Violations,
    merge,
)
from mockdriver.message_text import plural
from mockdriver.state.server_state import ServerState
from mockdriver.validation.errors import InvalidInput, unknown_name_error
from mockdriver.validation.field_types import Seconds
from mockdriver.validation.keys import keyword
from mockdriver.validation.models import validate

MAX_LISTED_LEAKS = 1_000
MAX_DESCRIBED_LEAKS = 20
POLL_SECONDS = 0.05
"""The shortest interval between two leak checks while waiting for cleanup."""


class VerdictRpcs:
    def __init__(self, state: ServerState) -> None:
        self._journal = state.journal
        self._runtime = state.runtime
        self._state = state

    def CheckFaults(
        self,
        request: faults_pb2.CheckFaultsRequest,
        caller: CallContext,
        session: Session | None = None,
    ) -> faults_pb2.CheckFaultsResponse:
        state = self._state
        unfired = state.faults.check_unfired(forget=request.forget, added_only=request.added_only)
        drop_joined_nodes(state)
        nodes = [] if request.added_only else list(state.awaited_nodes)
        if request.forget:
            state.awaited_nodes.clear()
        if session is not None:
            unfired = [
                item for item in unfired if fault_owner(item.name, item.owner) == session.name
            ]
            nodes = [warning for warning in nodes if warning in session.name_warnings]
        return faults_pb2.CheckFaultsResponse(
            warnings=[*(fault.warning for fault in unfired), *nodes],
            unfired=[message(faults_pb2.UnfiredFault, fault) for fault in unfired],
        )

    def VerifyRules(
        self, request: pb.VerifyRulesRequest, caller: CallContext, session: Session | None = None
    ) -> pb.VerifyRulesResponse:
        tallies, calls = self._journal.violations()
        tallies += self._optional_findings(_enabled(request))
        if Deviation.DELETE_BEFORE_UNSTAGE in _tolerated(request):
            tallies += self._state.checks.rules.due_unstages()
        gap = ""
        if after := validate(Mark, request.after, "after"):
            earlier = lost_calls(
                self._state, session if session and session.mark <= after else None
            )
            tallies = self._findings_since(after, [*tallies, *earlier.findings])
            gap = self._missing_findings(request, earlier)
            calls = min(calls, max(0, self._journal.sequence - after))
        findings = reported_findings(request, tallies)
        occurrences = (message(pb.Occurrence, item, name=item.rule) for item in findings)
        reported = merge(findings)
        violations = [item for item in reported if isinstance(item.rule, Rule)]
        hazards = [item for item in reported if not isinstance(item.rule, Rule)]
        return pb.VerifyRulesResponse(
            met=not violations,
            count=calls,
            problem="\n".join(map(str, violations)),
            violations=_counts(item for item in merge(tallies) if isinstance(item.rule, Rule)),
            warnings=[
                *map(str, hazards),
                *([gap] if gap else []),
                *([] if self._has_calls(session) else ["no calls were checked"]),
            ],
            reported_violations=_counts(violations),
            reported_warnings=_counts(hazards),
            occurrences=while_fitting(occurrences, MAX_RESPONSE_BYTES) if after else [],
            spans_restart=bool(self._journal.earlier.rpcs) and not after,
        )

    def ExpectNoLeaks(
        self, request: pb.ExpectNoLeaksRequest, caller: CallContext, session: Session | None = None
    ) -> pb.ExpectNoLeaksResponse:
        ignore = _keywords(request, "ignore", "kind", KINDS)
        after = validate(Mark, request.after, "after") or self._journal.cleared_through
        timeout_seconds = validate(Seconds, request.timeout or "0s", "timeout")
        also = frozenset() if request.after else self._journal.carried_over
        leaks, running = self._wait_for_cleanup(after, also, ignore, timeout_seconds, caller)

        lines = [str(leak) for leak in leaks[:MAX_DESCRIBED_LEAKS]]
        if len(leaks) > len(lines):
            lines.append(f"and {plural(len(leaks) - len(lines), 'more leak')}")
        if reason := self._missing_evidence(after, also):
            lines.append(f"leaks cannot be ruled out: {reason}")
        warnings = [] if self._has_calls(session) or leaks else ["no calls were checked for leaks"]
        if {*KINDS} <= ignore:
            warnings.append("every kind of resource is ignored, so no leak can be found")
        if running:
            warnings.append(f"call {min(running)} is still in flight and may create a resource")
        return pb.ExpectNoLeaksResponse(
            met=not lines,
            count=len(leaks),
            problem="\n".join(lines),
            leaks=[
                pb.Leak(**leak._asdict(), description=str(leak))
                for leak in leaks[:MAX_LISTED_LEAKS]
            ],
            warnings=warnings,
            in_flight=sorted(running)[:MAX_LISTED_LEAKS],
        )

    def _has_calls(self, session: Session | None) -> bool:
        """Return whether any process served a call since the last clearing, and in the session."""
        if session is not None and session.run_id == self._runtime.id:
            return self._journal.sequence > max(session.mark, 0)
        return bool(self._journal.violations()[1] or lost_calls(self._state, session).rpcs)

    def _missing_findings(self, request: pb.VerifyRulesRequest, earlier: SummaryRecord) -> str:
        """Return why findings about the calls after the request's mark may be missing, or ""."""
        journal, mark = self._journal, request.after
        latest = journal.latest_findings.copy()
        if len(latest) == latest.maxlen and latest[0].sequence > mark:
            return f"`after` covers only the latest {len(latest):,} findings"
        if precedes_restart(mark, journal) and journal.cleared_through <= max(mark, 0):
            # A state file keeps one violation of each rule, which would hide a later one.
            kept = reported_findings(request, earlier.findings)
            if not earlier.lost_findings and all(item.sequence > mark for item in kept):
                return ""
        return journal.outside_window(mark)

    def _findings_since(self, mark: int, tallies: list[Violations]) -> list[Violations]:
        """Return each finding about a later call."""
        latest = self._journal.latest_findings.copy()
        # Only `tallies` has the findings that later calls can still withdraw.
        found = (item._replace(times=1) for item in (*latest, *tallies) if item.sequence > mark)
        return sorted(dict.fromkeys(found), key=lambda item: item.sequence)

    def _optional_findings(self, enabled: set[str]) -> list[Violations]:
        if not enabled:
            return []
        checks, journal = self._state.checks, self._journal
        resources = checks.origins.leaks(journal.cleared_through, journal.carried_over)
        local = [item for item in resources if item.node_id not in self._state.agents.nodes]
        return [item for item in checks.rules.optional.findings(local) if item.rule in enabled]

    def _wait_for_cleanup(
        self,
        after: int,
        also: frozenset[int],
        ignore: set[str],
        timeout_seconds: float,
        caller: CallContext,
    ) -> tuple[list[Leak], list[int]]:
        """Poll until no leaked resource remains or the timeout expires.

        Checks the calls whose sequence number is greater than `after` or is in `also`, and skips
        the resource kinds in `ignore`. Returns the leaks, and the sequence numbers of the calls in
        flight that may still leak a resource.
        """
        started = self._runtime.now()
        while True:
            origins = self._state.checks.origins
            # Read the calls in flight before the leaks. In the opposite order, a call that creates
            # a resource and ends between the two reads would appear in neither list.
            running = [call for kind, call in origins.in_flight(after, also) if kind not in ignore]
            leaks = [leak for leak in origins.leaks(after, also) if leak.kind not in ignore]
            waited = self._runtime.now() - started
            if not (leaks or running) or self._runtime.now() >= started + timeout_seconds:
                return leaks, running
            # The interval grows, so that a long timeout on a virtual clock needs few checks.
            next_check = self._runtime.now() + max(POLL_SECONDS, waited / 10)
            caller.sleep_until(min(next_check, started + timeout_seconds))

    def _missing_evidence(self, after: int, also: frozenset[int]) -> str:
        discarded = self._state.checks.origins.discarded.newest_leak
        if discarded > max(after, 0) or discarded in also:
            return f"the cloud was replaced while a resource from call {discarded} still existed"
        # The state file keeps the origins of resources, although a restart loses the calls.
        if self._journal.cleared_through <= max(after, 0) <= self._journal.sequence:
            return ""
        return self._journal.outside_window(after)


def precedes_restart(mark: int, journal: Journal) -> bool:
    """Return whether the journal starts at a restart that came after a mark."""
    return journal.window_start % RESTART_STRIDE == 0 and max(mark, 0) < journal.window_start


def reported_findings(
    request: pb.VerifyRulesRequest, tallies: Iterable[Violations]
) -> list[Violations]:
    """Return the findings that a request checks for and does not tolerate."""
    excluded = _tolerated(request) | ({*OptionalCheck} - _enabled(request))
    return [
        item for item in tallies if not {item.rule, item.former_rule, item.deviation} & excluded
    ]


def _enabled(request: pb.VerifyRulesRequest) -> set[str]:
    """Return the names of the optional checks that the request's `enable` selects."""
    names = _keywords(request, "enable", "optional check", ["all", *map(str, OptionalCheck)])
    return {*OptionalCheck} if "all" in names else names


def _tolerated(request: pb.VerifyRulesRequest) -> set[str]:
    """Return the names of the findings to ignore, from the request's `ignore` and `preset`.

    `ignore` names rules and warnings. A preset can also name a `Deviation`, which tolerates a
    finding only in the circumstances in which a particular CO is known to cause it.
    """
    names = _keywords(request, "ignore", "rule", [*map(str, (*Rule, *Hazard, *OptionalCheck))])
    if not request.preset:
        return names
    preset = keyword(request.preset, PRESETS)
    if preset not in PRESETS:
        raise InvalidInput(("preset",), unknown_name_error("preset", preset, PRESETS))
    return {*names, *PRESETS[preset]}


def _keywords(request: Message, field: str, noun: str, allowed: Sequence[str]) -> set[str]:
    """Return the canonical spellings of the names in a list field. Raises InvalidInput."""
    names = [keyword(name, allowed) for name in getattr(request, field)]
    for index, name in enumerate(names):
        if name not in allowed:
            raise InvalidInput((field, index), unknown_name_error(noun, name, allowed))
    return set(names)


def _counts(tallies: Iterable[Violations]) -> dict[str, int]:
    return {item.rule.value: item.times for item in tallies}
