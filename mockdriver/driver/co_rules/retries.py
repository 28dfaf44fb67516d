"""Rules from the "Recovery Behavior" column of CSI's error tables."""

from __future__ import annotations

from collections import OrderedDict
from typing import NamedTuple

from mockdriver.driver.co_rules.call import Call, Findings
from mockdriver.journal import Entry
from mockdriver.journal.violations import Rule

MAX_FAILURES = 1_000
"""How many failed requests are remembered for each RPC."""

_FINAL_CODES = frozenset({"INVALID_ARGUMENT", "UNIMPLEMENTED"})
_FINAL_CODES_BY_RPC = {
    "CreateVolume": {"ALREADY_EXISTS", "OUT_OF_RANGE"},
    "ControllerPublishVolume": {"ALREADY_EXISTS"},
    "CreateSnapshot": {"ALREADY_EXISTS"},
    "ControllerExpandVolume": {"OUT_OF_RANGE"},
    "NodeStageVolume": {"ALREADY_EXISTS"},
    "NodePublishVolume": {"ALREADY_EXISTS"},
    "NodeExpandVolume": {"FAILED_PRECONDITION", "OUT_OF_RANGE"},
    "CreateVolumeGroupSnapshot": {"ALREADY_EXISTS"},
}
_NEED_CAPACITY = frozenset({"CreateVolume", "ControllerPublishVolume"})


class _Failure(NamedTuple):
    rule: Rule
    code: str
    sequence: int
    injected: bool
    ended_seconds: float


class Retries:
    """Remembers failed requests that must not be retried unchanged. Not thread-safe."""

    def __init__(self) -> None:
        self._failures: dict[str, OrderedDict[int, _Failure]] = {}

    def check(self, call: Call, entry: Entry, code: str, now_seconds: float) -> Findings:
        """Compare a finished call with earlier failures, and remember it if it failed."""
        if code == "OK" and not self._failures.get(call.rpc):
            return
        failures = self._failures.setdefault(call.rpc, OrderedDict())
        key = hash((call.node_id, call.request.SerializeToString(deterministic=True)))
        earlier = failures.pop(key, None)
        # Unless the error was injected, a different result means that its cause was fixed.
        if (
            earlier is not None
            and earlier.ended_seconds <= entry.started_seconds
            and (earlier.code == code or earlier.injected)
        ):
            detail = f"the request repeats call {earlier.sequence}, which returned {earlier.code}"
            yield earlier.rule, detail
        injected = bool(entry.faults)
        if rule := _rule_for(call.rpc, code, injected=injected):
            failures[key] = _Failure(rule, code, entry.sequence, injected, now_seconds)
            if len(failures) > MAX_FAILURES:
                failures.popitem(last=False)


def _rule_for(rpc: str, code: str, *, injected: bool) -> Rule | None:
    if code in _FINAL_CODES or code in _FINAL_CODES_BY_RPC.get(rpc, ()):
        return Rule.UNCHANGED_RETRY
    # An injected shortage leaves nothing for the CO to free.
    if code == "RESOURCE_EXHAUSTED" and rpc in _NEED_CAPACITY and not injected:
        return Rule.EXHAUSTED_RETRY
    return None
