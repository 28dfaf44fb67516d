"""What NodePublishVolume makes at its target, and what NodeUnpublishVolume leaves there."""

from __future__ import annotations

import os
import stat
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from csi_spec import csi_pb2
from mockdriver.driver.mounts import directory_targets
from mockdriver.driver.mounts.directory_targets import DirectoryTargets
from mockdriver.driver.mounts.targets import Target, VolumeAccess
from tests.driver.mounts import marks
from tests.driver.mounts.watched_tree import canaries, state_of
from tests.driver.small_driver import assert_ok, capability
from tests.driver.small_node import BLOCK, SmallNode

MOUNT = capability()


@pytest.fixture(params=["marks", "no marks", "no such functions"])
def node(
    request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> SmallNode:
    """Return a node with `vol-1` staged, on a file system with and without attributes."""
    if request.param == "marks":
        marks.provide(monkeypatch, tmp_path)
    elif request.param == "no marks":
        marks.take_away(monkeypatch)
    else:
        marks.remove_functions(monkeypatch)
    node = SmallNode(tmp_path)
    assert_ok(node.stage())
    return node


@pytest.fixture
def marked(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> SmallNode:
    """Return a node with `vol-1` staged, on a file system with attributes."""
    marks.provide(monkeypatch, tmp_path)
    node = SmallNode(tmp_path)
    assert_ok(node.stage())
    return node


def mode_of(path: Path) -> int:
    return stat.S_IMODE(path.stat().st_mode)


def staged_for_block(node: SmallNode) -> SmallNode:
    assert_ok(node.unstage())
    assert_ok(node.stage(wanted=BLOCK))
    return node


# -------------------------------------------------------------------------------- made and removed


def test_publish_makes_a_folder_and_unpublish_removes_it(node: SmallNode) -> None:
    before = state_of(node.folder)
    assert_ok(node.publish())
    assert node.target.is_dir()
    assert list(node.target.iterdir()) == []
    assert_ok(node.unpublish())
    assert state_of(node.folder) == before


def test_for_block_access_it_is_an_empty_file(node: SmallNode) -> None:
    staged_for_block(node)
    before = state_of(node.folder)
    assert_ok(node.publish(wanted=BLOCK))
    assert stat.S_ISREG(node.target.lstat().st_mode)
    assert node.target.read_bytes() == b""
    assert_ok(node.unpublish())
    assert state_of(node.folder) == before


@pytest.mark.parametrize("wanted", [MOUNT, BLOCK], ids=["mount", "block"])
def test_a_readonly_target_cannot_be_written_to(
    wanted: csi_pb2.VolumeCapability, node: SmallNode
) -> None:
    assert_ok(node.unstage())
    assert_ok(node.stage(wanted=wanted))
    assert_ok(node.publish(wanted=wanted, readonly=True))
    assert mode_of(node.target) & 0o222 == 0
    assert_ok(node.unpublish())
    assert_ok(node.publish(wanted=wanted))
    assert mode_of(node.target) & 0o200
    assert_ok(node.unpublish())
    assert not node.target.exists()


def test_a_kubelet_gets_no_file_for_a_device_but_a_reason(tmp_path: Path) -> None:
    node = SmallNode(tmp_path, targets=DirectoryTargets(for_kubelet=True))
    assert_ok(node.stage(wanted=BLOCK))
    answer = node.publish(wanted=BLOCK)
    assert answer.code == "INVALID_ARGUMENT"
    assert answer.message == (
        "volume_capability.block: the kubelet requires a real block device; use --node-mounts bind"
    )
    assert not node.target.exists()


# ----------------------------------------------------------------------------- what is there before


def full_folder(target: Path) -> None:
    target.mkdir()
    (target / "bird").touch()


def full_file(target: Path) -> None:
    target.write_text("sings")


def pipe(target: Path) -> None:
    os.mkfifo(target)


@pytest.mark.parametrize("make", [full_folder, full_file, Path.touch, pipe])
def test_nothing_else_gives_way_to_a_folder(
    make: Callable[[Path], object], node: SmallNode
) -> None:
    make(node.target)
    before = state_of(node.folder)
    answer = node.publish()
    assert answer.code == "FAILED_PRECONDITION"
    assert answer.message == (
        f"target_path: '{node.target}' already exists and is not an empty directory"
    )
    assert node.unpublish().ok
    assert state_of(node.folder) == before


@pytest.mark.parametrize(
    "to", ["canaries", "canaries/empty", "canaries/nothing-in-it", "no-such", "pods/target"]
)
@pytest.mark.parametrize("wanted", [MOUNT, BLOCK], ids=["mount", "block"])
def test_a_link_at_the_target_is_refused_and_left(
    wanted: csi_pb2.VolumeCapability, to: str, node: SmallNode
) -> None:
    assert_ok(node.unstage())
    assert_ok(node.stage(wanted=wanted))
    canaries(node.folder)
    node.target.symlink_to(node.folder / to)
    before = state_of(node.folder)
    answer = node.publish(wanted=wanted)
    assert answer.code == "INVALID_ARGUMENT"
    assert answer.message == (
        f"target_path: '{node.target}' is a symbolic link; the last path component must not be one"
    )
    assert node.unpublish().ok
    assert state_of(node.folder) == before


def test_a_link_on_the_way_to_the_target_is_refused_both_ways(node: SmallNode) -> None:
    birds = canaries(node.folder)
    before = state_of(node.folder)
    for link, path in (("to-the-full", "target"), ("to-nowhere", "a/b"), ("to-a-bird", "target")):
        target = birds / link / path
        for answer in (node.publish(path=target), node.unpublish(path=target)):
            assert answer.code == "INVALID_ARGUMENT"
            assert answer.message == (
                f"target_path: '{birds / link}' is a symbolic link; to allow it, "
                "set driver.follow_symlinks: true in the scenario"
            )
    assert state_of(node.folder) == before


# ------------------------------------------------------------------------------- the staging folder


@pytest.mark.parametrize(
    ("make", "code", "problem"),
    [
        (
            None,
            "FAILED_PRECONDITION",
            (
                "the directory '{}' does not exist; create it, or set "
                "driver.create_missing_directories: true in the scenario"
            ),
        ),
        (Path.touch, "FAILED_PRECONDITION", "'{}' is not a directory"),
        (pipe, "FAILED_PRECONDITION", "'{}' is not a directory"),
        (
            lambda path: path.symlink_to("pods"),
            "INVALID_ARGUMENT",
            "'{}' is a symbolic link; the last path component must not be one",
        ),
    ],
    ids=["nothing", "file", "pipe", "link"],
)
def test_a_staging_path_must_be_a_folder(
    make: Callable[[Path], object] | None, code: str, problem: str, node: SmallNode
) -> None:
    path = node.folder / "other-staging"
    if make is not None:
        make(path)
    before = state_of(node.folder)
    answer = node.stage(path=path)
    assert answer.code == code
    assert answer.message == f"staging_target_path: {problem.format(path)}"
    assert node.unstage(path=path).ok
    assert state_of(node.folder) == before


# -------------------------------------------------------------------------- what is somebody else's


def test_what_took_the_place_of_a_target_is_left(node: SmallNode) -> None:
    assert_ok(node.publish())
    node.target.rename(node.pods / "moved")
    full_folder(node.target)
    before = state_of(node.folder)
    assert node.unpublish().ok
    assert state_of(node.folder) == before


# ------------------------------------------------------------------------------- after a restart


def test_a_new_driver_removes_what_the_old_one_made(marked: SmallNode) -> None:
    before = state_of(marked.folder)
    assert_ok(marked.publish())
    (marked.target / "data").touch()
    assert_ok(marked.restarted().unpublish())
    assert state_of(marked.folder) == before


def test_without_marks_a_new_driver_leaves_what_the_old_one_made(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    marks.take_away(monkeypatch)
    node = SmallNode(tmp_path).use()
    before = state_of(tmp_path)
    assert node.restarted().unpublish().ok
    assert state_of(tmp_path) == before


# ---------------------------------------------------------------------------------------- the mark


def test_the_mark_decides_and_not_the_inode_that_may_be_given_twice(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    marks.provide(monkeypatch, tmp_path)
    path = tmp_path / "target"
    assert DirectoryTargets().publish(Target(str(path), "vol-1", VolumeAccess(b"", 1))) is None
    made = (path.stat().st_dev, path.stat().st_ino)
    assert not DirectoryTargets().unpublish(Target(str(path), "vol-2", made=made))
    assert path.is_dir()
    assert DirectoryTargets().unpublish(Target(str(path), "vol-1"))
    assert not path.exists()


# ----------------------------------------------------------------------------- between look and use


def test_a_parent_that_becomes_a_link_between_look_and_use_leads_nowhere(
    marked: SmallNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    birds, moved = canaries(marked.folder), marked.folder / "moved"
    before = state_of(birds)

    real = os.mkdir

    def swapping(path: Any, *arguments: Any, **options: Any) -> None:
        if path == b"target":
            marked.pods.rename(moved)
            marked.pods.symlink_to(birds)
        real(path, *arguments, **options)

    monkeypatch.setattr(os, "mkdir", swapping)
    assert_ok(marked.publish())
    assert (moved / "target").is_dir()
    assert state_of(birds) == before


@pytest.mark.parametrize("function", ["_is_own", "remove_folder"])
def test_a_parent_that_becomes_a_link_before_the_removal_leads_nowhere(
    function: str, marked: SmallNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    birds, moved = canaries(marked.folder), marked.folder / "moved"
    (birds / "target").mkdir()
    (birds / "target" / "bird").touch()
    before = state_of(birds)
    assert_ok(marked.publish())
    real = getattr(directory_targets, function)

    def swapping(*arguments: Any, **options: Any) -> Any:
        marked.pods.rename(moved)
        marked.pods.symlink_to(birds)
        return real(*arguments, **options)

    monkeypatch.setattr(directory_targets, function, swapping)
    assert_ok(marked.unpublish())
    assert not (moved / "target").exists()
    assert state_of(birds) == before
