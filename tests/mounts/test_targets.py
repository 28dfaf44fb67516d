"""How NodePublishVolume creates directory targets, and how NodeUnpublishVolume removes them."""

from __future__ import annotations

import os
import stat
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from csi_spec import csi_pb2
from mockdriver.mounts import directory_targets
from mockdriver.mounts.directory_targets import DirectoryTargets
from mockdriver.mounts.targets import Target, VolumeAccess
from tests.driver.small_driver import assert_ok, capability
from tests.driver.small_node import BLOCK, SmallNode
from tests.mounts import xattrs
from tests.mounts.watched_tree import canaries, state_of

MOUNT = capability()


@pytest.fixture(params=["xattrs", "no-xattrs", "no-xattr-functions"])
def node(
    request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> SmallNode:
    """Return a node with `vol-1` staged. Tests run both with and without extended attributes."""
    if request.param == "xattrs":
        xattrs.enable(monkeypatch, tmp_path)
    elif request.param == "no-xattrs":
        xattrs.disable(monkeypatch)
    else:
        xattrs.remove_functions(monkeypatch)
    node = SmallNode(tmp_path)
    assert_ok(node.stage())
    return node


@pytest.fixture
def xattr_node(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> SmallNode:
    """Return a node with `vol-1` staged, with support for extended attributes."""
    xattrs.enable(monkeypatch, tmp_path)
    node = SmallNode(tmp_path)
    assert_ok(node.stage())
    return node


def mode_of(path: Path) -> int:
    return stat.S_IMODE(path.stat().st_mode)


def staged_for_block(node: SmallNode) -> SmallNode:
    assert_ok(node.unstage())
    assert_ok(node.stage(volume_capability=BLOCK))
    return node


# ---------------------------------------------------------------------------- creation and removal


def test_publish_creates_a_directory_and_unpublish_removes_it(node: SmallNode) -> None:
    before = state_of(node.directory)
    assert_ok(node.publish())
    assert node.target.is_dir()
    assert list(node.target.iterdir()) == []
    assert_ok(node.unpublish())
    assert state_of(node.directory) == before


def test_block_target_is_an_empty_file(node: SmallNode) -> None:
    staged_for_block(node)
    before = state_of(node.directory)
    assert_ok(node.publish(volume_capability=BLOCK))
    assert stat.S_ISREG(node.target.lstat().st_mode)
    assert node.target.read_bytes() == b""
    assert_ok(node.unpublish())
    assert state_of(node.directory) == before


@pytest.mark.parametrize("requested", [MOUNT, BLOCK], ids=["mount", "block"])
def test_readonly_target_has_no_write_permission(
    requested: csi_pb2.VolumeCapability, node: SmallNode
) -> None:
    assert_ok(node.unstage())
    assert_ok(node.stage(volume_capability=requested))
    assert_ok(node.publish(volume_capability=requested, readonly=True))
    assert mode_of(node.target) & 0o222 == 0
    assert_ok(node.unpublish())
    assert_ok(node.publish(volume_capability=requested))
    assert mode_of(node.target) & 0o200
    assert_ok(node.unpublish())
    assert not node.target.exists()


def test_block_volume_is_rejected_when_serving_a_kubelet(tmp_path: Path) -> None:
    node = SmallNode(tmp_path, targets=DirectoryTargets(for_kubelet=True))
    assert_ok(node.stage(volume_capability=BLOCK))
    response = node.publish(volume_capability=BLOCK)
    assert response.code == "INVALID_ARGUMENT"
    assert response.message == (
        "volume_capability.block: the kubelet requires a real block device; use --node-mounts bind"
    )
    assert not node.target.exists()


# ---------------------------------------------------------------------------------- existing paths


def non_empty_directory(target: Path) -> None:
    target.mkdir()
    (target / "bird").touch()


def non_empty_file(target: Path) -> None:
    target.write_text("sings")


def pipe(target: Path) -> None:
    os.mkfifo(target)


@pytest.mark.parametrize("create", [non_empty_directory, non_empty_file, Path.touch, pipe])
def test_publish_rejects_an_occupied_target_path(
    create: Callable[[Path], object], node: SmallNode
) -> None:
    create(node.target)
    before = state_of(node.directory)
    response = node.publish()
    assert response.code == "FAILED_PRECONDITION"
    assert response.message == (
        f"target_path: '{node.target}' already exists and is not an empty directory"
    )
    assert node.unpublish().ok
    assert state_of(node.directory) == before


@pytest.mark.parametrize(
    "destination",
    ["canaries", "canaries/empty", "canaries/nothing-in-it", "no-such", "pods/target"],
)
@pytest.mark.parametrize("requested", [MOUNT, BLOCK], ids=["mount", "block"])
def test_symlink_at_the_target_is_rejected_and_left_in_place(
    requested: csi_pb2.VolumeCapability, destination: str, node: SmallNode
) -> None:
    assert_ok(node.unstage())
    assert_ok(node.stage(volume_capability=requested))
    canaries(node.directory)
    node.target.symlink_to(node.directory / destination)
    before = state_of(node.directory)
    response = node.publish(volume_capability=requested)
    assert response.code == "INVALID_ARGUMENT"
    assert response.message == (
        f"target_path: '{node.target}' is a symbolic link; the last path component must not be one"
    )
    assert node.unpublish().ok
    assert state_of(node.directory) == before


def test_symlink_in_a_parent_is_rejected_by_publish_and_unpublish(node: SmallNode) -> None:
    protected = canaries(node.directory)
    before = state_of(node.directory)
    for link, path in (("to-the-full", "target"), ("to-nowhere", "a/b"), ("to-a-bird", "target")):
        target = protected / link / path
        for response in (node.publish(path=target), node.unpublish(path=target)):
            assert response.code == "INVALID_ARGUMENT"
            assert response.message == (
                f"target_path: '{protected / link}' is a symbolic link; to allow it, "
                "set driver.follow_symlinks: true in the scenario"
            )
    assert state_of(node.directory) == before


# ----------------------------------------------------------------------------------- staging paths


@pytest.mark.parametrize(
    ("create", "code", "message"),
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
def test_staging_path_must_be_a_directory(
    create: Callable[[Path], object] | None, code: str, message: str, node: SmallNode
) -> None:
    path = node.directory / "other-staging"
    if create is not None:
        create(path)
    before = state_of(node.directory)
    response = node.stage(path=path)
    assert response.code == code
    assert response.message == f"staging_target_path: {message.format(path)}"
    assert node.unstage(path=path).ok
    assert state_of(node.directory) == before


# ----------------------------------------------------------------------------------- foreign files


def test_unpublish_leaves_a_directory_that_replaced_the_target(node: SmallNode) -> None:
    assert_ok(node.publish())
    node.target.rename(node.pods / "moved")
    non_empty_directory(node.target)
    before = state_of(node.directory)
    assert node.unpublish().ok
    assert state_of(node.directory) == before


# ------------------------------------------------------------------------------- after a restart


def test_restarted_driver_unpublishes_a_target_created_before_the_restart(
    xattr_node: SmallNode,
) -> None:
    before = state_of(xattr_node.directory)
    assert_ok(xattr_node.publish())
    (xattr_node.target / "data").touch()
    assert_ok(xattr_node.restarted().unpublish())
    assert state_of(xattr_node.directory) == before


def test_restarted_driver_keeps_a_target_that_it_cannot_identify_without_xattrs(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    xattrs.disable(monkeypatch)
    node = SmallNode(tmp_path).stage_and_publish()
    before = state_of(tmp_path)
    assert node.restarted().unpublish().ok
    assert state_of(tmp_path) == before


# --------------------------------------------------------------------------------- volume ID xattrs


def test_target_is_identified_by_its_volume_id_xattr_rather_than_its_inode(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    xattrs.enable(monkeypatch, tmp_path)
    path = tmp_path / "target"
    assert DirectoryTargets().publish(Target(str(path), "vol-1", VolumeAccess(b"", 1))) is None
    identity = (path.stat().st_dev, path.stat().st_ino)
    assert not DirectoryTargets().unpublish(Target(str(path), "vol-2", identity=identity))
    assert path.is_dir()
    assert DirectoryTargets().unpublish(Target(str(path), "vol-1"))
    assert not path.exists()


# ----------------------------------------------------------------------------------- symlink races


def test_parent_replaced_by_a_symlink_does_not_redirect_publish(
    xattr_node: SmallNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    protected, moved = canaries(xattr_node.directory), xattr_node.directory / "moved"
    before = state_of(protected)

    original = os.mkdir

    def swap_in_symlink(path: Any, *arguments: Any, **options: Any) -> None:
        if path == b"target":
            xattr_node.pods.rename(moved)
            xattr_node.pods.symlink_to(protected)
        original(path, *arguments, **options)

    monkeypatch.setattr(os, "mkdir", swap_in_symlink)
    assert_ok(xattr_node.publish())
    assert (moved / "target").is_dir()
    assert state_of(protected) == before


@pytest.mark.parametrize("function", ["_belongs_to_volume", "remove_directory"])
def test_parent_replaced_by_a_symlink_does_not_redirect_unpublish(
    function: str, xattr_node: SmallNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    protected, moved = canaries(xattr_node.directory), xattr_node.directory / "moved"
    (protected / "target").mkdir()
    (protected / "target" / "bird").touch()
    before = state_of(protected)
    assert_ok(xattr_node.publish())
    original = getattr(directory_targets, function)

    def swap_in_symlink(*arguments: Any, **options: Any) -> Any:
        xattr_node.pods.rename(moved)
        xattr_node.pods.symlink_to(protected)
        return original(*arguments, **options)

    monkeypatch.setattr(directory_targets, function, swap_in_symlink)
    assert_ok(xattr_node.unpublish())
    assert not (moved / "target").exists()
    assert state_of(protected) == before
