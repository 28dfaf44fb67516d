"""`serve --node-mounts bind`: volume data persists across restarts, together with the cloud."""

from __future__ import annotations

import os
import signal
from collections.abc import Iterator
from contextlib import AbstractContextManager
from pathlib import Path

import pytest

from csi_spec import csi_pb2
from mockdriver.client import ControlClient
from mockdriver.server.router import NODE_KEY
from tests.control.persisted_server import PersistedServer
from tests.mounts.bound_node import capability_for, private_mount_namespace, read, write
from tests.requests import call_ok, create, publish
from tests.serving import ServerHandle, serving
from tests.waiting import TIMEOUT_SECONDS

pytestmark = pytest.mark.mounts


@pytest.fixture
def _own_mounts() -> Iterator[None]:
    with private_mount_namespace():
        yield


def start(state: Path, *flags: str, **variables: str) -> AbstractContextManager[ServerHandle]:
    """Start a server in this process's mount namespace."""
    return serving(
        *("--state", state, "--node-mounts", "bind", "--capability", "STAGE_UNSTAGE_VOLUME=off"),
        *flags,
        variables=variables,
        share_mounts=True,
    )


@pytest.mark.extended_except("ext4")
@pytest.mark.usefixtures("_own_mounts")
@pytest.mark.parametrize("kind", ["directory", "ext4", "block"])
def test_volume_data_survives_a_killed_server(kind: str, tmp_path: Path) -> None:
    state, target = tmp_path / "state.db", tmp_path / "target"
    file = target if kind == "block" else target / "file"
    request = csi_pb2.NodePublishVolumeRequest(
        target_path=str(target), volume_capability=capability_for(kind)
    )
    with start(state) as server:
        with server.connect() as csi:
            volume = call_ok(csi.controller.CreateVolume, create("pvc")).volume
            request.volume_id = volume.volume_id
            call_ok(csi.controller.ControllerPublishVolume, publish(volume.volume_id, "i-worker-1"))
            call_ok(csi.node.NodePublishVolume, request)
        write(file, "hello")
        server.send(signal.SIGKILL)
        server.exit_code()
    with start(state) as server, server.connect() as csi:
        assert read(file) == "hello"
        stats = csi_pb2.NodeGetVolumeStatsRequest(
            volume_id=volume.volume_id, volume_path=str(target)
        )
        assert call_ok(csi.node.NodeGetVolumeStats, stats).usage[0].total > 9 * 1024**3
        unpublish = csi_pb2.NodeUnpublishVolumeRequest(
            volume_id=volume.volume_id, target_path=str(target)
        )
        call_ok(csi.node.NodeUnpublishVolume, unpublish)
        assert not target.exists()
        call_ok(csi.node.NodePublishVolume, request)
        assert read(file) == "hello"
        assert server.stop() == 0
    with start(state, "--reset-state"):
        assert [path.name for path in (tmp_path / "state.db.volumes").iterdir()] == [".mockdriver"]
        assert str(target) not in Path("/proc/self/mountinfo").read_text()


@pytest.mark.usefixtures("_own_mounts")
def test_slow_mount_delays_neither_the_controller_nor_other_nodes(tmp_path):
    mkfs = tmp_path / "mkfs.ext4"
    mkfs.write_text(f"#!/bin/sh\nuntil [ -e {tmp_path}/fail ]; do sleep 0.05; done\nexit 1\n")
    mkfs.chmod(0o755)
    search_path = f"{tmp_path}:{os.environ['PATH']}"
    with (
        start(tmp_path / "state.db", PATH=search_path) as server,
        server.connect() as csi,
        ControlClient(server.path) as control,
    ):

        def begin_mount(node, number, kind):
            request = csi_pb2.NodePublishVolumeRequest(
                volume_id=f"{node}-published-{number}",
                target_path=str(tmp_path / f"{node}-{number}"),
                volume_capability=capability_for(kind),
            )
            options = {"metadata": [(NODE_KEY, node)], "timeout": TIMEOUT_SECONDS}
            return csi.node.NodePublishVolume.future(request, **options)

        try:
            slow = [begin_mount("i-worker-1", number, "ext4") for number in range(1, 9)]
            running = control.calls("NodePublishVolume", code="RUNNING")
            running.wait(8, timeout_seconds=TIMEOUT_SECONDS)

            call_ok(csi.controller.CreateVolume, create("pvc"))
            assert begin_mount("i-worker-2", 1, "directory").exception() is None
            assert not any(call.done() for call in slow)
        finally:
            (tmp_path / "fail").touch()
        assert all("mkfs.ext4 failed" in call.details() for call in slow)


@pytest.mark.parametrize(
    ("owner", "flags", "starts", "keeps"),
    [
        ("a.db", "", False, True),
        ("a.db", "--state b.db", False, True),
        ("a.db", "--state new.db", False, True),
        ("a.db", "--state b.db --reset-state", False, True),
        ("a.db", "--state a.db --reset-state --metrics invalid", False, True),
        ("deleted.db", "--state deleted.db", False, True),
        ("", "", False, True),
        ("", "--state a.db", True, True),
        ("", "--state a.db --reset-state", True, True),
        ("a.db", "--state a.db", True, True),
        ("a.db", "--state a.db --reset-state", True, False),
    ],
)
def test_startup_deletes_volume_data_only_on_request(tmp_path, owner, flags, starts, keeps):
    def resolved(argument):
        return str(tmp_path / argument) if argument.endswith(".db") else argument

    for name in ("a.db", "b.db"):
        PersistedServer(tmp_path / name).state.close()
    volumes = tmp_path / "volumes"
    volumes.mkdir(mode=0o700)
    for name in ("vol-1/files", "notes/mine"):
        (volumes / name).mkdir(parents=True)
    (volumes / ".mockdriver").write_text(resolved(owner))
    options = ["--node-mounts", "bind", "--volumes-dir", volumes, *map(resolved, flags.split())]
    with serving(*options, ready=starts) as server:
        if not starts:
            assert server.exit_code() == (1 if "--metrics" in flags else 2)
    assert (volumes / "vol-1/files").exists() == keeps
    assert (volumes / "notes/mine").exists()
    # A directory without an owner gets none, because its volume may belong to an agent.
    assert (volumes / ".mockdriver").read_text() == resolved(owner)


@pytest.mark.parametrize("state", [(), ("--state", "new.db")])
def test_volumes_of_a_server_without_a_state_file_move_to_an_orphaned_directory(tmp_path, state):
    flags = ("--node-mounts", "bind", "--volumes-dir", tmp_path)
    with serving(*flags):
        for name in ("vol-1/files", "vol-manual/files"):
            (tmp_path / name).mkdir(parents=True)
    with serving(*flags, *state):
        (moved,) = tmp_path.glob("orphaned.*/*/files")
        assert moved.parent.name == "vol-1"
        assert (tmp_path / "vol-manual/files").exists(), "the scenario has this disk"


def test_failed_start_leaves_no_volumes_directory(tmp_path):
    flags = ("--node-mounts", "bind", "--volumes-dir", tmp_path / "a/b", "--metrics", "invalid")
    with serving(*flags, ready=False) as server:
        assert server.exit_code() == 1
    assert list(tmp_path.iterdir()) == []
