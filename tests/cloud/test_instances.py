"""Adding and terminating instances, and their network interfaces."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from mockdriver.cloud import Disk, Instance, Transition
from mockdriver.cloud.errors import (
    AlreadyExists,
    CloudError,
    InstanceNotFound,
    InstanceTypeNotFound,
    NetworkInterfaceNotFound,
    SlotsExhausted,
    TooManyAttachments,
    ZoneMismatch,
    ZoneNotFound,
)
from tests.cloud.small_region import OTHER_ZONE, ZONE, SmallRegion


def interfaces(region: SmallRegion, instance: str = "i-1") -> list[str]:
    return [interface.id for interface in region.describe(instance).network_interfaces]


# ------------------------------------------------------------------------------------------- adding


def test_instance_defaults_to_one_interface_and_no_boot_disk() -> None:
    region = SmallRegion()
    region.operator.add_instance(Instance(id="i-1", zone=ZONE))
    assert interfaces(region) == ["i-1-eni-1"]
    assert region.boot_disks() == []


def test_missing_boot_disk_is_created_in_the_instance_zone() -> None:
    region = SmallRegion()
    region.add_instance(boot_disk="vol-boot", zone=OTHER_ZONE)
    assert region.operator.disk("vol-boot") == Disk(id="vol-boot", zone=OTHER_ZONE, boot=True)
    assert region.boot_disks() == ["vol-boot"]


# ---------------------------------------------------------------------------------------- atomicity


def add_with_duplicate_id(region: SmallRegion) -> None:
    region.operator.add_instance(Instance(id="i-1", zone="zone-new"), boot_disk="vol-new")


def add_with_unknown_type(region: SmallRegion) -> None:
    region.operator.add_instance(
        Instance(id="i-new", zone="zone-new", type="type-unknown"), boot_disk="vol-new"
    )


def add_with_interface_in_use(region: SmallRegion) -> None:
    region.operator.add_instance(
        Instance(id="i-new", zone="zone-new"), network_interfaces=["eth-new", "i-1-eni-1"]
    )


def add_without_slot_for_boot_disk(region: SmallRegion) -> None:
    region.put_type("none", slots=0)
    region.operator.add_instance(
        Instance(id="i-new", zone="zone-new", type="type-of-none"), boot_disk="vol-new"
    )


def add_with_boot_disk_in_other_zone(region: SmallRegion) -> None:
    region.operator.add_instance(Instance(id="i-new", zone="zone-new"), boot_disk="vol-free")


def add_with_boot_disk_in_use(region: SmallRegion) -> None:
    region.operator.add_instance(Instance(id="i-new", zone=ZONE), boot_disk="vol-boot")


FAILURES: list[tuple[Callable[[SmallRegion], None], type[CloudError]]] = [
    (add_with_duplicate_id, AlreadyExists),
    (add_with_unknown_type, InstanceTypeNotFound),
    (add_with_interface_in_use, AlreadyExists),
    (add_without_slot_for_boot_disk, SlotsExhausted),
    (add_with_boot_disk_in_other_zone, ZoneMismatch),
    (add_with_boot_disk_in_use, TooManyAttachments),
]


@pytest.mark.parametrize(("add", "error"), FAILURES, ids=[add.__name__ for add, _ in FAILURES])
def test_failed_add_instance_is_rolled_back(
    add: Callable[[SmallRegion], None], error: type[CloudError]
) -> None:
    region = SmallRegion()
    region.add_instance("i-1", slots=3, boot_disk="vol-boot")
    region.add_disk("vol-free")
    region.publish(region.add_disk("vol-two", max_attachments=2))
    before = region_state(region)

    with pytest.raises(error):
        add(region)

    assert region_state(region) == before
    # The ids that the failed call used are still available.
    region.operator.add_instance(
        Instance(id="i-new", zone=ZONE), network_interfaces=["eth-new"], boot_disk="vol-new"
    )
    assert region.attached("i-new") == ["vol-new"]


def region_state(region: SmallRegion) -> object:
    """Return the region's zones, instances, interfaces, attachments and disks."""
    return (
        region.cloud.zones(),
        [
            (instance, interfaces(region, instance.id), region.operator.attachments(instance.id))
            for instance in region.cloud.core.store.instances
        ],
        list(region.cloud.core.store.disks),
    )


