"""A CO that does everything that the recipes test, and can have one planted bug."""

from __future__ import annotations

from ctypes import c_int32
from itertools import count

from mockdriver.co.registration import effective_limit
from mockdriver.co.volume_records import VolumeRecords
from tests.requests import CAPABILITY

ZONE_KEY = "topology.mock.csi.example.com/zone"
TIMEOUT_SECONDS = 120
HOUR_SECONDS = 3600
MAX_BACKOFF_SECONDS = 8


class Client:
    """Calls the driver, retries with backoff, and collects the Events for the user."""

    def __init__(self, server, bug, *, retries_any_error):
        self.server, self.bug, self.tasks = server, bug, server.tasks
        self.events = []
        self._retries_any_error = retries_any_error

    def emit(self, event):
        if self.bug != "emits no Events":
            self.events.append(event)

    def call(self, rpc, node=None, **fields):
        timeout = HOUR_SECONDS if self.bug == "has no timeout" else TIMEOUT_SECONDS
        result = self.server.call(rpc, fields, node or self.server.nodes[0], timeout)
        if not result.ok:
            self.emit(result.code)
        return result

    def probe_forever(self):
        while True:
            self.tasks.sleep(2)
            self.server.call("Probe", {}, self.server.nodes[0], TIMEOUT_SECONDS)

    def supports(self, rpc, capability):
        return capability in str(self.call(rpc).response).split()

    def attempts(self):
        """Yield the number of each attempt, after its backoff."""
        for number in count():
            yield number
            if self.bug == "never retries":
                return
            backoff = min(0.5 * 2**number, MAX_BACKOFF_SECONDS)
            self.tasks.sleep(0.2 if self.bug == "has no backoff" else backoff)

    def is_final(self, result):
        if self._retries_any_error or self.bug == "retries final errors":
            return result.ok
        return result.code in ("OK", "UNIMPLEMENTED", "INVALID_ARGUMENT")

    def waits_for_capacity(self, result):
        return result.code == "RESOURCE_EXHAUSTED" and not self._retries_any_error

    def retry(self, rpc, **fields):
        for _ in self.attempts():
            if self.is_final(result := self.call(rpc, **fields)):
                break
        return result


