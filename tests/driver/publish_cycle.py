"""A state machine that publishes and unpublishes volumes while the cloud changes."""

from __future__ import annotations

from dataclasses import dataclass, field

import pytest
from hypothesis import strategies as st
from hypothesis.stateful import Bundle, RuleBasedStateMachine, initialize, invariant, rule

from mockdriver.cloud.errors import CloudError
from mockdriver.co.registration import effective_limit
from mockdriver.co.volume_records import VolumeRecords
from tests.cloud.small_region import SmallRegion
from tests.driver.small_driver import SmallDriver, assert_ok
from tests.requests import volume_ids_in

NODES = ("i-1", "i-2")
BOOT = "vol-boot"


@dataclass
class NodeModel:
    """A node's expected state.

    `readonly` has an entry for each attached volume. The value is the `readonly` field that the CO
    published it with, or None if the volume was attached out of band.
    """

    slots: int
    interfaces: int
    interfaces_share_slots: bool
    boot_disks: int
    readonly: dict[str, bool | None] = field(default_factory=dict)

    @property
    def disk_slots(self) -> int:
        return self.slots - (self.interfaces if self.interfaces_share_slots else 0)

    @property
    def free(self) -> int:
        return self.disk_slots - self.boot_disks - len(self.readonly)


class PublishCycle(RuleBasedStateMachine):
    """A CO and a cloud administrator act on two nodes.

    `i-1` has a boot disk, and its network interfaces share slots with disks. `i-2` has no boot
    disk, and its slots are for disks only.
    """

    volumes = Bundle("volumes")

    def __init__(self) -> None:
        super().__init__()
        region = SmallRegion()
        region.add_instance("i-1", slots=6, shared=True, interfaces=1, boot_disk=BOOT)
        region.add_instance("i-2", slots=2)
        self.driver = SmallDriver(region)
        self.nodes = {
            "i-1": NodeModel(6, 1, True, boot_disks=1),
            "i-2": NodeModel(2, 1, False, boot_disks=0),
        }
        self.known: set[str] = set()
        self.records = VolumeRecords()

    # ------------------------------------------------------------------------------- the CO

    @initialize(target=volumes)
    def create_first_volume(self) -> str:
        return self._create("pvc-1")

    @rule(target=volumes, name=st.sampled_from(["pvc-1", "pvc-2", "pvc-3", "pvc-4", "pvc-5"]))
    def create(self, name: str) -> str:
        return self._create(name)

    def _create(self, name: str) -> str:
        volume = str(assert_ok(self.driver.create(name)).volume.volume_id)
        assert str(assert_ok(self.driver.create(name)).volume.volume_id) == volume
        self.known.add(volume)
        return volume

    @rule(volume=volumes)
    def delete(self, volume: str) -> None:
        attached = any(volume in node.readonly for node in self.nodes.values())
        code = "FAILED_PRECONDITION" if attached else "OK"
        assert self.driver.delete(volume).code == code
        if not attached:
            self.known.discard(volume)

    @rule(volume=volumes, node=st.sampled_from(NODES), readonly=st.booleans())
    def publish(self, volume: str, node: str, readonly: bool) -> None:
        expected = self._expected_publish_code(volume, node, readonly)
        self.records.remember(node, volume, published=False)
        assert self.driver.publish(volume, node, readonly=readonly).code == expected
        if expected == "OK":
            self.nodes[node].readonly[volume] = readonly
            self.records.remember(node, volume, published=True)
            assert self.driver.publish(volume, node, readonly=readonly).ok

    def _expected_publish_code(self, volume: str, node: str, readonly: bool) -> str:
        attached = self.nodes[node].readonly
        if volume not in self.known:
            return "NOT_FOUND"
        if volume in attached:
            return "OK" if attached[volume] in (None, readonly) else "ALREADY_EXISTS"
        if any(volume in other.readonly for other in self.nodes.values()):
            return "FAILED_PRECONDITION"
        return "OK" if self.nodes[node].free > 0 else "RESOURCE_EXHAUSTED"

    @rule(volume=volumes, node=st.sampled_from((*NODES, "")))
    def unpublish(self, volume: str, node: str) -> None:
        assert self.driver.unpublish(volume, node).ok
        for name in [node] if node else NODES:
            self.nodes[name].readonly.pop(volume, None)
            self.records.forget(name, volume)

    # -------------------------------------------------------------- the cloud administrator

    @rule(volume=volumes, node=st.sampled_from(NODES))
    def attach_out_of_band(self, volume: str, node: str) -> None:
        possible = (
            volume in self.known
            and self.nodes[node].free > 0
            and not any(volume in other.readonly for other in self.nodes.values())
        )
        if possible:
            self.driver.operator.attach(volume, node)
            self.nodes[node].readonly[volume] = None
        else:
            with pytest.raises(CloudError):
                self.driver.operator.attach(volume, node)

    @rule(volume=volumes, node=st.sampled_from(NODES))
    def detach_out_of_band(self, volume: str, node: str) -> None:
        if volume in self.nodes[node].readonly:
            self.driver.operator.detach(volume, node)
            del self.nodes[node].readonly[volume]
        else:
            with pytest.raises(CloudError):
                self.driver.operator.detach(volume, node)

    @rule(node=st.sampled_from(NODES))
    def add_network_interface(self, node: str) -> None:
        self.driver.operator.add_network_interface(node)
        self.nodes[node].interfaces += 1

    @rule(node=st.sampled_from(NODES))
    def remove_network_interface(self, node: str) -> None:
        if self.nodes[node].interfaces:
            self.driver.operator.remove_network_interfaces(node)
            self.nodes[node].interfaces -= 1

    # ----------------------------------------------------------------------------------- invariants

    @invariant()
    def controller_node_info_matches_the_model(self) -> None:
        for name, node in self.nodes.items():
            info = self.driver.controller_info(name)
            boot = {BOOT} if node.boot_disks else set()
            assert info.max_volumes_per_node == max(1, node.disk_slots)
            assert set(volume_ids_in(info)) == boot | set(node.readonly)
            assert len(info.published_volumes) == len(set(volume_ids_in(info)))

    @invariant()
    def node_side_limit_subtracts_out_of_band_attachments(self) -> None:
        for name, node in self.nodes.items():
            out_of_band = sum(readonly is None for readonly in node.readonly.values())
            limit = max(1, max(1, node.disk_slots) - node.boot_disks - out_of_band)
            assert self.driver.node_info(name).max_volumes_per_node == limit

    @invariant()
    def effective_limit_matches_the_free_slots(self) -> None:
        for name, node in self.nodes.items():
            with self.records.recording(name) as managed:
                info = self.driver.controller_info(name)
            limit = effective_limit(info.max_volumes_per_node, volume_ids_in(info), managed)
            assert limit is not None
            managed_count = sum(volume in managed for volume in node.readonly)
            remaining = max(0, limit - managed_count)
            if remaining != max(0, node.free):
                # max_volumes_per_node cannot be 0, which means unspecified. A node that has no
                # slots left for disks, and no attached disk to subtract, therefore appears to have
                # one free slot.
                assert (remaining, len(info.published_volumes)) == (1, 0)
                assert node.disk_slots <= 0

    @invariant()
    def nothing_is_in_flight(self) -> None:
        assert self.driver.keys_in_flight() == 0
