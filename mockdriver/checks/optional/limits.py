"""Detects a ControllerPublishVolume call beyond the volume limit that the CO was told."""

from __future__ import annotations

from dataclasses import dataclass
from math import inf
from typing import Any

from mockdriver.checks.steps import ATTACHED, Belief, BoundedDict, Call, Step, Steps
from mockdriver.cloud import Cloud
from mockdriver.driver.access import is_out_of_band
from mockdriver.journal.entry import RUNNING
from mockdriver.message_text import single_quoted
from mockdriver.validation.errors import plural

MAX_NODES = 50_000


@dataclass(slots=True)
class _Told:
    """What the lookups of one node returned, in the CO's favor.

    A lower limit never replaces a higher one, because the CO may already have placed workloads.
    """

    max_volumes: float
    shortest_list: Any
    latest_list: Any
    """Two of the `published_volumes` lists. Lookups are frequent, so they are read only on use."""


class Limits:
    """Remembers the volume limit of each node. Not thread-safe."""

    def __init__(self, cloud: Cloud) -> None:
        self._cloud = cloud
        self._nodes = BoundedDict[str, _Told](MAX_NODES)

    def tell(self, node_id: str, max_volumes_per_node: int, published_volumes: Any) -> None:
        """Record a lookup's response."""
        max_volumes = max_volumes_per_node if max_volumes_per_node > 0 else inf
        told = self._nodes.get(node_id)
        if told is None:
            self._nodes[node_id] = _Told(max_volumes, published_volumes, published_volumes)
            return
        told.latest_list = published_volumes
        if max_volumes > told.max_volumes:  # noqa: PLR1730 - faster than max() on the hot path
            told.max_volumes = max_volumes
        if len(published_volumes) < len(told.shortest_list):
            told.shortest_list = published_volumes

    def check(self, call: Call, steps: Steps) -> str:
        """Return a description if the CO has already filled the node of a publish request."""
        node_id, told = call.node_id, self._nodes.get(call.node_id)
        # Most nodes have room. Reading one size needs no lock.
        if told is None or self._cloud.core.store.attachments_on.size(node_id) < told.max_volumes:
            return ""
        attachments = self._cloud.inspect(lambda store: list(store.attachments_on(node_id)))
        if any(item.disk == call.request.volume_id for item in attachments):
            return ""  # A repeated call needs no further slot.
        non_csi = {item.disk for item in attachments if is_out_of_band(item.tags)}
        step = Step(ATTACHED, node_id)
        used = sum(
            _is_wanted(steps.belief(item.disk, step))
            for item in attachments
            if item.disk not in non_csi
        )
        for listed in told.shortest_list, told.latest_list:
            non_csi &= {item.volume_id for item in listed}
        # The CO has a record of each volume that it has tried to publish, whoever attached it.
        deducted = sum(volume_id not in steps for volume_id in non_csi)
        limit = max(0, int(told.max_volumes) - deducted)
        if used < limit:
            return ""
        formula = f" ({told.max_volumes} reported - {deducted} non-CSI)" if deducted else ""
        return (
            f"node {single_quoted(node_id)} already has {plural(used, 'CSI volume')}, "
            f"and the CO was told a limit of {limit}{formula}"
        )


def _is_wanted(belief: Belief) -> bool:
    """Return whether the CO has published a volume or is doing so, and is not undoing that."""
    if belief.doubt is None:
        return belief.done
    return not belief.done and belief.doubt.code == RUNNING
