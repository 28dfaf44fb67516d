"""Responses and errors of the describe APIs."""

from __future__ import annotations

import pytest

from mockdriver.cloud.errors import DiskNotFound, InstanceNotFound
from tests.cloud.small_region import SmallRegion


@pytest.fixture
def region() -> SmallRegion:
    region = SmallRegion()
    for name in ("i-1", "i-2", "i-3"):
        region.add_instance(name, slots=5, boot_disk=f"{name}-boot")
    return region


def test_describe_returns_one_result_per_requested_id(region: SmallRegion) -> None:
    described = region.api.describe_instances(["i-1", "i-2", "i-1"], region.caller)
    assert [item.instance.id for item in described] == ["i-1", "i-2", "i-1"]
    disks = region.api.describe_disks(["i-1-boot", "i-1-boot"], region.caller)
    assert [item.disk.id for item in disks] == ["i-1-boot", "i-1-boot"]


def test_unknown_instance_ids_fail_the_whole_batch(region: SmallRegion) -> None:
    with pytest.raises(InstanceNotFound) as error:
        region.api.describe_instances(["i-1", "i-x", "i-2", "i-y"], region.caller)
    assert error.value.ids == ("i-x", "i-y")


def test_error_names_every_unknown_disk(region: SmallRegion) -> None:
    with pytest.raises(DiskNotFound, match="'x', 'y'"):
        region.api.describe_disks(["x", "i-1-boot", "y"], region.caller)


def test_description_is_unaffected_by_later_changes(region: SmallRegion) -> None:
    region.attach_new(1)
    before = region.describe()
    region.unpublish("vol-1")
    region.operator.add_network_interface("i-1")
    assert [item.disk for item in before.attachments] == ["i-1-boot", "vol-1"]
    assert len(before.network_interfaces) == 1


def test_description_is_cached_until_the_instance_changes(
    region: SmallRegion,
) -> None:
    region.attach_new(1)
    before = region.describe()
    region.attach_new(1, "i-2", prefix="other")
    assert region.describe() is before
    region.operator.change_attachment("vol-1", "i-1", set_tags={"a": "b"})
    assert region.describe() is not before
