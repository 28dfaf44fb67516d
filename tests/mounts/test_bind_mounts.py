"""With real mounts, a volume's data is visible at all its targets and outlives them."""

from __future__ import annotations

import os
import stat
import subprocess
from pathlib import Path

import pytest

from mockdriver.co.calling import CallResult
from mockdriver.mounts import loop_devices, mount_api
from tests.driver.small_driver import GIB, Mode, assert_ok
from tests.mounts.bound_node import (
    BoundNode,
    capability_for,
    mount_volume,
    read,
    unmount_volume,
    write,
)
from tests.mounts.watched_tree import canaries, state_of
from tests.waiting import wait_until

pytestmark = pytest.mark.mounts

every_kind = pytest.mark.parametrize("kind", ["directory", "ext4", "xfs", "block"])
every_mount_kind = pytest.mark.parametrize("kind", ["directory", "ext4", "xfs"])


# ------------------------------------------------------------------------------------- persistence


@every_kind
def test_data_survives_unpublishing_and_publishing_again(kind: str, node: BoundNode) -> None:
    before = state_of(node.pods)
    write(mount_volume(node, kind), "hello")
    unmount_volume(node)
    assert state_of(node.pods) == before
    assert node.mounts() == []
    assert read(mount_volume(node, kind)) == "hello"


@every_kind
def test_delete_volume_removes_the_data(kind: str, node: BoundNode) -> None:
    write(mount_volume(node, kind), "hello")
    unmount_volume(node)
    assert_ok(node.driver.unpublish("vol-1"))
    assert list(node.directory.glob("volumes/*")) != []
    assert_ok(node.driver.delete("vol-1"))
    assert [path.name for path in (node.directory / "volumes").iterdir()] == [".mockdriver"]


@every_kind
def test_all_targets_of_a_volume_share_its_data(kind: str, node: BoundNode) -> None:
    capability = capability_for(kind, mode=Mode.MULTI_NODE_MULTI_WRITER)
    volume, remote_target = (
        node.attach("vol-3", "i-1", "i-2", max_attachments=2),
        node.pods / "there",
    )
    for target, node_id in (
        (node.target, "i-1"),
        (node.pods / "here", "i-1"),
        (remote_target, "i-2"),
    ):
        assert_ok(node.stage(volume, volume_capability=capability, node=node_id))
        assert_ok(node.publish(volume, target, volume_capability=capability, node=node_id))
    inner = "" if kind == "block" else "file"
    write(node.target / inner, "hello")
    assert read(remote_target / inner) == "hello"
    assert_ok(node.unpublish(volume))
    assert read(remote_target / inner) == read(node.pods / "here" / inner) == "hello"


@every_kind
def test_readonly_target_rejects_writes(kind: str, node: BoundNode) -> None:
    write(mount_volume(node, kind), "hello")
    unmount_volume(node)
    path = mount_volume(node, kind, readonly=True)
    with pytest.raises(OSError, match=r"Read-only file system|Operation not permitted"):
        write(path, "other")
    assert read(path) == "hello"


def test_repeated_publish_is_idempotent(node: BoundNode) -> None:
    mount_volume(node, "directory")
    assert node.publish().ok
    assert node.mounts() == ["pods/target"]
    assert node.publish(readonly=True).code == "ALREADY_EXISTS"


# ------------------------------------------------------------------------------------- block access


def test_block_device_has_the_disk_size_and_is_freed_on_unpublish(node: BoundNode) -> None:
    mount_volume(node, "block")
    assert stat.S_ISBLK(node.target.stat().st_mode)
    with node.target.open("rb") as device:
        assert device.seek(0, os.SEEK_END) == 3 * GIB
    image = node.contents.image("vol-1")
    assert image is not None
    assert len(loop_devices.numbers(image)) == 1
    assert_ok(node.unpublish())
    # The kernel frees the loop device on its last close, and another process may briefly have it
    # open.
    wait_until(lambda: loop_devices.numbers(image) == [], "the device is free")


