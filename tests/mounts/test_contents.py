"""Copying, growing and removing volume data, for snapshots, clones and expansion."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path
from typing import Any

import pytest

from mockdriver.cloud import Disk
from mockdriver.mounts.targets import Target, VolumeAccess
from tests.cloud.small_region import ZONE
from tests.driver.small_driver import GIB, assert_ok
from tests.mounts.bound_node import BoundNode, capability_for, private_mount_namespace, read, write
from tests.mounts.volume_contents import every_kind, mount_volume
from tests.waiting import wait_until

pytestmark = pytest.mark.mounts


def unmount_volume(node: BoundNode, volume: str = "vol-1") -> None:
    assert_ok(node.unpublish(volume, node.pods / volume))
    assert_ok(node.unstage(volume))


# ------------------------------------------------------------------------------------------ copies


@every_kind
def test_copy_is_independent_of_later_writes(kind: str, node: BoundNode) -> None:
    file = mount_volume(node, kind)
    write(file, "hello")  # Neither synced nor unmounted before the copy.
    node.contents.copy({"vol-1": "snap-1"})
    write(file, "other")
    node.contents.copy({"snap-1": "vol-2"})
    copy = mount_volume(node, kind, "vol-2")
    assert (read(file), read(copy)) == ("other", "hello")
    write(copy, "third")
    assert read(file) == "other"


def test_retried_copy_of_an_empty_volume_omits_data_written_since_the_first_copy(
    node: BoundNode,
) -> None:
    node.contents.copy({"vol-1": "vol-2"})
    write(mount_volume(node, "directory"), "hello")
    node.contents.copy({"vol-1": "vol-2"})  # A retry of the same request.
    assert list(mount_volume(node, "directory", "vol-2").parent.iterdir()) == []


def test_directory_copy_preserves_metadata_links_and_holes(node: BoundNode) -> None:
    root = mount_volume(node, "directory").parent
    (root / "directory").mkdir()
    (root / "directory" / "file").write_text("hello")
    os.link(root / "directory" / "file", root / "same")
    outside = node.directory / "outside"
    outside.write_text("other")
    (root / "link").symlink_to(outside)
    os.mkfifo(root / "pipe")
    with (root / "holes").open("wb") as file:
        file.seek(10_000_000)
        file.write(b"end")
    for path in root.rglob("*"):
        os.chown(path, 11, 22, follow_symlinks=False)
    (root / "directory").chmod(0o3751)
    (root / "same").chmod(0o6555)
    os.setxattr(root / "same", "user.some", b"thing")
    os.utime(root / "directory", (1, 2))
    node.contents.copy({"vol-1": "vol-2"})
    copy = mount_volume(node, "directory", "vol-2").parent

    def state(directory: Path) -> dict[str, tuple[object, ...]]:
        statuses = {path: path.lstat() for path in sorted(directory.rglob("*"))}
        return {
            str(path.relative_to(directory)): (
                *(
                    status.st_mode,
                    status.st_uid,
                    status.st_gid,
                    status.st_nlink,
                    status.st_blocks,
                    status.st_mtime_ns,
                ),
                path.read_bytes()[-5:] if path.is_file() and not path.is_symlink() else None,
            )
            for path, status in statuses.items()
        }

    assert state(copy) == state(root)
    assert (copy / "same").samefile(copy / "directory" / "file")
    assert os.getxattr(copy / "same", "user.some") == b"thing"
    assert (copy / "link").readlink() == outside


def test_copy_uses_reflinks_on_xfs(tmp_path: Path) -> None:
    with private_mount_namespace():
        image, disk = tmp_path / "image", tmp_path / "disk"
        with image.open("wb") as file:
            file.truncate(GIB)
        disk.mkdir()
        subprocess.run(["mkfs.xfs", "-q", image], check=True)
        subprocess.run(["mount", "-o", "loop", image, disk], check=True)
        node = BoundNode(disk)
        mount_volume(node, "directory").write_bytes(os.urandom(100_000_000))
        before = os.statvfs(disk).f_bfree
        node.contents.copy({"vol-1": "vol-2"})
        assert (before - os.statvfs(disk).f_bfree) * 4096 < 1_000_000
        node.close()


def test_symlink_race_cannot_copy_files_from_outside_the_volume(
    node: BoundNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    secret = node.directory / "secret"
    secret.mkdir()
    (secret / "key").write_text("hunter2")
    root = mount_volume(node, "directory").parent
    (root / "a").mkdir()
    original = os.mkdir

    def swap_in_symlink(path: Any, *arguments: Any, **options: Any) -> None:
        if path == b"./a":
            (root / "a").rmdir()
            (root / "a").symlink_to(secret)
        original(path, *arguments, **options)

    monkeypatch.setattr(os, "mkdir", swap_in_symlink)
    node.contents.copy({"vol-1": "vol-2"})
    assert (root / "a").is_symlink(), "the race must have happened"
    assert not any(path.name == "key" for path in (node.directory / "volumes").rglob("*"))


# ------------------------------------------------------------------------------------------- sizes


def size_of(path: Path, kind: str) -> int:
    if kind == "block":
        with path.open("rb") as device:
            return device.seek(0, os.SEEK_END)
    stats = os.statvfs(path.parent)
    return stats.f_blocks * stats.f_frsize


@pytest.mark.parametrize("kind", ["xfs", "block"])
def test_published_volume_can_be_expanded(kind: str, node: BoundNode) -> None:
    file = mount_volume(node, kind)
    write(file, "hello")
    node.targets.grow(Target(str(node.pods / "vol-1"), "vol-1", size_bytes=5 * 2**30))
    assert 4.8 * GIB < size_of(file, kind) <= 5 * GIB
    assert read(file) == "hello"


@every_kind
def test_staged_volume_can_be_expanded(kind: str, node: BoundNode) -> None:
    write(mount_volume(node, kind), "hello")
    unmount_volume(node)
    assert_ok(node.stage(volume_capability=capability_for(kind)))
    node.targets.grow(Target(str(node.staging), "vol-1", size_bytes=5 * 2**30))
    file = mount_volume(node, kind)
    if kind != "directory":
        assert 4.8 * GIB < size_of(file, kind) <= 5 * GIB
    assert read(file) == "hello"


@every_kind
def test_clone_grows_to_the_size_of_its_disk(kind: str, node: BoundNode) -> None:
    write(mount_volume(node, kind), "hello")
    node.contents.copy({"vol-1": "vol-large"})
    node.driver.operator.add_disk(Disk(id="vol-large", zone=ZONE, size_gib=6))
    node.driver.operator.attach("vol-large", "i-1")
    file = mount_volume(node, kind, "vol-large")
    if kind != "directory":
        assert 5.8 * GIB < size_of(file, kind) <= 6 * GIB
    assert read(file) == "hello"


def test_clone_with_an_unclean_ext4_journal_mounts_on_a_larger_disk(node: BoundNode) -> None:
    write(mount_volume(node, "ext4"), "hello")
    os.sync()
    # Copying a mounted image leaves a journal that needs recovery, as a machine crash does.
    image = node.contents.image("vol-1")
    assert image is not None
    after = node.directory / "volumes" / "vol-large" / "ext4"
    after.parent.mkdir()
    subprocess.run(["cp", "--sparse=always", image, after], check=True)
    node.driver.operator.add_disk(Disk(id="vol-large", zone=ZONE, size_gib=6))
    node.driver.operator.attach("vol-large", "i-1")
    assert read(mount_volume(node, "ext4", "vol-large")) == "hello"


# ----------------------------------------------------------------------------------------- images


def test_block_volumes_have_an_image_and_directory_volumes_do_not(node: BoundNode) -> None:
    assert node.contents.image("vol-1") is None
    write(mount_volume(node, "block"), "hello")
    mount_volume(node, "directory", "vol-2")
    node.contents.copy({"vol-1": "snap-1"})
    image = node.contents.image("snap-1")
    assert image is not None
    assert read(image) == "hello"
    assert node.contents.image("vol-2") is None


# ---------------------------------------------------------------------------------------- removal


@every_kind
def test_mounted_volume_is_removed_only_after_it_is_unpublished(kind: str, node: BoundNode) -> None:
    file = mount_volume(node, kind)
    write(file, "hello")
    node.contents.remove("vol-1")
    assert read(file) == "hello"

    assert_ok(node.unpublish("vol-1", node.pods / "vol-1"))
    wait_until(
        lambda: node.contents.remove("vol-1") or not node.contents.volumes(), "the data is removed"
    )


def test_cleanup_removes_only_partial_copies(node: BoundNode) -> None:
    write(mount_volume(node, "directory", "vol-2"), "hello")
    (node.directory / "volumes" / ".vol-3").mkdir()  # An interrupted copy.
    node.contents.remove_partial_copies()
    assert {path.name for path in (node.directory / "volumes").iterdir()} == {
        ".mockdriver",
        "vol-2",
    }
    assert read(node.pods / "vol-2" / "file") == "hello"


@pytest.mark.parametrize("id", ["..", ".", ".mockdriver", "a/b", "\u0434" * 64, "%2E", "x" * 255])
def test_unusual_volume_ids_get_separate_directories(id: str, node: BoundNode) -> None:
    before = sorted(node.directory.iterdir())
    access = VolumeAccess(b"", 0)
    node.attach(id)
    for volume in (id, "vol-2"):
        node.targets.publish(Target(str(node.pods / "x"), volume, access))
        assert list((node.pods / "x").iterdir()) == []
        (node.pods / "x" / "file").touch()
        assert node.targets.unpublish(Target(str(node.pods / "x"), volume))
    assert sorted(node.directory.iterdir()) == before
    node.contents.remove(id)
    assert [path.name for path in (node.directory / "volumes").glob("[!.]*")] == ["vol-2"]
