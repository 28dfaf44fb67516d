"""The built-in stories detect bugs that are planted in the driver, the cloud and the CO."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from typing import Any

import pytest

from csi_spec import csi_pb2
from mockdriver.cloud import InstanceDescription, attaching, slots
from mockdriver.cloud.core import CloudCore
from mockdriver.co import registration
from mockdriver.co.volume_records import VolumeRecords
from mockdriver.driver import volume_limits
from mockdriver.driver.cloud_client import CloudClient
from mockdriver.driver.node import NodeService
from mockdriver.driver.topology import TopologyKeys
from mockdriver.faults.engine import FaultEngine
from mockdriver.faults.fault_model import FaultModel
from mockdriver.play import play
from mockdriver.story.load import load
from tests.planting import Plant, patch_attribute


def failing_stories(stories: Iterable[str]) -> set[str]:
    """Play built-in stories and return the names of those that fail."""
    return {name for name in stories if not all(result.passed for result in play(load(name)))}


def do_nothing(*arguments: Any, **keywords: Any) -> None:
    pass


def register_from_node_info(node: Any, controller: Any, records: Any, call: Any, pause: Any) -> Any:
    """A planted CO bug: register a node with the limit and topology from NodeGetInfo.

    A CO that sets `controller_get_node_info` must ignore those fields of the response.
    """
    result = call(node.node.NodeGetInfo, csi_pb2.NodeGetInfoRequest(controller_get_node_info=True))
    if not result.ok:
        return registration.Lookup(result)
    info = result.response
    view = registration.NodeView(
        node_id=info.node_id,
        max_volumes_per_node=info.max_volumes_per_node,
        accessible_topology=dict(info.accessible_topology.segments),
    )
    return registration.Lookup(result, view)


def list_volumes_afterwards(*, also_before: bool) -> Plant:
    """Plant a CO bug: list the records, instead of tracking their changes during the lookup."""

    @contextmanager
    def recording(records: VolumeRecords, node_id: str) -> Iterator[set[str]]:
        managed = set(records.on_node(node_id) if also_before else ())
        yield managed
        managed.update(records.on_node(node_id))

    return patch_attribute(VolumeRecords, "recording", recording)


def remember_only_successes(
    *arguments: Any, published: bool, remember: Any = VolumeRecords.remember
) -> None:
    if published:
        remember(*arguments, published=True)


def without_region(keys: TopologyKeys, zone: str, region: str) -> csi_pb2.Topology:
    return csi_pb2.Topology(segments={keys.zone: zone})


BUGS: dict[str, tuple[Plant, set[str]]] = {
    "attach ignores the slot limit": (
        patch_attribute(attaching, "_check_slots", do_nothing),
        {
            "kep-6011-example",
            "resource-exhausted",
            "out-of-band-attach",
            "network-interface-added",
            "boot-disk-outside-budget",
            "dedicated-slots",
            "misleading-node-reply",
        },
    ),
    "attach ignores the disk's zone": (
        patch_attribute(attaching, "_check_other_attachments", do_nothing),
        {"three-zones", "out-of-band-attach"},
    ),
    "a full instance reports no limit": (
        patch_attribute(slots, "at_least_one", lambda limit: max(0, limit)),
        {"dedicated-slots"},
    ),
    "network interfaces use no slots": (
        patch_attribute(slots, "interfaces_using_slots", lambda type_, network_interfaces: 0),
        {"kep-6011-example", "network-interface-added", "dedicated-slots"},
    ),
    "network interfaces always use slots": (
        patch_attribute(slots, "interfaces_using_slots", lambda type_, count: count),
        {"dedicated-slots", "boot-disk-outside-budget", "out-of-band-attach"},
    ),
    "boot disks are always listed": (
        patch_attribute(
            InstanceDescription, "attachments_using_slots", lambda self, _: self.attachments
        ),
        {"boot-disk-outside-budget"},
    ),
    "the node-side limit ignores out-of-band disks": (
        patch_attribute(
            volume_limits,
            "node_side_limit",
            lambda description, type_: (
                volume_limits.controller_side_limit(description, type_).max_volumes_per_node
            ),
        ),
        {"boot-disk-outside-budget", "out-of-band-attach", "misleading-node-reply", "three-zones"},
    ),
    "publish does not adopt an out-of-band attachment": (
        patch_attribute(
            attaching, "adopt", lambda store, attachment, tags, precondition=None: attachment
        ),
        {"out-of-band-attach"},
    ),
    "unpublish does not wait": (
        patch_attribute(CloudClient, "wait_until_detached", do_nothing),
        {"resource-exhausted"},
    ),
    "topology has no region": (
        patch_attribute(TopologyKeys, "of_zone", without_region),
        {"kep-6011-example", "three-zones", "misleading-node-reply"},
    ),
    "CreateVolume ignores topology requirements": (
        patch_attribute(TopologyKeys, "zones_to_try", lambda *_: []),
        {"three-zones"},
    ),
    "faults never trigger": (
        patch_attribute(FaultEngine, "choose", do_nothing),
        {
            "race-attach-during-lookup",
            "attach-fails-twice",
            "node-info-unavailable-at-registration",
        },
    ),
    "an after fault triggers before the operation": (
        patch_attribute(FaultModel, "acts_after", False),
        {"race-attach-during-lookup", "attach-fails-twice"},
    ),
    "the node advertises no capabilities": (
        patch_attribute(NodeService, "NodeGetCapabilities", lambda *_: no_capabilities()),
        {"kep-6011-example", "misleading-node-reply", "resource-exhausted"},
    ),
    "detach does nothing": (
        patch_attribute(CloudCore, "detach", do_nothing),
        {"kep-6011-example", "resource-exhausted", "network-interface-added"},
    ),
}

CO_BUGS: dict[str, tuple[Plant, set[str]]] = {
    "the CO uses the limit from NodeGetInfo": (
        patch_attribute(registration, "register", register_from_node_info),
        {"misleading-node-reply", "kep-6011-example", "no-credentials-on-nodes"},
    ),
    "the CO subtracts its own volumes": (
        patch_attribute(
            registration,
            "effective_limit",
            lambda limit, published, managed: max(0, limit - len(list(published))),
        ),
        {"kep-6011-example", "resource-exhausted", "network-interface-added"},
    ),
    "the CO treats an unset limit as zero": (
        patch_attribute(
            registration,
            "effective_limit",
            lambda limit, published, managed: max(0, limit - len(set(published) - managed)),
        ),
        {"kep-6011-example"},
    ),
    "the CO records no volumes": (
        patch_attribute(VolumeRecords, "remember", do_nothing),
        {"kep-6011-example", "out-of-band-attach", "resource-exhausted"},
    ),
    "the CO ignores volumes processed during a lookup": (
        patch_attribute(VolumeRecords, "_record", do_nothing),
        {"race-attach-during-lookup"},
    ),
    "the CO lists its volumes after a lookup": (
        list_volumes_afterwards(also_before=False),
        {"race-attach-during-lookup", "unpublish-began-before-the-lookup"},
    ),
    "the CO lists its volumes before and after a lookup": (
        list_volumes_afterwards(also_before=True),
        {"race-attach-during-lookup"},
    ),
    "the CO records a volume only after a successful publish": (
        patch_attribute(VolumeRecords, "remember", remember_only_successes),
        {"attach-fails-twice"},
    ),
    "the CO does not retry a registration": (
        patch_attribute(registration, "MAX_RETRIES", 0),
        {"node-info-unavailable-at-registration"},
    ),
    "the CO subtracts one boot disk instead of the listed disks": (
        patch_attribute(registration, "effective_limit", lambda limit, *_: limit - 1),
        {"boot-disk-outside-budget", "no-published-volumes", "full-node"},
    ),
}


def no_capabilities() -> csi_pb2.NodeGetCapabilitiesResponse:
    return csi_pb2.NodeGetCapabilitiesResponse()


@pytest.mark.extended_except(every=5)
@pytest.mark.slow
@pytest.mark.parametrize("bug", BUGS)
def test_stories_detect_a_planted_bug(bug: str, monkeypatch: pytest.MonkeyPatch) -> None:
    plant, detected_by = BUGS[bug]
    plant(monkeypatch)

    assert failing_stories(detected_by) == detected_by, (
        f"some stories did not detect the bug: {bug}"
    )


@pytest.mark.parametrize("bug", CO_BUGS)
def test_stories_detect_a_faulty_co(bug: str, monkeypatch: pytest.MonkeyPatch) -> None:
    plant, detected_by = CO_BUGS[bug]
    plant(monkeypatch)

    assert failing_stories(detected_by) == detected_by
