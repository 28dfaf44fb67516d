"""Attachment numbers, tags, multi-attach and detaching."""

from __future__ import annotations

import pytest

from mockdriver.cloud import Transition
from mockdriver.cloud.errors import (
    BootDiskInUse,
    TooManyAttachments,
)
from tests.cloud.small_region import CO_TAGS, SmallRegion

OTHER_TAGS = {"csi-access-mode": "SINGLE_NODE_READER_ONLY"}


def two_instances() -> SmallRegion:
    region = SmallRegion()
    region.add_instance("i-1")
    region.add_instance("i-2")
    return region


@pytest.fixture
def region() -> SmallRegion:
    return two_instances()


# --------------------------------------------------------------------------------------- numbers


def test_attachment_numbers_are_not_reused(region: SmallRegion) -> None:
    region.add_disk("vol")
    numbers = []
    for _ in range(5):
        numbers.append(region.publish("vol").number)
        region.unpublish("vol")
    assert numbers == sorted(set(numbers))


def test_attachment_keeps_its_number_across_states() -> None:
    region = SmallRegion(attach=Transition(held=True), detach=Transition(held=True))
    region.add_instance()
    number = region.publish(region.add_disk("vol")).number
    region.operator.release()
    detaching = region.unpublish("vol")
    assert detaching is not None
    assert detaching.number == number
    assert [item.number for item in region.operator.attachments("i-1")] == [number]


# -------------------------------------------------------------------------------------- adoption


def test_api_attach_reuses_and_tags_an_out_of_band_attachment(region: SmallRegion) -> None:
    region.add_disk("vol")
    manual = region.operator.attach("vol", "i-1")
    adopted = region.api.attach("vol", "i-1", region.caller, tags=CO_TAGS)
    assert manual.tags == {}
    assert adopted.tags == CO_TAGS
    assert adopted.number == manual.number
    assert region.operator.attachments("i-1") == [adopted]


def test_api_attach_does_not_overwrite_existing_driver_tags(
    region: SmallRegion,
) -> None:
    first = region.publish(region.add_disk("vol"))
    second = region.api.attach("vol", "i-1", region.caller, tags=OTHER_TAGS)
    assert second == first
    assert region.operator.attachments("i-1") == [first]


# ------------------------------------------------------------------------------ several instances


def test_attach_beyond_max_attachments_fails(region: SmallRegion) -> None:
    region.add_disk("vol", max_attachments=2)
    region.add_instance("i-3")
    region.publish("vol", "i-1")
    region.publish("vol", "i-2")
    with pytest.raises(TooManyAttachments) as error:
        region.publish("vol", "i-3")
    assert error.value.instances == ("i-1", "i-2")
    assert error.value.max_attachments == 2


# ---------------------------------------------------------------------------------------- detach


@pytest.mark.parametrize("via", ["api", "operator"])
def test_detached_attachment_disappears_from_all_descriptions(
    region: SmallRegion, via: str
) -> None:
    region.publish(region.add_disk("vol"))
    result = region.unpublish("vol") if via == "api" else region.operator.detach("vol", "i-1")
    assert result is None
    assert region.describe().attachments == ()
    assert region.api.describe_disks(["vol"], region.caller)[0].attachments == ()
    assert region.operator.attachments("i-1") == []


@pytest.mark.parametrize("via", ["api", "operator"])
@pytest.mark.parametrize("uses_slot", [True, False], ids=["uses a slot", "uses no slot"])
def test_boot_disk_cannot_be_detached(via: str, uses_slot: bool) -> None:
    region = SmallRegion()
    region.add_instance(slots=3, boot_uses_slot=uses_slot, boot_disk="vol-boot")
    with pytest.raises(BootDiskInUse) as error:
        region.unpublish("vol-boot") if via == "api" else region.operator.detach("vol-boot", "i-1")
    assert error.value.disk == "vol-boot"
    assert region.attached() == ["vol-boot"]


def test_boot_disk_cannot_be_multi_attached() -> None:
    region = SmallRegion()
    region.add_disk("vol-boot", max_attachments=2)
    region.add_instance("i-1", boot_disk="vol-boot")
    region.add_instance("i-2")
    with pytest.raises(TooManyAttachments) as error:
        region.publish("vol-boot", "i-2")
    assert error.value.max_attachments == 1
