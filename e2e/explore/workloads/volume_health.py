"""Report health conditions to the kubelet, and wait until the API shows them.

A fault adds unusual conditions, as in `NodeGetVolumeHealth/long-message:1:unusual-response`.
"""

from __future__ import annotations

import json
import uuid
from collections.abc import Mapping, Sequence

from cluster.objects.kinds import CSI_NODE, POD, Json, Kind
from cluster.users import ATTACHER
from e2e.explore.run.run_record import current_fault, offer_faults, report_fault_reached
from e2e.explore.workloads.definition import FamilyName, workload
from e2e.explore.workloads.objects import Objects
from mockdriver.client.names_of_rpcs import RpcName

_KIND = "unusual-response"
_HEALTH_GATE = ["--feature-gates=CSIVolumeHealth=true"]

_VOLUME_RPC: RpcName = "NodeGetVolumeHealth"
_STORAGE_RPC: RpcName = "NodeGetStorageHealth"
_FIELDS = {_VOLUME_RPC: "volume_health.health_statuses", _STORAGE_RPC: "backend_health"}
_STATUSES = {_VOLUME_RPC: "DEGRADED", _STORAGE_RPC: "STORAGE_DEGRADED"}

_FUTURE_STATUSES = (98, 99)


def _capability(fs_type: str) -> Json:
    return {"mount": {"fs_type": fs_type}, "access_mode": {"mode": "SINGLE_NODE_WRITER"}}


_FOR_BOTH: Mapping[str, Sequence[Json]] = {
    "many-conditions": [{"reason": f"Path{number}"} for number in range(40)],
    "long-message": [{"reason": "Slow", "message": "\N{SNOWMAN}" * 1000}],
    "long-reasons": [{"reason": "Long" * 100 + suffix} for suffix in ("A", "B")],
    "future-statuses": [{"reason": "Future", "status": status} for status in _FUTURE_STATUSES],
    # CSI forbids duplicate conditions. The kubelet should still update the pod and the CSINode.
    "repeated-condition": [{"reason": "Repeated"}] * 2,
}
_UNUSUAL: Mapping[str, Sequence[Json]] = {
    **{f"{rpc}/{name}": conditions for rpc in _FIELDS for name, conditions in _FOR_BOTH.items()},
    f"{_STORAGE_RPC}/two-file-systems": [
        {"reason": "Mount", "volume_capability": _capability(name)} for name in ("ext4", "xfs")
    ],
}
"""The conditions of each fault. `status` defaults to the RPC's degraded status."""


@workload(
    rpcs=["NodeUnpublishVolume"],
    sidecars=[ATTACHER],
    real_nodes=True,
    program_flags={"kube-apiserver": _HEALTH_GATE, "kubelet": _HEALTH_GATE},
    kubelet_settings={"volumeStatsAggPeriod": "1s"},
    families=[FamilyName.ERRORS, FamilyName.API],
    custom_kinds=[_KIND],
)
def health(objects: Objects) -> None:
    """Report a condition for a pod's volume, and then one for the storage of its node."""
    pod = objects.running_pod(objects.claim())
    if not current_fault():
        offer_faults(f"{target}:1:{_KIND}" for target in _UNUSUAL)
    (node,) = objects.run.nodes.values()
    _report(objects, _VOLUME_RPC, POD, pod)
    _report(objects, _STORAGE_RPC, CSI_NODE, node)


def _report(objects: Objects, rpc: RpcName, kind: Kind, name: str) -> None:
    """Add an ordinary condition to the RPC's responses, and wait for it in an object's status."""
    reason, target = f"Check{uuid.uuid4().hex}", current_fault().partition(":")[0]
    conditions: list[Json] = [{"reason": reason}]
    if target.startswith(f"{rpc}/") and target in _UNUSUAL:
        conditions += _UNUSUAL[target]
        report_fault_reached()
    reply = {_FIELDS[rpc]: [{"status": _STATUSES[rpc], **fields} for fields in conditions]}
    with objects.run.control.faults.add(rpc, reply=reply, optional=True):
        objects.wait(kind, name, "shows health", lambda status: reason in json.dumps(status))
