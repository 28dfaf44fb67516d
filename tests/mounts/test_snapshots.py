"""Snapshots, clones, block metadata and expansion for volumes with real data."""

from __future__ import annotations

import threading
from itertools import count

import pytest

from mockdriver.mounts.blocks import BLOCK_BYTES
from tests.driver.small_driver import GIB
from tests.mounts.bound_node import BoundNode, read, write
from tests.mounts.volume_contents import call_ok, every_kind, mount_volume, publish_copy, snapshot

pytestmark = pytest.mark.mounts


@every_kind
def test_restored_and_cloned_volumes_have_point_in_time_data(kind: str, node: BoundNode) -> None:
    file = mount_volume(node, kind)
    write(file, "older")
    id = snapshot(node, "s")
    write(file, "newer")
    assert read(publish_copy(node, kind, snapshot={"snapshot_id": id})) == "older"
    assert read(publish_copy(node, kind, volume={"volume_id": "vol-1"})) == "newer"
    call_ok(node, "DeleteSnapshot", snapshot_id=id)
    assert not (node.directory / "volumes" / id).exists()


def test_snapshot_metadata_lists_the_written_blocks(node: BoundNode) -> None:
    device = mount_volume(node, "block")

    def blocks(rpc: str, **ids: str) -> list[tuple[int, int]]:
        extents = call_ok(node, rpc, **ids).block_metadata
        return [(item.byte_offset // BLOCK_BYTES, item.size_bytes) for item in extents]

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


def test_group_snapshot_preserves_write_order_across_volumes(node: BoundNode) -> None:
    log, data = (mount_volume(node, "ext4", volume) for volume in ("vol-1", "vol-2"))
    for file in (log, data):
        write(file, "10000")
    stop = threading.Event()

    def work() -> None:
        """Write each number to the log volume first, then to the data volume."""
        for number in count(10_000):
            for file in (log, data):
                write(file, str(number))
            if stop.is_set():
                return

    worker = threading.Thread(target=work)
    worker.start()
    try:
        volumes = ["vol-1", "vol-2"]
        group = call_ok(node, "CreateVolumeGroupSnapshot", name="g", source_volume_ids=volumes)
    finally:
        stop.set()
        worker.join()
    ids = {member.source_volume_id: member.snapshot_id for member in group.group_snapshot.snapshots}
    logged, stored = (
        int(read(publish_copy(node, "ext4", snapshot={"snapshot_id": ids[volume]})))
        for volume in volumes
    )
    assert stored <= logged <= stored + 1


def test_file_system_grows_only_after_node_expand_volume(node: BoundNode) -> None:
    directory = str(mount_volume(node, "xfs").parent)

    def total_bytes() -> int:
        stats = call_ok(node, "NodeGetVolumeStats", volume_id="vol-1", volume_path=directory)
        return int(stats.usage[0].total)

    before = total_bytes()
    larger = {"required_bytes": 5 * GIB}
    expanded = call_ok(node, "ControllerExpandVolume", volume_id="vol-1", capacity_range=larger)
    assert (expanded.capacity_bytes, expanded.node_expansion_required) == (5 * GIB, True)
    assert total_bytes() == before
    call_ok(node, "NodeExpandVolume", volume_id="vol-1", volume_path=directory)
    assert total_bytes() > before + 1.9 * GIB
