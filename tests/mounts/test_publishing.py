"""Publishing with real mounts: write protection, retries, inline volumes and sizes."""

import mmap
import os
import stat
import subprocess

import pytest

from mockdriver.mounts.file_descriptors import closing
from mockdriver.mounts.targets import Target, VolumeAccess
from tests.driver.small_driver import Mode, assert_ok
from tests.driver.small_node import publish_inline
from tests.mounts.bound_node import (
    BoundNode,
    capability_for,
    mount_volume,
    private_mount_namespace,
    read,
    unmount_volume,
    write,
)

pytestmark = pytest.mark.mounts

every_kind = pytest.mark.parametrize("kind", ["directory", "ext4", "block"])
READ_ONLY = "Read-only file system|Operation not permitted"


@every_kind
@pytest.mark.parametrize("mode", [Mode.SINGLE_NODE_READER_ONLY, Mode.MULTI_NODE_READER_ONLY])
def test_reader_only_access_modes_reject_writes(node, kind, mode):
    volume, capability = node.attach_shared(), capability_for(kind, "rw", mode=mode)
    assert_ok(node.stage(volume, volume_capability=capability))
    assert_ok(node.publish(volume, volume_capability=capability))
    with pytest.raises(OSError, match=READ_ONLY):
        write(node.target if kind == "block" else node.target / "file", "hello")


def test_readonly_attachment_rejects_writes(node):
    assert_ok(node.driver.publish("vol-1", readonly=True))
    with pytest.raises(OSError, match=READ_ONLY):
        write(mount_volume(node, "directory"), "hello")


def test_readonly_block_target_sees_new_data_with_direct_io_or_at_a_new_path(node):
    capability, reader = (
        capability_for("block", mode=Mode.SINGLE_NODE_MULTI_WRITER),
        node.pods / "reader",
    )
    assert_ok(node.stage(volume_capability=capability))
    assert_ok(node.publish(volume_capability=capability))
    write(node.target, "older")
    assert_ok(node.publish(path=reader, volume_capability=capability, readonly=True))
    assert read(reader) == "older"
    with closing(os.open(node.target, os.O_WRONLY | os.O_SYNC)) as device:
        os.write(device, b"newer")
    with closing(os.open(reader, os.O_DIRECT)) as device, mmap.mmap(-1, 4096) as aligned:
        os.readv(device, [aligned])
        assert aligned[:5] == b"newer"
    assert_ok(node.publish(path=node.pods / "late", volume_capability=capability, readonly=True))
    assert read(node.pods / "late") == "newer"


@pytest.mark.parametrize(("readonly", "expected"), [(True, (0, 0o4755)), (False, (77, 0o4775))])
def test_mount_group_skips_readonly_volumes_and_keeps_setuid(node, readonly, expected):
    file = mount_volume(node, "directory")
    file.touch()
    file.chmod(0o4755)
    unmount_volume(node)
    status = mount_volume(node, "directory", group="77", readonly=readonly).stat()
    assert (status.st_gid, stat.S_IMODE(status.st_mode)) == expected


@pytest.mark.parametrize("kind", ["directory", "ext4", "xfs"])
def test_selinux_mount_and_userspace_options_are_accepted(node, kind):
    context = 'context="system_u:object_r:container_file_t:s0:c15,c25"'
    write(
        mount_volume(node, kind, "atime,_netdev", "nofail", "x-a.b=1", "dirsync", context), "hello"
    )
    assert node.stats().ok


@every_kind
def test_repeated_publish_restores_a_missing_mount(node, kind):
    write(mount_volume(node, kind), "hello")
    subprocess.run(["umount", node.target], check=True)
    assert read(mount_volume(node, kind)) == "hello"
    assert node.mounts() == ["pods/target"]


def test_rejected_stage_does_not_format_the_volume(node):
    response = node.stage(volume_capability=capability_for("ext4", "commit=hunter2"))
    assert response.code == "INVALID_ARGUMENT"
    assert "hunter2" not in response.message
    assert node.contents.image("vol-1") is None


def test_rejected_publish_changes_no_data(node):
    mount_volume(node, "directory")
    assert_ok(node.unpublish())
    node.target.write_text("occupied")
    assert (
        node.publish(volume_capability=capability_for("directory", group="77")).code
        == "FAILED_PRECONDITION"
    )
    assert publish_inline(node).code == "FAILED_PRECONDITION"
    assert (node.directory / "volumes/vol-1/files").stat().st_gid == 0
    assert list(node.directory.glob("volumes/csi-*")) == []


@pytest.mark.parametrize("kind", ["directory", "ext4"])
def test_inline_data_survives_a_restart_and_is_deleted_by_unpublish(tmp_path, kind):
    with private_mount_namespace():
        node = BoundNode(tmp_path)
        assert_ok(publish_inline(node, volume_capability=capability_for(kind)))
        write(node.target / "file", "hello")
        node = node.restarted()
        assert node.contents.volumes() == []
        assert read(node.target / "file") == "hello"
        assert node.stats("csi-abc").ok
        assert_ok(node.unpublish("csi-abc"))
        assert node.mounts() == list(tmp_path.glob("volumes/csi-*")) == []
        node.close()


@pytest.mark.parametrize("kind", ["ext4", "xfs", "block"])
@pytest.mark.parametrize("size", [1, 2**30 + 1, 10**10])
def test_volume_of_any_size_can_be_published_below_a_symlink(node, kind, size):
    (node.directory / "link").symlink_to(node.pods)
    access = VolumeAccess(capability_for(kind).SerializeToString(), 1, block=kind == "block")
    target = Target(f"{node.directory}/link/target", "v", access, size, follow_symlinks=True)
    node.targets.publish(target)
    node.targets.grow(target)
    write(node.target if access.block else node.target / "file", "hello")
    assert node.contents.image("v").stat().st_size >= size
    assert node.targets.unpublish(target)
    assert node.mounts() == []
