"""Volume data ownership after a lost state file or an upgrade, and with stale mount records.

These tests use real processes and mounts.
"""

import shutil
import subprocess

import grpc
import pytest

from mockdriver.client import CallFailed
from mockdriver.mounts.ownership import LEGACY
from mockdriver.request_errors import NotUsable
from mockdriver.runtime import VirtualRuntime
from mockdriver.state.ownership.data_guard import DataGuard
from mockdriver.state.ownership.ledger import OwnershipLedger
from mockdriver.state.state_file import StateFile
from tests.agent.cluster import kill
from tests.agent.real_mounts import bind, local_agent, mounted_file
from tests.mounts.bound_node import capability_for, private_mount_namespace, read, write
from tests.waiting import wait_until

pytestmark = [pytest.mark.mounts, pytest.mark.slow]


@pytest.fixture(autouse=True)
def _own_mounts():
    with private_mount_namespace():
        yield


def stage_error(node, volume):
    with pytest.raises((grpc.RpcError, AssertionError)) as caught:
        node.stage(volume)
    return str(caught.value)


def test_upgrade_adopts_only_the_volumes_in_the_earlier_state_file(cluster, tmp_path):
    state = tmp_path / "state.db"
    cluster.start("--state", state, "--seed", "1")
    earlier, later = cluster.create("earlier"), "vol-00000002"
    assert cluster.server.stop() == 0
    # Rewrite the state file and create directories as a release that predates ownership tokens
    # would have left them.
    file = StateFile(state, VirtualRuntime().lock())
    file.open()
    location = '{"nodes":["a"],"latest":"a","source":""}'
    file.write(
        {
            ("process", "has_ledger"): None,
            ("agent", "a"): '{"deleted":["gone"]}',
            ("data_location", earlier): location,
        }
    )
    file.close()
    for node in "ab":
        (tmp_path / node).mkdir(mode=0o700)
        (tmp_path / node / ".mockdriver").touch()
        for volume in (earlier, later, "gone"):
            (tmp_path / node / volume / "files").mkdir(parents=True)
            write(tmp_path / node / volume / "files/file", "hello")

    cluster.start("--state", state, "--seed", "1")
    assert cluster.create("later") == later
    kill(cluster.server)
    cluster.start("--state", state, "--seed", "1")
    a, b = local_agent(cluster, "a"), local_agent(cluster, "b")

    assert read(mounted_file(a, earlier)) == "hello"
    a.unmount(earlier)
    assert "holds the data of another volume" in stage_error(a, later)
    assert "holds the data of another volume" in stage_error(b, earlier)
    a.unmount(later)
    b.unmount(earlier)
    cluster.control.state.Reset()
    wait_until(lambda: not (tmp_path / "a" / earlier).exists(), "the adopted data is removed")
    wait_until(lambda: "keeping" in b.server.log(), "the other node skips the deletion")
    assert [path.name for path in tmp_path.glob("a/[!.]*")] == [later]
    assert len(list(tmp_path.glob("b/*/files/file"))) == 3


@pytest.mark.extended_except(every=2)
@pytest.mark.parametrize("shared", [False, True])
def test_mounted_data_survives_a_reboot_a_reset_and_a_restart(cluster, tmp_path, shared):
    flags = ("--state", tmp_path / "state.db", *(bind(tmp_path / "a") if shared else ()))
    cluster.start(*flags)
    options = (*bind(tmp_path / "a"), *["--shared-volumes"] * shared)
    node, volume = cluster.agent("a", *options, share_mounts=True), cluster.create()
    file = mounted_file(node, volume)
    write(file, "hello")

    cluster.control.cloud.RebootInstance(id="a")
    (warning,) = cluster.control.state.Reset().warnings
    assert volume in warning
    assert f"mounted at {file.parent}" in warning
    kill(cluster.server)
    cluster.start(*flags)
    wait_until(lambda: "is still mounted" in node.server.log(), "the agent postpones the deletion")
    assert read(file) == "hello"

    subprocess.run(["umount", file.parent], check=True)
    wait_until(lambda: not (tmp_path / "a" / volume).exists(), "the data is removed")


