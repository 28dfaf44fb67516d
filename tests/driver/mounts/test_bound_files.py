"""Real mounts: a volume's contents are at all of its targets, and stay when these go."""

from __future__ import annotations

import os
import stat
import subprocess
from pathlib import Path

import pytest

from mockdriver.co.calling import CallResult
from mockdriver.driver.mounts import loop_devices, mount_api
from tests.driver.mounts.bound_node import BoundNode, read, wanted, write
from tests.driver.mounts.watched_tree import canaries, state_of
from tests.driver.small_driver import GIB, Mode, assert_ok
from tests.waiting import wait_until

pytestmark = pytest.mark.mounts

every_kind = pytest.mark.parametrize("kind", ["folder", "ext4", "xfs", "block"])
every_mount = pytest.mark.parametrize("kind", ["folder", "ext4", "xfs"])


def use(
    node: BoundNode, kind: str, *mount_flags: str, group: str = "", readonly: bool = False
) -> Path:
    """Stage and publish `vol-1`, and return a path to write to."""
    capability = wanted(kind, *mount_flags, group=group)
    assert_ok(node.stage(wanted=capability))
    assert_ok(node.publish(wanted=capability, readonly=readonly))
    return node.target if kind == "block" else node.target / "file"


def put_away(node: BoundNode) -> None:
    assert_ok(node.unpublish())
    assert_ok(node.unstage())


# ------------------------------------------------------------------------------------- what is kept


@every_kind
def test_what_one_pod_writes_is_there_for_the_next(kind: str, node: BoundNode) -> None:
    before = state_of(node.pods)
    write(use(node, kind), "hello")
    put_away(node)
    assert state_of(node.pods) == before
    assert node.mounts() == []
    assert read(use(node, kind)) == "hello"


@every_kind
def test_it_is_gone_after_delete_volume(kind: str, node: BoundNode) -> None:
    write(use(node, kind), "hello")
    put_away(node)
    assert_ok(node.driver.unpublish("vol-1"))
    assert list(node.folder.glob("volumes/*")) != []
    assert_ok(node.driver.delete("vol-1"))
    assert [path.name for path in (node.folder / "volumes").iterdir()] == [".mockdriver"]


@every_kind
def test_two_targets_see_the_same(kind: str, node: BoundNode) -> None:
    capability = wanted(kind, mode=Mode.MULTI_NODE_MULTI_WRITER)
    volume, there = node.attach("vol-3", "i-1", "i-2", max_attachments=2), node.pods / "there"
    for target, at in ((node.target, "i-1"), (node.pods / "here", "i-1"), (there, "i-2")):
        assert_ok(node.stage(volume, wanted=capability, node=at))
        assert_ok(node.publish(volume, target, wanted=capability, node=at))
    inner = "" if kind == "block" else "file"
    write(node.target / inner, "hello")
    assert read(there / inner) == "hello"
    assert_ok(node.unpublish(volume))
    assert read(there / inner) == read(node.pods / "here" / inner) == "hello"


@every_kind
def test_what_is_readonly_takes_no_writes(kind: str, node: BoundNode) -> None:
    write(use(node, kind), "hello")
    put_away(node)
    path = use(node, kind, readonly=True)
    with pytest.raises(OSError, match=r"Read-only file system|Operation not permitted"):
        write(path, "other")
    assert read(path) == "hello"


def test_publishing_again_changes_nothing(node: BoundNode) -> None:
    use(node, "folder")
    assert node.publish().ok
    assert node.mounts() == ["pods/target"]
    assert node.publish(readonly=True).code == "ALREADY_EXISTS"


# ------------------------------------------------------------------------------------- block access


def test_a_block_volume_is_a_device_of_the_disk_s_size_and_is_freed(node: BoundNode) -> None:
    use(node, "block")
    assert stat.S_ISBLK(node.target.stat().st_mode)
    with node.target.open("rb") as device:
        assert device.seek(0, os.SEEK_END) == 3 * GIB
    image = node.contents.image("vol-1")
    assert image is not None
    assert len(loop_devices.numbers(image)) == 1
    assert_ok(node.unpublish())
    # Somebody else may look at the device this moment.
    wait_until(lambda: loop_devices.numbers(image) == [], "the device is free")


def test_a_node_without_the_device_s_file_makes_it(node: BoundNode) -> None:
    # As in a container, whose /dev has what was there when it began.
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/dev"], check=True)
    write(use(node, "block"), "hello")
    assert read(node.target) == "hello"


# ----------------------------------------------------------------------------------- what it can be


def test_a_volume_is_never_reformatted(node: BoundNode) -> None:
    use(node, "ext4")
    put_away(node)
    answer = node.stage(wanted=wanted("xfs"))
    assert answer.code == "FAILED_PRECONDITION"
    assert (
        answer.message
        == "the data is stored as an ext4 file system and cannot be used as an xfs file system"
    )
    use(node, "folder")  # which leaves it to the driver
    assert (node.target / "lost+found").is_dir()


def refused(node: BoundNode, kind: str, *mount_flags: str) -> str:
    """Return why `vol-1` cannot be staged, which is no fault of its own."""
    answer = node.stage(wanted=wanted(kind, *mount_flags))
    assert answer.code == "INVALID_ARGUMENT"
    return answer.message.removeprefix("volume_capability.mount.")


@pytest.mark.parametrize("name", ["btrfs", "files", "../ext4"])
def test_a_file_system_that_is_not_known_is_refused(name: str, node: BoundNode) -> None:
    problem = refused(node, name)
    assert problem == f"fs_type: must be empty or one of ext4, xfs, got '{name}'"


