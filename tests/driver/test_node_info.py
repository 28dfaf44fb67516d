"""What the SP knows of a node, in both flows: pure functions on descriptions."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from mockdriver.cloud import (
    Attachment,
    AttachmentState,
    Instance,
    InstanceDescription,
    InstanceType,
    NetworkInterface,
)
from mockdriver.cloud.slots import UNTYPED
from mockdriver.co.registration import effective_limit
from mockdriver.driver.volume_limits import controller_side_limit, node_side_limit
from mockdriver.scenario.build import PUBLISHED_TAGS

BOOT = "vol-boot"


def describe(
    *,
    interfaces: int = 1,
    boot: bool = False,
    manual: int = 0,
    csi: int = 0,
    state: AttachmentState = AttachmentState.ATTACHED,
) -> InstanceDescription:
    """Describe an instance: `manual` disks are out of band, `csi` ones are the CO's."""
    disks = (
        [BOOT] * boot + [f"manual-{n}" for n in range(manual)] + [f"csi-{n}" for n in range(csi)]
    )
    return InstanceDescription(
        instance=Instance(id="i-1", zone="zone-a"),
        network_interfaces=tuple(
            NetworkInterface(id=f"eni-{n}", instance="i-1") for n in range(interfaces)
        ),
        attachments=tuple(
            Attachment(
                number=number,
                disk=disk,
                instance="i-1",
                state=state,
                tags=PUBLISHED_TAGS if disk.startswith("csi-") else {},
                boot=disk == BOOT,
            )
            for number, disk in enumerate(disks, start=1)
        ),
    )


def type_of(slots: int | None, *, shared: bool = True, boot_uses_slot: bool = True) -> InstanceType:
    return InstanceType(
        name="t",
        slots=slots,
        network_interfaces_share_slots=shared,
        boot_disk_uses_slot=boot_uses_slot,
    )


# ---------------------------------------------------------------------------- the controller flow


def test_interfaces_with_slots_of_their_own_do_not_lower_the_limit() -> None:
    info = controller_side_limit(describe(interfaces=9), type_of(25, shared=False))
    assert info.max_volumes_per_node == 25


@pytest.mark.parametrize("state", AttachmentState)
def test_an_attachment_is_listed_in_every_state(state: AttachmentState) -> None:
    info = controller_side_limit(describe(csi=2, state=state), type_of(5))
    assert info.published_volumes == ("csi-0", "csi-1")


# --------------------------------------------------------------------------------- the plain flow


@pytest.mark.parametrize(("manual", "limit"), [(0, 4), (1, 3), (3, 1), (4, 1), (9, 1)])
def test_each_disk_out_of_band_lowers_the_plain_limit_down_to_one(manual: int, limit: int) -> None:
    assert node_side_limit(describe(interfaces=1, manual=manual), type_of(5)) == limit


def test_without_a_type_the_plain_limit_is_unspecified_too() -> None:
    assert node_side_limit(describe(boot=True, manual=2, csi=2), UNTYPED) == 0


@given(
    slots=st.integers(min_value=0, max_value=30),
    interfaces=st.integers(min_value=0, max_value=5),
    boot=st.booleans(),
    manual=st.integers(min_value=0, max_value=10),
    csi=st.integers(min_value=0, max_value=10),
    shared=st.booleans(),
    boot_uses_slot=st.booleans(),
)
def test_both_flows_lead_a_co_to_the_same_limit_but_for_the_clamps(
    slots: int,
    interfaces: int,
    boot: bool,
    manual: int,
    csi: int,
    shared: bool,
    boot_uses_slot: bool,
) -> None:
    description = describe(interfaces=interfaces, boot=boot, manual=manual, csi=csi)
    type_ = type_of(slots, shared=shared, boot_uses_slot=boot_uses_slot)
    info = controller_side_limit(description, type_)
    of_the_co = {f"csi-{n}" for n in range(csi)}
    limit = effective_limit(info.max_volumes_per_node, info.published_volumes, of_the_co)
    plain = node_side_limit(description, type_)
    assert info.max_volumes_per_node >= 1
    assert limit is not None
    # The plain flow can only say "1" where the controller flow lets the CO compute 0.
    assert plain == max(1, limit)
