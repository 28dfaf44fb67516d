"""Periodic refresh"""

import time
from itertools import pairwise

import pytest

from cluster.objects.kinds import CSI_DRIVER
from e2e.kep_6011.attacher.assumptions import LIVE_PERIOD, assuming
from e2e.kep_6011.attacher.harness import (
    LONG_PERIOD,
    LONGEST_INTERVAL,
    LOOKUP,
    MAX_QUICK_RETRIES,
    PERIOD,
)
from e2e.kep_6011.attacher.scripted_node import ABSENT

NODES = 20
"""With this many nodes, random offsets fail a test of their spread in under 1 of 10,000 runs."""


def lookup_times(kep, nodes, rounds):
    """Return the start times of each node's first lookups."""

    def read():
        times = {node.instance: [] for node in nodes}
        for call in kep.calls(LOOKUP):
            times.get(call.request["node_id"], []).append(call.start.timestamp())
        return [starts[:rounds] for starts in times.values()]

    kep.wait(
        f"{rounds} lookups of each node",
        lambda: list(map(len, read())),
        lambda counts: min(counts) == rounds,
        extra_seconds=rounds * LONGEST_INTERVAL,
    )
    return read()


def tolerance(kep):
    return 0.5 + 3 * kep.longest_stall


def test_intervals(kep):
    """Refreshes repeat at the update period, with a jitter of at most 20%."""
    kep.create_csi_driver(PERIOD)
    nodes = [kep.upgraded_node() for _ in range(NODES)]
    kep.start_attacher()

    times = lookup_times(kep, nodes, rounds=3)

    intervals = sorted(round(b - a, 2) for starts in times for a, b in pairwise(starts))
    outliers = [item for item in intervals if abs(item - PERIOD) > 0.2 * PERIOD + tolerance(kep)]
    assert len(outliers) <= len(intervals) / 5, (
        f"the intervals are not near {PERIOD} s: {intervals}"
    )
    # Even a jitter of 4% spreads the intervals over 0.4 s.
    alike = max(sum(0 <= other - item < 0.07 for other in intervals) for item in intervals)
    assert alike < 0.65 * len(intervals), f"the intervals have no jitter: {intervals}"


def test_first_refresh(kep):
    """After startup, the first refreshes are spread over one period."""
    kep.create_csi_driver(PERIOD)
    nodes = [kep.pending_node(), *(kep.upgraded_node() for _ in range(NODES))]
    kep.start_attacher()

    (started,), *times = lookup_times(kep, nodes, rounds=1)

    offsets = sorted(round(first - started, 1) for (first,) in times)
    message = f"the first refreshes came after {offsets} s"
    assert offsets[-1] - offsets[0] > 0.45 * PERIOD - kep.longest_stall, message
    assert offsets[0] < 0.6 * PERIOD + tolerance(kep), message
    assert offsets[-3] < LONGEST_INTERVAL + tolerance(kep), message


def test_count_follows(kep):
    """A refresh can raise, lower, unset and set the count."""
    kep.create_csi_driver(PERIOD)
    kep.start_attacher()
    changes = {kep.registered_node(): change for change in [(9, 8), (1, 0), (0, None)]}
    unlimited = kep.new_node()
    with kep.faults.add(LOOKUP, node_id=unlimited.instance, reply={"max_volumes_per_node": 0}):
        unlimited.register()
        kep.expect_counts(unlimited, None)

    for node, (limit, _) in changes.items():
        kep.faults.add(LOOKUP, node_id=node.instance, reply={"max_volumes_per_node": limit})

    for node, (_, count) in changes.items():
        kep.expect_counts(node, 3, count)
    kep.expect_counts(unlimited, None, 3)


def test_topology_stays(kep):
    """A refresh changes neither the labels nor the topology keys."""
    kep.create_csi_driver(PERIOD)
    kep.start_attacher()
    changes = [{kep.zone_key: "a", "example.com/rack": "1"}, {kep.zone_key: "moved"}]
    nodes = [kep.registered_node() for _ in changes]
    before = [(node.labels(), node.entry()["topologyKeys"]) for node in nodes]

    for node, segments in zip(nodes, changes, strict=True):
        reply = {"accessible_topology": {"segments": segments}, "max_volumes_per_node": 3}
        kep.faults.add(LOOKUP, node_id=node.instance, reply=reply)

    for node, topology in zip(nodes, before, strict=True):
        kep.expect_counts(node, 3, 2)
        assert (node.labels(), node.entry()["topologyKeys"]) == topology