def test_a_file_system_that_nobody_can_make_here_is_refused(
    node: BoundNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("mockdriver.driver.mounts.file_systems._PROGRAMS", "/no-such")
    problem = refused(node, "xfs")
    assert problem == "fs_type: xfs requires mkfs.xfs, which is not installed on this node"


# ------------------------------------------------------------------------------------------ options


@every_mount
def test_options_are_those_of_the_mount(kind: str, node: BoundNode) -> None:
    use(node, kind, "noexec,nodev", "nosuid", "noatime", "suid")
    table = Path("/proc/self/mountinfo").read_text().splitlines()
    (line,) = [line for line in table if str(node.target) in line]
    assert line.split()[5] == "rw,nodev,noexec,noatime"


def test_a_file_system_has_options_of_its_own(node: BoundNode) -> None:
    use(node, "ext4", "commit=7")
    assert "commit=7" in Path("/proc/self/mountinfo").read_text()


@pytest.mark.parametrize(
    ("kind", "option", "problem"),
    [
        ("folder", "discard", "a volume without fs_type does not support the option 'discard'"),
        (
            "folder",
            "secret=hunter2",
            "a volume without fs_type does not support the option 'secret'",
        ),
        ("ext4", "nosuchthing", "ext4 does not support the option 'nosuchthing'"),
        ("xfs", "source=/dev/vda", "xfs does not support the option 'source' or its value"),
    ],
)
def test_an_unknown_option_is_named(kind: str, option: str, problem: str, node: BoundNode) -> None:
    assert refused(node, kind, "noatime", option) == f"mount_flags: {problem}"


# ------------------------------------------------------------------------------------------- groups


@every_mount
def test_the_group_reaches_all_that_is_there(kind: str, node: BoundNode, tmp_path: Path) -> None:
    (tmp_path / "outside").touch(0o600)
    file = use(node, kind)
    inner = file.parent / "folder" / "inner"
    inner.parent.mkdir(0o700)
    inner.touch(0o400)
    (file.parent / "folder" / "link").symlink_to(tmp_path / "outside")
    os.mkfifo(file.parent / "pipe", 0o600)
    put_away(node)
    use(node, kind, group="5432")
    for path, mode in (
        (node.target, 0o2775),
        (inner.parent, 0o2770),
        (inner, 0o660),
        (file.parent / "pipe", 0o660),
    ):
        found = path.lstat()
        assert (found.st_gid, stat.S_IMODE(found.st_mode)) == (5432, mode), path
    assert (inner.parent / "link").lstat().st_gid == 5432
    assert (tmp_path / "outside").stat().st_gid == 0


# -------------------------------------------------------------------------------------------- sizes


def amounts(answer: CallResult) -> list[tuple[int, int, int]]:
    return [(item.total, item.used, item.available) for item in assert_ok(answer).usage]


def test_sizes_of_a_file_system_are_its_own(node: BoundNode) -> None:
    use(node, "ext4").write_bytes(b"x" * 10_000_000)
    told = os.statvfs(node.target)
    for path in (node.target, node.staging):
        (total, used, available), (inodes, *_) = amounts(node.stats(path=path))
        assert (total, available) == (told.f_blocks * 4096, told.f_bavail * 4096)
        assert 10_000_000 <= used < 11_000_000
        assert inodes == told.f_files


def test_sizes_of_a_folder_are_the_disk_s_and_what_is_used(node: BoundNode) -> None:
    use(node, "folder").write_bytes(b"x" * 1_000)
    for path in (node.target, node.staging):
        assert amounts(node.stats(path=path))[0] == (3 * GIB, 1_000, 3 * GIB - 1_000)


# ------------------------------------------------------------------------------ what is not its own


def test_what_others_have_mounted_stays(node: BoundNode) -> None:
    use(node, "folder")
    assert_ok(node.unpublish())
    node.target.mkdir()
    subprocess.run(["mount", "--bind", node.staging, node.target], check=True)
    assert node.publish().code == "FAILED_PRECONDITION"
    assert node.unpublish().ok
    assert node.mounts() == ["pods/target"]


def test_what_others_have_mounted_over_a_target_stays(node: BoundNode) -> None:
    use(node, "folder")
    subprocess.run(["mount", "--bind", node.staging, node.target], check=True)
    answer = node.unpublish()
    assert answer.code == "FAILED_PRECONDITION"
    assert answer.message == (
        f"target_path: another mount covers '{node.target}'; unmount it first"
    )
    assert node.mounts() == ["pods/target", "pods/target"]
    subprocess.run(["umount", node.target], check=True)
    assert_ok(node.unpublish())
    assert node.mounts() == []


def test_a_target_in_use_stays_until_it_is_not(node: BoundNode) -> None:
    with use(node, "folder").open("w"):
        answer = node.unpublish()
        assert answer.code == "FAILED_PRECONDITION"
        assert answer.message == (
            f"target_path: '{node.target}' cannot be used: Device or resource busy"
        )
    assert_ok(node.unpublish())


def test_no_link_is_followed(node: BoundNode) -> None:
    birds = canaries(node.folder)
    assert_ok(node.stage())
    before = state_of(birds)
    for target in (birds / "to-the-full", birds / "to-the-full" / "target"):
        assert node.publish(path=target).code == "INVALID_ARGUMENT"
    assert state_of(birds) == before
    assert node.mounts() == []


def test_a_link_that_takes_a_parent_s_place_leads_nowhere(
    node: BoundNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    birds, moved = canaries(node.folder), node.folder / "moved"
    (birds / "target").mkdir()
    assert_ok(node.stage())
    real = mount_api.attach

    def swapping(made: int, place: int) -> None:
        node.pods.rename(moved)
        node.pods.symlink_to(birds)
        real(made, place)

    monkeypatch.setattr(mount_api, "attach", swapping)
    assert_ok(node.publish())
    assert node.mounts() == ["moved/target"]
