"""A restarted driver recovers the mounts that a killed driver left, and no others."""

from __future__ import annotations

import logging
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from mockdriver.mounts import loop_devices
from mockdriver.mounts.volume_mounts import CannotMount
from mockdriver.mounts.volumes_directory import VolumesDirectory
from tests.driver.small_driver import assert_ok
from tests.mounts.bound_node import (
    BoundNode,
    capability_for,
    private_mount_namespace,
    read,
    write,
)
from tests.packaging.tree import ROOT

pytestmark = pytest.mark.mounts


@pytest.fixture(autouse=True)
def _own_mounts() -> Iterator[None]:
    with private_mount_namespace():
        yield


@pytest.mark.extended
@pytest.mark.slow
@pytest.mark.parametrize("kind", ["directory", "block", "ext4"])
def test_driver_recovers_from_a_kill_at_any_step(kind: str, tmp_path: Path) -> None:
    result = subprocess.run(
        [sys.executable, "-m", "tests.mounts.crashes", tmp_path, kind],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=False,
    )
    assert result.stderr == ""
    assert int(result.stdout) > 50


@pytest.mark.parametrize("kind", ["directory", "block", "ext4"])
def test_restarted_driver_finds_published_volumes(kind: str, tmp_path: Path) -> None:
    node = BoundNode(tmp_path)
    capability = capability_for(kind)
    assert_ok(node.stage(volume_capability=capability))
    assert_ok(node.publish(volume_capability=capability))
    file = node.target if kind == "block" else node.target / "file"
    write(file, "hello")
    node = node.restarted()
    assert read(file) == "hello"
    assert assert_ok(node.stats()).usage[0].total > 0
    assert_ok(node.stage(volume_capability=capability))
    assert_ok(node.publish(volume_capability=capability))
    assert node.mounts() == ["pods/target"]
    node = node.restarted()
    assert_ok(node.unpublish())
    assert (node.mounts(), node.target.exists()) == ([], False)
    node.close()


def test_restart_unmounts_a_target_whose_loop_device_was_reused(tmp_path: Path) -> None:
    node = BoundNode(tmp_path)
    assert_ok(node.stage(volume_capability=capability_for("block")))
    assert_ok(node.publish(volume_capability=capability_for("block")))
    image = node.contents.image("vol-1")
    assert image is not None
    (number,) = loop_devices.numbers(image)
    node.close()
    foreign = tmp_path / "foreign"
    foreign.write_bytes(b"bird" * 1_024)
    command = ["losetup", f"/dev/loop{number}", str(foreign)]
    # Reuse the loop device for another file. If this fails, a concurrent test has already taken the
    # device, which serves the same purpose.
    taken = subprocess.run(command, check=False).returncode == 0
    try:
        node = BoundNode(tmp_path, node.driver.region)
        assert node.mounts() == []
        assert_ok(node.stage(volume_capability=capability_for("block")))
        assert_ok(node.publish(volume_capability=capability_for("block")))
        assert read(node.target) == "\0" * 5
        node.close()
    finally:
        if taken:
            subprocess.run(["losetup", "--detach", f"/dev/loop{number}"], check=True)


# ------------------------------------------------------------------------------- volumes directory


def claim_error(directory: Path) -> str:
    with pytest.raises(CannotMount) as caught:
        VolumesDirectory(directory)
    return str(caught.value)


def test_two_servers_cannot_share_a_volumes_directory(tmp_path: Path) -> None:
    node = BoundNode(tmp_path)
    directory = tmp_path / "volumes"
    assert (
        claim_error(directory) == f"the volumes directory '{directory}' is used by another server"
    )
    node.close()


def test_volumes_directory_with_unrelated_files_is_rejected_and_left_unchanged(
    tmp_path: Path,
) -> None:
    (tmp_path / "bird").touch()
    message = claim_error(tmp_path)
    assert (
        message
        == f"the volumes directory '{tmp_path}' is not empty and was not created by mockdriver"
    )
    assert [path.name for path in tmp_path.iterdir()] == ["bird"]


def test_volumes_directory_with_only_lost_and_found_is_accepted(tmp_path: Path) -> None:
    (tmp_path / "volumes" / "lost+found").mkdir(parents=True)
    node = BoundNode(tmp_path)
    assert node.contents.volumes() == []
    node.close()


def test_world_writable_or_symlinked_directory_is_rejected(tmp_path: Path) -> None:
    directory, link = tmp_path / "directory", tmp_path / "link"
    directory.mkdir()
    directory.chmod(0o777)
    link.symlink_to(tmp_path / "other")
    (tmp_path / "other").mkdir()
    for path in (directory, link):
        assert claim_error(path) == (
            f"the volumes directory '{path}' must be owned by this user and not writable by others"
        )


def test_missing_loop_devices_cause_a_warning_at_startup(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    def fail(*_: object) -> int:
        raise FileNotFoundError(2, "No such file or directory", "/dev/loop-control")

    monkeypatch.setattr(loop_devices, "_open_node", fail)
    with caplog.at_level(logging.WARNING):
        node = BoundNode(tmp_path)
    message = "No such file or directory: /dev/loop-control"
    assert caplog.messages == [
        f"loop devices are unavailable, so block, ext4 and xfs volumes will fail: {message}"
    ]
    response = node.stage(volume_capability=capability_for("block"))
    assert response.message == f"volume 'vol-1' cannot be used: {message}"
    assert node.stage().ok
    node.close()
