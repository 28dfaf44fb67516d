"""Volume limits from ControllerGetNodeInfo (controller side) and NodeGetInfo (node side)."""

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
from mockdriver.driver.volume_limits import controller_side_limit, guessed_limit, node_side_limit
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
    """Describe an instance with `manual` out-of-band disks and `csi` published volumes."""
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


# ----------------------------------------------------------------------------- controller-side flow


def test_interfaces_with_dedicated_slots_do_not_lower_the_limit() -> None:
    info = controller_side_limit(describe(interfaces=9), type_of(25, shared=False))
    assert info.max_volumes_per_node == 25


def test_each_gpu_and_local_disk_lowers_the_limit_by_one() -> None:
    type_ = InstanceType(name="t", slots=25, gpus=4, local_disks=2)
    assert controller_side_limit(describe(), type_).max_volumes_per_node == 19


@pytest.mark.parametrize("state", AttachmentState)
def test_node_info_lists_an_attachment_regardless_of_its_state(state: AttachmentState) -> None:
    info = controller_side_limit(describe(csi=2, state=state), type_of(5))
    assert info.published_volumes == ("csi-0", "csi-1")


# ----------------------------------------------------------------------------------- node-side flow


@pytest.mark.parametrize(("manual", "limit"), [(0, 4), (1, 3), (3, 1), (4, 1), (9, 1)])
def test_out_of_band_disks_lower_the_node_side_limit_to_at_least_one(
    manual: int, limit: int
) -> None:
    assert node_side_limit(describe(interfaces=1, manual=manual), type_of(5)) == limit


def test_node_side_limit_is_unspecified_without_an_instance_type() -> None:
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
def test_controller_and_node_side_volume_limits_agree_except_at_zero(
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
    managed = {f"csi-{n}" for n in range(csi)}
    limit = effective_limit(info.max_volumes_per_node, info.published_volumes, managed)
    node_side = node_side_limit(description, type_)
    assert info.max_volumes_per_node >= 1
    assert limit is not None
    # The CO can compute a limit of 0, but NodeGetInfo cannot report it: 0 means unspecified.
    assert node_side == max(1, limit)


# ------------------------------------------------------------------------- node without credentials


@pytest.mark.parametrize(
    ("type_", "limit"),
    [
        pytest.param(type_of(25), 23, id="both use slots"),
        pytest.param(type_of(25, shared=False), 24, id="dedicated interface slots"),
        pytest.param(type_of(25, boot_uses_slot=False), 24, id="boot disk uses no slot"),
        pytest.param(type_of(2), 1, id="full"),
        pytest.param(UNTYPED, 0, id="no limit"),
    ],
)
def test_volume_limit_without_credentials_assumes_one_interface_and_a_boot_disk(
    type_: InstanceType, limit: int
) -> None:
    assert guessed_limit(type_) == limit
