"""Restoring the mount tables also updates the target paths on disk."""

from __future__ import annotations

from pathlib import Path

import pytest

from mockdriver.mounts.directory_targets import DirectoryTargets
from mockdriver.mounts.mount_table import MountTables, Published
from mockdriver.mounts.targets import Target, VolumeAccess
from mockdriver.runtime import VirtualRuntime

MOUNT = VolumeAccess(b"", 1)
BLOCK = VolumeAccess(b"block", 1, block=True)


class Node:
    """The mount table of `i-1`, with real files."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.tables = MountTables(VirtualRuntime())
        self.targets = DirectoryTargets()

    def mount(self, name: str, volume_id: str = "vol", use: VolumeAccess = MOUNT) -> Path:
        path = self.directory / name
        identity = self.targets.publish(Target(str(path), volume_id, use))
        self.tables.of_node("i-1").published[str(path)] = Published(volume_id, use, identity)
        return path

    def unmount(self, name: str) -> None:
        table, path = self.tables.of_node("i-1"), str(self.directory / name)
        published = table.published[path]
        self.targets.unpublish(Target(path, published.volume_id, identity=published.identity))
        del table.published[path]

    def published(self) -> dict[str, str]:
        table = self.tables.of_node("i-1")
        return {Path(path).name: item.volume_id for path, item in table.published.items()}


@pytest.fixture
def node(tmp_path: Path) -> Node:
    return Node(tmp_path)


def test_restore_removes_targets_published_since_the_snapshot(node: Node) -> None:
    state = node.tables.state()
    paths = [node.mount("a"), node.mount("b", use=BLOCK)]
    (paths[0] / "data").write_text("x")
    node.tables.restore(state, node.targets)
    assert node.published() == {}
    assert not any(path.exists() for path in paths)
    assert node.tables.of_node("i-1").target_paths_of("vol") == []


def test_restore_recreates_targets_unpublished_since_the_snapshot(node: Node) -> None:
    directory, file = node.mount("a"), node.mount("b", use=BLOCK)
    state = node.tables.state()
    node.unmount("a")
    node.unmount("b")
    node.tables.restore(state, node.targets)
    assert node.published() == {"a": "vol", "b": "vol"}
    assert (directory.is_dir(), file.is_file()) == (True, True)
    node.unmount("a")
    assert not directory.exists()


def test_restore_drops_a_target_that_cannot_be_recreated(node: Node) -> None:
    node.mount("a")
    state = node.tables.state()
    node.unmount("a")
    (node.directory / "a").write_text("foreign")
    node.tables.restore(state, node.targets)
    assert node.published() == {}
    assert (node.directory / "a").read_text() == "foreign"


def test_forget_node_removes_only_that_nodes_mounts(node: Node) -> None:
    path = node.mount("a")
    node.tables.of_node("i-2").staged["vol", "/staging"] = MOUNT
    node.tables.forget_node("i-1", node.targets)
    node.tables.forget_node("none", node.targets)
    assert not path.exists()
    assert list(node.tables.state()) == ["i-2"]