# ------------------------------------------------------------------------------------ interfaces


def test_generated_interface_id_skips_ids_already_in_use() -> None:
    region = SmallRegion()
    region.operator.add_instance(
        Instance(id="i-1", zone=ZONE), network_interfaces=["i-1-eni-2", "i-1-eni-4"]
    )
    assert region.operator.add_network_interface("i-1").id == "i-1-eni-3"
    assert region.operator.add_network_interface("i-1").id == "i-1-eni-5"


def test_newest_interfaces_are_removed_first() -> None:
    region = SmallRegion()
    region.add_instance(interfaces=3)
    region.operator.add_network_interface("i-1", "eth-x")
    region.operator.remove_network_interfaces("i-1", 2)
    assert interfaces(region) == ["i-1-eni-1", "i-1-eni-2"]


def test_removing_too_many_interfaces_fails_and_removes_none() -> None:
    region = SmallRegion()
    region.add_instance(interfaces=2)
    with pytest.raises(NetworkInterfaceNotFound) as error:
        region.operator.remove_network_interfaces("i-1", 3)
    assert (error.value.wanted, error.value.present) == (3, 2)
    assert len(interfaces(region)) == 2


# ------------------------------------------------------------------------------------ terminating


def test_terminated_instance_is_not_found_by_any_operation() -> None:
    region = SmallRegion()
    region.add_instance("i-1")
    region.add_instance("i-2")
    region.add_disk("vol")
    region.operator.terminate_instance("i-1")
    assert [instance.id for instance in region.cloud.core.store.instances] == ["i-2"]
    with pytest.raises(InstanceNotFound):
        region.describe("i-1")
    with pytest.raises(InstanceNotFound):
        region.publish("vol", "i-1")
    with pytest.raises(InstanceNotFound):
        region.operator.attachments("i-1")
    with pytest.raises(InstanceNotFound):
        region.operator.terminate_instance("i-1")


def test_terminating_an_instance_detaches_its_disks_immediately() -> None:
    region = SmallRegion(attach=Transition(held=True), detach=Transition(held=True))
    region.add_instance("i-1")
    region.add_instance("i-2")
    region.attach_new(2, "i-1")
    region.operator.release(disk="vol-1")
    region.unpublish("vol-1", "i-1")
    region.operator.terminate_instance("i-1")
    region.publish("vol-1", "i-2")
    region.publish("vol-2", "i-2")
    assert region.attached("i-2") == ["vol-1", "vol-2"]


# ------------------------------------------------------------------------------------------ zones


def test_unknown_zone_is_added_automatically_unless_zones_are_fixed() -> None:
    region = SmallRegion()
    region.operator.add_zone("zone-first")
    region.add_instance(zone="zone-of-instance")
    region.add_disk("vol", zone="zone-of-disk")
    assert region.cloud.zones() == ["zone-first", "zone-of-instance", "zone-of-disk"]


def test_unknown_zone_is_rejected_when_zones_are_fixed() -> None:
    region = SmallRegion(zones_are_fixed=True)
    region.operator.add_zone(ZONE)
    with pytest.raises(ZoneNotFound) as error:
        region.add_instance(zone=OTHER_ZONE)
    assert (error.value.zone, error.value.zones) == (OTHER_ZONE, (ZONE,))
    with pytest.raises(ZoneNotFound):
        region.add_disk("vol", zone=OTHER_ZONE)
    assert region.cloud.zones() == [ZONE]
    assert list(region.cloud.core.store.instances) == []
    assert not region.operator.has_disk("vol")
