"""Failed registrations"""

import time
from itertools import pairwise

import pytest

from e2e.kep_6011.attacher.assumptions import RETRY_DELAYS, assuming
from e2e.kep_6011.attacher.harness import LOOKUP, MAX_QUICK_RETRIES
from e2e.kep_6011.attacher.scripted_node import ABSENT


def test_failure_event(kep):
    """A failed lookup is reported in an Event on the CSINode, and writes no entry."""
    kep.faults.add(LOOKUP, code="UNAVAILABLE")
    node = kep.pending_node()

    kep.start_attacher()

    kep.wait("an Event about the failure", node.failure_events)
    kep.pause()
    assert node.counts() == []
    assert node.success_events() == []


def test_no_get_node_info(kep):
    """Without GET_NODE_INFO, nodes with a registration get an Event instead of a lookup."""
    kep.advertise("PUBLISH_UNPUBLISH_VOLUME")
    traditional, pending = kep.traditional_node(), kep.pending_node()

    kep.start_attacher()

    kep.attach("vol-1", traditional)
    kep.pause()
    assert kep.calls(LOOKUP).list() == []
    kep.wait("an Event about the capability", pending.failure_events)
    assert pending.counts() == []
    assert traditional.failure_events() == []


def test_no_publish_unpublish(kep):
    """GET_NODE_INFO without PUBLISH_UNPUBLISH_VOLUME is reported in an Event."""
    kep.advertise("GET_NODE_INFO")
    node = kep.pending_node()

    kep.start_attacher()

    kep.wait("an Event about the capability", node.failure_events)


@assuming(RETRY_DELAYS)
def test_retry(kep):
    """A failed lookup is retried, also after a final status code such as NOT_FOUND."""
    # CSI forbids a plain retry after UNIMPLEMENTED, INVALID_ARGUMENT and credential errors.
    transient = ("UNAVAILABLE", "DEADLINE_EXCEEDED", "ABORTED", "RESOURCE_EXHAUSTED")
    nodes = {code: kep.pending_node() for code in (*transient, "NOT_FOUND", "INTERNAL")}
    for code, node in nodes.items():
        kep.faults.add(LOOKUP, node_id=node.instance, code=code, times=2)

    kep.start_attacher()

    for node in nodes.values():
        kep.expect_counts(node, 3)


@assuming(RETRY_DELAYS)
def test_long_outage(kep):
    """Retries do not give up, and do not block other nodes."""
    node = kep.pending_node()
    with kep.faults.add(LOOKUP, node_id="i-1", code="UNAVAILABLE") as failing:
        kep.start_attacher("--retry-interval-start=10ms", "--retry-interval-max=100ms")
        kep.wait_for_lookup(node)
        kep.registered_node()
        end = time.monotonic() + 8  # The flags need not apply to lookups.
        kep.wait("many retries", lambda: failing.acted > 20 or time.monotonic() > end)

    kep.expect_counts(node, 3)


def test_backoff(kep):
    """Retries back off exponentially."""
    kep.faults.add(LOOKUP, code="UNAVAILABLE")
    node = kep.pending_node()
    kep.start_attacher()
    kep.wait_for_lookup(node)

    def delays():
        now = time.time()
        starts = [call.start.timestamp() for call in kep.lookups(node)]
        assert len(starts) <= MAX_QUICK_RETRIES, f"{len(starts)} lookups in {now - starts[0]:.1f} s"
        return [round(later - earlier, 2) for earlier, later in pairwise([*starts, now])]

    def has_grown(delays):
        # A shorter delay may come from a watch event. The last one is still running.
        return any(delay > 0.4 and delays[-1] > 3 * delay for delay in delays[:-1])

    with assuming(RETRY_DELAYS):
        kep.wait(
            "a delay three times as long as an earlier one", delays, has_grown, extra_seconds=40
        )


def test_label_collision(kep):
    """A label with another value stays, and blocks the registration until it is removed."""
    labels = [(kep.zone_key, "elsewhere"), (kep.region_key, "elsewhere"), (kep.zone_key, "")]
    nodes = {kep.pending_node(): label for label in labels}
    for node, (key, value) in nodes.items():
        node.label(key, value)

    kep.start_attacher()

    for node in nodes:
        kep.wait_for_lookup(node)
    kep.pause()
    for node, (key, value) in nodes.items():
        assert (node.labels()[key], node.count()) == (value, ABSENT)
        node.label(key, None)
    with assuming(RETRY_DELAYS):
        for node in nodes:
            kep.expect_counts(node, 3)


@pytest.mark.parametrize("resource", ["nodes", "csinodes"])
def test_failed_write(kep, resource):
    """The labels are written before the entry, and a failed write is retried with backoff."""
    node = kep.pending_node()
    with kep.denied(resource, "update", "patch"):
        kep.start_attacher()
        kep.wait_for_lookup(node)
        kep.pause()
        assert node.counts() == []
        assert node.success_events() == []
        assert len(kep.lookups(node)) <= MAX_QUICK_RETRIES

    with assuming(RETRY_DELAYS):
        kep.expect_counts(node, 3)
    assert node.labels().get(kep.zone_key) == "a"


def test_hung_registration(kep):
    """A first lookup that gets no response times out, and is retried."""
    kep.faults.add(LOOKUP, hold="forever", times=1)
    node = kep.pending_node()

    kep.start_attacher(timeout="3s")

    kep.wait_for_lookup(node)
    kep.wait_for_lookup_timeout()
    with assuming(RETRY_DELAYS):
        kep.expect_counts(node, 3)
