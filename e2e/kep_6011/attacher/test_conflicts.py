"""CSINode changes during a lookup"""

import pytest

from e2e.kep_6011.attacher.harness import LONG_PERIOD, LOOKUP, PERIOD, PUBLISH

STALE = {"max_volumes_per_node": 100}


@pytest.fixture(params=["registration", "periodic", "reactive"])
def hold_lookup(request, kep):
    """A function that returns a node and its held lookup, whose result would be the count 99."""

    def start():
        trigger = request.param
        kep.create_csi_driver({"periodic": PERIOD, "reactive": LONG_PERIOD}.get(trigger))
        kep.start_attacher()
        node = kep.new_node() if trigger == "registration" else kep.registered_node()
        lookup = kep.faults.hold(LOOKUP, reply=STALE, times=1)
        if trigger == "registration":
            node.register()
        elif trigger == "reactive":
            kep.faults.add(PUBLISH, code="RESOURCE_EXHAUSTED")
            kep.start_attach("vol-1", node)
        kep.wait_until_held(lookup)
        return node, lookup

    return start


def assert_discarded(kep, node, lookup):
    expected = node.counts()
    lookup.release()
    kep.registered_node()
    kep.pause()
    assert node.counts() == expected
    assert not node.csinode()["spec"].get("driverRegistrations")


def test_unregistration(kep, hold_lookup):
    """A result does not restore a driver that has unregistered."""
    node, lookup = hold_lookup()

    node.unregister()

    assert_discarded(kep, node, lookup)


@pytest.mark.parametrize("hold_lookup", ["registration", "periodic"], indirect=True)
def test_rollback(kep, hold_lookup):
    """A result does not overwrite a switch to the traditional flow."""
    node, lookup = hold_lookup()

    node.register_traditionally(7)

    assert_discarded(kep, node, lookup)


def test_conflict(kep, hold_lookup):
    """After any conflict, the result is discarded, and the count comes from a new lookup."""
    node, lookup = hold_lookup()
    earlier = node.counts()

    node.touch()
    kep.cloud.attach("i-1", "manual")
    lookup.release()

    kep.expect_counts(node, *earlier, 2)


@pytest.mark.parametrize("hold_lookup", ["registration"], indirect=True)
def test_deleted_node(kep, hold_lookup):
    """A node that is deleted during its lookup can register again."""
    node, lookup = hold_lookup()

    node.delete()
    lookup.release()
    kep.pause()
    node.create()
    node.register()

    kep.expect_counts(node, 3)
