"""Race mitigation"""

import pytest

from e2e.kep_6011.attacher.assumptions import CONCURRENT_ATTACHES, assuming
from e2e.kep_6011.attacher.harness import LOOKUP, PERIOD, PUBLISH, UNPUBLISH


def refreshed_node(kep):
    kep.create_csi_driver(PERIOD)
    # A retry during the lookup would record the volume, and hide a wrong list of attachments.
    kep.start_attacher("--retry-interval-start=15s")
    return kep.registered_node()


def hold_lookup(kep):
    """Hold a lookup that lists vol-1. The count becomes 2, or 1 if vol-1 is taken for non-CSI."""
    reply = {"published_volumes": ["boot-1", "manual", "vol-1"]}
    lookup = kep.faults.hold(LOOKUP, node_id="i-1", reply=reply, times=1)
    kep.wait_until_held(lookup)
    kep.cloud.attach("i-1", "manual")
    return lookup


def assert_managed(kep, node, lookup):
    kep.pause()  # for the attacher's caches
    lookup.release()
    kep.expect_counts(node, 3, 2)


@pytest.mark.parametrize(
    "fault", [{"hold": "forever"}, {"code": "INTERNAL"}], ids=["in-progress", "failed"]
)
def test_uncertain_attach(kep, fault):
    """A volume whose attach is in progress or has failed is CSI-managed."""
    node = refreshed_node(kep)
    publish = kep.faults.add(PUBLISH, when="after", **fault)
    kep.start_attach("vol-1", node)
    kep.wait("the attach", lambda: publish.acted)

    with assuming(CONCURRENT_ATTACHES):
        hold_lookup(kep).release()

    kep.expect_counts(node, 3, 2)


def test_failed_detach(kep):
    """A volume whose detach has failed is CSI-managed."""
    node = refreshed_node(kep)
    unpublish = kep.faults.add(UNPUBLISH, code="UNAVAILABLE")
    kep.start_detach(kep.attach("vol-1", node))
    kep.wait("the detach", lambda: unpublish.acted)

    hold_lookup(kep).release()

    kep.expect_counts(node, 3, 2)


@pytest.mark.parametrize(
    "fault",
    [{"delay": "1ms"}, {"hold": "forever"}, {"code": "INTERNAL"}],
    ids=["finished", "in-progress", "failed"],
)
def test_attach_during_lookup(kep, fault):
    """A volume whose attach begins during the lookup is CSI-managed."""
    node = refreshed_node(kep)
    publish = kep.faults.add(PUBLISH, when="after", **fault)
    lookup = hold_lookup(kep)

    kep.start_attach("vol-1", node)
    with assuming(CONCURRENT_ATTACHES):
        kep.wait("the attach", lambda: publish.acted)

    assert_managed(kep, node, lookup)


def test_detach_during_lookup(kep):
    """A volume that is detached during the lookup is CSI-managed."""
    node = refreshed_node(kep)
    attachment = kep.attach("vol-1", node)
    lookup = hold_lookup(kep)

    with assuming(CONCURRENT_ATTACHES):
        kep.detach(attachment)

    assert_managed(kep, node, lookup)


def test_detach_began_earlier(kep):
    """A volume whose detach begins before the lookup and ends during it is CSI-managed."""
    node = refreshed_node(kep)
    attachment = kep.attach("vol-1", node)
    with kep.faults.hold(UNPUBLISH) as unpublish, assuming(CONCURRENT_ATTACHES):
        kep.start_detach(attachment)
        kep.wait_until_held(unpublish)
        lookup = hold_lookup(kep)

    with assuming(CONCURRENT_ATTACHES):
        kep.detach(attachment)

    assert_managed(kep, node, lookup)


def test_attach_and_detach(kep):
    """A volume that is attached and then detached during the lookup is CSI-managed."""
    node = refreshed_node(kep)
    lookup = hold_lookup(kep)
    kep.pending_node()  # Another node's lookup must not end the recording.
    kep.pause()

    with assuming(CONCURRENT_ATTACHES):
        kep.detach(kep.attach("vol-1", node))
        kep.detach(kep.attach("vol-2", node))

    assert_managed(kep, node, lookup)


def test_overlapping_lookups(kep):
    """A reactive lookup does not end the recording of a periodic lookup of the same node."""
    kep.create_csi_driver(PERIOD)
    kep.start_attacher("--retry-interval-start=60s")
    node = kep.registered_node()
    reply = {"published_volumes": ["boot-1", "manual", "vol-1"]}
    lookup = kep.faults.hold(LOOKUP, reply=reply, times=1)
    kep.wait_until_held(lookup)
    exhausted = kep.faults.add(PUBLISH, code="RESOURCE_EXHAUSTED", times=1)
    kep.start_attach("vol-2", node)
    with assuming(CONCURRENT_ATTACHES):
        kep.wait("the failed attach", lambda: exhausted.acted)
        kep.pause()
        kep.attach("vol-1", node)
    # Had the reactive lookup seen this disk, its write would make the held result obsolete.
    kep.cloud.attach("i-1", "manual")

    assert_managed(kep, node, lookup)


def test_recording_ends(kep):
    """In later lookups, a detached volume that returns out of band is a non-CSI volume."""
    node = refreshed_node(kep)
    with kep.faults.hold(LOOKUP) as lookup:
        kep.wait_until_held(lookup)
        with assuming(CONCURRENT_ATTACHES):
            kep.start_detach(kep.attach("vol-1", node))  # Its PersistentVolume stays.
            kep.wait("the detach", kep.calls(UNPUBLISH, code="OK").list)
        kep.cloud.attach("i-1", "vol-1")

    kep.wait_for_count(node, 2)
