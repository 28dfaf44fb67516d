"""Volume classification"""

import time

import pytest

from cluster.objects.kinds import VOLUME
from cluster.objects.volumes import persistent_volume, volume_attachment
from e2e.kep_6011.attacher.assumptions import OWN_ATTACHMENTS, assuming
from e2e.kep_6011.attacher.harness import LOOKUP, OTHER_DRIVER, PERIOD
from e2e.kep_6011.attacher.scripted_node import ABSENT


def first_count(kep, node, **reply):
    """Register a node with these response fields, and return its count."""
    kep.faults.add(LOOKUP, node_id=node.instance, reply=reply)
    node.register()
    kep.wait_for_entry(node)
    return node.counts()[0]


def test_formula(kep):
    """The count is the limit less the published volumes that have no VolumeAttachment."""
    kep.create_csi_driver(PERIOD)
    kep.start_attacher()
    node = kep.registered_node()
    kep.attach("vol-1", node)
    kep.attach("vol-2", node)

    kep.cloud.attach("i-1", "manual")

    kep.expect_counts(node, 3, 2)


def test_unlisted_volume(kep):
    """A VolumeAttachment whose volume is not listed does not change the count."""
    node = kep.new_node()
    kep.start_attach("vol-1", node)
    kep.start_attacher()

    assert first_count(kep, node, published_volumes=["boot-1", "manual"]) == 2


def test_no_list(kep):
    """Without published volumes, the count is the reported limit."""
    kep.omit_published_volumes()
    node = kep.new_node()
    kep.start_attach("vol-1", node)
    kep.start_attacher()

    node.register()

    kep.expect_counts(node, 3)
    assert "published_volumes" not in kep.calls(LOOKUP, code="OK").list()[0].response


def test_zero_limit(kep):
    """A limit of 0 leaves the count unset."""
    kep.start_attacher()

    for listed in (["boot-1"], []):
        node = kep.new_node()
        assert first_count(kep, node, max_volumes_per_node=0, published_volumes=listed) is None


def test_no_free_slot(kep):
    """The count is 0 if the non-CSI volumes reach or exceed the limit."""
    kep.start_attacher()

    for volumes in (4, 5):
        listed = [f"manual-{number}" for number in range(volumes)]
        assert first_count(kep, kep.new_node(), published_volumes=listed) == 0


def test_duplicate_ids(kep):
    """The published volumes are a set of exact IDs, so a repeated ID is subtracted once."""
    kep.start_attacher()

    assert first_count(kep, kep.new_node(), published_volumes=["disk", "DISK", "disk"]) == 2


def test_huge_limit(kep):
    """A limit beyond 32 bits does not wrap around."""
    kep.start_attacher()

    for limit in (2**32 + 5, 2**31 + 5):
        count = first_count(kep, kep.new_node(), max_volumes_per_node=limit, published_volumes=[])
        assert count in (2**31 - 1, None)


@assuming(OWN_ATTACHMENTS)
def test_other_node(kep):
    """A VolumeAttachment for another node does not make a volume CSI-managed."""
    kep.start_attacher()
    kep.attach("vol-1", kep.registered_node())
    kep.pause()  # A volume that is still being processed may count on any node.

    assert first_count(kep, kep.new_node(), published_volumes=["boot-2", "vol-1"]) == 2


@assuming(OWN_ATTACHMENTS)
def test_other_attacher(kep, namespace, request):
    """Another driver's VolumeAttachment with the same volume ID does not either."""
    node, volume = kep.new_node(), namespace.volume_name("foreign")
    namespace.create(persistent_volume(volume, driver=OTHER_DRIVER, disk="vol-1"))
    request.addfinalizer(lambda: namespace.delete(VOLUME, volume))
    attachment = volume_attachment(volume, driver=OTHER_DRIVER, disk="vol-1", node=node.name)
    namespace.create(attachment)
    request.addfinalizer(lambda: kep.start_detach(attachment))
    kep.start_attacher()

    assert first_count(kep, node, published_volumes=["boot-1", "vol-1"]) == 2


def test_inline_volume(kep, namespace):
    """A VolumeAttachment with an inline volume spec makes its volume CSI-managed."""
    node = kep.new_node()
    attachment = volume_attachment("", driver=kep.name, disk="vol-1", node=node.name)
    spec = {"accessModes": ["ReadWriteOnce"], "csi": {"driver": kep.name, "volumeHandle": "vol-1"}}
    attachment["spec"]["source"] = {"inlineVolumeSpec": spec}
    namespace.create(attachment)
    kep.start_attacher()

    assert first_count(kep, node, published_volumes=["boot-1", "vol-1"]) == 3


@pytest.mark.parametrize("resource", ["volumeattachments", "persistentvolumes"])
def test_after_restart(kep, resource):
    """Volumes from before a restart are CSI-managed, even if the attacher's caches fill late."""
    node = kep.traditional_node()
    attacher = kep.start_attacher()
    kep.attach("vol-1", node)
    attacher.stop()
    node.unregister()
    node.register()
    starts = kep.calls("ControllerGetCapabilities")
    before = starts.count

    with kep.denied(resource, "list", "watch"):
        kep.start_attacher()
        end = time.monotonic() + 10  # It may wait for its caches before it calls the driver.
        kep.wait("the attacher to start", lambda: starts.count > before or time.monotonic() > end)
        kep.pause()

    kep.wait("the entry", node.entry, extra_seconds=60)  # client-go's longest backoff for a list
    assert node.counts() == [3, ABSENT, 3]
