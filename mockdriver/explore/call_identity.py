"""Tells which calls are about the same thing, within a run and across runs."""

from __future__ import annotations

from collections.abc import Sequence

from mockdriver.client import Call
from mockdriver.explore.kinds import run_name
from mockdriver.explore.rpcs import EXPLORED_RPCS
from mockdriver.explore.run import Run

_SUBJECT_FIELDS = ("name", "volume_id", "snapshot_id", "group_snapshot_id", "node_id")


def subject(call: Call) -> str:
    """Return the name or ID of the volume, snapshot or node that a call is about, or ""."""
    return next((str(call.request[key]) for key in _SUBJECT_FIELDS if key in call.request), "")


def shape(call: Call) -> tuple[str, ...]:
    """Return the fields that a request sets, without their values.

    These tell a restore from a clone or an empty volume, and a block volume from a mounted one.
    """
    request = call.request
    capabilities = request.get("volume_capabilities", [request.get("volume_capability", {})])
    parts = (request, request.get("volume_content_source", {}), *capabilities)
    return tuple(sorted({key for part in parts for key in part}))


def stable_fault_name(run: Run) -> str:
    """Return the name that the run's fault would have if the CO had repeated no call.

    A sidecar sometimes repeats a request because its cache lags. That moves the later calls to
    other positions, but a known finding must still match.
    """
    if run.injection is None or not run.faulted:
        return run_name(run.injection)
    position = _operation_number(run.faulted[0], run.calls)
    return str(run.injection._replace(position=position or run.injection.position))


def _operation_number(chosen: Call, calls: Sequence[Call]) -> int:
    """Return the position of a call in its RPC, where a repeat shares that of the original.

    A repeat equals the previous request about the same subject. Returns 0 for an unknown call.
    """
    operations = 0
    previous: dict[str, tuple[Call, int]] = {}
    for call in (call for call in calls if call.rpc in EXPLORED_RPCS):
        earlier, number = previous.get(subject(call), (None, 0))
        if earlier is None or _content(earlier) != _content(call):
            operations += call.rpc == chosen.rpc
            number = operations
        if call.sequence == chosen.sequence:
            return number
        previous[subject(call)] = call, number
    return 0


def _content(call: Call) -> object:
    # csi-provisioner may order the topologies of a repeated request differently.
    fields = {key: value for key, value in call.request.items() if "requirements" not in key}
    return call.rpc, call.node_id, fields
