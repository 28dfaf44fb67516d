"""A private driver's directory is removed without deleting through a mount or leaving one."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from mockdriver.mounts import loop_devices, mount_api
from mockdriver.mounts.private_directory import (
    private_directory,
    remove_private_directory,
    unmount_volumes,
)
from mockdriver.mounts.removal import remove_directory
from mockdriver.testing import start
from tests.mounts.bound_node import capability_for, private_mount_namespace, read, write

pytestmark = pytest.mark.mounts

SCENARIO = "scenario: a\ncloud: {instances: [{id: i, published: [x]}]}\n"


@pytest.fixture(autouse=True)
def namespace():
    with private_mount_namespace():
        yield


def bind(source, point):
    subprocess.run(["mount", "--bind", source, point], check=True)


def points_in(directory):
    return [mount.point for mount in mount_api.mounts() if mount.point.startswith(f"{directory}/")]


def start_bound(*arguments):
    return start(SCENARIO, serve_options=["--node-mounts=bind", *map(str, arguments)])


def leak_mount(driver, directory, kind="directory"):
    """Publish the volume, write to it, and return the path that was written."""
    (directory / "stage").mkdir(exist_ok=True)
    use = {
        "volume_id": "x",
        "staging_target_path": str(directory / "stage"),
        "volume_capability": capability_for(kind),
    }
    driver.csi.node.NodeStageVolume(**use)
    driver.csi.node.NodePublishVolume(**use, target_path=str(directory / "a pod"))
    path = directory / ("a pod" if kind == "block" else "a pod/file")
    write(path, "hello")
    return path


@pytest.fixture
def precious(tmp_path):
    (tmp_path / "precious").mkdir()
    write(tmp_path / "precious" / "file", "hello")
    return tmp_path / "precious"


@pytest.mark.parametrize("point", [".", "pod", "deep/er/pod"])
def test_remove_directory_does_not_enter_a_bind_mount(tmp_path, precious, point):
    (tmp_path / "run" / point).mkdir(parents=True)
    bind(precious, tmp_path / "run" / point)

    with pytest.raises(OSError, match=r"busy|cross-device"):
        remove_directory(os.fsencode(tmp_path / "run"), parent_fd=None)

    assert read(precious / "file") == "hello"


@pytest.mark.parametrize("source", [".", "file"])
def test_directory_with_a_foreign_mount_is_kept_whole(tmp_path, precious, source, caplog):
    (tmp_path / "link").symlink_to(tmp_path)

    with private_directory("run ", tmp_path / "link") as directory:
        point = directory / "pods" / "pod"
        point.parent.mkdir()
        point.touch() if source == "file" else point.mkdir()
        (directory / "log").touch()
        bind(precious / source, point)

    assert read(precious / "file") == "hello"
    assert (directory / "log").exists()
    assert f"keeping {directory}: {point.resolve()} is still mounted" in caplog.text


@pytest.mark.parametrize(
    ("kind", "killed"), [("directory", False), ("block", True), ("ext4", True)]
)
def test_driver_unmounts_its_volumes_before_it_is_removed(tmp_path, kind, killed):
    with start_bound() as driver:
        path = leak_mount(driver, tmp_path, kind)
        if kind == "ext4":
            subprocess.run(["fsfreeze", "--freeze", path.parent], check=True)
        if killed:
            driver.kill()

    assert points_in(tmp_path) == []
    assert not driver.socket.parent.exists()
    assert loop_devices.numbers_below(driver.socket.parent) == []


def test_running_driver_can_unpublish_what_was_unmounted_for_it(tmp_path):
    with start_bound() as driver:
        leak_mount(driver, tmp_path)
        unmount_volumes(driver.socket.parent)

        assert points_in(tmp_path) == []
        driver.csi.node.NodeUnpublishVolume(volume_id="x", target_path=str(tmp_path / "a pod"))


def test_driver_unmounts_but_keeps_the_volumes_in_another_directory(tmp_path):
    with start_bound("--volumes-dir", tmp_path / "volumes") as driver:
        leak_mount(driver, tmp_path)

    assert points_in(tmp_path) == []
    assert read(tmp_path / "volumes/x/files/file") == "hello"


def test_mounts_stay_for_the_next_driver_with_the_same_state_file(tmp_path):
    with start_bound("--volumes-dir", tmp_path / "v", "--state", tmp_path / "state.db") as driver:
        path = leak_mount(driver, tmp_path)

    assert read(path) == "hello"
    assert not driver.socket.parent.exists()


def test_volume_under_a_foreign_mount_keeps_its_data(tmp_path, precious, caplog):
    with start_bound() as driver:
        path = leak_mount(driver, tmp_path)
        bind(precious, path.parent)

    assert f"one of its volumes is still mounted at {path.parent}" in caplog.text
    subprocess.run(["umount", path.parent], check=True)
    assert read(path) == "hello"
    assert remove_private_directory(driver.socket.parent)


def test_serve_removes_the_directory_of_a_killed_go_server(tmp_path):
    command = [sys.executable, "-m", "mockdriver", "serve", "--remove-private-directory"]
    with start_bound() as driver:
        leak_mount(driver, tmp_path)
        driver.kill()

        assert subprocess.run([*command, tmp_path], check=False).returncode == 2
        subprocess.run([*command, driver.socket.parent], check=True)

        assert points_in(tmp_path) == []
        assert not driver.socket.parent.exists()


def test_read_only_directories_are_removed_without_privileges(tmp_path):
    (tmp_path / "run/cache/module").mkdir(parents=True)
    (tmp_path / "run/cache/module/go.mod").touch()
    for name in ("run/cache/module", "run/cache"):
        (tmp_path / name).chmod(0o500)
    code = (
        "import pathlib, mockdriver.mounts.private_directory as module;"
        "module.remove_private_directory(pathlib.Path('run').absolute())"
    )

    subprocess.run(
        ["setpriv", "--bounding-set=-all", sys.executable, "-c", code], cwd=tmp_path, check=True
    )

    assert not Path(tmp_path / "run").exists()
