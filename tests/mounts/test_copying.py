"""Snapshots and clones with a full disk, concurrent writers and a change of format."""

import subprocess

import pytest

from mockdriver.mounts import file_systems
from mockdriver.mounts.volume_data import VolumeData
from mockdriver.testing import ControlError, start
from tests.driver.small_driver import GIB, assert_ok
from tests.mounts.bound_node import BoundNode, capability_for, private_mount_namespace, read, write
from tests.mounts.volume_contents import call_ok, mount_volume, publish_copy, snapshot

pytestmark = pytest.mark.mounts


def snapshot_group(node):
    return node.driver.call_with_fields(
        "CreateVolumeGroupSnapshot", name="g", source_volume_ids=["vol-1", "vol-2"]
    )


def clone(node, kind):
    source = {"volume": {"volume_id": "vol-1"}}
    return node.driver.create(
        "c", volume_capabilities=[capability_for(kind)], volume_content_source=source
    )


def stored_volumes(node):
    return sorted(path.name for path in (node.directory / "volumes").iterdir() if path.is_dir())


@pytest.mark.parametrize("kind", ["directory", "block"])
def test_snapshot_or_clone_on_a_full_host_disk_fails_and_leaves_no_partial_copy(tmp_path, kind):
    with private_mount_namespace():
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1m", "none", tmp_path], check=True)
        node = BoundNode(tmp_path)
        node.attach("vol-2")
        write(mount_volume(node, kind), "x" * 700_000)
        single = node.driver.call_with_fields("CreateSnapshot", name="s", source_volume_id="vol-1")
        assert {single.code, clone(node, kind).code, snapshot_group(node).code} == {
            "RESOURCE_EXHAUSTED"
        }
        assert stored_volumes(node) == ["vol-1"]
        node.close()


@pytest.mark.parametrize("kind", ["ext4", "xfs"])
def test_file_system_frozen_by_the_co_stays_frozen(node, kind):
    file = mount_volume(node, kind)
    write(file, "hello")
    subprocess.run(["fsfreeze", "--freeze", file.parent], check=True)
    try:
        id = snapshot(node, "s")
        # A restarted driver calls `thaw`, which must undo only a freeze that the driver made.
        file_systems.thaw(node.contents.image("vol-1"))
    finally:
        # This command fails if the file system is no longer frozen.
        subprocess.run(["fsfreeze", "--unfreeze", file.parent], check=True)
    assert read(publish_copy(node, kind, snapshot={"snapshot_id": id})) == "hello"


def write_after_each_copy(node, kind, monkeypatch, times):
    files, numbers = [mount_volume(node, kind, id) for id in ("vol-1", "vol-2")], list(range(times))
    copy_to = VolumeData.copy_to

    def copy_and_write(self, new):
        copy_to(self, new)
        if numbers:
            number = numbers.pop()
            for file in files:
                write(file, f"n={number:03}")

    monkeypatch.setattr(VolumeData, "copy_to", copy_and_write)


@pytest.mark.parametrize("kind", ["directory", "block"])
def test_group_snapshot_is_retried_after_a_write(node, kind, monkeypatch):
    write_after_each_copy(node, kind, monkeypatch, times=1)
    first, second = (
        read(publish_copy(node, kind, snapshot={"snapshot_id": member.snapshot_id}))
        for member in assert_ok(snapshot_group(node)).group_snapshot.snapshots
    )
    assert first == second == "n=000"


@pytest.mark.parametrize("kind", ["directory", "block"])
def test_group_snapshot_fails_under_constant_writes(node, kind, monkeypatch):
    write_after_each_copy(node, kind, monkeypatch, times=100)
    assert snapshot_group(node).code == "FAILED_PRECONDITION"
    assert stored_volumes(node) == ["vol-1", "vol-2"]


@pytest.mark.parametrize("kind", ["ext4", "xfs"])
def test_snapshot_can_be_restored_from_file_system_to_block_and_back(node, kind):
    write(mount_volume(node, kind), "hello")
    device = publish_copy(node, "block", snapshot={"snapshot_id": snapshot(node, "s")})
    assert device.is_block_device()
    assert file_systems.detect(device) == kind
    assert read(publish_copy(node, kind, volume={"volume_id": device.name})) == "hello"


@pytest.mark.parametrize(
    ("source", "kind"),
    [
        ("ext4", "xfs"),
        ("directory", "ext3"),
        ("directory", "block"),
        ("directory", "ext4"),
        ("block", "ext4"),
    ],
)
def test_controller_rejects_a_volume_capability_that_does_not_match_the_stored_data(
    node, source, kind
):
    write(mount_volume(node, source), "hello")
    assert clone(node, kind).code == "INVALID_ARGUMENT"
    response = call_ok(
        node,
        "ValidateVolumeCapabilities",
        volume_id="vol-1",
        volume_capabilities=[capability_for(kind)],
    )
    assert not response.HasField("confirmed")


def test_unsupported_file_system_is_rejected_at_creation(node):
    assert (
        node.driver.create("v", volume_capabilities=[capability_for("ext3")]).code
        == "INVALID_ARGUMENT"
    )


def test_directory_snapshots_require_a_full_backup(node):
    write(mount_volume(node, "directory"), "hello")
    base, target = snapshot(node, "a"), snapshot(node, "b")
    delta = node.driver.call_with_fields(
        "GetMetadataDelta", base_snapshot_id=base, target_snapshot_id=target
    )
    assert delta.code == "FAILED_PRECONDITION"
    (extent,) = call_ok(node, "GetMetadataAllocated", snapshot_id=target).block_metadata
    assert (extent.byte_offset, extent.size_bytes) == (0, 3 * GIB)


def test_snapshot_delta_from_an_unaligned_offset_returns_whole_blocks_inside_the_volume(node):
    device, base = mount_volume(node, "block"), snapshot(node, "a")
    with device.open("r+b") as file:
        file.seek(3 * GIB - 1)
        file.write(b"x")
    ids = {"base_snapshot_id": base, "target_snapshot_id": snapshot(node, "b")}
    (extent,) = call_ok(
        node, "GetMetadataDelta", **ids, starting_offset=3 * GIB - 100
    ).block_metadata
    assert (extent.byte_offset, extent.size_bytes) == (3 * GIB - 4096, 4096)


def test_control_api_adds_no_snapshot_if_the_host_disk_is_full(tmp_path):
    with private_mount_namespace():
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1m", "none", tmp_path], check=True)
        with start(serve_options=["--node-mounts=bind", f"--volumes-dir={tmp_path}/v"]) as mock:
            mock.cloud.AddDisk(id="a")
            # Cloning creates the volume's data directory, so the test can write to it without
            # publishing.
            clone = mock.csi.controller.CreateVolume(
                name="clone",
                volume_capabilities=[capability_for("block")],
                volume_content_source={"volume": {"volume_id": "a"}},
            ).volume.volume_id
            write(tmp_path / "v" / clone / "block", "x" * 700_000)
            with pytest.raises(ControlError, match="no space left"):
                mock.cloud.AddDiskSnapshot(id="s", disk=clone)
            assert mock.csi.controller.ListSnapshots().entries == []
