"""Checks the Dockerfile's instructions and the environment that they build."""

from __future__ import annotations

import json
import signal
import subprocess
from pathlib import Path

import grpc
import pytest
from packaging.utils import canonicalize_name

from csi_spec import csi_pb2, csi_pb2_grpc
from tests.docs.blocks import blocks_of
from tests.packaging.dockerfile import DOCKERFILE, arguments_of, stages
from tests.packaging.locks import read_lock
from tests.packaging.tree import ROOT

# ----------------------------------------------------------------------------------- instructions


def test_final_stage_runs_as_non_root_without_pip() -> None:
    build, final, _, default = stages()
    assert [instruction.text for instruction in default] == ["driver"]
    assert "\nARG BASE=python:3." in DOCKERFILE.read_text(encoding="utf-8")
    assert arguments_of(build, "FROM") == ["$BASE AS build"]
    assert arguments_of(final, "FROM") == ["$BASE AS driver"]
    assert " pip " not in " ".join(arguments_of(final, "RUN"))
    assert all(int(id) > 0 for id in arguments_of(final, "USER")[0].split(":")), "not root"
    (directory,) = arguments_of(final, "VOLUME")
    assert f"CSI_ENDPOINT=unix://{directory}/csi.sock" in arguments_of(final, "ENV")


def test_any_user_can_write_to_a_new_volume(tmp_path) -> None:
    final, volume = stages()[1], tmp_path / "volume"
    (directory,) = arguments_of(final, "VOLUME")
    before_user = final[: [instruction.name for instruction in final].index("USER")]

    for command in arguments_of(before_user, "RUN"):
        if directory in command:
            subprocess.run(["sh", "-ec", command.replace(directory, str(volume))], check=True)

    assert volume.stat().st_mode & 0o7777 == 0o1777


def test_documented_container_runs_as_the_owner_of_its_socket_directory(tmp_path) -> None:
    (block,) = [block for block in blocks_of("docs/install.md") if "docker run" in block.text]
    script = f'docker() {{ printf "%s\\n" "$@"; }}\n{block.text}'

    words = subprocess.check_output(["sh", "-ec", script], cwd=tmp_path, text=True).splitlines()

    source, target = words[words.index("--volume") + 1].split(":")
    owner = Path(source).stat()
    assert words[words.index("--user") + 1] == f"{owner.st_uid}:{owner.st_gid}"
    assert f"VOLUME {target}\n" in DOCKERFILE.read_text(encoding="utf-8")


def test_build_output_is_excluded_from_the_image() -> None:
    ignored = (ROOT / ".dockerignore").read_text(encoding="utf-8").splitlines()
    generated = {"csi_spec/csi_pb2*", "kubelet_spec/*_pb2*"}
    assert {".git", ".venv", ".cache", "**/__pycache__"} | generated <= set(ignored)


def test_downloaded_packages_are_checked_against_hashes() -> None:
    installs = [text for text in arguments_of(stages()[0], "RUN") if " install " in text]
    assert installs
    assert all("--require-hashes" in text or "--no-index" in text for text in installs)


# ----------------------------------------------------------------------------------- built image


@pytest.mark.packaging
def test_image_contains_no_build_tools(image: Path) -> None:
    code = "from importlib.metadata import distributions as all; print(*(it.name for it in all()))"
    listed = subprocess.run(
        [image / "bin/python", "-c", code], capture_output=True, text=True, check=True
    ).stdout
    names = {canonicalize_name(name) for name in listed.split()}
    assert names <= {*read_lock("core"), "mockdriver"}
    assert "mockdriver" in names


@pytest.mark.packaging
def test_container_command_serves_and_stops_on_sigterm(image: Path, tmp_path: Path) -> None:
    final = stages()[1]
    command = [
        *json.loads(arguments_of(final, "ENTRYPOINT")[0]),
        *json.loads(arguments_of(final, "CMD")[0]),
    ]
    socket = tmp_path / "csi.sock"
    process = subprocess.Popen(
        [image / "bin" / command[0], *command[1:]],
        env={"CSI_ENDPOINT": f"unix://{socket}", "PYTHONUNBUFFERED": "1"},
        cwd=tmp_path,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
    )
    try:
        assert process.stdout is not None
        assert "is ready" in process.stdout.readline()
        with grpc.insecure_channel(f"unix:{socket}") as channel:
            info = csi_pb2_grpc.IdentityStub(channel).GetPluginInfo(
                csi_pb2.GetPluginInfoRequest(), timeout=60
            )
        assert info.name == "mock.csi.example.com"
        process.send_signal(getattr(signal, arguments_of(final, "STOPSIGNAL")[0]))
        assert process.wait(timeout=60) == 0
        assert not socket.exists()
    finally:
        process.kill()
        process.communicate()
