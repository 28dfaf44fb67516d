"""Check that a retry asks for the same thing as a call whose outcome is unknown."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence

from cluster.objects.kinds import Json
from e2e.explore.verdicts.agreement import Difference
from mockdriver.client import Call
from mockdriver.explore.call_identity import target


def _topology(request: Json) -> Json:
    """Return the requisite topologies in any order, and the most preferred one."""
    requirements = request.get("accessibility_requirements", {})
    requisite, preferred = (
        [sorted(item.get("segments", {}).values()) for item in requirements.get(field, [])]
        for field in ("requisite", "preferred")
    )
    return {"requisite": sorted(requisite), "preferred": preferred[:1]}


_MUST_REPEAT: Mapping[str, tuple[str, Callable[[Json], object]]] = {
    "CreateVolume": ("topology", _topology),
    "ControllerModifyVolume": ("parameters", lambda request: request.get("mutable_parameters")),
    "ControllerExpandVolume": ("size", lambda request: request.get("capacity_range")),
}
"""For each RPC, the name of the part that a retry must keep, and a function that reads it."""


def changed_retries(calls: Sequence[Call]) -> Iterator[Difference]:
    """Find the retries that differ from a call that may still take effect.

    After a final error, a CO may ask for something else, such as the topology of another node.
    """
    pending: dict[object, Call] = {}
    for call in (call for call in calls if call.rpc in _MUST_REPEAT):
        part, read = _MUST_REPEAT[call.rpc]
        earlier = pending.pop(target(call), None)
        if earlier is not None and read(earlier.request) != read(call.request):
            yield Difference(
                f"retry-{part}",
                f"call {call.sequence} retries call {earlier.sequence}, but has the {part} "
                f"{read(call.request)} instead of {read(earlier.request)}",
            )
        if call.timed_out or call.code in ("DEADLINE_EXCEEDED", "UNAVAILABLE", "ABORTED"):
            pending[target(call)] = call
