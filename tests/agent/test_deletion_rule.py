"""Which mount records block a deletion, and which data a starting server may adopt and delete."""

import fcntl
import os
import shutil
import subprocess

import pytest

from mockdriver.mounts import mount_records, ownership
from mockdriver.mounts.targets import Target, VolumeAccess
from mockdriver.mounts.volumes_directory import VolumesDirectory
from mockdriver.request_errors import NotUsable
from mockdriver.runtime import WallRuntime
from mockdriver.state.ownership.data_guard import DataGuard
from mockdriver.state.ownership.ledger import SERVER, OwnershipLedger
from mockdriver.state.ownership.owned_volumes import OwnedTargets, OwnedVolumes
from mockdriver.state.ownership.volume_claim import TEMPORARY, ForeignVolumes, VolumeClaim
from tests.mounts.bound_node import capability_for, private_mount_namespace

pytestmark = pytest.mark.mounts

ACCESS = VolumeAccess(capability_for("directory").SerializeToString(), 1)


@pytest.fixture
def directory(tmp_path):
    with private_mount_namespace():
        directory = VolumesDirectory(tmp_path / "volumes")
        yield directory
        os.close(directory._lock)


def new_server(directory):
    return OwnedVolumes(WallRuntime(), directory, OwnershipLedger(WallRuntime()))


def start(server, owner, ids=(), **options):
    claim = VolumeClaim(server, owner, ids, **options)
    claim.check()
    claim.acquire()
    return server


def stored(directory, token):
    """Write the volume `vol` as an earlier release would, without mount records."""
    volume = directory.path / "vol"
    (volume / "files").mkdir(parents=True)
    if token is not None:
        (volume / "owner").write_text(token)
    return volume


@pytest.mark.parametrize(
    ("node", "differs", "kept"),
    [
        ("a", "_view", True),
        ("a", None, False),  # The deleter sees the same processes, and none has the mount.
        ("a", "_boot_id", False),
        (SERVER, "_view", False),  # The deleter's own record.
    ],
)
def test_record_blocks_a_deletion_unless_it_is_provably_stale(
    directory, monkeypatch, node, differs, kept
):
    volume = stored(directory, "token")
    with monkeypatch.context() as patch:
        for name in {differs, "_view"} if differs else ():
            patch.setattr(mount_records, name, lambda: "other")
        mount_records.add(volume, node, "/target")

    result = ownership.delete(volume, "token", directory.mounts)

    assert volume.exists() == kept
    assert ("node 'a' may still have it mounted at /target" in str(result)) == kept


def test_unrecorded_mount_in_another_mount_namespace_blocks_a_deletion(directory, tmp_path):
    volume = stored(directory, "token")
    script = f"mount --bind {volume}/files {tmp_path} && echo && cat"
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(["unshare", "-m", "sh", "-c", script], **pipes) as pod:
        pod.stdout.readline()
        kept = ownership.delete(volume, "token", directory.mounts)

    assert str(kept) == f"keeping {volume}: it is still mounted at {tmp_path}"
    assert ownership.delete(volume, "token", directory.mounts) is None
    assert not volume.exists()


def test_deleted_volume_keeps_its_data_until_it_is_unpublished(directory, tmp_path):
    server = new_server(directory)
    targets, target = OwnedTargets(server), Target(str(tmp_path / "target"), "vol", ACCESS)
    targets.publish(target)
    (tmp_path / "target/file").touch()

    server.remove("vol")
    assert (tmp_path / "target/file").exists()

    targets.unpublish(target)
    assert directory.volumes() == []


@pytest.mark.parametrize("kind", ["directory", "ext4", "block"])
def test_reset_unmounts_and_frees_the_volumes_of_the_server(directory, tmp_path, kind):
    server = new_server(directory)
    access = VolumeAccess(capability_for(kind).SerializeToString(), 1, block=kind == "block")
    OwnedTargets(server).publish(Target(str(tmp_path / "target"), "reset", access, 2**20))

    assert server.reset(()) == directory.volumes() == []


