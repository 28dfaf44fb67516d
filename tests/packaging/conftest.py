"""Builds the distributions once for all packaging tests.

Every build starts from a copy of the tracked files and is isolated, as it is for a user. pip is
constrained to the lockfile, so that a new release of a dependency cannot change the results.
"""

from __future__ import annotations

import os
import sys
from pathlib import Path

import pytest

from tests.packaging.installing import install, only, pip, run
from tests.packaging.locks import read_lock
from tests.packaging.tree import ROOT, copy_to


@pytest.fixture(scope="session")
def clean_tree(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return copy_to(tmp_path_factory.mktemp("clean-tree"))


@pytest.fixture(scope="session")
def environment(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    constraints = tmp_path_factory.mktemp("constraints") / "constraints.txt"
    locked = read_lock("dev")
    constraints.write_text("".join(f"{name}=={lock.version}\n" for name, lock in locked.items()))
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("PYTHON")}
    return {
        **inherited,
        "PIP_CONSTRAINT": str(constraints),
        "PIP_BUILD_CONSTRAINT": str(constraints),
        "PIP_DISABLE_PIP_VERSION_CHECK": "1",
    }


@pytest.fixture(scope="session")
def sdist(clean_tree: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    target = tmp_path_factory.mktemp("sdist")
    run(sys.executable, "-m", "hatchling", "build", "-t", "sdist", "-d", target, cwd=clean_tree)
    return only(target.glob("mockdriver-*.tar.gz"))


@pytest.fixture(scope="session")
def wheel(sdist: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A wheel built from the sdist, as for a release."""
    directory = tmp_path_factory.mktemp("wheel")
    run("tar", "-xf", sdist, cwd=directory)
    source = only(directory.glob("mockdriver-*"))
    run(sys.executable, "-m", "hatchling", "build", "-t", "wheel", "-d", directory, cwd=source)
    return only(directory.glob("mockdriver-*.whl"))


@pytest.fixture(scope="session")
def pinned_url(tmp_path_factory: pytest.TempPathFactory) -> str:
    """The git URL of a commit of this tree. The commit after it cannot be installed."""
    clone = copy_to(tmp_path_factory.mktemp("repository"))
    git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.com"]
    commit = ["commit", "--no-gpg-sign", "--message=test"]
    for command in (["init"], ["add", "."], commit, ["rm", "pyproject.toml"], commit):
        run(*git, *command, cwd=clone)
    return f"git+file://localhost{clone}@{run(*git, 'rev-parse', 'HEAD~', cwd=clone).strip()}"


@pytest.fixture(scope="session")
def installation(
    wheel: Path, environment: dict[str, str], tmp_path_factory: pytest.TempPathFactory
) -> Path:
    """A virtual environment with only the wheel and the packages of core.lock."""
    directory = tmp_path_factory.mktemp("installation")
    packages = f"--requirement={ROOT}/requirements/core.lock"
    python = install(packages, directory, environment, "--no-compile")
    pip("--python", python, "install", "--no-index", wheel, cwd=directory, env=environment)
    return python.parents[1]
