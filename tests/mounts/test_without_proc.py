"""Everything without real mounts works where /proc is absent or partial, as in a chroot."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from mockdriver.mounts import claim_file
from mockdriver.mounts.private_directory import remove_private_directory
from mockdriver.mounts.volume_mounts import CannotMount
from mockdriver.mounts.volumes_directory import VolumesDirectory
from mockdriver.testing import CsiError, start
from tests.mounts.bound_node import private_mount_namespace

SYSTEMS = {
    "absent": {"mountinfo": FileNotFoundError, "fdinfo": FileNotFoundError},
    "unreadable": {"mountinfo": PermissionError},
    "chroot": {"mountinfo": "0 0 0:5 / /proc rw - proc proc rw\n"},
    "no-fdinfo": {"fdinfo": FileNotFoundError},
    "no-mount-id": {"fdinfo": "flags: 0\n"},
}
"""The contents or the error of the files in /proc/self."""


@pytest.fixture(params=SYSTEMS)
def partial_proc(request, monkeypatch, tmp_path_factory):
    files, real_open = SYSTEMS[request.param], Path.open
    substitute = tmp_path_factory.mktemp("proc") / "file"

    def open_file(path, *arguments, **options):
        content = files.get(path.parts[3]) if path.is_relative_to("/proc/self") else None
        if isinstance(content, str):
            substitute.write_text(content)
            path = substitute
        elif content is not None:
            raise content(path)
        return real_open(path, *arguments, **options)

    monkeypatch.setattr(Path, "open", open_file)


def test_private_directory_is_removed_without_following_links(partial_proc, tmp_path):
    (tmp_path / "private/logs").mkdir(parents=True)
    (tmp_path / "outside/kept").mkdir(parents=True)
    (tmp_path / "private/link").symlink_to(tmp_path / "outside")

    assert remove_private_directory(tmp_path / "private")

    assert sorted(path.name for path in tmp_path.rglob("*")) == ["kept", "outside"]


def test_volume_data_is_kept_if_its_mounts_cannot_be_listed(partial_proc, tmp_path):
    (tmp_path / "volumes").mkdir()
    (tmp_path / "volumes" / claim_file.NAME).touch()

    assert not remove_private_directory(tmp_path)

    assert (tmp_path / "volumes" / claim_file.NAME).exists()


@pytest.mark.mounts
def test_bind_mode_says_what_it_needs(partial_proc, tmp_path):
    with pytest.raises(CannotMount, match="bind mode requires /proc"):
        VolumesDirectory(tmp_path / "volumes")


@pytest.mark.mounts
@pytest.mark.parametrize("kind", ["--bind", "--types=tmpfs"])
def test_nothing_is_deleted_through_a_mount(partial_proc, tmp_path, kind):
    point = tmp_path / "private/pod/volume"
    point.mkdir(parents=True)
    (tmp_path / "data").mkdir()
    with private_mount_namespace():
        subprocess.run(["mount", kind, tmp_path / "data", point], check=True)
        (point / "file").write_text("hello")

        assert not remove_private_directory(tmp_path / "private")

        assert [file.read_text() for file in tmp_path.glob("private/**/file")] == ["hello"]


@pytest.mark.mounts
@pytest.mark.slow
def test_play_and_explore_leave_nothing_behind_with_an_empty_proc(tmp_path_factory):
    script = """
        mount -t tmpfs tmpfs /proc
        mockdriver play resource-exhausted
        mockdriver explore --max-runs=0 -- mockdriver ctl call ControllerGetNodeInfo i-worker-1
    """
    temporary = tmp_path_factory.mktemp("t")
    path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"

    subprocess.run(
        ["unshare", "--mount", "sh", "-ec", script],
        cwd=tmp_path_factory.mktemp("project"),
        env={"PATH": path, "TMPDIR": str(temporary)},
        check=True,
    )

    assert list(temporary.iterdir()) == []


@pytest.mark.slow
def test_link_to_the_temporary_directory_is_followed_but_no_link_inside_it(tmp_path, monkeypatch):
    (tmp_path / "private/var/stage").mkdir(parents=True)
    (tmp_path / "var").symlink_to("private/var")
    (tmp_path / "var/link").symlink_to(".")
    monkeypatch.setenv("TMPDIR", f"{tmp_path}/var/")
    use = {
        "volume_id": "x",
        "staging_target_path": f"{tmp_path}/var/stage",
        "volume_capability": {"mount": {}, "access_mode": {"mode": "SINGLE_NODE_MULTI_WRITER"}},
    }

    with start("scenario: a\ncloud: {instances: [{id: i, published: [x]}]}\n") as driver:
        driver.csi.node.NodeStageVolume(**use)
        driver.csi.node.NodePublishVolume(**use, target_path=f"{tmp_path}/var/target")
        assert (tmp_path / "private/var/target").is_dir()
        with pytest.raises(CsiError, match="is a symbolic link"):
            driver.csi.node.NodePublishVolume(**use, target_path=f"{tmp_path}/var/link/other")
        driver.csi.node.NodeUnpublishVolume(volume_id="x", target_path=f"{tmp_path}/var/target")

    assert not (tmp_path / "private/var/target").exists()