@pytest.mark.parametrize("before_upgrade", [False, True])
def test_mount_of_an_earlier_agent_survives_reset_state(directory, before_upgrade):
    volume, server = stored(directory, "token"), new_server(directory)
    server.ledger.claim(SERVER, "vol", "token")
    if before_upgrade:
        server.ledger.set_mount("a", "/target", "vol")
    start(server, "/state.db", ["vol"], resumes=True, has_agents=True)
    if not before_upgrade:
        DataGuard(server.ledger, server, "a", checks_tokens=False).record_mount("/target", "vol")

    server = start(new_server(directory), "/state.db", resets=True, has_agents=True)
    assert volume.exists()

    upgraded = DataGuard(server.ledger, server, "a", checks_tokens=True)
    upgraded.confirm(upgraded.deletions())
    assert not volume.exists()


@pytest.mark.parametrize("has_agents", [False, True])
def test_reset_state_keeps_shared_data_whose_mounts_are_unknown(directory, caplog, has_agents):
    volume = stored(directory, "token")
    directory.set_owner("/state.db")

    start(new_server(directory), "/state.db", resets=True, has_agents=has_agents)

    assert volume.exists() == (str(volume) in caplog.text) == has_agents


@pytest.mark.parametrize("token", [None, "", "agent-token"])
@pytest.mark.parametrize(
    ("owner", "options"), [(TEMPORARY, {"is_default": True}), ("/state.db", {"resets": True})]
)
def test_server_leaves_the_data_of_an_agent_in_place(directory, caplog, token, owner, options):
    volume = stored(directory, token)

    for _ in range(2):  # The first start must not entitle the second.
        start(new_server(directory), owner, **options)

    assert (volume / "files").exists()
    assert str(volume) in caplog.text


def test_state_file_with_the_same_ids_but_other_tokens_cannot_take_over(directory):
    stored(directory, "token")
    directory.set_owner("/state.db")
    server = new_server(directory)
    server.ledger.claim(SERVER, "vol")

    with pytest.raises(ForeignVolumes, match=r"holds the volumes of /state\.db"):
        start(server, "/other.db", ["vol"], resumes=True)


@pytest.mark.parametrize(
    ("owner", "options", "left"),
    [("/state.db", {"resets": True}, []), (TEMPORARY, {"is_default": True}, ["csi-1.inline"])],
)
def test_start_that_discards_the_cloud_frees_the_volumes_that_the_server_had_mounted(
    directory, tmp_path, owner, options, left
):
    targets = OwnedTargets(start(new_server(directory), owner, **options))
    targets.publish(Target(str(tmp_path / "a"), "vol", ACCESS))
    targets.publish(Target(str(tmp_path / "b"), "csi-1", ACCESS._replace(ephemeral=True)))

    start(new_server(directory), owner, **options)

    assert [path.name for path in directory.path.glob("[!.]*")] == left


def while_waiting_for_the_lock(monkeypatch, action):
    """Run `action` once, as the process that holds a volume's lock just before the caller does."""
    flock = fcntl.flock

    def wait(*arguments):
        monkeypatch.setattr(fcntl, "flock", flock)
        action()
        flock(*arguments)

    monkeypatch.setattr(fcntl, "flock", wait)


def reuse_id(directory):
    shutil.rmtree(directory.path / "vol")
    stored(directory, "new")


def test_deletion_keeps_a_volume_that_reused_the_id_while_it_waited(directory, monkeypatch):
    volume = stored(directory, "old")
    while_waiting_for_the_lock(monkeypatch, lambda: reuse_id(directory))

    assert ownership.delete(volume, "old", directory.mounts).is_foreign
    assert (volume / "files").exists()


def test_token_does_not_replace_one_that_was_written_while_it_waited(directory, monkeypatch):
    while_waiting_for_the_lock(monkeypatch, lambda: reuse_id(directory))

    with pytest.raises(NotUsable, match="the data of another volume"):
        ownership.acquire(directory.path / "vol", "vol", "other")
    assert ownership.stored_token(directory.path / "vol") == "new"


def test_token_is_written_after_the_deletion_that_it_waited_for(directory, monkeypatch):
    while_waiting_for_the_lock(monkeypatch, (directory.path / "vol").rmdir)

    ownership.acquire(directory.path / "vol", "vol", "new")

    assert ownership.stored_token(directory.path / "vol") == "new"
