"""A driver that was killed leaves mounts; the next one knows its own, and no others."""

from __future__ import annotations

import logging
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from mockdriver.driver.mounts import loop_devices
from mockdriver.driver.mounts.volume_mounts import CannotMount
from mockdriver.driver.mounts.volumes_directory import VolumesDirectory
from tests.driver.mounts.bound_node import BoundNode, own_mounts, read, wanted, write
from tests.driver.small_driver import assert_ok
from tests.packaging.tree import ROOT

pytestmark = pytest.mark.mounts


@pytest.fixture(autouse=True)
def _own_mounts() -> Iterator[None]:
    with own_mounts():
        yield


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["folder", "block", "ext4"])
def test_a_driver_can_be_killed_between_any_two_steps(kind: str, tmp_path: Path) -> None:
    done = subprocess.run(
        [sys.executable, "-m", "tests.driver.mounts.crashes", tmp_path, kind],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.stderr == ""
    assert int(done.stdout) > 50


@pytest.mark.parametrize("kind", ["folder", "block", "ext4"])
def test_a_new_driver_finds_what_is_published(kind: str, tmp_path: Path) -> None:
    node = BoundNode(tmp_path)
    capability = wanted(kind)
    assert_ok(node.stage(wanted=capability))
    assert_ok(node.publish(wanted=capability))
    file = node.target if kind == "block" else node.target / "file"
    write(file, "hello")
    node = node.restarted()
    assert read(file) == "hello"
    assert assert_ok(node.stats()).usage[0].total > 0
    assert_ok(node.stage(wanted=capability))
    assert_ok(node.publish(wanted=capability))
    assert node.mounts() == ["pods/target"]
    node = node.restarted()
    assert_ok(node.unpublish())
    assert (node.mounts(), node.target.exists()) == ([], False)
    node.end()


def test_a_device_that_is_somebody_else_s_by_now_is_shown_no_more(tmp_path: Path) -> None:
    node = BoundNode(tmp_path)
    assert_ok(node.stage(wanted=wanted("block")))
    assert_ok(node.publish(wanted=wanted("block")))
    image = node.contents.image("vol-1")
    assert image is not None
    (number,) = loop_devices.numbers(image)
    node.end()
    foreign = tmp_path / "foreign"
    foreign.write_bytes(b"bird" * 1_024)
    command = ["losetup", f"/dev/loop{number}", str(foreign)]
    taken = subprocess.run(command, check=False).returncode == 0  # else another test has it
    try:
        node = BoundNode(tmp_path, node.driver.region)
        assert node.mounts() == []
        assert_ok(node.stage(wanted=wanted("block")))
        assert_ok(node.publish(wanted=wanted("block")))
        assert read(node.target) == "\0" * 5
        node.end()
    finally:
        if taken:
            subprocess.run(["losetup", "--detach", f"/dev/loop{number}"], check=True)


# -------------------------------------------------------------------------------------- the folder


def refusal(folder: Path) -> str:
    with pytest.raises(CannotMount) as refused:
        VolumesDirectory(folder)
    return str(refused.value)


def test_two_servers_do_not_share_a_folder(tmp_path: Path) -> None:
    node = BoundNode(tmp_path)
    folder = tmp_path / "volumes"
    assert refusal(folder) == f"the volumes directory '{folder}' is used by another server"
    node.end()


def test_a_folder_with_something_else_in_it_is_left_alone(tmp_path: Path) -> None:
    (tmp_path / "bird").touch()
    problem = refusal(tmp_path)
    assert (
        problem
        == f"the volumes directory '{tmp_path}' is not empty and was not created by mockdriver"
    )
    assert [path.name for path in tmp_path.iterdir()] == ["bird"]


def test_a_disk_that_is_there_for_volumes_is_taken(tmp_path: Path) -> None:
    (tmp_path / "volumes" / "lost+found").mkdir(parents=True)
    node = BoundNode(tmp_path)
    node.contents.keep_only(())
    assert (tmp_path / "volumes" / "lost+found").is_dir()
    node.end()


def test_a_folder_that_others_can_change_is_refused(tmp_path: Path) -> None:
    folder, link = tmp_path / "folder", tmp_path / "link"
    folder.mkdir()
    folder.chmod(0o777)
    link.symlink_to(tmp_path / "other")
    (tmp_path / "other").mkdir()
    for path in (folder, link):
        assert refusal(path) == (
            f"the volumes directory '{path}' must be owned by this user and not writable by others"
        )


def test_a_machine_without_loop_devices_says_so_at_the_start(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    def refuse(*_: object) -> int:
        raise FileNotFoundError(2, "No such file or directory", "/dev/loop-control")

    monkeypatch.setattr(loop_devices, "_open_node", refuse)
    with caplog.at_level(logging.WARNING):
        node = BoundNode(tmp_path)
    problem = "No such file or directory: /dev/loop-control"
    assert caplog.messages == [
        f"loop devices are unavailable, so block, ext4 and xfs volumes will fail: {problem}"
    ]
    answer = node.stage(wanted=wanted("block"))
    assert answer.message == f"volume 'vol-1' cannot be used: {problem}"
    assert node.stage().ok
    node.end()
