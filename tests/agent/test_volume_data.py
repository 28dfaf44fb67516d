"""Agents with real mounts, on node-local and shared directories."""

import shutil

import pytest

from tests.agent.cluster import kill
from tests.agent.real_mounts import bind, local_agent, mounted_file
from tests.mounts.bound_node import capability_for, private_mount_namespace, read, write
from tests.waiting import wait_until

pytestmark = [pytest.mark.mounts, pytest.mark.slow]


@pytest.fixture(autouse=True)
def _own_mounts():
    with private_mount_namespace():
        yield


def clone(cluster, volume, kind="directory"):
    source = {"volume": {"volume_id": volume}}
    return cluster.create(f"{volume}-clone", capability_for(kind), volume_content_source=source)


@pytest.mark.parametrize("kind", ["directory", "ext4", "block"])
def test_data_survives_restarts_of_the_agent_and_the_pod(cluster, kind):
    cluster.start()
    node, volume = local_agent(cluster, "a"), cluster.create("pvc", capability_for(kind))
    file = mounted_file(node, volume, kind)
    write(file, "hello")

    kill(node.server)
    node = local_agent(cluster, "a")
    assert read(file) == "hello"
    node.unmount(volume)

    assert read(mounted_file(node, volume, kind)) == "hello"
    assert cluster.warnings() == []


def test_volume_deleted_while_its_node_is_down_is_removed_when_the_node_returns(cluster, tmp_path):
    cluster.start("--state", tmp_path / "state.db")
    node, deleted, remaining = local_agent(cluster, "a"), cluster.create("1"), cluster.create("2")
    for volume in (deleted, remaining):
        node.mount(volume)
        node.unmount(volume)
    kill(node.server)
    cluster.delete(deleted)
    kill(cluster.server)

    cluster.start("--state", tmp_path / "state.db")
    local_agent(cluster, "a")

    wait_until(lambda: not (tmp_path / "a" / deleted).exists(), "the data is removed")
    assert (tmp_path / "a" / remaining).exists()


def test_agent_rejoins_and_keeps_its_data_when_the_controller_loses_its_state(cluster):
    cluster.start()
    node = local_agent(cluster, "a")
    file = mounted_file(node, cluster.create())
    write(file, "hello")

    kill(cluster.server)
    cluster.start()
    node.wait_until_connected()

    assert node.server.stop() == 0
    assert read(file) == "hello"


def test_missing_data_is_reported_for_moved_cloned_and_erased_volumes(cluster, tmp_path):
    cluster.start()
    a, b, volume = local_agent(cluster, "a"), local_agent(cluster, "b"), cluster.create()
    write(mounted_file(a, volume), "hello")
    a.unmount(volume)

    assert not mounted_file(b, volume).exists()
    assert not mounted_file(a, clone(cluster, volume)).exists()
    b.unmount(volume)
    shutil.rmtree(tmp_path / "b" / volume)
    b.mount(volume)

    moved, cloned, wiped = cluster.warnings()
    assert "it was last used on node 'a'" in moved
    assert f"it is a copy of volume {volume!r}" in cloned
    assert "did not keep the data; check the agent's --volumes-dir" in wiped
    wait_until(lambda: "did not keep the data" in cluster.server.log(), "the warning is logged")


def test_missing_data_is_reported_after_a_state_snapshot_restores_a_deleted_volume(cluster):
    cluster.start()
    node = local_agent(cluster, "a")
    deleted, kept, unused = (cluster.create(name) for name in ("deleted", "kept", "unused"))
    for volume in (deleted, kept):
        write(mounted_file(node, volume), "hello")
        node.unmount(volume)
    cluster.control.state.SaveSnapshot(name="before")
    cluster.delete(deleted)
    cluster.delete(unused)
    wait_until(lambda: not (cluster.directory / "a" / deleted).exists(), "the data is removed")

    cluster.control.state.RestoreSnapshot(name="before")

    assert read(mounted_file(node, kept)) == "hello"
    assert not mounted_file(node, unused).exists()
    for _ in range(2):  # Only the first mount causes a warning.
        assert not mounted_file(node, deleted).exists()
        node.unmount(deleted)
    (warning,) = cluster.warnings()
    assert f"volume {deleted!r} came up on node 'a' without its data" in warning
    assert "deleted after the state snapshot was saved" in warning


def test_shared_directory_keeps_data_when_a_volume_is_moved_or_cloned(cluster, tmp_path):
    flags = bind(tmp_path / "shared")
    cluster.start(*flags, scenario=None)
    a, b = (cluster.agent(name, *flags, "--shared-volumes", share_mounts=True) for name in "ab")

    for kind in ("directory", "ext4", "block"):
        volume = cluster.create(kind, capability_for(kind))
        write(mounted_file(a, volume, kind), "hello")
        assert read(mounted_file(b, clone(cluster, volume, kind), kind)) == "hello"
        a.unmount(volume)
        assert read(mounted_file(b, volume, kind)) == "hello"
        b.unmount(volume)
        cluster.delete(volume)
        assert not (tmp_path / "shared" / volume).exists()
    assert cluster.warnings() == []


def test_agent_exits_unless_it_shares_the_directory_of_the_controller(cluster, tmp_path):
    cluster.start(*bind(tmp_path / "shared"))
    local = cluster.agent("a", ready=False).server
    other = cluster.agent("b", *bind(tmp_path / "other"), "--shared-volumes", ready=False).server

    assert (local.exit_code(), other.exit_code()) == (1, 2)
    assert "must be used together" in local.log()
    assert "is not the directory that the controller uses" in other.log()
