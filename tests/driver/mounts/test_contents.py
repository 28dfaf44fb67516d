"""What volumes hold can be copied, grown and removed: for snapshots, clones and expansion."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path
from typing import Any

import pytest

from mockdriver.cloud import Disk
from mockdriver.driver.mounts.targets import Target, VolumeAccess
from tests.cloud.small_region import ZONE
from tests.driver.mounts.bound_node import BoundNode, own_mounts, read, wanted, write
from tests.driver.small_driver import GIB, assert_ok

pytestmark = pytest.mark.mounts

every_kind = pytest.mark.parametrize("kind", ["folder", "ext4", "xfs", "block"])


def use(node: BoundNode, kind: str, volume: str = "vol-1") -> Path:
    """Stage and publish a volume, and return a path to write to."""
    target = node.pods / volume
    assert_ok(node.stage(volume, wanted=wanted(kind)))
    assert_ok(node.publish(volume, target, wanted=wanted(kind)))
    return target if kind == "block" else target / "file"


def put_away(node: BoundNode, volume: str = "vol-1") -> None:
    assert_ok(node.unpublish(volume, node.pods / volume))
    assert_ok(node.unstage(volume))


# ------------------------------------------------------------------------------------------ copies


@every_kind
def test_a_copy_is_that_of_its_moment(kind: str, node: BoundNode) -> None:
    file = use(node, kind)
    write(file, "hello")  # and no sync, nor is it unmounted
    node.contents.copy({"vol-1": "snap-1"})
    write(file, "other")
    node.contents.copy({"snap-1": "vol-2"})
    copy = use(node, kind, "vol-2")
    assert (read(file), read(copy)) == ("other", "hello")
    write(copy, "third")
    assert read(file) == "other"


def test_a_copy_of_what_nobody_has_used_stays_empty(node: BoundNode) -> None:
    node.contents.copy({"vol-1": "vol-2"})
    write(use(node, "folder"), "hello")
    node.contents.copy({"vol-1": "vol-2"})  # somebody asks again
    assert list(use(node, "folder", "vol-2").parent.iterdir()) == []


def test_a_copy_of_a_folder_has_all_that_a_file_can_have(node: BoundNode) -> None:
    root = use(node, "folder").parent
    (root / "folder").mkdir()
    (root / "folder" / "file").write_text("hello")
    os.link(root / "folder" / "file", root / "same")
    (root / "link").symlink_to("/etc/passwd")
    os.mkfifo(root / "pipe")
    with (root / "holes").open("wb") as file:
        file.seek(10_000_000)
        file.write(b"end")
    for path in root.rglob("*"):
        os.chown(path, 11, 22, follow_symlinks=False)
    (root / "folder").chmod(0o3751)
    (root / "same").chmod(0o6555)
    os.setxattr(root / "same", "user.some", b"thing")
    os.utime(root / "folder", (1, 2))
    node.contents.copy({"vol-1": "vol-2"})
    copy = use(node, "folder", "vol-2").parent

    def state(folder: Path) -> dict[str, tuple[object, ...]]:
        found = {path: path.lstat() for path in sorted(folder.rglob("*"))}
        return {
            str(path.relative_to(folder)): (
                *(it.st_mode, it.st_uid, it.st_gid, it.st_nlink, it.st_blocks, it.st_mtime_ns),
                path.read_bytes()[-5:] if path.is_file() and not path.is_symlink() else None,
            )
            for path, it in found.items()
        }

    assert state(copy) == state(root)
    assert (copy / "same").samefile(copy / "folder" / "file")
    assert os.getxattr(copy / "same", "user.some") == b"thing"
    assert (copy / "link").readlink() == Path("/etc/passwd")


def test_a_copy_shares_what_is_on_the_disk_where_the_file_system_can(tmp_path: Path) -> None:
    with own_mounts():
        image, disk = tmp_path / "image", tmp_path / "disk"
        with image.open("wb") as file:
            file.truncate(GIB)
        disk.mkdir()
        subprocess.run(["mkfs.xfs", "-q", image], check=True)
        subprocess.run(["mount", "-o", "loop", image, disk], check=True)
        node = BoundNode(disk)
        use(node, "folder").write_bytes(os.urandom(100_000_000))
        before = os.statvfs(disk).f_bfree
        node.contents.copy({"vol-1": "vol-2"})
        assert (before - os.statvfs(disk).f_bfree) * 4096 < 1_000_000
        node.end()


def test_a_workload_cannot_lead_a_copy_out_of_its_volume(
    node: BoundNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    secret = node.folder / "secret"
    secret.mkdir()
    (secret / "key").write_text("hunter2")
    root = use(node, "folder").parent
    (root / "a").mkdir()
    real = os.mkdir

    def swapping(path: Any, *arguments: Any, **options: Any) -> None:
        if path == b"./a":
            (root / "a").rmdir()
            (root / "a").symlink_to(secret)
        real(path, *arguments, **options)

    monkeypatch.setattr(os, "mkdir", swapping)
    node.contents.copy({"vol-1": "vol-2"})
    assert not any(path.name == "key" for path in (node.folder / "volumes").rglob("*"))


# ------------------------------------------------------------------------------------------- sizes


def size_of(path: Path, kind: str) -> int:
    if kind == "block":
        with path.open("rb") as device:
            return device.seek(0, os.SEEK_END)
    told = os.statvfs(path.parent)
    return told.f_blocks * told.f_frsize


@pytest.mark.parametrize("kind", ["xfs", "block"])
def test_a_volume_grows_while_it_is_used(kind: str, node: BoundNode) -> None:
    file = use(node, kind)
    write(file, "hello")
    node.targets.grow(Target(str(node.pods / "vol-1"), "vol-1", size_bytes=5 * 2**30))
    assert 4.8 * GIB < size_of(file, kind) <= 5 * GIB
    assert read(file) == "hello"


@every_kind
def test_a_volume_grows_while_it_is_staged(kind: str, node: BoundNode) -> None:
    write(use(node, kind), "hello")
    put_away(node)
    assert_ok(node.stage(wanted=wanted(kind)))
    node.targets.grow(Target(str(node.staging), "vol-1", size_bytes=5 * 2**30))
    file = use(node, kind)
    if kind != "folder":
        assert 4.8 * GIB < size_of(file, kind) <= 5 * GIB
    assert read(file) == "hello"


@every_kind
def test_a_clone_on_a_larger_disk_has_its_size(kind: str, node: BoundNode) -> None:
    write(use(node, kind), "hello")
    node.contents.copy({"vol-1": "vol-large"})
    node.driver.operator.add_disk(Disk(id="vol-large", zone=ZONE, size_gib=6))
    node.driver.operator.attach("vol-large", "i-1")
    file = use(node, kind, "vol-large")
    if kind != "folder":
        assert 5.8 * GIB < size_of(file, kind) <= 6 * GIB
    assert read(file) == "hello"


def test_a_clone_of_what_a_machine_was_writing_when_it_crashed_grows_too(node: BoundNode) -> None:
    write(use(node, "ext4"), "hello")
    os.sync()
    # As the disk is then: with a journal of what is to be done.
    image = node.contents.image("vol-1")
    assert image is not None
    after = node.folder / "volumes" / "vol-large" / "ext4"
    after.parent.mkdir()
    subprocess.run(["cp", "--sparse=always", image, after], check=True)
    node.driver.operator.add_disk(Disk(id="vol-large", zone=ZONE, size_gib=6))
    node.driver.operator.attach("vol-large", "i-1")
    assert read(use(node, "ext4", "vol-large")) == "hello"


# ----------------------------------------------------------------------------------------- images


def test_what_is_behind_a_volume_is_a_file_unless_it_is_a_folder(node: BoundNode) -> None:
    assert node.contents.image("vol-1") is None
    write(use(node, "block"), "hello")
    use(node, "folder", "vol-2")
    node.contents.copy({"vol-1": "snap-1"})
    image = node.contents.image("snap-1")
    assert image is not None
    assert read(image) == "hello"
    assert node.contents.image("vol-2") is None


# ---------------------------------------------------------------------------------------- removal


@every_kind
def test_a_disk_that_goes_while_it_is_mounted_leaves_nothing(kind: str, node: BoundNode) -> None:
    with use(node, kind).open("r+b" if kind == "block" else "wb"):
        node.contents.remove("vol-1")
        node.contents.remove("vol-1")
        assert node.mounts() == []
    assert_ok(node.unpublish("vol-1", node.pods / "vol-1"))
    assert list(node.pods.iterdir()) == []


def test_only_what_the_cloud_knows_is_kept(node: BoundNode) -> None:
    for volume in ("vol-1", "vol-2"):
        write(use(node, "folder", volume), "hello")
    (node.folder / "volumes" / ".vol-3").mkdir()  # a copy that was never completed
    node.contents.keep_only(["vol-2"])
    assert {path.name for path in (node.folder / "volumes").iterdir()} == {".mockdriver", "vol-2"}
    assert read(node.pods / "vol-2" / "file") == "hello"


@pytest.mark.parametrize("id", ["..", ".", ".mockdriver", "a/b", "\u0434" * 64, "%2E", "x" * 255])
def test_any_id_has_a_folder_of_its_own(id: str, node: BoundNode) -> None:
    before = sorted(node.folder.iterdir())
    use = VolumeAccess(b"", 0)
    node.attach(id)
    for volume in (id, "vol-2"):
        node.targets.publish(Target(str(node.pods / "x"), volume, use))
        assert list((node.pods / "x").iterdir()) == []
        (node.pods / "x" / "file").touch()
        assert node.targets.unpublish(Target(str(node.pods / "x"), volume))
    assert sorted(node.folder.iterdir()) == before
    node.contents.remove(id)
    assert [path.name for path in (node.folder / "volumes").glob("[!.]*")] == ["vol-2"]
