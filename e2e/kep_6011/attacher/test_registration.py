"""Registration"""

import pytest

from cluster.programs import GATE
from e2e.kep_6011.attacher.assumptions import RETRY_DELAYS, assuming
from e2e.kep_6011.attacher.harness import LONG_PERIOD, LOOKUP, OTHER_DRIVER, PERIOD, PUBLISH
from e2e.kep_6011.attacher.scripted_node import ABSENT


def test_entry(kep):
    """A pending registration gets an entry with the node ID, topology keys and count."""
    kep.start_attacher()
    for node in (kep.registered_node(), kep.registered_node()):
        assert node.entry()["nodeID"] == node.instance
        assert sorted(node.entry().get("topologyKeys") or []) == [kep.region_key, kep.zone_key]


def test_input_remains(kep):
    """The registration input remains after completion."""
    kep.start_attacher()
    node = kep.registered_node()
    kep.pause()

    assert node.csinode()["spec"].get("driverRegistrations") == [node.registration]


def test_labels(kep):
    """The topology becomes Node labels. Other labels stay, and an equal one is no collision."""
    first, second = kep.pending_node(), kep.pending_node()
    second.label(kep.zone_key, "b")
    before = first.labels()

    kep.start_attacher()

    for node in (first, second):
        kep.wait_for_entry(node)
        answered = kep.wait("a response", kep.calls(LOOKUP, node_id=node.instance, code="OK").list)
        expected = before | answered[0].response["accessible_topology"]["segments"]
        assert {key: node.labels().get(key) for key in expected} == expected


def test_no_topology(kep):
    """A response without a topology completes the registration."""
    nodes = kep.pending_node(), kep.pending_node()
    kep.faults.add(LOOKUP, node_id="i-1", reply={"accessible_topology": None})
    kep.faults.add(LOOKUP, node_id="i-2", reply={"accessible_topology": {}})

    kep.start_attacher()

    for node in nodes:
        kep.expect_counts(node, 3)
        assert not node.entry().get("topologyKeys")
        assert node.labels(), "the Node lost its labels"


def test_success_event(kep):
    """A registration emits the Event CSINodeInfoUpdated, or CSINodeRegistered."""
    kep.start_attacher()

    kep.wait("the Event", kep.registered_node().success_events)


def test_feature_gate(kep):
    """With its feature gate off, the attacher makes no lookups, and still attaches."""
    kep.create_csi_driver(PERIOD)
    completed, pending = kep.upgraded_node(), kep.pending_node()

    kep.start_attacher(f"--feature-gates={GATE}=false")

    kep.attach("vol-1", completed)
    kep.faults.add(PUBLISH, code="RESOURCE_EXHAUSTED")
    kep.wait_for_error_code(kep.start_attach("vol-2", completed), 8)
    kep.pause(intervals=1)
    assert kep.calls(LOOKUP).list() == []
    assert pending.entry() is None


def test_other_drivers(kep):
    """The registrations and entries of other drivers are neither used nor changed."""
    kep.create_csi_driver(PERIOD)
    first, last = ({"name": name, "nodeID": "i-2"} for name in (OTHER_DRIVER, f"{kep.name}.other"))
    entry = first | {"topologyKeys": ["example.com/rack"], "allocatable": {"count": 7}}
    shared, foreign = kep.new_node(), kep.new_node()
    foreign.write(driverRegistrations=[first])
    shared.write(driverRegistrations=[first, shared.registration, last], drivers=[entry])

    kep.start_attacher()
    kep.expect_counts(shared, 3)
    assert kep.lookups(foreign) == []
    kep.cloud.attach("i-1", "manual")
    kep.expect_counts(shared, 3, 2)

    spec = shared.csinode()["spec"]
    assert [item for item in spec["drivers"] if item["name"] != kep.name] == [entry]
    assert all(item in spec["driverRegistrations"] for item in (first, shared.registration, last))
    assert not foreign.csinode()["spec"].get("drivers")
    assert kep.lookups(foreign) == []


def test_startup(kep):
    """On startup, pending registrations are processed at once, and completed ones wait."""
    kep.create_csi_driver(LONG_PERIOD)
    completed = [kep.upgraded_node() for _ in range(4)]
    pending = kep.pending_node()
    other = {"name": OTHER_DRIVER, "nodeID": "other"}
    pending.write(drivers=[other])  # This does not complete the registration.

    kep.start_attacher()

    kep.expect_counts(pending, 3)
    kep.pause()
    # An attacher that spreads the nodes evenly over the period refreshes the first one at once.
    looked_up = [node.instance for node in completed if kep.lookups(node)]
    assert len(looked_up) <= 1, f"the completed nodes {looked_up} were looked up"


@pytest.mark.parametrize("period", [None, LONG_PERIOD], ids=["no-period", "period"])
def test_completed_entry(kep, period):
    """A new registration input, or another change, forces no lookup for a completed entry."""
    kep.create_csi_driver(period)
    upgraded = kep.traditional_node()
    kep.start_attacher()
    registered = kep.registered_node()
    kep.pause()
    kep.fill(registered)

    upgraded.register()
    registered.touch()
    registered.label("example.com/team", "a")

    kep.registered_node()  # The attacher has now seen the earlier changes.
    kep.pause()
    assert kep.lookups(upgraded) == []
    assert upgraded.counts() == registered.counts() == [3]


def test_registering_again(kep):
    """A driver that registers again is looked up again, with its current node ID."""
    kep.start_attacher()
    node = kep.registered_node()

    node.unregister()
    kep.cloud.attach("i-1", "manual")
    node.register()
    kep.expect_counts(node, 3, ABSENT, 2)

    node.unregister()
    node.instance = "i-new"
    kep.cloud.AddInstance(id="i-new", type="t", zone="a")
    node.register()
    kep.expect_counts(node, 3, ABSENT, 2, ABSENT, 4)

    node.delete()
    node.create()
    kep.pause()  # The attacher may read Nodes from a cache.
    node.register()
    kep.expect_counts(node, 4)
    assert node.labels().get(kep.zone_key) == "a"


def test_publish_needs_entry(kep):
    """ControllerPublishVolume uses the completed entry, not the registration input."""
    node = kep.pending_node()
    with kep.faults.add(LOOKUP, code="UNAVAILABLE"):
        kep.start_attacher("--retry-interval-max=2s")
        attachment = kep.start_attach("vol-1", node)
        kep.wait_for_lookup(node)
        kep.pause()
        assert kep.calls(PUBLISH).list() == []

    with assuming(RETRY_DELAYS):
        kep.wait_until_attached(attachment)


def test_metadata_stays(kep):
    """The CSINode keeps its owner and annotations."""
    node = kep.pending_node()
    node.touch()
    before = node.csinode()["metadata"]

    kep.start_attacher()

    kep.expect_counts(node, 3)
    for key in ("ownerReferences", "annotations"):
        assert node.csinode()["metadata"].get(key) == before[key]
