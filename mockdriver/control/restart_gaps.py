"""Decides, for every verdict, whether a restart lost calls that could change it.

A request without `after` covers the calls since the journal was last cleared, and a restart does
not count as clearing it. If `after` is a mark from before a restart, the journal reports that
itself (see `Journal.gap`).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from csi_spec import csi_pb2
from mockdriver.checks.origins import CREATED_KINDS
from mockdriver.control.messages import selectors, to_dict
from mockdriver.control.verdict_rpcs import precedes_restart, reported_findings
from mockdriver.driver.rpcs import RPCS
from mockdriver.journal.entry import RUNNING
from mockdriver.journal.filters import CallFilter
from mockdriver.journal.journal import Journal
from mockdriver.journal.older_calls import DroppedKind
from mockdriver.journal.summary import SummaryRecord
from mockdriver.validation.errors import format_path

_MAX_NAMED_RPCS = 3

_USE_MARK = "check before the restart, or pass a later mark as `after`"
_KEEP_STATE = f"start the server with --state, {_USE_MARK}"

_Gap = tuple[Iterable[str], str]
"""The RPCs whose lost calls could change a verdict, and what the user can do about it."""

_NO_GAP: _Gap = (), ""


def add_restart_gap(rpc: str, request: Any, response: Any, earlier: SummaryRecord) -> None:
    """Add a warning to a verdict if the `earlier` processes' calls could change it."""
    if not earlier.rpcs or rpc not in _VERDICTS:
        return
    lost, advice = _VERDICTS[rpc](request, response, earlier)
    if names := sorted(lost):
        calls = f"{', '.join(names)} calls" if len(names) <= _MAX_NAMED_RPCS else "calls"
        response.restart_gap = (
            f"the server restarted, and the result does not cover its earlier {calls}; {advice}"
        )
        response.warnings.append(response.restart_gap)


def add_stale_marks(rpc: str, request: Any, response: Any, journal: Journal) -> None:
    """Warn if an assertion's `after` is from before the journal was cleared or a restart.

    The calls that a restart has lost cannot disprove a result that is met, because an upper bound
    is never met with such a mark.
    """
    if rpc not in ("WaitForCalls", "ExpectCalls"):
        return
    for path, call_filter in selectors(request):
        is_proven = getattr(response, "met", True) and precedes_restart(call_filter.after, journal)
        if not is_proven and (reason := journal.outside_window(call_filter.after)):
            response.warnings.append(f"{format_path((*path, 'after'))}: {reason}")


def _count(request: Any, response: Any, earlier: SummaryRecord) -> _Gap:
    # A request without a filter only reads the newest sequence number, to use it as a mark.
    return _matching(request.filter, earlier) if request.HasField("filter") else _NO_GAP


def _list(request: Any, response: Any, earlier: SummaryRecord) -> _Gap:
    return _NO_GAP if _is_full(request, response) else _matching(request.filter, earlier)


def _expect(request: Any, response: Any, earlier: SummaryRecord) -> _Gap:
    # The calls that remain are enough to prove a lower bound or an order, or to exceed a bound.
    if request.HasField("at_least") or request.in_this_order:
        is_proven = response.met
    else:
        is_proven = response.count > max(request.exactly, request.at_most)
    return _NO_GAP if is_proven else _matching(request.filter, earlier)


def _timeline(request: Any, response: Any, earlier: SummaryRecord) -> _Gap:
    return _NO_GAP if _is_full(request, response) or request.after else (earlier.rpcs, _USE_MARK)


def _is_full(request: Any, response: Any) -> bool:
    """Return whether the newest calls fill the limit, so that no earlier one would be shown."""
    return bool(0 < request.limit <= response.total)


def _rules(request: Any, response: Any, earlier: SummaryRecord) -> _Gap:
    discarded = {item.rpc for item in reported_findings(request, earlier.discarded)}
    # A violation can also come from a resource that the restart has taken away from the CO.
    taken = set() if response.met else CREATED_KINDS.keys() & earlier.lost_origins
    return _NO_GAP if request.after else (earlier.lost_findings | discarded | taken, _KEEP_STATE)


def _leaks(request: Any, response: Any, earlier: SummaryRecord) -> _Gap:
    ignored = {kind.lower() for kind in request.ignore}
    creating = {rpc for rpc, kind in CREATED_KINDS.items() if kind not in ignored}
    return _NO_GAP if request.after else (creating & earlier.lost_origins, _KEEP_STATE)


def _matching(filter_message: Any, earlier: SummaryRecord) -> _Gap:
    call_filter = CallFilter(**to_dict(filter_message))
    if call_filter.after or call_filter.code == RUNNING:
        return _NO_GAP
    kinds = (
        DroppedKind(
            rpc.service,
            rpc.name,
            getattr(csi_pb2, f"{rpc.name}Request"),
            getattr(csi_pb2, f"{rpc.name}Response"),
            uneventful=rpc.name in earlier.uneventful,
        )
        for rpc in RPCS
        if rpc.name in earlier.rpcs
    )
    return {kind.rpc for kind in kinds if call_filter.could_match(kind)}, _USE_MARK


_VERDICTS: Mapping[str, Callable[[Any, Any, SummaryRecord], _Gap]] = {
    "CountCalls": _count,
    "ListCalls": _list,
    "ExpectCalls": _expect,
    "GetTimeline": _timeline,
    "VerifyRules": _rules,
    "ExpectNoLeaks": _leaks,
}