class Nodes:
    """Registers nodes and refreshes their limits. A node is registered if it is in `limits`."""

    def __init__(self, client, period_seconds):
        self.client, self.bug, self.period_seconds = client, client.bug, period_seconds
        self.records = VolumeRecords()
        self.unpublish_requests = []
        self.limits, self.zones = {}, {}
        self.writes = 0
        self.attach_required = True
        self._registration = self._restarts = 0
        self._pending = set()

    def unregister(self):
        self._registration += 1
        if self.bug != "keeps the old registration":
            self.limits.clear()

    def register(self, node):
        """Register a node, after any earlier attempt has ended, as a work queue would."""
        while node in self._pending:
            self.client.tasks.sleep(1)
        if node not in self.limits:
            self._pending.add(node)
            self._register(node)
            self._pending.remove(node)

    def _register(self, node):
        registration = self._registration
        early = self._look_up(node) if self.bug == "looks up the node first" else None
        if self.bug == "always calls the controller":
            self.client.call("ControllerGetNodeInfo", node_id=node)
        flag = self._uses_controller() and self.bug != "never sets the flag"
        info = self.client.call("NodeGetInfo", node, controller_get_node_info=flag).response
        if not info.node_id and self.bug != "accepts an empty ID":
            return
        if flag and not self._check_controller():
            return
        for _ in self.client.attempts():
            result, limit = early or self._look_up(info.node_id)
            if registration != self._registration and self.bug != "stores a stale response":
                return
            if self.bug == "prefers the node's limit":
                limit = info.max_volumes_per_node or limit
            if result.ok and self._label(node, result.response):
                self._store(node, limit)
                self.client.tasks.start(self._refresh_periodically, node, self.period_seconds)
                return
            if not result.ok and self.client.is_final(result):
                return

    def _uses_controller(self):
        is_supported = self.client.supports("NodeGetCapabilities", "NODE_INFO_FROM_CONTROLLER")
        is_attached = self.attach_required or self.bug == "ignores attachRequired"
        return is_attached and (is_supported or self.bug == "ignores capabilities")

    def _check_controller(self):
        for capability in "GET_NODE_INFO", "PUBLISH_UNPUBLISH_VOLUME":
            if not self.client.supports("ControllerGetCapabilities", capability):
                self.client.emit(f"the controller lacks {capability}")
                return self.bug == "ignores capabilities"
        return True

    def _label(self, node, info):
        zone = info.accessible_topology.segments.get(ZONE_KEY)
        if zone is None:
            return self.bug != "requires a topology"
        is_valid = " " not in zone and self.zones.get(node, zone) == zone
        if not is_valid and self.bug != "accepts any zone":
            self.client.emit(f"cannot set the zone {zone}")
            return False
        self.zones[node] = zone
        return True

    def _look_up(self, node):
        """Return the result of one lookup, and the limit that follows from it."""
        if not self._uses_controller():
            result = self.client.call("NodeGetInfo", node)
            return result, result.response.max_volumes_per_node
        before, earlier_requests = set(self.records.on_node(node)), len(self.unpublish_requests)
        with self.records.recording(node) as recorded:
            result = self.client.call("ControllerGetNodeInfo", node_id=node)
        after = set(self.records.on_node(node))
        managed = {
            "subtracts its own volumes": set(),
            "lists its volumes before": before,
            "lists its volumes after": after,
            "lists its volumes before and after": before | after,
            "tracks only new detaches": after.union(self.unpublish_requests[earlier_requests:]),
        }.get(self.bug, recorded)
        return result, self._limit(result.response, managed) if result.ok else None

    def _limit(self, info, managed):
        reported = info.max_volumes_per_node
        listed = [volume.volume_id for volume in info.published_volumes]
        correct = effective_limit(reported, listed, managed)
        return {
            "treats no limit as 0": correct or 0,
            "treats 0 as no limit": correct or None,
            "stores a negative limit": reported - len(set(listed) - managed),
            "overflows": effective_limit(c_int32(reported).value, listed, managed),
            "subtracts counts": reported - (len(listed) - len(managed)),
        }.get(self.bug, correct)

    def _store(self, node, limit):
        if (node, limit) not in self.limits.items() or self.bug == "always writes":
            self.limits[node] = limit
            self.writes += 1

    def refresh(self, node):
        if self.bug == "never refreshes":
            return
        if self.bug == "calls the node to refresh":
            self.client.call("NodeGetInfo", controller_get_node_info=True)
        result, limit = self._look_up(node)
        if self.bug == "never raises the limit":
            limit = min(limit, self.limits[node])
        if self.bug == "detaches an unknown disk" and limit < self.limits[node]:
            newest = result.response.published_volumes[-1].volume_id
            self.client.call("ControllerUnpublishVolume", volume_id=newest, node_id=node)
        if node in self.limits and (result.ok or self.bug == "loses its limit after an error"):
            self._store(node, limit)
        if not result.ok and self.bug == "stops refreshing after an error":
            self.period_seconds = None
        if self.bug == "accepts any zone":
            self._label(node, result.response)

    def _refresh_periodically(self, node, first_seconds):
        started = self._registration, self._restarts
        self.client.tasks.sleep(first_seconds)
        while self.period_seconds and started == (self._registration, self._restarts):
            self.refresh(node)
            self.client.tasks.sleep(self.period_seconds or 0)

    def restart(self):
        self._restarts += 1
        random = self.client.tasks.runtime.random("offsets")
        spread = 0 if self.bug == "refreshes all nodes at once" else self.period_seconds
        for node in self.limits:
            self.client.tasks.start(self._refresh_periodically, node, random.uniform(0, spread))


