"""Which error an attach raises when several apply.

Each entry of `SETUPS` triggers one error. When two are combined, the attach must raise the error
that comes first in `ORDER`.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from itertools import combinations

import pytest

from mockdriver.cloud import Attachment, AttachmentState, Transition, attaching
from mockdriver.cloud.errors import (
    AlreadyAttached,
    AttachedElsewhere,
    CloudError,
    DiskNotFound,
    InstanceNotFound,
    SlotsExhausted,
    TooManyAttachments,
    TransitionUnderWay,
    ZoneMismatch,
)
from tests.cloud.small_region import OTHER_ZONE, ZONE, SmallRegion, require_exclusive

ErrorClass = type[CloudError]

ORDER: tuple[ErrorClass, ...] = (
    DiskNotFound,
    InstanceNotFound,
    AlreadyAttached,
    TransitionUnderWay,
    AttachedElsewhere,
    TooManyAttachments,
    ZoneMismatch,
    SlotsExhausted,
)


@dataclass(frozen=True)
class Setup:
    """The conditions under which a disk is attached. With the defaults, the attach succeeds."""

    disk_known: bool = True
    instance_known: bool = True
    here: bool = False
    detaching: bool = False
    elsewhere: bool = False
    exclusive: bool = False
    max_attachments: int = 3
    disk_zone: str = ZONE
    full: bool = False

    def combined_with(self, other: Setup) -> Setup:
        """Return a setup that has the error conditions of both."""
        return Setup(
            disk_known=self.disk_known and other.disk_known,
            instance_known=self.instance_known and other.instance_known,
            here=self.here or other.here,
            detaching=self.detaching or other.detaching,
            elsewhere=self.elsewhere or other.elsewhere,
            exclusive=self.exclusive or other.exclusive,
            max_attachments=min(self.max_attachments, other.max_attachments),
            disk_zone=other.disk_zone if self.disk_zone == ZONE else self.disk_zone,
            full=self.full or other.full,
        )


SETUPS: dict[ErrorClass, Setup] = {
    DiskNotFound: Setup(disk_known=False),
    InstanceNotFound: Setup(instance_known=False),
    AlreadyAttached: Setup(here=True),
    TransitionUnderWay: Setup(here=True, detaching=True),
    AttachedElsewhere: Setup(elsewhere=True, exclusive=True),
    TooManyAttachments: Setup(elsewhere=True, max_attachments=1),
    ZoneMismatch: Setup(disk_zone=OTHER_ZONE),
    SlotsExhausted: Setup(full=True),
}

INCOMPATIBLE_PAIRS: set[tuple[ErrorClass, ErrorClass]] = {
    # An unknown disk has no zone and no attachments.
    (DiskNotFound, AlreadyAttached),
    (DiskNotFound, TransitionUnderWay),
    (DiskNotFound, AttachedElsewhere),
    (DiskNotFound, TooManyAttachments),
    (DiskNotFound, ZoneMismatch),
    # An unknown instance has no zone, slots or disks.
    (InstanceNotFound, AlreadyAttached),
    (InstanceNotFound, TransitionUnderWay),
    (InstanceNotFound, ZoneMismatch),
    (InstanceNotFound, SlotsExhausted),
    # An attachment cannot be both attached and detaching.
    (AlreadyAttached, TransitionUnderWay),
}

PAIRS = [pair for pair in combinations(ORDER, 2) if pair not in INCOMPATIBLE_PAIRS]


def attach_with(setup: Setup) -> Attachment:
    """Create the conditions in `setup`, then attach the disk `vol` to the instance `i-here`."""
    region = SmallRegion(detach=Transition(held=True))
    region.add_instance("i-here", slots=2)
    region.add_instance("i-elsewhere", slots=2)
    region.add_disk("vol", max_attachments=3)
    if setup.elsewhere:
        region.publish("vol", "i-elsewhere")
    if setup.here:
        region.publish("vol", "i-here")
    if setup.detaching:
        region.unpublish("vol", "i-here")
    if setup.full:
        region.attach_new(1 if setup.here else 2, "i-here", prefix="filler")
    store = region.cloud.core.store
    # Edit the record directly, because the API cannot produce some of these states.
    store.change_disk(
        replace(store.disks["vol"], max_attachments=setup.max_attachments, zone=setup.disk_zone)
    )
    return attaching.attach(
        store,
        "vol" if setup.disk_known else "vol-unknown",
        "i-here" if setup.instance_known else "i-unknown",
        precondition=require_exclusive if setup.exclusive else None,
    )


def test_attach_succeeds_when_no_error_applies() -> None:
    assert attach_with(Setup()).state is AttachmentState.ATTACHED


@pytest.mark.parametrize("error", ORDER, ids=lambda error: error.__name__)
def test_each_invalid_attach_condition_raises_its_own_error(error: ErrorClass) -> None:
    with pytest.raises(error):
        attach_with(SETUPS[error])


@pytest.mark.parametrize(
    ("first", "second"),
    PAIRS,
    ids=[f"{first.__name__} before {second.__name__}" for first, second in PAIRS],
)
def test_attach_raises_the_higher_priority_of_two_errors(
    first: ErrorClass, second: ErrorClass
) -> None:
    with pytest.raises(first):
        attach_with(SETUPS[first].combined_with(SETUPS[second]))


def test_attach_raises_the_highest_priority_of_many_errors() -> None:
    errors = [TransitionUnderWay, AttachedElsewhere, TooManyAttachments, ZoneMismatch]
    setup = SETUPS[SlotsExhausted]
    for error in reversed(errors):
        setup = setup.combined_with(SETUPS[error])
        with pytest.raises(error):
            attach_with(setup)
