"""Builds and runs the image with Docker, using the commands of docs/install.md."""

from __future__ import annotations

import os
import re
import shlex
from collections.abc import Callable
from pathlib import Path

import pytest
from packaging.utils import canonicalize_name

from cluster.builds.node_images import debian_files
from mockdriver.client import ControlClient
from tests.docs.blocks import blocks_of
from tests.packaging.docker_daemon import running_daemon
from tests.packaging.installing import run
from tests.packaging.locks import read_lock
from tests.packaging.tree import ROOT, copy_to

DOCKERFILE = (ROOT / "Dockerfile").read_text(encoding="utf-8")
RUN = "docker run --pull never --network none"

Shell = Callable[[str], str]


def test_unlisted_files_and_build_output_are_excluded_from_the_image() -> None:
    ignored = (ROOT / ".dockerignore").read_text(encoding="utf-8").splitlines()
    generated = {"csi_spec/csi_pb2*", "kubelet_spec/*_pb2*"}
    assert {"*", "**/__pycache__"} | generated <= set(ignored)


def test_downloaded_packages_are_checked_against_hashes() -> None:
    installs = re.findall(r" pip .*install .*", DOCKERFILE)
    assert installs
    assert all("--require-hashes" in text or "--no-index" in text for text in installs)


@pytest.mark.docker
@pytest.mark.extended
def test_image(tmp_path: Path) -> None:
    """This is one test, because each pytest worker would build the image again."""
    (block,) = [block for block in blocks_of("docs/install.md") if "docker run" in block.text]
    build, _, start = block.text.partition("\n")
    clone = copy_to(tmp_path / "c")
    with running_daemon() as environment:

        def shell(script: str) -> str:
            return run("sh", "-ec", script, cwd=clone, env=environment)

        build_base(shell)
        shell(f"{build} --network host")

        check_documented_run(shell, start, clone / "sockets")
        check_named_volume(shell)
        check_contents(shell)


def build_base(shell: Shell) -> None:
    """Stand in for the default base image, which needs a registry. It has no bytecode either."""
    archive, etc = (shlex.quote(str(path)) for path in debian_files())
    (name,) = re.findall(r"ARG BASE=(.*)", DOCKERFILE)
    setup = 'cp -r /added/. /etc; ln -s python3 /usr/bin/python; find /usr -name "*.pyc" -delete'
    shell(f"docker import {archive} debian")
    shell(f"{RUN} --name base --volume {etc}:/added:ro debian sh -ec '{setup}'")
    shell(f"docker commit base {name}")


def check_documented_run(shell: Shell, commands: str, sockets: Path) -> None:
    sockets.mkdir()
    os.chown(sockets, 1234, 1234)
    as_user = "id() { echo 1234; }\n"
    shell(as_user + commands.replace("docker run", f"{RUN} --detach --name documented"))
    shell("docker exec documented mockdriver wait --timeout 2m")

    assert (sockets / "csi.sock").stat().st_uid == 1234
    with ControlClient(sockets / "csi.sock") as control:
        assert control.cloud.GetInstance(id="i-worker-1").id == "i-worker-1"
    shell("docker stop -t 60 documented")
    assert not (sockets / "csi.sock").exists()


def check_named_volume(shell: Shell) -> None:
    """Any user can serve from a new volume, without privileges or a network."""
    options = "--user 1234 --volume sockets:/run/mockdriver --cap-drop all"
    shell(f"{RUN} --detach --name server {options} mockdriver")
    shell(f"{RUN} --rm {options} mockdriver wait --timeout 2m")

    shell("docker stop -t 60 server")
    assert shell("docker wait server") == "0\n"


def check_contents(shell: Shell) -> None:
    def inside(script: str) -> str:
        return shell(f"{RUN} --rm --entrypoint sh mockdriver -ec {shlex.quote(script)}")

    assert inside("id -u; id -g").split() == ["65532", "65532"]

    imports = inside("python -v -c 'import mockdriver.cli.serve, mockdriver.dashboard.app' 2>&1")
    loaded = re.findall(r"^# code object from '?([^'\n]+)", imports, re.MULTILINE)
    assert loaded
    assert [path for path in loaded if not path.endswith(".pyc")] == []

    packages = re.findall(r"(\w+)-.*\.dist-info", inside("ls /opt/*/lib/*/site-packages"))
    assert set(map(canonicalize_name, packages)) - set(read_lock("core")) == {"mockdriver"}
    assert inside("find /opt -name '*.c'") == ""
    assert "libicu" not in inside("dpkg-query --show")
    inside("cd /tmp; truncate -s 300M a b; mkfs.xfs a; mkfs.ext4 b; resize2fs b")