class Volume:
    """One volume, which a workload uses on the first node."""

    def __init__(self, client, nodes):
        self.client, self.bug, self.nodes = client, client.bug, nodes
        self.node = client.server.nodes[0]
        self.id = self._create("data").response.volume.volume_id
        self.attach_error = self.snapshot_id = None
        self.succeeded = self._is_wanted = self._is_mounted = False
        self.offsets = []

    def _create(self, name, **fields):
        return self.client.retry(
            "CreateVolume", name=name, volume_capabilities=[CAPABILITY], **fields
        )

    def _retry(self, rpc, **fields):
        return self.client.retry(rpc, volume_id=self.id, **fields)

    def publish(self):
        self._is_wanted = True
        request = {"volume_id": self.id, "node_id": self.node, "volume_capability": CAPABILITY}
        self.nodes.records.remember(self.node, self.id, published=False)
        for _ in self.client.attempts():
            if not self._is_wanted:
                break
            result = self.client.call("ControllerPublishVolume", **request)
            if not result.ok:
                self._report(result.code)
            if result.ok or self.client.waits_for_capacity(result):
                break
            if self.bug == "tries another node":
                request["node_id"] = "i-unlimited"
        return result.response.publish_context

    def _report(self, code):
        if self.bug == "reports before it refreshes":
            self.attach_error = code
        if self.bug == "delays the refresh":
            self.client.tasks.sleep(20)
        if self.bug == "subtracts a failed attach":
            self.nodes.records.forget(self.node, self.id)
        is_enabled = self.nodes.period_seconds or self.bug == "refreshes without a period"
        if (
            code == "RESOURCE_EXHAUSTED"
            and is_enabled
            and self.bug != "only refreshes periodically"
        ):
            self.nodes.refresh(self.node)
        self.attach_error = self.client.events[-1] if self.bug == "reports the last error" else code

    def unpublish(self):
        self._is_wanted = False
        if self.attach_error and self.bug == "never undoes a failed attach":
            return
        self.nodes.unpublish_requests.append(self.id)
        self._retry("ControllerUnpublishVolume", node_id=self.node)
        self.nodes.records.forget(self.node, self.id)

    def mount(self):
        fields = {"publish_context": self.publish(), "volume_capability": CAPABILITY}
        self._retry("NodeStageVolume", staging_target_path="/stage", **fields)
        self._retry("NodePublishVolume", staging_target_path="/stage", target_path="/pod", **fields)
        self._is_mounted = True

    def unmount(self):
        self._retry("NodeUnpublishVolume", target_path="/pod")
        send = self.client.call if self.bug == "ignores an error" else self.client.retry
        send("NodeUnstageVolume", volume_id=self.id, staging_target_path="/stage")
        self.unpublish()

    def expand(self):
        is_offline = self.client.supports("GetPluginCapabilities", "OFFLINE")
        while is_offline and self.nodes.records.nodes_with(self.id):
            self.client.emit("the volume is in use")
            if self.bug == "expands a volume in use":
                break
            self.client.tasks.sleep(1)
        size = {"required_bytes": 2**40}
        self.succeeded = self._retry("ControllerExpandVolume", capacity_range=size).ok
        if self._is_mounted:
            self._retry("NodeExpandVolume", volume_path="/pod", capacity_range=size)
        if self.client.events and self.bug == "unmounts after an error":
            self.unmount()

    def modify(self):
        fields = {"volume_id": self.id, "mutable_parameters": {"iops": "3000"}}
        result = self.client.call("ControllerModifyVolume", **fields)
        self.succeeded = result.ok or self.bug == "ignores an error"

    def snapshot(self):
        for number in self.client.attempts():
            name = f"backup-{number}" if self.bug == "retries with a new name" else "backup"
            result = self.client.call("CreateSnapshot", name=name, source_volume_id=self.id)
            self.snapshot_id = result.response.snapshot.snapshot_id
            self.succeeded = result.response.snapshot.ready_to_use
            if self.succeeded or self.bug == "restores too early":
                return

    def snapshot_and_restore(self):
        self.snapshot()
        source = {"snapshot": {"snapshot_id": self.snapshot_id}}
        self.succeeded = self._create("restored", volume_content_source=source).ok

    def delete_snapshot(self):
        self.client.retry("DeleteSnapshot", snapshot_id=self.snapshot_id)

    def read_metadata(self, max_results):
        request = {"snapshot_id": self.snapshot_id, "max_results": max_results}
        for _ in self.client.attempts():
            result = self.client.call("GetMetadataAllocated", **request)
            for block in result.response.block_metadata:
                self.offsets.append(block.byte_offset)
                if self.bug != "restarts the stream":
                    request["starting_offset"] = block.byte_offset + block.size_bytes
            self.succeeded = result.ok
            if result.ok:
                return


def check_health(client, nodes):
    """Emit the ID of each unhealthy node or volume as an Event."""
    for node in nodes.limits:
        asked = None if client.bug == "asks one node for all" else node
        if client.call("NodeGetStorageHealth", asked).response.ListFields():
            client.emit(node)
        for volume_id in nodes.records.on_node(node):
            response = client.call("ControllerGetVolumeHealth", volume_id=volume_id).response
            if response.volume_health.health_statuses:
                client.emit(volume_id)
