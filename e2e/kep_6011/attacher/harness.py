"""The steps that the attacher suite's tests share."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final, TypeVar

from cluster.cluster import Cluster
from cluster.driver_environment import DriverEnvironment
from cluster.objects.kinds import ATTACHMENT, CLUSTER_ROLE, VOLUME, Json
from cluster.objects.volumes import csi_driver, persistent_volume, volume_attachment
from cluster.sidecars import Sidecar
from cluster.users import SIDECAR_RULES, without_verbs
from cluster.waiting import WaitTimeout
from e2e.explore.run.patience import PATIENCE_VARIABLE, slowdown
from e2e.kep_6011.attacher.assumptions import LOOKUP_TIMEOUT, assuming
from e2e.kep_6011.attacher.scripted_node import ABSENT, Count, ScriptedNode
from mockdriver.client import Call
from mockdriver.client.faults import Held

SCENARIO = """
scenario: two-zones
about: Each instance reports 4 slots and has a boot disk, so the allocatable count is 3.
cloud:
  instance_types: {t: {slots: 4}}
  instances:
    - {id: i-1, type: t, zone: a, boot_disk: boot-1}
    - {id: i-2, type: t, zone: b, boot_disk: boot-2}
  disks: [{id: vol-1, zone: a}, {id: vol-2, zone: a}]
