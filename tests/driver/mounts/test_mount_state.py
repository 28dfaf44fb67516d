"""What is mounted on all nodes is kept and put back, on the disk too."""

from __future__ import annotations

from pathlib import Path

import pytest

from mockdriver.driver.mounts.directory_targets import DirectoryTargets
from mockdriver.driver.mounts.mount_table import MountTables, Published
from mockdriver.driver.mounts.targets import Target, VolumeAccess
from mockdriver.runtime import VirtualRuntime

FOLDER = VolumeAccess(b"", 1)
FILE = VolumeAccess(b"block", 1, block=True)


class Node:
    """The mount table of `i-1`, with real files."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.tables = MountTables(VirtualRuntime())
        self.targets = DirectoryTargets()

    def mount(self, name: str, volume_id: str = "vol", use: VolumeAccess = FOLDER) -> Path:
        path = self.folder / name
        made = self.targets.publish(Target(str(path), volume_id, use))
        self.tables.of_node("i-1").published[str(path)] = Published(volume_id, use, made)
        return path

    def unmount(self, name: str) -> None:
        table, path = self.tables.of_node("i-1"), str(self.folder / name)
        published = table.published[path]
        self.targets.unpublish(Target(path, published.volume_id, made=published.made))
        del table.published[path]

    def published(self) -> dict[str, str]:
        table = self.tables.of_node("i-1")
        return {Path(path).name: item.volume_id for path, item in table.published.items()}


@pytest.fixture
def node(tmp_path: Path) -> Node:
    return Node(tmp_path)


def test_what_was_mounted_since_is_gone_from_table_and_disk(node: Node) -> None:
    state = node.tables.state()
    paths = [node.mount("a"), node.mount("b", use=FILE)]
    (paths[0] / "data").write_text("x")
    node.tables.restore(state, node.targets)
    assert node.published() == {}
    assert not any(path.exists() for path in paths)
    assert node.tables.of_node("i-1").targets_of("vol") == []


def test_what_was_unmounted_since_is_there_again(node: Node) -> None:
    folder, file = node.mount("a"), node.mount("b", use=FILE)
    state = node.tables.state()
    node.unmount("a")
    node.unmount("b")
    node.tables.restore(state, node.targets)
    assert node.published() == {"a": "vol", "b": "vol"}
    assert (folder.is_dir(), file.is_file()) == (True, True)
    node.unmount("a")
    assert not folder.exists()


def test_what_cannot_be_mounted_again_is_forgotten(node: Node) -> None:
    node.mount("a")
    state = node.tables.state()
    node.unmount("a")
    (node.folder / "a").write_text("somebody else's")
    node.tables.restore(state, node.targets)
    assert node.published() == {}
    assert (node.folder / "a").read_text() == "somebody else's"


def test_one_node_can_be_forgotten(node: Node) -> None:
    path = node.mount("a")
    node.tables.of_node("i-2").staged["vol", "/staging"] = FOLDER
    node.tables.forget_node("i-1", node.targets)
    node.tables.forget_node("none", node.targets)
    assert not path.exists()
    assert list(node.tables.state()) == ["i-2"]
