"""The program of deploy/cleanup deletes everything, or nothing if a volume may be mounted."""

import os
import subprocess
import sys

import pytest
import yaml

from mockdriver.agent.cleanup import main
from mockdriver.mounts import loop_devices, mount_records
from mockdriver.mounts.volumes_directory import VolumesDirectory
from tests.mounts.bound_node import private_mount_namespace
from tests.packaging.tree import ROOT

pytestmark = pytest.mark.mounts


@pytest.fixture(autouse=True)
def node(tmp_path, monkeypatch):
    """A state file, a local volume of an earlier release, and a shared volume."""
    monkeypatch.chdir(tmp_path)
    for name in (
        "local/a/state/state.db",
        "local/a/volumes/old/files/file",
        "shared/b/volumes/new/files/file",
    ):
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).touch()
    (tmp_path / "shared/b/volumes/new/owner").write_text("token")
    mount_records.enable(tmp_path / "shared/b/volumes/new")
    (tmp_path / "pod").mkdir()
    with private_mount_namespace():
        yield


def refusal(tmp_path):
    before = sorted(tmp_path.rglob("*"))
    message = main("local", "shared")
    assert sorted(tmp_path.rglob("*")) == before
    assert "Keeping all data" in message
    return message


def test_command_of_the_manifest_deletes_everything_but_follows_no_symlink(tmp_path):
    (tmp_path / "pod/file").touch()
    for name in ("local/link", "local/a/volumes/link"):
        (tmp_path / name).symlink_to(tmp_path / "pod")
    _, daemons, _ = yaml.safe_load_all((ROOT / "deploy/cleanup/cleanup.yaml").read_text())
    _, *arguments = daemons["spec"]["template"]["spec"]["initContainers"][0]["command"]

    subprocess.run([sys.executable, *(item.removeprefix("/") for item in arguments)], check=True)

    assert [*tmp_path.glob("*/*")] == [tmp_path / "pod/file"]


@pytest.mark.parametrize("name", ["old", "old.inline"])
def test_unrecorded_mount_keeps_everything(tmp_path, name):
    volume = (tmp_path / "local/a/volumes/old").rename(tmp_path / "local/a/volumes" / name)
    subprocess.run(["mount", "--bind", volume / "files", "pod"], check=True)

    assert f"{name}: it is still mounted at {tmp_path}/pod" in refusal(tmp_path)


def test_mount_of_the_host_is_seen_from_the_namespace_of_the_pod(tmp_path):
    subprocess.run(["mount", "--bind", "local/a/volumes/old/files", "pod"], check=True)
    (tmp_path / "in-pod").mkdir()
    script = 'umount pod; mount --bind local in-pod; "$0" -m mockdriver.agent.cleanup in-pod shared'

    result = subprocess.run(
        ["unshare", "--mount", "sh", "-ec", script, sys.executable],
        capture_output=True,
        text=True,
        check=False,
    )

    assert result.returncode == 1
    assert f"in-pod/a/volumes/old: it is still mounted at {tmp_path}/pod" in result.stderr
    assert (tmp_path / "pod/file").exists()


def test_loop_device_keeps_everything(tmp_path):
    image = tmp_path / "local/a/volumes/raw/block"
    image.parent.mkdir()
    image.write_bytes(bytes(4096))

    with os.fdopen(loop_devices.opened(image)):
        assert "raw: it is still in use as /dev/loop" in refusal(tmp_path)


def test_mount_that_another_node_recorded_keeps_everything(tmp_path):
    mount_records.add(tmp_path / "shared/b/volumes/new", "node-2", "/pod", on_behalf=True)

    assert "node 'node-2' may still have it mounted at /pod" in refusal(tmp_path)


def test_shared_volume_with_unknown_mounts_keeps_everything(tmp_path):
    (tmp_path / "shared/b/volumes/new/mounts").rmdir()

    assert "an earlier release recorded no mounts" in refusal(tmp_path)


def test_running_driver_keeps_everything(tmp_path):
    with os.fdopen(VolumesDirectory(tmp_path / "local/c/volumes")._lock):
        assert "the driver is still running" in refusal(tmp_path)


def test_foreign_mount_is_not_emptied(tmp_path):
    (tmp_path / "pod/file").touch()
    subprocess.run(["mount", "--bind", "pod", "local/a/state"], check=True)

    assert "Cannot delete all data" in main("local", "shared")
    assert (tmp_path / "pod/file").exists()
