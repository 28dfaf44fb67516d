"""NodeGetVolumeStats: byte and inode usage, and path validation."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from csi_spec import csi_pb2
from tests.driver.small_driver import GIB, assert_ok
from tests.driver.small_node import BLOCK, SmallNode

BYTES, INODES = csi_pb2.VolumeUsage.BYTES, csi_pb2.VolumeUsage.INODES
SIZE_GIB = 3
"""The size of the disks of a SmallNode."""


@pytest.fixture
def node(tmp_path: Path) -> SmallNode:
    return SmallNode(tmp_path).stage_and_publish()


def usage(node: SmallNode, path: Path | None = None) -> dict[int, tuple[int, int, int]]:
    """Return (used, available, total) for each unit."""
    response = assert_ok(node.stats(path=path))
    return {item.unit: (item.used, item.available, item.total) for item in response.usage}


def test_usage_counts_file_bytes_and_inodes(node: SmallNode) -> None:
    (node.target / "a").write_bytes(b"x" * 1000)
    (node.target / "directory").mkdir()
    (node.target / "directory" / "b").write_bytes(b"x" * 24)
    found = usage(node)
    assert found[BYTES] == (1024, SIZE_GIB * GIB - 1024, SIZE_GIB * GIB)
    assert found[INODES][0] == 3


def test_symlinks_are_counted_but_not_followed(node: SmallNode, tmp_path: Path) -> None:
    (tmp_path / "big").write_bytes(b"x" * 100_000)
    (tmp_path / "many").mkdir()
    for number in range(50):
        (tmp_path / "many" / str(number)).touch()
    (node.target / "to-a-file").symlink_to(tmp_path / "big")
    (node.target / "to-a-directory").symlink_to(tmp_path / "many")
    found = usage(node)
    assert found[BYTES][0] < 1_000
    assert found[INODES][0] == 2


def test_block_volume_reports_only_its_total_size(tmp_path: Path) -> None:
    node = SmallNode(tmp_path)
    assert_ok(node.stage(volume_capability=BLOCK))
    assert_ok(node.publish(volume_capability=BLOCK))
    for path in (node.target, node.staging):
        (only,) = assert_ok(node.stats(path=path)).usage
        assert only == csi_pb2.VolumeUsage(unit=BYTES, total=SIZE_GIB * GIB)


@pytest.mark.parametrize("path", ["some/path", ".", "{}x", "{}/a"])
def test_volume_stats_for_a_path_without_the_volume_returns_not_found(
    path: str, node: SmallNode
) -> None:
    result = node.stats(path=path.format(node.target))
    assert result.code == "NOT_FOUND"
    assert result.message.startswith("volume_path: volume 'vol-1' is not staged or published at ")


@pytest.mark.parametrize("path", ["/", "//", "/..", "/\0", "/" + "x" * 300, "{}/.."])
def test_invalid_volume_path_returns_invalid_argument(path: str, node: SmallNode) -> None:
    result = node.stats(path=path.format(node.target))
    assert result.code == "INVALID_ARGUMENT"
    assert result.message.startswith("volume_path: ")


def test_target_replaced_by_a_symlink_reports_no_usage(node: SmallNode, tmp_path: Path) -> None:
    (tmp_path / "secret").write_bytes(b"x" * 100)
    node.target.rmdir()
    node.target.symlink_to(tmp_path)
    assert usage(node)[BYTES][0] == 0


@pytest.mark.slow
def test_usage_scan_is_bounded_in_deep_or_large_directories(node: SmallNode) -> None:
    deep = os.open(node.target, os.O_RDONLY)
    for _ in range(1_500):
        os.mkdir("d", dir_fd=deep)
        inner = os.open("d", os.O_RDONLY, dir_fd=deep)
        os.close(deep)
        deep = inner
    os.close(deep)
    full = node.target / "full"
    full.mkdir()
    for number in range(11_000):
        (full / str(number)).touch()
    inodes = usage(node)[INODES][0]
    assert 10_000 < inodes <= 12_501
    assert_ok(node.unpublish())
    assert not node.target.exists()