def test_missing_loop_device_node_is_created(node: BoundNode) -> None:
    # A container's /dev has only the devices that existed when it started.
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/dev"], check=True)
    write(mount_volume(node, "block"), "hello")
    assert read(node.target) == "hello"


# ------------------------------------------------------------------------------- file system types


def test_volume_is_never_reformatted(node: BoundNode) -> None:
    mount_volume(node, "ext4")
    unmount_volume(node)
    response = node.stage(volume_capability=capability_for("xfs"))
    assert response.code == "FAILED_PRECONDITION"
    assert (
        response.message
        == "the data is stored as an ext4 file system and cannot be used as an xfs file system"
    )
    mount_volume(node, "directory")  # An empty fs_type accepts the existing file system.
    assert (node.target / "lost+found").is_dir()


def stage_error(node: BoundNode, kind: str, *mount_flags: str) -> str:
    """Stage `vol-1`, expect INVALID_ARGUMENT, and return the message without the field prefix."""
    response = node.stage(volume_capability=capability_for(kind, *mount_flags))
    assert response.code == "INVALID_ARGUMENT"
    return response.message.removeprefix("volume_capability.mount.")


@pytest.mark.parametrize("name", ["btrfs", "files", "../ext4"])
def test_unknown_fs_type_is_rejected(name: str, node: BoundNode) -> None:
    message = stage_error(node, name)
    assert message == f"fs_type: must be empty or one of ext4, xfs, got '{name}'"