"""

LOOKUP: Final = "ControllerGetNodeInfo"
PUBLISH = "ControllerPublishVolume"
UNPUBLISH = "ControllerUnpublishVolume"
RESOURCE_EXHAUSTED = 8
OTHER_DRIVER = "another.csi.example.com"

PERIOD = 10
"""The shortest update period that the API allows, in seconds."""
LONGEST_INTERVAL = 1.2 * PERIOD
LONG_PERIOD = 100_000_000
"""With this period, only RESOURCE_EXHAUSTED causes a refresh."""

MAX_QUICK_RETRIES = 25
"""A backoff that starts at 5 ms and grows by half has passed a minute after this many retries."""

_ATTACHER = "csi-attacher"
_PATIENCE_SECONDS = 30  # The KEP's objective for a registration.
_LOOKUP_TIMEOUT_SECONDS = 60  # The default of external-attacher's --node-timeout.
_QUIET_SECONDS = 2
_POLL_SECONDS = 0.2

_Value = TypeVar("_Value")


class Harness:
    """A running driver. Each test adds nodes, and starts the attacher."""

    def __init__(self, cluster: Cluster, environment: DriverEnvironment) -> None:
        scenario = environment.directory / "scenario.yaml"
        scenario.write_text(SCENARIO, encoding="utf-8")
        driver = environment.start_driver(
            scenario, ["--node-info-reply=misleading"], node_info=False
        )
        self._cluster = cluster
        self._environment = environment
        self._namespace = environment.namespace
        self._state = driver.control.state
        self._nodes = 0
        self.name = driver.name
        self.calls = driver.control.calls
        self.faults = driver.control.faults
        self.cloud = driver.control.cloud
        self.zone_key = f"topology.{self.name}/zone"
        self.region_key = f"topology.{self.name}/region"
        self.longest_stall = 0.0
        """The most seconds by which a poll was late. The attacher may have been as late."""

    def start_attacher(self, *flags: str, timeout: str = "10m") -> Sidecar:
        """Start the attacher. With the default timeout, it waits for any call that a test holds."""
        # The default of 5 requests per second would distort the timing of lookups.
        defaults = [f"--timeout={timeout}", "--kube-api-qps=100", "--kube-api-burst=200"]
        return self._environment.start_sidecar(_ATTACHER, [*defaults, *flags])

    @contextmanager
    def denied(self, resource: str, *verbs: str) -> Iterator[None]:
        """Deny these requests to an attacher that starts in the block, until the block ends."""
        name, rules = self._environment.name, SIDECAR_RULES[_ATTACHER]
        kubeconfig = self._cluster.create_account(name, without_verbs(rules, resource, *verbs))
        self._environment.kubeconfigs[_ATTACHER] = kubeconfig
        yield
        self._cluster.api.patch(CLUSTER_ROLE, name, {"rules": rules})

    def create_csi_driver(self, period: int | None) -> None:
        self._namespace.create(csi_driver(self.name, nodeAllocatableUpdatePeriodSeconds=period))

    def omit_published_volumes(self) -> None:
        """Make the driver subtract the non-CSI disks itself. This resets the cloud."""
        self._state.LoadScenario(yaml=SCENARIO + "driver: {report_published_volumes: false}")

    def advertise(self, capability: str) -> None:
        """Make this the only controller capability."""
        reply = {"capabilities": [{"rpc": {"type": capability}}]}
        self.faults.add("ControllerGetCapabilities", reply=reply)

    def new_node(self) -> ScriptedNode:
        """Add a node without any driver. The instances are i-1, i-2 and so on."""
        self._nodes += 1
        instance = f"i-{self._nodes}"
        if self._nodes > 2:  # The scenario has the first two.
            self.cloud.AddInstance(id=instance, type="t", zone="a")
            self.cloud.attach(instance, f"boot-{self._nodes}")
        return ScriptedNode(self._namespace, self._environment.node_name(instance), instance)

    def pending_node(self) -> ScriptedNode:
        node = self.new_node()
        node.register()
        return node

    def registered_node(self) -> ScriptedNode:
        """Add a node, and wait until the attacher has written its entry."""
        node = self.pending_node()
        self.expect_counts(node, 3)
        return node

    def traditional_node(self) -> ScriptedNode:
        node = self.new_node()
        node.register_traditionally(3)
        return node

    def upgraded_node(self) -> ScriptedNode:
        """Add a node that has entered the controller-side flow with the kubelet's entry."""
        node = self.traditional_node()
        node.register()
        return node

    def fill(self, node: ScriptedNode) -> None:
        """Take a node's three free slots out of band."""
        for number in range(3):
            self.cloud.attach(node.instance, f"manual-{number}")

    def start_attach(self, disk: str, node: ScriptedNode) -> Json:
        """Create a PersistentVolume and its VolumeAttachment, and return the latter."""
        volume = self._namespace.volume_name(disk)
        self._namespace.create(persistent_volume(volume, driver=self.name, disk=disk))
        manifest = volume_attachment(volume, driver=self.name, disk=disk, node=node.name)
        return self._namespace.create(manifest)

    def attach(self, disk: str, node: ScriptedNode) -> Json:
        attachment = self.start_attach(disk, node)
        self.wait_until_attached(attachment)
        return attachment

    def start_detach(self, attachment: Json) -> None:
        self._namespace.delete(ATTACHMENT, attachment["metadata"]["name"])

    def detach(self, attachment: Json) -> None:
        """Delete a VolumeAttachment, wait until it is gone, and delete its PersistentVolume."""
        self.start_detach(attachment)
        self.wait("the detach", lambda: self._status(attachment), lambda status: not status)
        self._namespace.delete(VOLUME, attachment["spec"]["source"]["persistentVolumeName"])

    def wait_until_attached(self, attachment: Json) -> None:
        self.wait("the attach", lambda: self._status(attachment), lambda status: status["attached"])

    def wait_for_error_code(self, attachment: Json, code: int) -> Json:
        """Return the first version of a VolumeAttachment that has this attach error code."""

        def has_code(status: Json) -> bool:
            return bool(status.get("attachError", {}).get("errorCode") == code)

        self.wait(f"the attach error code {code}", lambda: self._status(attachment), has_code)
        versions = self._cluster.api.history(ATTACHMENT, attachment)
        return next(version for version in versions if has_code(version["status"]))

    def _status(self, attachment: Json) -> Json:
        current = self._namespace.find(ATTACHMENT, attachment["metadata"]["name"])
        return current["status"] if current else {}

    def lookups(self, node: ScriptedNode) -> list[Call]:
        return list(self.calls(LOOKUP, node_id=node.instance))

    def wait_for_lookup(self, node: ScriptedNode) -> None:
        self.wait(f"a lookup of {node.instance}", lambda: self.lookups(node))

    def wait_for_lookup_timeout(self) -> None:
        """Wait until the attacher gives up on a held lookup. No other lookup may have failed."""
        failed = self.calls(LOOKUP, code="!OK")
        with assuming(LOOKUP_TIMEOUT):
            self.wait("the lookup to time out", failed.list, extra_seconds=_LOOKUP_TIMEOUT_SECONDS)

    def wait_until_held(self, barrier: Held) -> None:
        self.wait("a call at the barrier", lambda: barrier.count)

    def wait_for_count(self, node: ScriptedNode, count: Count) -> None:
        self.wait(f"the count {count} on {node.name}", node.count, lambda actual: actual == count)

    def wait_for_entry(self, node: ScriptedNode) -> None:
        self.wait(f"the entry of {node.name}", node.count, lambda count: count != ABSENT)

    def expect_counts(self, node: ScriptedNode, *counts: Count) -> None:
        """Wait until a node has had exactly these counts. Any other count fails at once."""
        expected = list(counts)
        actual = self.wait(
            f"the counts {expected} on {node.name}",
            node.counts,
            lambda seen: seen == expected or seen != expected[: len(seen)],
        )
        assert actual == expected, f"{node.name} had the counts {actual}, not {expected}"

    def wait(
        self,
        description: str,
        read: Callable[[], _Value],
        accept: Callable[[_Value], object] = bool,
        extra_seconds: float = 0,
    ) -> _Value:
        """Return the first accepted value. Raises WaitTimeout, or UnexpectedExit after a crash."""
        seconds = float(os.environ.get(PATIENCE_VARIABLE) or _PATIENCE_SECONDS) + extra_seconds
        for _ in self._polls(seconds):
            if accept(value := read()):
                return value
        raise WaitTimeout(f"waited {seconds:g} s for {description}; last value: {value!r}")

    def pause(self, intervals: int = 0) -> None:
        """Give the attacher time for something that it must not do, plus some refresh intervals."""
        time.sleep(intervals * LONGEST_INTERVAL)
        for _ in self._polls(_QUIET_SECONDS):
            pass

    def _polls(self, seconds: float) -> Iterator[None]:
        """Yield until the time is up. It passes more slowly on a busy machine."""
        while seconds > 0:
            started, factor = time.monotonic(), slowdown()
            yield
            self._environment.processes.require_running()
            time.sleep(_POLL_SECONDS * factor)
            elapsed = time.monotonic() - started
            self.longest_stall = max(self.longest_stall, elapsed - _POLL_SECONDS * factor)
            seconds -= min(elapsed / factor, 1)  # A longer poll means that the machine stalled.
        yield
