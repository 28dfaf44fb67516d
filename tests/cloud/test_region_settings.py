"""Cloud-wide settings in combination: stuck attaches, one operation per instance, and lags."""

from __future__ import annotations

import pytest

from mockdriver.cloud import AttachmentState, Disk, Transition
from mockdriver.cloud.errors import BootDiskInUse, InstanceBusy
from tests.cloud.small_region import OTHER_ZONE, ZONE, SmallRegion

HELD = Transition(held=True)


@pytest.fixture
def region() -> SmallRegion:
    """Return a region with a full instance, which has `boot`, `vol-1` and `vol-2`."""
    region = SmallRegion()
    region.add_instance(slots=3, boot_disk="boot")
    region.attach_new(2)
    return region


def add_stuck_attach(region: SmallRegion, disk: str = "stuck") -> None:
    region.change_settings(stuck_attach_timeout_seconds=90)
    region.publish(region.add_disk(disk))


def test_stuck_attaches_resume_one_at_a_time_on_an_instance_that_allows_one_operation(
    region: SmallRegion,
) -> None:
    region.change_settings(one_operation_per_instance=True)
    region.operator.set_transitions(attach=HELD)
    add_stuck_attach(region, "a")
    add_stuck_attach(region, "b")
    region.put_type("i-1", slots=None)
    assert [region.operator.release() for _ in range(3)] == [1, 1, 0]


def test_stuck_attach_that_is_detaching_takes_no_freed_slot(region: SmallRegion) -> None:
    add_stuck_attach(region)
    region.operator.set_transitions(detach=HELD)
    region.unpublish("stuck")
    region.put_type("i-1", slots=9)
    assert region.states()["stuck"] == "detaching"


def test_snapshot_becomes_ready_while_an_attach_is_stuck(region: SmallRegion) -> None:
    add_stuck_attach(region)
    region.operator.set_transitions(snapshot=Transition(after_seconds=2))
    region.operator.take_snapshot("snap", "vol-1")
    region.runtime.advance(2)
    assert region.api.describe_snapshot("snap", region.caller).pending is None


def test_busy_instance_rejects_only_a_detach_that_would_start(region: SmallRegion) -> None:
    region.change_settings(one_operation_per_instance=True)
    region.operator.set_transitions(detach=HELD)
    detaching = region.unpublish("vol-1")
    assert region.unpublish("vol-1") == detaching
    with pytest.raises(BootDiskInUse):
        region.unpublish("boot")
    with pytest.raises(InstanceBusy):
        region.unpublish("vol-2")


def test_busy_attachment_is_not_an_operation(region: SmallRegion) -> None:
    region.change_settings(one_operation_per_instance=True)
    region.operator.change_attachment("vol-1", "i-1", state=AttachmentState.BUSY)
    assert region.unpublish("vol-2") is None


def test_read_lag_hides_the_removal_of_an_overdue_stuck_attach(region: SmallRegion) -> None:
    region.change_settings(read_lag_seconds=10)
    add_stuck_attach(region)
    region.runtime.advance(1_000)
    region.unpublish("stuck")
    assert "stuck" in region.listed()


def test_new_read_lag_hides_only_later_changes(region: SmallRegion) -> None:
    region.change_settings(read_lag_seconds=10)
    region.unpublish("vol-1")
    region.operator.remove_network_interfaces("i-1")
    region.change_settings(read_lag_seconds=20)
    region.unpublish("vol-2")
    assert region.listed() == ["boot", "vol-2"]
    assert not region.describe().network_interfaces


@pytest.mark.parametrize("is_loaded", [False, True])
def test_read_lag_hides_no_device_that_an_instance_starts_with(is_loaded: bool) -> None:
    region = SmallRegion()
    region.change_settings(read_lag_seconds=10)
    region.add_instance(boot_disk="boot")
    if is_loaded:
        region.cloud.load(region.cloud.snapshot())
    assert region.listed() == ["boot"]
    assert len(region.describe().network_interfaces) == 1


def test_changing_the_new_instance_lag_reveals_the_hidden_instances(region: SmallRegion) -> None:
    region.change_settings(new_instance_lag_seconds=10)
    region.add_instance("new")
    region.change_settings(new_instance_lag_seconds=20)
    assert region.describe("new").instance.id == "new"


@pytest.mark.parametrize(("replica_zones", "any_zone"), [(("zone-c",), False), ((), True)])
def test_clone_can_leave_the_zone_of_a_regional_disk_or_without_topology(
    region: SmallRegion, replica_zones: tuple[str, ...], any_zone: bool
) -> None:
    region.change_settings(clones_stay_in_zone=True)
    region.operator.add_zone(OTHER_ZONE)
    source = region.operator.add_disk(Disk("source", ZONE, replica_zones=replica_zones))
    clone = region.api.create_disk(OTHER_ZONE, 10, region.caller, source=source, any_zone=any_zone)
    assert clone.zone == OTHER_ZONE
