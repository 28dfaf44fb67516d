"""Keeps the faults of a test or its scenario from causing or hiding a finding.

Each decision rests on what the journal says a fault did, because a test can remove its faults.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import groupby
from pathlib import Path

from mockdriver.client import Call
from mockdriver.control.v1.journal_pb2 import AppliedFault, Leak
from mockdriver.explore.call_identity import created_ids, node, subject, target
from mockdriver.explore.kinds import Injection
from mockdriver.explore.rpcs import TEARDOWN_RPCS, UNDONE_BY
from mockdriver.explore.run import Run

_SURVIVABLE_FAILURES = 2
"""How many consecutive failures of one request any CO should survive."""

_LATENCY_SECONDS = 0.25
"""A shorter delay only makes the driver realistic. A test may rely on a longer one for a race."""


def decided_outcome(call: Call) -> bool:
    """Return whether a fault chose a call's status, or made it wait until the client gave up."""
    actions = {action for fault in call.original.applied_faults for action in fault.actions}
    if not actions:  # A driver before 0.5.0 records only the names of faults.
        return bool(call.faults) and call.code != "OK"
    is_unanswered = call.timed_out or call.code in ("CANCELLED", "DEADLINE_EXCEEDED", "RUNNING")
    return is_unanswered or "code" in actions or ("error" in actions and call.code != "OK")


def displaces_own_fault(injection: Injection, baseline: Run) -> bool:
    """Return whether an injection would keep a fault of the test from acting as intended.

    Only one fault acts on a call, and the others do not count that call. Unless the CO repeats the
    call, a fault that selects a later call by its position therefore moves to the next one.
    """
    kind = injection.kind
    calls = [call for call in baseline.calls if call.rpc == injection.rpc]
    for index, call in enumerate(calls[injection.position - 1 :]):
        faults = [fault for fault in call.original.applied_faults if not fault.in_cloud]
        is_moved = not kind.is_error and any(fault.by_position for fault in faults)
        if (index == 0 or kind.every_call or is_moved) and (
            decided_outcome(call) or not all(_tolerates(fault, injection) for fault in faults)
        ):
            return True
    return False


def _tolerates(fault: AppliedFault, injection: Injection) -> bool:
    """Return whether a test remains valid if an injection takes a call from a wait or a reply."""
    kind = injection.kind
    acts_on_retry = kind.is_error and (fault.after or not kind.acts_after)
    if "hold" in fault.actions:  # The test waits at the barrier, so the retry must arrive.
        return acts_on_retry and injection.is_survivable
    if "reply" in fault.actions:
        return acts_on_retry or (fault.after and kind.may_fail)
    return kind.is_error or kind.may_fail or fault.delay_seconds < _LATENCY_SECONDS


def is_compounded(run: Run) -> bool:
    """Return whether the test's own faults made the injected one worse than a CO must survive."""
    own, injected = ({call.sequence for call in calls} for calls in (run.taken, run.faulted))
    targets = set(map(target, run.faulted))
    attempts = [call for call in run.calls if target(call) in targets]
    for has_failed, calls in groupby(attempts, lambda call: call.code != "OK" or call.timed_out):
        streak = {call.sequence for call in calls}
        if has_failed and streak & own and streak & injected and len(streak) > _SURVIVABLE_FAILURES:
            return True
    return False


def without_arranged(leaks: Iterable[Leak], run: Run) -> list[Leak]:
    """Drop the leaks that remain because the test's fault decided the last attempt of a request."""
    last = {(target(call), call.request.get("target_path")): call.sequence for call in run.calls}
    obstacles = [call for call in run.taken if call.sequence in last.values()]
    obstacles = [call for call in obstacles if not _has_renamed_retry(call, run)]
    sources = _sources({subject(call) for call in obstacles if call.rpc in TEARDOWN_RPCS}, run)
    return [
        leak
        for leak in leaks
        if leak.id not in sources and not any(_keeps(call, leak) for call in obstacles)
    ]


def _has_renamed_retry(failed: Call, run: Run) -> bool:
    """Return whether the CO never repeated a create request, except under a new name."""
    calls = [call for call in run.calls if call.rpc == failed.rpc]
    if "name" not in failed.request or sum(target(call) == target(failed) for call in calls) > 1:
        return False
    later = next((call.request for call in calls if call.sequence > failed.sequence), {})
    return later | {"name": subject(failed)} == failed.request


def _sources(ids: set[str], run: Run) -> set[str]:
    """Return what these volumes and snapshots were made from, which a CO may remove after them."""
    sources = set[str]()
    for call in reversed(run.calls):
        if not (ids | sources).isdisjoint(created_ids(call)):
            request = call.request
            sources.update(request.get("source_volume_ids", [request.get("source_volume_id", "")]))
            for source in request.get("volume_content_source", {}).values():
                sources.update(source.values())
    return sources


def _keeps(obstacle: Call, leak: Leak) -> bool:
    """Return whether a resource must remain because a request never succeeded.

    A failed detach keeps the attachment and the volume, but does not explain a mount.
    """
    if obstacle.rpc.startswith("Create"):
        return (obstacle.rpc, subject(obstacle)) == (leak.rpc, leak.name) and not leak.acknowledged
    if (obstacle.rpc, leak.rpc) == ("NodeUnpublishVolume", "NodePublishVolume"):
        return Path(obstacle.request.get("target_path", "")) == Path(leak.path)
    needed_steps = TEARDOWN_RPCS[: TEARDOWN_RPCS.index(UNDONE_BY[leak.rpc]) + 1]
    ids = [subject(obstacle), *obstacle.request.get("snapshot_ids", ())]
    is_on_node = not leak.node_id or node(obstacle) in ("", leak.node_id)
    return obstacle.rpc in needed_steps and leak.id in ids and is_on_node
