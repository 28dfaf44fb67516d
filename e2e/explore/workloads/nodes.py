"""The workloads of KEP-6011, which change a node and wait for its CSINode to follow."""

from __future__ import annotations

from cluster.objects.kinds import CSI_NODE, NODE
from cluster.users import ATTACHER, KUBELET
from e2e.explore.run.components import unregister_plugin
from e2e.explore.run.current_run import has_registered
from e2e.explore.run.run_record import run_record
from e2e.explore.workloads.definition import DEFAULT_TIMING, RECREATE_NODE, workload
from e2e.explore.workloads.objects import Objects, fresh_name
from mockdriver.explore.cloud_changes import filled_node

_LOOKUPS = ["ControllerGetNodeInfo", "NodeGetInfo"]
_MIN_PERIOD_SECONDS = 10
_LONG_PERIOD_SECONDS = 10_000_000
"""With such a long period, only RESOURCE_EXHAUSTED causes a refresh."""


@workload(rpcs=_LOOKUPS, node_actions=RECREATE_NODE, has_resident_volume=True, is_default=True)
def register(objects: Objects) -> None:
    """Register the node plugin again, as after an upgrade, and wait for its volume limit."""
    ((instance, node),) = objects.run.nodes.items()

    def version() -> object:
        return (objects.api.find(CSI_NODE, node) or {}).get("metadata", {}).get("resourceVersion")

    def has_new_limit() -> bool:
        return version() != before and objects.run.limit(node) is not None

    _wait_for_restarted_kubelet(objects, instance, node)
    before = version()
    unregister_plugin(instance)
    objects.wait_for_step(CSI_NODE, node, "has a limit", has_new_limit)


def _wait_for_restarted_kubelet(objects: Objects, instance: str, node: str) -> None:
    """Wait until a kubelet that a startup fault has killed has the plugin again.

    A kubelet that is down misses the plugin's removal, and then rightly keeps the CSINode as it is.
    """

    def has_plugin() -> bool:
        return has_registered(objects.run.all_calls(), instance, objects.run.after)

    with run_record() as record:
        was_killed = KUBELET in record.killed
    if was_killed:
        objects.wait_for_step(NODE, node, "has the plugin", has_plugin)


@workload(
    rpcs=["*Get*Info"],
    nodes=["i-small"],
    real_nodes=True,
    driver_spec={"nodeAllocatableUpdatePeriodSeconds": _MIN_PERIOD_SECONDS},
    node_actions=RECREATE_NODE,
    patience_seconds=40,
    has_resident_volume=True,
)
def refresh(objects: Objects) -> None:
    """Add or remove a network interface, and wait until the periodic refresh changes the limit."""
    ((instance, node),) = objects.run.nodes.items()
    cloud = objects.run.control.cloud
    before = objects.run.limit(node)
    if len(cloud.GetInstance(id=instance).network_interfaces) > 1:
        cloud.RemoveNetworkInterface(instance=instance)
    else:
        cloud.AddNetworkInterface(instance=instance)
    limit = cloud.GetNodeInfo(node_id=instance).max_volumes_per_node

    def is_refreshed() -> bool:
        # A wrong limit ends the wait too, and is then a mismatch.
        count = objects.run.limit(node)
        has_lookup = any(call.code == "OK" for call in objects.run.calls())
        return has_lookup and (count == limit or count not in (before, None))

    objects.wait_for_step(CSI_NODE, node, "is refreshed", is_refreshed)


@workload(
    rpcs=_LOOKUPS,
    sidecars=[ATTACHER],
    nodes=["i-small"],
    real_nodes=True,
    driver_spec={"nodeAllocatableUpdatePeriodSeconds": _LONG_PERIOD_SECONDS},
    kubelet_settings=DEFAULT_TIMING,
    patience_seconds=30,
    max_calls=3,  # Each retry of the attach causes another lookup.
    has_resident_volume=True,
    node_actions=RECREATE_NODE,
)
def full(objects: Objects) -> None:
    """Fill a node out of band, and wait until a pod's failed attach leaves no free slot."""
    ((instance, node),) = objects.run.nodes.items()
    register.steps(objects)  # This also replaces the limit of the previous run.
    objects.enter_context(filled_node(objects.run.control, instance, fresh_name()))
    objects.pod([objects.claim()])
    # The resident volume keeps one slot. A limit of 0 ends the wait too, and is then a mismatch.
    objects.wait_for_step(CSI_NODE, node, "is full", lambda: objects.run.limit(node) in (0, 1))
