"""Tells which calls are about the same thing, within a run and across runs."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from mockdriver.client import Call
from mockdriver.explore.kinds import run_name
from mockdriver.explore.rpcs import EXPLORED_RPCS, LOOKUP_RPCS
from mockdriver.explore.run import Run

_SUBJECT_FIELDS = ("name", "volume_id", "snapshot_id", "group_snapshot_id", "node_id")

_ID_FIELDS = {
    "volume": "volume_id",
    "snapshot": "snapshot_id",
    "group_snapshot": "group_snapshot_id",
}


def subject(call: Call) -> str:
    """Return the name or ID of the volume, snapshot or node that a call is about, or ""."""
    return next((str(call.request[key]) for key in _SUBJECT_FIELDS if key in call.request), "")


def node(call: Call) -> str:
    return call.node_id or str(call.request.get("node_id", ""))


def target(call: Call) -> tuple[str, str, str]:
    """Return what a request has in common with its retries, even if the CO changes them."""
    return call.rpc, subject(call), node(call)


def created_ids(call: Call) -> Iterator[str]:
    """Yield the IDs in the response of a call that creates volumes or snapshots."""
    for kind, field in _ID_FIELDS.items():
        resource = call.response.get(kind, {})
        members = [member.get("snapshot_id") for member in resource.get("snapshots", ())]
        yield from filter(None, [resource.get(field), *members])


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
    position = _operation_numbers(run.calls).get(run.faulted[0].sequence, run.injection.position)
    return str(run.injection._replace(position=position))


def places(run: Run) -> set[str]:
    """Return the stable names of the faults that a run could get, without their kinds."""
    numbers = _operation_numbers(run.calls)
    names = {f"{call.rpc}:{n}" for call in run.calls if (n := numbers.get(call.sequence))}
    return names | {fault.rpartition(":")[0] for fault in run.custom_faults}


def _operation_numbers(calls: Sequence[Call]) -> dict[int, int]:
    """Return each call's position in its RPC, by sequence number, without counting repeats.

    A repeat equals the previous request about the same subject, and asks for nothing new. A lookup
    after a successful one asks for newer data, and a create after a delete for a new resource.
    """
    operations = Counter[str]()
    numbers: dict[int, int] = {}
    previous: dict[str, Call] = {}
    names: dict[str, str] = {}
    for call in (call for call in calls if call.rpc in EXPLORED_RPCS):
        key = subject(call) or node(call)
        if (earlier := previous.pop(key, None)) and _content(earlier) == _content(call):
            numbers[call.sequence] = numbers[earlier.sequence]
        else:
            operations[call.rpc] += 1
            numbers[call.sequence] = operations[call.rpc]
        previous.pop(node(call), None)
        names |= dict.fromkeys(created_ids(call), key)
        if call.rpc.startswith("Delete"):
            previous.pop(names.get(key, key), None)
        if call.rpc not in LOOKUP_RPCS or call.code != "OK" or call.timed_out:
            previous[key] = call
    return numbers


def _content(call: Call) -> object:
    # csi-provisioner may order the topologies of a repeated request differently.
    fields = {key: value for key, value in call.request.items() if "requirements" not in key}
    return call.rpc, call.node_id, fields
