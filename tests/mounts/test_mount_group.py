"""`volume_mount_group` is recorded, compared on retries, and applied if permissions allow."""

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

GROUP = 54_321 if os.geteuid() == 0 else max(os.getgroups(), default=os.getegid())
"""A group that this process can chown to: any group for root, otherwise one that it belongs to."""


@pytest.fixture
def node(tmp_path: Path) -> SmallNode:
    return SmallNode(tmp_path)


@pytest.fixture(params=[0o022, 0o077, 0o000], ids=oct)
def _umask(request: pytest.FixtureRequest) -> Iterator[None]:
    before = os.umask(request.param)
    yield
    os.umask(before)


def group_capability(
    group: str | int, mode: AccessMode = Mode.SINGLE_NODE_WRITER
) -> csi_pb2.VolumeCapability:
    """Return a mount capability with `volume_mount_group` set."""
    mount = csi_pb2.VolumeCapability.MountVolume(volume_mount_group=str(group))
    access_mode = csi_pb2.VolumeCapability.AccessMode(mode=mode)
    return csi_pb2.VolumeCapability(mount=mount, access_mode=access_mode)


def publish_with_group(node: SmallNode, group: str | int, **fields: Any) -> os.stat_result:
    """Publish a volume with a mount group, and return the `stat` result of the target path."""
    assert_ok(node.stage(volume_capability=group_capability(group)))
    assert_ok(node.publish(volume_capability=group_capability(group), **fields))
    return node.target.stat()


def default_mode_and_group(node: SmallNode) -> tuple[int, int]:
    """Return the permissions and the group that a target has without any volume_mount_group."""
    assert_ok(node.stage())
    assert_ok(node.publish())
    status = node.target.stat()
    assert_ok(node.unpublish())
    assert_ok(node.unstage())
    return stat.S_IMODE(status.st_mode), status.st_gid


# ------------------------------------------------------------------------------------------ applied


@pytest.mark.usefixtures("_umask")
def test_target_is_group_owned_and_writable_under_any_umask(node: SmallNode) -> None:
    status = publish_with_group(node, GROUP)

    assert status.st_gid == GROUP
    assert stat.S_IMODE(status.st_mode) == 0o2770


def test_new_files_inherit_the_mount_group(node: SmallNode) -> None:
    publish_with_group(node, GROUP)
    (node.target / "directory").mkdir()
    (node.target / "directory" / "file").touch()

    assert (node.target / "directory" / "file").stat().st_gid == GROUP
    assert_ok(node.unpublish())
    assert not node.target.exists()


def test_publish_succeeds_without_permission_to_set_the_group(
    node: SmallNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    expected = default_mode_and_group(node)

    def deny(fd: int, user: int, group: int) -> None:
        assert (user, group) == (-1, GROUP)
        raise PermissionError

    monkeypatch.setattr(os, "fchown", deny)
    status = publish_with_group(node, GROUP)

    assert (stat.S_IMODE(status.st_mode), status.st_gid) == expected


INVALID_GROUPS = [
    "staff",
    "-1",
    "+1",
    " 1",
    "1 ",
    "1\n",
    "0x1",
    "1e3",
    "1_0",
    "\u0661",
    "4294967295",
]
INVALID_GROUPS += ["4294967296", "9" * 128, "x" * 128, "\0", "../../etc"]


@pytest.mark.parametrize("identifier", INVALID_GROUPS)
def test_non_numeric_group_is_recorded_but_not_applied(identifier: str, node: SmallNode) -> None:
    expected = default_mode_and_group(node)
    status = publish_with_group(node, identifier)

    assert (stat.S_IMODE(status.st_mode), status.st_gid) == expected
    assert node.publish(volume_capability=group_capability(identifier)).ok
    assert node.publish(volume_capability=group_capability("other")).code == "ALREADY_EXISTS"


# ----------------------------------------------------------------------------- capability disabled


@pytest.fixture
def node_without_capability(tmp_path: Path) -> SmallNode:
    return SmallNode(tmp_path, switches={VOLUME_MOUNT_GROUP: False})


@pytest.mark.parametrize("other", ["", "7", str(GROUP)])
def test_mount_group_is_ignored_without_the_capability(
    other: str, node_without_capability: SmallNode
) -> None:
    publish_with_group(node_without_capability, GROUP)

    assert node_without_capability.stage(volume_capability=group_capability(other)).ok
    assert node_without_capability.publish(volume_capability=group_capability(other)).ok
    assert (
        node_without_capability.publish(
            volume_capability=group_capability(GROUP), readonly=True
        ).code
        == "ALREADY_EXISTS"
    )
