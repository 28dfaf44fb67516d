"""Installs distributions into new virtual environments and runs programs in them."""

from __future__ import annotations

import subprocess
import sys
import venv
from collections.abc import Iterable
from pathlib import Path

from tests.packaging.tree import ROOT


def install(source: str | Path, directory: Path, environment: dict[str, str], *others: str) -> Path:
    """Install `source` and `others` into a new environment, and return its Python."""
    # Creating it without pip is much faster. The current environment's pip installs into it.
    venv.create(directory / "venv", with_pip=False, symlinks=True)
    python = directory / "venv" / "bin" / "python"
    pip("--python", python, "install", "--quiet", source, *others, cwd=directory, env=environment)
    return python


def pip(*arguments: str | Path, cwd: Path, env: dict[str, str]) -> str:
    return run(sys.executable, "-m", "pip", *arguments, cwd=cwd, env=env)


def run(*command: str | Path, cwd: Path, env: dict[str, str] | None = None) -> str:
    """Run a program that must succeed, and return its output."""
    assert cwd.resolve() != ROOT, "in the project root, Python would import the source tree"
    result = subprocess.run(command, cwd=cwd, env=env, capture_output=True, text=True, check=False)
    assert result.returncode == 0, f"{command}\n{result.stdout}\n{result.stderr}"
    return result.stdout


def only(paths: Iterable[Path]) -> Path:
    (path,) = paths
    return path
