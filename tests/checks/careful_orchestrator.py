"""A model CO that also obeys the optional checks, in a cloud that it does not fully know."""

from collections import Counter

from mockdriver.co.calling import CallResult
from tests.driver.model_orchestrator import (
    NODES,
    SETUP,
    ZONE_KEY,
    ModelOrchestrator,
    Volume,
)

CLOUD = {
    "zones": ["a", "b"],
    "instance_types": {"medium": {"slots": 5}},
    "instances": [
        {"id": "n1", "zone": "a", "type": "medium", "published": 3},
        {"id": "n2", "zone": "a", "type": "medium", "published": 1, "attached": 1},
        {"id": "n3", "zone": "b", "type": "medium"},
        {"id": "twin-of-n3", "zone": "b", "type": "medium"},
        {"id": "backup", "zone": "a"},
    ],
    "disks": [{"id": "static-1", "zone": "a"}, {"id": "static-2", "zone": "a"}],
}

RETRY_STYLES = {
    "exponential": lambda failures, random: min(0.01 * 2**failures, 60),
    "full jitter": lambda failures, random: random.uniform(0, min(0.1 * 2**failures, 5)),
    "fixed second": lambda failures, random: 1,
}
"""The pause before a retry, by the number of earlier failures of the request."""


class CarefulOrchestrator(ModelOrchestrator):
    """Keeps to each node's limit, backs off, and believes every response.

    It also uses two static volumes, which an administrator attaches to a machine outside the
    cluster. Without `lookups`, it gets its limits from NodeGetInfo and never learns of other disks.
    """

    def __init__(self, directory, seed, style, *, lookups):
        super().__init__(directory, seed, cloud=CLOUD)
        self._pause, self._lookups = RETRY_STYLES[style], lookups
        self._failures = Counter()
        self._ids, self._limits, self._listed = {}, {}, {}
        self.volumes += [Volume(f"static-{n}", zones=("a",), size=10 * 2**30) for n in (1, 2)]

    def deliver(self, rpc, request, at, peer):
        key = rpc, at if rpc.startswith("Node") else None, request.SerializeToString()
        if self._failures[key]:
            seconds = self._pause(self._failures[key], self.random)
            self.control("Clock.AdvanceClock", by=f"{max(1, round(seconds * 1000))}ms")
        result = super().deliver(rpc, request, at, peer)
        self._failures[key] = 0 if result.ok else self._failures[key] + 1
        return result

    def _choose_fault(self, rpc):
        limit = {"max_volumes_per_node": self.random.randint(1, 8)}
        replies = {
            "NodeGetInfo": [limit],
            "ControllerGetNodeInfo": [limit, {"published_volumes": []}],
            "ControllerGetVolume": [{"status.published_node_ids": []}],
        }.get(rpc)
        if replies and self.random.random() < 0.6:
            return {"reply": self.random.choice(replies), "when": "after"}
        return super()._choose_fault(rpc)

    def interfere(self):
        super().interfere()
        rpc = self.random.choice(["Attach", "Detach"])
        self.try_to_change(
            rpc, instance="backup", disk=self.random.choice(["static-1", "static-2"])
        )

    def step(self, rpc, volume, **overrides):
        if rpc == SETUP[0] and not volume.steps and not self._has_free_slot(volume.node):
            return CallResult("NOT_SENT")
        if rpc.startswith("Controller"):
            overrides["node_id"] = self._ids[volume.node]
        return super().step(rpc, volume, **overrides)

    def _has_free_slot(self, node):
        own = {item.id for item in self.volumes if item.steps and item.node == node}
        return len(own | self._listed.get(node, set())) < self._limits[node]

    def _look_up(self, node):
        if node in self._ids and self._lookups:
            result = self.send("ControllerGetNodeInfo", node_id=self._ids[node])
            if result.ok:
                self._listed[node] = {item.volume_id for item in result.response.published_volumes}
                self._forget_unlisted(node, lambda volume: volume.id in self._listed[node])
        else:
            if node == NODES[2]:
                self.next_fault = {"reply": {"node_id": "twin-of-n3"}, "when": "after"}
            result = self.send("NodeGetInfo", node)
            if result.ok:
                self._ids[node] = result.response.node_id
        if result.ok:
            self._limits[node] = result.response.max_volumes_per_node
            self._zones.setdefault(node, result.response.accessible_topology.segments[ZONE_KEY])
            if self._has_free_slot(node):
                self._full_nodes.discard(node)

    def _forget_unlisted(self, node, is_listed):
        for volume in self.volumes:
            if volume.node == node and len(volume.steps) == 1 and not is_listed(volume):
                volume.steps.clear()

    def _advance(self, volume):
        if volume.steps or set(volume.zones) & set(self._zones.values()):
            super()._advance(volume)

    def _snapshot(self, volume):
        # A volume that a lookup has listed, and that this CO has not published, is not its own.
        if not self._is_foreign(volume):
            super()._snapshot(volume)
        if len(volume.steps) == 1:
            result = self.send("ControllerGetVolume", volume_id=volume.id)
            if (
                result.ok
                and self._ids[volume.node] not in result.response.status.published_node_ids
            ):
                volume.steps.clear()

    def _is_foreign(self, volume):
        return not volume.steps and any(volume.id in listed for listed in self._listed.values())

    def _retreat(self, volume):
        if volume.steps or not volume.id.startswith("static"):
            super()._retreat(volume)

    def _grow(self, volume):
        """Retry an expansion until it succeeds, or an error forbids that."""
        for _ in range(0 if self._is_foreign(volume) else 20):
            if self.expand(volume).code in ("OK", "NOT_SENT", "INVALID_ARGUMENT"):
                return