def test_preserved_entry(kep):
    """An entry that the kubelet wrote is refreshed too, even if its CSINode keeps changing."""
    kep.create_csi_driver(PERIOD)
    node = kep.traditional_node()
    kep.cloud.attach("i-1", "manual")
    kep.start_attacher()
    kep.registered_node()

    node.register()

    def touch_and_list_lookups():
        node.touch()
        time.sleep(1)
        return kep.lookups(node)

    kep.wait("a refresh", touch_and_list_lookups)
    kep.expect_counts(node, 3, 2)


@pytest.mark.parametrize(
    ("limit", "count"), [(9, 8), (1, 0), (0, None)], ids=["raised", "zero", "unset"]
)
def test_preserved_count(kep, limit, count):
    """A refresh can change or unset a count that the kubelet wrote. The entry's keys stay."""
    kep.create_csi_driver(PERIOD)
    node = kep.upgraded_node()
    keys = sorted(node.entry()["topologyKeys"])
    kep.faults.add(LOOKUP, reply={"max_volumes_per_node": limit})

    kep.start_attacher()

    kep.expect_counts(node, 3, count)
    assert sorted(node.entry()["topologyKeys"]) == keys


def test_failed_periodic_refresh(kep):
    """A failed refresh keeps the entry, emits an Event, and does not end the refreshes."""
    kep.create_csi_driver(PERIOD)
    kep.start_attacher()
    nodes = {code: kep.registered_node() for code in ("UNAVAILABLE", "NOT_FOUND")}
    faults = [kep.faults.add(LOOKUP, node_id=nodes[code].instance, code=code) for code in nodes]

    for node in nodes.values():
        kep.wait("an Event about the failure", node.failure_events)
    kep.pause()

    for node, fault in zip(nodes.values(), faults, strict=True):
        assert fault.acted <= MAX_QUICK_RETRIES, "the refresh was retried without backoff"
        assert kep.zone_key in node.labels()
        kep.cloud.attach(node.instance, f"manual-{node.instance}")
        fault.remove()
    for node in nodes.values():
        kep.expect_counts(node, 3, 2)


def test_no_registration(kep):
    """A node without a registration input is not refreshed, even if it once had one."""
    kep.create_csi_driver(PERIOD)
    traditional = kep.traditional_node()
    kep.fill(traditional)
    kep.start_attacher()
    rolled_back, unregistered = kep.registered_node(), kep.registered_node()

    rolled_back.register_traditionally(7)
    unregistered.unregister()
    kep.wait_for_error_code(kep.start_attach("vol-1", traditional), 8)
    kep.pause()
    before = kep.calls(LOOKUP).count
    kep.pause(intervals=1)

    assert kep.lookups(traditional) == []
    assert (rolled_back.counts(), unregistered.counts()) == ([3, 7], [3, ABSENT])
    assert kep.calls(LOOKUP).count == before


@pytest.mark.parametrize("change", ["updated", "recreated"])
@assuming(LIVE_PERIOD)
def test_period_changes(kep, namespace, change):
    """Refreshes stop when the CSIDriver loses its period, and start when it gets one."""

    def set_period(seconds):
        if change == "updated":
            patch = {"spec": {"nodeAllocatableUpdatePeriodSeconds": seconds}}
            namespace.api.patch(CSI_DRIVER, kep.name, patch)
        elif seconds:
            kep.create_csi_driver(seconds)
        else:
            namespace.delete(CSI_DRIVER, kep.name)

    kep.create_csi_driver(PERIOD)
    kep.start_attacher()
    node = kep.registered_node()

    set_period(None)
    kep.pause(intervals=1)  # A refresh that is already scheduled may still run.
    kep.cloud.attach("i-1", "manual")
    kep.pause(intervals=1)
    assert node.counts() == [3]

    set_period(PERIOD)
    kep.expect_counts(node, 3, 2)


@assuming(LIVE_PERIOD)
def test_new_period_value(kep, namespace):
    """A period that changes from one value to another takes effect."""
    kep.create_csi_driver(PERIOD)
    kep.start_attacher()
    node = kep.registered_node()

    patch = {"spec": {"nodeAllocatableUpdatePeriodSeconds": LONG_PERIOD}}
    namespace.api.patch(CSI_DRIVER, kep.name, patch)
    kep.pause(intervals=1)  # A refresh that is already scheduled may still run.
    kep.cloud.attach("i-1", "manual")
    kep.pause(intervals=1)

    assert node.counts() == [3]