@pytest.mark.extended_except(every=2)
@pytest.mark.parametrize("kind", ["ext4", "block"])
def test_shared_image_is_freed_after_its_target_is_unmounted_by_hand(cluster, tmp_path, kind):
    cluster.start(*bind(tmp_path / "a"))
    node = cluster.agent("a", *bind(tmp_path / "a"), "--shared-volumes", share_mounts=True)
    volume = cluster.create("pvc", capability_for(kind))
    file = mounted_file(node, volume, kind)
    write(file, "hello")

    cluster.control.cloud.RemoveDisk(id=volume, force=True)
    assert read(file) == "hello"

    subprocess.run(["umount", node.target(volume)], check=True)
    wait_until(lambda: not (tmp_path / "a" / volume).exists(), "the data is removed")


def test_controller_that_lost_its_state_leaves_shared_data_alone(cluster, tmp_path):
    flags = ("--state", tmp_path / "state.db", "--seed", "1", *bind(tmp_path / "shared"))
    cluster.start(*flags)
    options = (*bind(tmp_path / "shared"), "--shared-volumes")
    node, volume = cluster.agent("a", *options, share_mounts=True), cluster.create()
    write(mounted_file(node, volume), "hello")
    node.unmount(volume)
    assert cluster.server.stop() == 0
    shutil.move(tmp_path / "state.db", tmp_path / "lost.db")

    cluster.start(*flags)
    node.wait_until_connected()
    assert cluster.create() == volume
    assert "holds the data of another volume" in stage_error(node, volume)
    node.unmount(volume)
    cluster.control.state.Reset()

    assert read(tmp_path / "shared" / volume / "files/file") == "hello"


@pytest.mark.extended
def test_deleted_disk_blocks_a_reset_only_while_an_agent_has_it_mounted(cluster):
    cluster.start()
    node, staged, published = local_agent(cluster, "a"), cluster.create("1"), cluster.create("2")
    node.stage(staged)
    target = node.mount(published)
    for volume in (staged, published):
        cluster.control.cloud.RemoveDisk(id=volume, force=True)

    with pytest.raises(CallFailed, match=f"ClearMounts`: '{published}' is published on node 'a'"):
        cluster.control.state.Reset()
    subprocess.run(["umount", target], check=True)
    cluster.control.state.Reset()

    assert not cluster.control.state.ListMounts().mounts


def test_clear_mounts_allows_a_reset_without_deleting_mounted_data(cluster):
    cluster.start()
    node, volume, state = local_agent(cluster, "a"), cluster.create(), cluster.control.state
    file = mounted_file(node, volume)
    write(file, "hello")

    assert not state.ClearMounts(node_id="b*").mounts
    assert [item.state for item in state.ClearMounts().mounts] == ["published", "staged"]
    state.Reset()

    wait_until(lambda: "is still mounted" in node.server.log(), "the agent postpones the deletion")
    assert read(file) == "hello"
    node.call("NodeUnpublishVolume", volume_id=volume, target_path=str(file.parent))
    assert not file.parent.exists()


def test_failed_agent_start_creates_no_instance(cluster, tmp_path_factory):
    cluster.start()
    directory = tmp_path_factory.mktemp("d")  # Short enough for a socket path.
    (directory / "file").touch()

    for flags in (bind(directory), ("--kubelet-registration-dir", directory / "file")):
        assert cluster.agent("a", *flags, ready=False).server.exit_code() == 2
    assert cluster.instances() == []


def test_legacy_agent_cannot_use_foreign_data_or_delete_mounted_data():
    ledger = OwnershipLedger(VirtualRuntime())
    guard = DataGuard(ledger, None, "a", checks_tokens=False)
    with pytest.raises(NotUsable, match="holds the data of another volume"):
        guard.claim("foreign", has_data=lambda: True)
    for id in ("idle", "mounted"):
        assert guard.claim(id, has_data=lambda: False) == LEGACY
    ledger.set_mount("a", "/target", "mounted")
    ledger.claim("a", "from-a-newer-agent")

    ledger.keep_only(())

    assert guard.deletions() == {"idle": LEGACY}
