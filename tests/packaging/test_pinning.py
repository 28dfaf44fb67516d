"""The commands in docs/install.md install mockdriver from a git URL at a commit."""

import os
import re
import sys
from pathlib import Path

import pytest

from mockdriver import __version__
from tests.packaging.installing import run
from tests.packaging.tree import ROOT

pytestmark = pytest.mark.packaging

BLOCK = re.compile(r"```sh tested-by=tests/packaging/test_pinning.py\n(.*?)```", re.DOTALL)


@pytest.mark.extended
@pytest.mark.parametrize("installer", ["pip install", "uvx --from"])
def test_documented_commands_install_the_pinned_commit(
    installer, pinned_url, environment, tmp_path
):
    blocks = BLOCK.findall((ROOT / "docs" / "install.md").read_text())
    [script] = [block for block in blocks if installer in block]
    repository, commit = pinned_url.removeprefix("git+").rsplit("@", 1)
    # Only these two programs, so that the project's own pip and mockdriver cannot be used.
    programs = tmp_path / "bin"
    programs.mkdir()
    (programs / "python3").symlink_to(Path(sys.executable).resolve())
    (programs / "uvx").symlink_to(Path(sys.executable).with_name("uvx"))
    variables = {
        "PATH": f"{programs}{os.pathsep}{os.defpath}",
        "REPOSITORY": repository,
        "COMMIT": commit,
        "UV_CACHE_DIR": str(tmp_path / "uv"),
        "UV_CONSTRAINT": environment["PIP_CONSTRAINT"],
    }

    output = run("sh", "-ec", script, cwd=tmp_path, env=environment | variables)

    assert output.splitlines()[-1].endswith(f" {__version__}")