def test_fs_type_without_mkfs_is_rejected(node: BoundNode, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("mockdriver.mounts.file_systems._SEARCH_PATH", "/no-such")
    message = stage_error(node, "xfs")
    assert message == "fs_type: xfs requires mkfs.xfs, which is not installed on this node"


# ------------------------------------------------------------------------------------------ options


@every_mount_kind
def test_mount_flags_are_applied_to_the_mount(kind: str, node: BoundNode) -> None:
    mount_volume(node, kind, "noexec,nodev", "nosuid", "noatime", "suid")
    table = Path("/proc/self/mountinfo").read_text().splitlines()
    (line,) = [line for line in table if str(node.target) in line]
    assert line.split()[5] == "rw,nodev,noexec,noatime"


def test_file_system_options_are_passed_to_the_kernel(node: BoundNode) -> None:
    mount_volume(node, "ext4", "commit=7")
    assert "commit=7" in Path("/proc/self/mountinfo").read_text()


@pytest.mark.parametrize(
    ("kind", "option", "message"),
    [
        ("directory", "discard", "a volume without fs_type does not support the option 'discard'"),
        (
            "directory",
            "secret=hunter2",
            "a volume without fs_type does not support the option 'secret'",
        ),
        ("ext4", "nosuchthing", "ext4 does not support the option 'nosuchthing'"),
        ("xfs", "source=other-device", "xfs does not support the option 'source' or its value"),
    ],
)
def test_unknown_mount_option_is_named_in_the_error(
    kind: str, option: str, message: str, node: BoundNode
) -> None:
    hint = "to ignore it, add its name to driver.ignored_mount_options"
    assert stage_error(node, kind, "noatime", option) == f"mount_flags: {message}; {hint}"


# ------------------------------------------------------------------------------------------- groups


@every_mount_kind
def test_mount_group_is_applied_recursively_without_following_symlinks(
    kind: str, node: BoundNode, tmp_path: Path
) -> None:
    (tmp_path / "outside").touch(0o600)
    file = mount_volume(node, kind)
    inner = file.parent / "directory" / "inner"
    inner.parent.mkdir(0o700)
    inner.touch(0o400)
    (file.parent / "directory" / "link").symlink_to(tmp_path / "outside")
    os.mkfifo(file.parent / "pipe", 0o600)
    unmount_volume(node)
    mount_volume(node, kind, group="5432")
    for path, mode in (
        (node.target, 0o2775),
        (inner.parent, 0o2770),
        (inner, 0o660),
        (file.parent / "pipe", 0o660),
    ):
        status = path.lstat()
        assert (status.st_gid, stat.S_IMODE(status.st_mode)) == (5432, mode), path
    assert (inner.parent / "link").lstat().st_gid == 5432
    assert (tmp_path / "outside").stat().st_gid == 0


# -------------------------------------------------------------------------------------------- sizes


def usage_of(response: CallResult) -> list[tuple[int, int, int]]:
    return [(item.total, item.used, item.available) for item in assert_ok(response).usage]


def test_stats_of_an_ext4_volume_match_statvfs(node: BoundNode) -> None:
    mount_volume(node, "ext4").write_bytes(b"x" * 10_000_000)
    expected = os.statvfs(node.target)
    for path in (node.target, node.staging):
        (total, used, available), (inodes, *_) = usage_of(node.stats(path=path))
        assert (total, available) == (expected.f_blocks * 4096, expected.f_bavail * 4096)
        assert 10_000_000 <= used < 11_000_000
        assert inodes == expected.f_files


def test_stats_of_a_directory_volume_use_disk_size_and_file_sizes(node: BoundNode) -> None:
    mount_volume(node, "directory").write_bytes(b"x" * 1_000)
    for path in (node.target, node.staging):
        assert usage_of(node.stats(path=path))[0] == (3 * GIB, 1_000, 3 * GIB - 1_000)


# --------------------------------------------------------------------- foreign mounts and symlinks


def test_foreign_mount_at_the_target_is_left_in_place(node: BoundNode) -> None:
    mount_volume(node, "directory")
    assert_ok(node.unpublish())
    node.target.mkdir()
    subprocess.run(["mount", "--bind", node.staging, node.target], check=True)
    assert node.publish().code == "FAILED_PRECONDITION"
    assert node.unpublish().ok
    assert node.mounts() == ["pods/target"]


def test_unpublish_fails_while_a_foreign_mount_covers_the_target(node: BoundNode) -> None:
    mount_volume(node, "directory")
    subprocess.run(["mount", "--bind", node.staging, node.target], check=True)
    response = node.unpublish()
    assert response.code == "FAILED_PRECONDITION"
    assert response.message == (
        f"target_path: another mount covers '{node.target}'; unmount it first"
    )
    assert node.mounts() == ["pods/target", "pods/target"]
    subprocess.run(["umount", node.target], check=True)
    assert_ok(node.unpublish())
    assert node.mounts() == []


def test_unpublish_fails_while_the_target_is_busy(node: BoundNode) -> None:
    with mount_volume(node, "directory").open("w"):
        response = node.unpublish()
        assert response.code == "FAILED_PRECONDITION"
        assert response.message == (
            f"target_path: '{node.target}' cannot be used: Device or resource busy"
        )
    assert_ok(node.unpublish())


def test_publish_does_not_follow_symlinks(node: BoundNode) -> None:
    protected = canaries(node.directory)
    assert_ok(node.stage())
    before = state_of(protected)
    for target in (protected / "to-the-full", protected / "to-the-full" / "target"):
        assert node.publish(path=target).code == "INVALID_ARGUMENT"
    assert state_of(protected) == before
    assert node.mounts() == []


def test_parent_replaced_by_a_symlink_does_not_redirect_the_mount(
    node: BoundNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    protected, moved = canaries(node.directory), node.directory / "moved"
    (protected / "target").mkdir()
    assert_ok(node.stage())
    original = mount_api.attach

    def swap_in_symlink(mount: int, mount_point: int) -> None:
        node.pods.rename(moved)
        node.pods.symlink_to(protected)
        original(mount, mount_point)

    monkeypatch.setattr(mount_api, "attach", swap_in_symlink)
    assert_ok(node.publish())
    assert node.mounts() == ["moved/target"]
