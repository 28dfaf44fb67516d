"""Refresh after RESOURCE_EXHAUSTED"""

import pytest

from cluster.api import revision
from cluster.objects.kinds import CSI_DRIVER
from cluster.objects.volumes import csi_driver
from e2e.kep_6011.attacher.harness import LONG_PERIOD, LOOKUP, PERIOD, PUBLISH, RESOURCE_EXHAUSTED


def test_refresh_before_error(kep):
    """The count is refreshed before the VolumeAttachment reports RESOURCE_EXHAUSTED."""
    kep.create_csi_driver(LONG_PERIOD)
    kep.start_attacher()
    node = kep.registered_node()
    kep.pause()  # A refresh from a stale cache would rightly end in a conflict.
    kep.fill(node)
    kep.faults.add(LOOKUP, delay="1s")

    failed = kep.wait_for_error_code(kep.start_attach("vol-1", node), RESOURCE_EXHAUSTED)

    assert node.counts() == [3, 0]
    assert revision(node.first_version_with(0)) < revision(failed), "the error came first"


def test_simultaneous_exhaustion(kep):
    """When two attaches fail together, the count is refreshed before either reports the error."""
    kep.create_csi_driver(LONG_PERIOD)
    kep.start_attacher()
    node = kep.registered_node()
    kep.pause()
    kep.fill(node)
    kep.faults.add(LOOKUP, delay="2s")

    attachments = [kep.start_attach(disk, node) for disk in ("vol-1", "vol-2")]

    failed = [kep.wait_for_error_code(attachment, RESOURCE_EXHAUSTED) for attachment in attachments]
    kep.expect_counts(node, 3, 0)
    assert revision(node.first_version_with(0)) < min(map(revision, failed)), "an error came first"


def test_repeated_exhaustion(kep):
    """Each RESOURCE_EXHAUSTED causes a refresh, which subtracts only non-CSI volumes."""
    kep.create_csi_driver(LONG_PERIOD)
    kep.start_attacher("--retry-interval-max=2s")
    node = kep.registered_node()
    kep.attach("vol-1", node)
    kep.faults.add(PUBLISH, code="RESOURCE_EXHAUSTED")

    kep.cloud.attach("i-1", "manual-1")
    kep.start_attach("vol-2", node)
    kep.expect_counts(node, 3, 2)

    kep.cloud.attach("i-1", "manual-2")
    kep.expect_counts(node, 3, 2, 1)


@pytest.mark.parametrize(
    "fault", [{"code": "INTERNAL"}, {"hold": "forever"}], ids=["error", "timeout"]
)
def test_failed_reactive_refresh(kep, fault):
    """A failed refresh keeps the count, emits an Event, and does not hide the attach error."""
    kep.create_csi_driver(LONG_PERIOD)
    kep.start_attacher("--retry-interval-max=2s", timeout="8s")
    node = kep.registered_node()
    kep.fill(node)

    with kep.faults.add(LOOKUP, **fault) as failing:
        attachment = kep.start_attach("vol-1", node)
        kep.wait("a refresh", lambda: failing.acted)
        if "hold" in fault:
            kep.wait_for_lookup_timeout()
        kep.wait_for_error_code(attachment, RESOURCE_EXHAUSTED)
        kep.wait("an Event about the failure", node.failure_events)
        assert node.counts() == [3]

    kep.expect_counts(node, 3, 0)


def test_other_attach_results(kep):
    """Other attach results, and detaches, cause no refresh."""
    kep.create_csi_driver(LONG_PERIOD)
    kep.start_attacher("--retry-interval-max=1s")
    node = kep.registered_node()
    kep.pause()
    kep.cloud.attach("i-1", "manual")
    for code in ("INTERNAL", "FAILED_PRECONDITION", "UNAVAILABLE"):
        kep.faults.add(PUBLISH, code=code, times=1)

    kep.detach(kep.attach("vol-1", node))

    kep.pause()
    assert node.counts() == [3]


@pytest.mark.parametrize("has_object", [True, False], ids=["unset", "no-csidriver"])
def test_no_period(kep, namespace, request, has_object):
    """Without an update period, neither a restart, time nor RESOURCE_EXHAUSTED causes a refresh."""
    if has_object:
        kep.create_csi_driver(None)
    other = f"{kep.name}.other"
    namespace.create(csi_driver(other, nodeAllocatableUpdatePeriodSeconds=PERIOD))
    request.addfinalizer(lambda: namespace.delete(CSI_DRIVER, other))
    node = kep.upgraded_node()
    kep.fill(node)
    kep.start_attacher()

    kep.wait_for_error_code(kep.start_attach("vol-1", node), RESOURCE_EXHAUSTED)

    kep.pause(intervals=1)
    assert kep.lookups(node) == []
    assert node.counts() == [3]
