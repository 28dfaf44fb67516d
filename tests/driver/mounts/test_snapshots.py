"""Snapshots, clones and their metadata, of volumes with real contents."""

from __future__ import annotations

import threading
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from mockdriver.driver.mounts.blocks import BLOCK_BYTES
from tests.driver.mounts.bound_node import BoundNode, read, wanted, write
from tests.driver.mounts.test_contents import every_kind, use
from tests.driver.small_driver import GIB, assert_ok

pytestmark = pytest.mark.mounts


def ask(node: BoundNode, rpc: str, **fields: Any) -> Any:
    return assert_ok(node.driver.ask(rpc, **fields))


def snapshot(node: BoundNode, name: str, volume: str = "vol-1") -> str:
    taken = ask(node, "CreateSnapshot", name=name, source_volume_id=volume).snapshot
    return str(taken.snapshot_id)


def restored(node: BoundNode, kind: str, **source: Any) -> Path:
    """Make a volume of something, use it on the node, and return a path to read from."""
    made = node.driver.create(
        f"of-{source}", volume_capabilities=[wanted(kind)], volume_content_source=source
    )
    volume = str(assert_ok(made).volume.volume_id)
    assert_ok(node.driver.publish(volume))
    return use(node, kind, volume)


@every_kind
def test_a_volume_has_what_was_there_when_its_source_was_cut(kind: str, node: BoundNode) -> None:
    file = use(node, kind)
    write(file, "older")
    id = snapshot(node, "s")
    write(file, "newer")
    assert read(restored(node, kind, snapshot={"snapshot_id": id})) == "older"
    assert read(restored(node, kind, volume={"volume_id": "vol-1"})) == "newer"
    ask(node, "DeleteSnapshot", snapshot_id=id)
    assert not (node.folder / "volumes" / id).exists()


def test_metadata_tells_the_blocks_that_were_written(node: BoundNode) -> None:
    device = use(node, "block")

    def blocks(rpc: str, **ids: str) -> list[tuple[int, int]]:
        found = ask(node, rpc, **ids).block_metadata
        return [(item.byte_offset // BLOCK_BYTES, item.size_bytes) for item in found]

    empty = snapshot(node, "empty")
    with device.open("r+b") as file:
        file.seek(7 * BLOCK_BYTES)
        file.write(b"hello")
    full = snapshot(node, "full")
    assert blocks("GetMetadataAllocated", snapshot_id=empty) == []
    assert blocks("GetMetadataAllocated", snapshot_id=full) == [(7, BLOCK_BYTES)]
    delta = {"base_snapshot_id": empty, "target_snapshot_id": full}
    assert blocks("GetMetadataDelta", **delta) == [(7, BLOCK_BYTES)]
    assert blocks("GetMetadataDelta", **(delta | {"base_snapshot_id": full})) == []


def test_a_group_is_what_all_of_them_held_at_one_moment(node: BoundNode) -> None:
    log, data = (use(node, "ext4", volume) for volume in ("vol-1", "vol-2"))
    for file in (log, data):
        write(file, "10000")
    is_over = threading.Event()

    def work() -> None:
        """Write each number first into the log, and then into the data."""
        for number in count(10_000):
            for file in (log, data):
                write(file, str(number))
            if is_over.is_set():
                return

    worker = threading.Thread(target=work)
    worker.start()
    try:
        volumes = ["vol-1", "vol-2"]
        group = ask(node, "CreateVolumeGroupSnapshot", name="g", source_volume_ids=volumes)
    finally:
        is_over.set()
        worker.join()
    ids = {it.source_volume_id: it.snapshot_id for it in group.group_snapshot.snapshots}
    logged, held = (
        int(read(restored(node, "ext4", snapshot={"snapshot_id": ids[volume]})))
        for volume in volumes
    )
    assert held <= logged <= held + 1


def test_a_volume_in_use_grows(node: BoundNode) -> None:
    folder = str(use(node, "xfs").parent)

    def total_bytes() -> int:
        stats = ask(node, "NodeGetVolumeStats", volume_id="vol-1", volume_path=folder)
        return int(stats.usage[0].total)

    before = total_bytes()
    larger = {"required_bytes": 5 * GIB}
    grown = ask(node, "ControllerExpandVolume", volume_id="vol-1", capacity_range=larger)
    assert (grown.capacity_bytes, grown.node_expansion_required) == (5 * GIB, True)
    assert total_bytes() == before
    ask(node, "NodeExpandVolume", volume_id="vol-1", volume_path=folder)
    assert total_bytes() > before + 1.9 * GIB
