"""Check that a retry asks for the same thing as a call whose outcome is unknown."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from cluster.objects.kinds import Json
from e2e.explore.verdicts.agreement import Difference
from mockdriver.client import Call


def changed_retries(calls: Sequence[Call]) -> Iterator[Difference]:
    """Find retries of CreateVolume whose topology differs, although the volume may exist.

    After a final error, a CO may select another node, and so another topology.
    """
    pending: dict[str, Call] = {}
    for call in (call for call in calls if call.rpc == "CreateVolume"):
        earlier = pending.pop(call.request["name"], None)
        if earlier is not None and _topology(earlier) != _topology(call):
            yield Difference(
                "retry-topology",
                f"call {call.sequence} retries call {earlier.sequence}, but has the topology "
                f"{_topology(call)} instead of {_topology(earlier)}",
            )
        if call.timed_out or call.code in ("DEADLINE_EXCEEDED", "UNAVAILABLE", "ABORTED"):
            pending[call.request["name"]] = call


def _topology(call: Call) -> Json:
    """Return the requisite topologies in any order, and the most preferred one."""
    requirements = call.request.get("accessibility_requirements", {})
    requisite, preferred = (
        [sorted(item.get("segments", {}).values()) for item in requirements.get(field, [])]
        for field in ("requisite", "preferred")
    )
    return {"requisite": sorted(requisite), "preferred": preferred[:1]}
