"""The Journal RPCs that judge a whole run: spec violations and leaks."""

from __future__ import annotations

from collections.abc import Iterable

from mockdriver.cloud import CallContext
from mockdriver.control.journal_service import JournalService
from mockdriver.control.v1 import journal_pb2 as pb
from mockdriver.driver.origins import KINDS, Leak
from mockdriver.journal.violations import PRESETS, Hazard, Rule, Violations, merge
from mockdriver.state.server_state import ServerState
from mockdriver.validation.errors import InvalidInput, plural, unknown_name_error
from mockdriver.validation.field_types import Count, Seconds
from mockdriver.validation.models import validate

MAX_LISTED_LEAKS = 1_000
MAX_DESCRIBED_LEAKS = 20
POLL_SECONDS = 0.05
"""The shortest interval between two leak checks while waiting for cleanup."""


class VerdictRpcs(JournalService):
    def __init__(self, state: ServerState) -> None:
        super().__init__(state.journal, state.runtime)
        self._state = state

    def VerifyRules(
        self, request: pb.VerifyRulesRequest, caller: CallContext
    ) -> pb.VerifyRulesResponse:
        tolerated = _tolerated(request)
        tallies, calls = self._journal.violations()
        reported = merge(item for item in tallies if not {item.rule, item.deviation} & tolerated)
        violations = [item for item in reported if isinstance(item.rule, Rule)]
        hazards = [item for item in reported if isinstance(item.rule, Hazard)]
        return pb.VerifyRulesResponse(
            met=not violations,
            count=calls,
            problem="\n".join(map(str, violations)),
            violations=_counts(item for item in merge(tallies) if isinstance(item.rule, Rule)),
            warnings=[*map(str, hazards), *([] if calls else ["no calls were checked"])],
            reported_violations=_counts(violations),
            reported_warnings=_counts(hazards),
        )

    def ExpectNoLeaks(
        self, request: pb.ExpectNoLeaksRequest, caller: CallContext
    ) -> pb.ExpectNoLeaksResponse:
        for index, kind in enumerate(request.ignore):
            if kind not in KINDS:
                raise InvalidInput(("ignore", index), unknown_name_error("kind", kind, KINDS))
        after = validate(Count, request.after, "after") or self._journal.window_start
        timeout_seconds = validate(Seconds, request.timeout or "0s", "timeout")
        leaks = self._wait_for_cleanup(after, {*request.ignore}, timeout_seconds, caller)

        lines = [str(leak) for leak in leaks[:MAX_DESCRIBED_LEAKS]]
        if len(leaks) > len(lines):
            lines.append(f"and {plural(len(leaks) - len(lines), 'more leak')}")
        if reason := self._missing_evidence(after):
            lines.append(f"leaks cannot be ruled out: {reason}")
        no_calls = self._journal.sequence == self._journal.window_start
        return pb.ExpectNoLeaksResponse(
            met=not lines,
            count=len(leaks),
            problem="\n".join(lines),
            leaks=[pb.Leak(**leak._asdict()) for leak in leaks[:MAX_LISTED_LEAKS]],
            warnings=["no calls were checked for leaks"] if no_calls else [],
        )

    def _wait_for_cleanup(
        self, after: int, ignore: set[str], timeout_seconds: float, caller: CallContext
    ) -> list[Leak]:
        """Poll until no leak remains or the timeout expires, and return the last result."""
        started = self._runtime.now()
        while True:
            found = self._state.driver.origins.leaks(after)
            leaks = [leak for leak in found if leak.kind not in ignore]
            waited = self._runtime.now() - started
            if not leaks or self._runtime.now() >= started + timeout_seconds:
                return leaks
            # The interval grows, so that a long timeout on a virtual clock needs few checks.
            next_check = self._runtime.now() + max(POLL_SECONDS, waited / 10)
            caller.sleep_until(min(next_check, started + timeout_seconds))

    def _missing_evidence(self, after: int) -> str:
        if (discarded := self._state.driver.origins.newest_discarded) > after:
            return f"the cloud was replaced while a resource from call {discarded} still existed"
        return self._journal.outside_window(after)


def _tolerated(request: pb.VerifyRulesRequest) -> set[str]:
    """Return the rules, warnings and deviations that a request ignores."""
    names = [item.value for item in (*Rule, *Hazard)]
    for index, name in enumerate(request.ignore):
        if name not in names:
            raise InvalidInput(("ignore", index), unknown_name_error("rule", name, names))
    if request.preset and request.preset not in PRESETS:
        raise InvalidInput(("preset",), unknown_name_error("preset", request.preset, PRESETS))
    return {*request.ignore, *PRESETS.get(request.preset, ())}


def _counts(tallies: Iterable[Violations]) -> dict[str, int]:
    return {item.rule.value: item.times for item in tallies}
