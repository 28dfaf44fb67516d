"""volume_mount_group: recorded, compared, and given to the target where the process may."""

from __future__ import annotations

import os
import stat
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from csi_spec import csi_pb2
from mockdriver.driver.capabilities import VOLUME_MOUNT_GROUP
from tests.driver.small_driver import AccessMode, Mode, assert_ok
from tests.driver.small_node import SmallNode

GROUP = 54_321 if os.geteuid() == 0 else max(os.getgroups())
"""A group that this process may give its files to: any for root, else one of its own."""


@pytest.fixture
def node(tmp_path: Path) -> SmallNode:
    return SmallNode(tmp_path)


@pytest.fixture(params=[0o022, 0o077, 0o000], ids=oct)
def _umask(request: pytest.FixtureRequest) -> Iterator[None]:
    before = os.umask(request.param)
    yield
    os.umask(before)


def for_group(
    group: str | int, mode: AccessMode = Mode.SINGLE_NODE_WRITER
) -> csi_pb2.VolumeCapability:
    """Return the capability of a mount for a group."""
    mount = csi_pb2.VolumeCapability.MountVolume(volume_mount_group=str(group))
    access_mode = csi_pb2.VolumeCapability.AccessMode(mode=mode)
    return csi_pb2.VolumeCapability(mount=mount, access_mode=access_mode)


def published(node: SmallNode, group: str | int, **fields: Any) -> os.stat_result:
    """Publish a volume for a group and look at the target."""
    assert_ok(node.stage(wanted=for_group(group)))
    assert_ok(node.publish(wanted=for_group(group), **fields))
    return node.target.stat()


def modes_of(node: SmallNode) -> tuple[int, int]:
    """Return the permissions and the group that a target has without any volume_mount_group."""
    assert_ok(node.stage())
    assert_ok(node.publish())
    found = node.target.stat()
    assert_ok(node.unpublish())
    assert_ok(node.unstage())
    return stat.S_IMODE(found.st_mode), found.st_gid


# ------------------------------------------------------------------------------------------ applied


@pytest.mark.usefixtures("_umask")
def test_the_target_is_the_groups_to_write_in(node: SmallNode) -> None:
    found = published(node, GROUP)

    assert found.st_gid == GROUP
    assert stat.S_IMODE(found.st_mode) == 0o2770


def test_what_a_workload_makes_belongs_to_the_group(node: SmallNode) -> None:
    published(node, GROUP)
    (node.target / "folder").mkdir()
    (node.target / "folder" / "file").touch()

    assert (node.target / "folder" / "file").stat().st_gid == GROUP
    assert_ok(node.unpublish())
    assert not node.target.exists()


def test_where_the_process_may_not_all_stays_and_the_answer_is_ok(
    node: SmallNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    usual = modes_of(node)

    def refuse(fd: int, user: int, group: int) -> None:
        assert (user, group) == (-1, GROUP)
        raise PermissionError

    monkeypatch.setattr(os, "fchown", refuse)
    found = published(node, GROUP)

    assert (stat.S_IMODE(found.st_mode), found.st_gid) == usual


NO_NUMBERS = ["staff", "-1", "+1", " 1", "1 ", "1\n", "0x1", "1e3", "1_0", "\u0661", "4294967295"]
NO_NUMBERS += ["4294967296", "9" * 128, "x" * 128, "\0", "../../etc"]


@pytest.mark.parametrize("identifier", NO_NUMBERS)
def test_what_is_no_number_of_a_group_is_recorded_and_not_applied(
    identifier: str, node: SmallNode
) -> None:
    usual = modes_of(node)
    found = published(node, identifier)

    assert (stat.S_IMODE(found.st_mode), found.st_gid) == usual
    assert node.publish(wanted=for_group(identifier)).ok
    assert node.publish(wanted=for_group("other")).code == "ALREADY_EXISTS"


# ---------------------------------------------------------------------------------------------- off


@pytest.fixture
def without(tmp_path: Path) -> SmallNode:
    return SmallNode(tmp_path, switches={VOLUME_MOUNT_GROUP: False})


@pytest.mark.parametrize("other", ["", "7", str(GROUP)])
def test_without_the_capability_the_field_makes_no_other_mount(
    other: str, without: SmallNode
) -> None:
    published(without, GROUP)

    assert without.stage(wanted=for_group(other)).ok
    assert without.publish(wanted=for_group(other)).ok
    assert without.publish(wanted=for_group(GROUP), readonly=True).code == "ALREADY_EXISTS"
