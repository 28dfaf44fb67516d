"""The make targets set up .venv in a fresh clone."""

from __future__ import annotations

import os
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest

from mockdriver import __version__
from tests.packaging.tree import ROOT, copy_to

# Prefixes of the variables that the clone inherits: PATH and the machine's network settings.
INHERITED = ("PATH", "PIP_", "SSL_", "HTTP", "http", "NO_PROXY", "no_proxy", "REQUESTS_CA")


@dataclass(frozen=True)
class Clone:
    """A clone in which the setup has run once."""

    directory: Path
    environment: dict[str, str]
    first_output: str

    def run(self, *command: str) -> str:
        return run(*command, cwd=self.directory, env=self.environment)


@pytest.fixture(scope="module")
def clone(tmp_path_factory: pytest.TempPathFactory) -> Clone:
    inherited = {name: value for name, value in os.environ.items() if name.startswith(INHERITED)}
    environment = {**inherited, "HOME": str(tmp_path_factory.mktemp("empty-home"))}
    directory = copy_to(tmp_path_factory.mktemp("clone"))
    output = run("make", "environment-run", cwd=directory, env=environment)
    return Clone(directory, environment, output)


@pytest.mark.extended
@pytest.mark.packaging
def test_venv_setup_works_with_an_empty_home_directory(clone: Clone) -> None:
    assert "installing requirements/run.lock" in clone.first_output
    assert "  downloading grpcio==" in clone.first_output
    assert __version__ in clone.run(".venv/bin/mockdriver", "--version")


@pytest.mark.extended
@pytest.mark.packaging
def test_repeated_venv_setup_does_nothing(clone: Clone) -> None:
    assert clone.run("make", "environment-run") == ""


@pytest.mark.extended
@pytest.mark.packaging
def test_changed_proto_is_recompiled_in_the_same_environment(clone: Clone) -> None:
    proto = clone.directory / "csi_spec" / "csi.proto"
    proto.write_text(proto.read_text() + "\nmessage Invented {}\n")

    assert clone.run("make", "environment-run").splitlines() == [
        "environment: compiling the protos, installing mockdriver (editable)"
    ]
    clone.run(".venv/bin/python", "-c", "from csi_spec import csi_pb2; csi_pb2.Invented()")


def test_old_python_is_rejected_with_a_one_line_error(tmp_path: Path) -> None:
    old = tmp_path / "old-python"
    # This script stands in for an old Python, which exits with 1 in the version check.
    old.write_text("#!/bin/sh\nexit 1\n")
    old.chmod(0o755)

    result = subprocess.run(
        [ROOT / "tools" / "find-python"],
        env={**os.environ, "PYTHON": str(old)},
        capture_output=True,
        text=True,
        check=False,
    )

    assert result.returncode == 1
    assert result.stderr == (
        f"mockdriver needs Python 3.11 or newer, and PYTHON={old} is not one\n"
    )


def run(*command: str, cwd: Path, env: dict[str, str]) -> str:
    """Run a program that must succeed, and return its output."""
    result = subprocess.run(command, cwd=cwd, env=env, capture_output=True, text=True, check=False)
    assert result.returncode == 0, f"{command}\n{result.stdout}\n{result.stderr}"
    return result.stdout
