"""The lockfiles pin every package by hash and agree with pyproject.toml."""

from __future__ import annotations

import tomllib
from itertools import chain
from typing import Any

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from mockdriver.server.http_servers import EXTRAS
from tests.packaging.locks import read_lock
from tests.packaging.tree import ROOT
from tools.lock import SERVER_EXTRAS, development_tools

LOCKS = ["core", "run", "dev", "lowest", "go"]


@pytest.fixture(scope="module")
def pyproject() -> dict[str, Any]:
    return tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))


@pytest.mark.parametrize("name", LOCKS)
def test_lockfile_has_hashes_and_no_index_url(name: str) -> None:
    packages = read_lock(name)
    assert packages
    assert [package for package, locked in packages.items() if not locked.hashes] == []
    text = (ROOT / "requirements" / f"{name}.lock").read_text(encoding="utf-8")

    assert "://" not in text
    assert "--index" not in text
    assert "--find-links" not in text


def test_larger_lockfiles_include_the_pins_of_smaller_lockfiles() -> None:
    assert read_lock("core").items() <= read_lock("run").items() <= read_lock("dev").items()


def test_lockfiles_satisfy_the_declared_requirements(pyproject: dict[str, Any]) -> None:
    project = pyproject["project"]
    core = list(project["dependencies"])
    for extra in SERVER_EXTRAS:
        core += project["optional-dependencies"][extra]
    assert _not_satisfied(core, "core") == []
    assert _not_satisfied(pyproject["build-system"]["requires"], "run") == []
    assert _not_satisfied(development_tools(pyproject), "dev") == []


def test_dev_group_includes_the_extras_and_the_build_requirements(pyproject):
    needed = {f"mockdriver[{','.join(SERVER_EXTRAS)}]", *pyproject["build-system"]["requires"]}

    assert needed <= set(pyproject["dependency-groups"]["dev"])


def test_lowest_versions_lockfile_pins_the_minor_version_of_each_lower_bound(pyproject):
    project, locked = pyproject["project"], read_lock("lowest")
    for text in chain(project["dependencies"], *project["optional-dependencies"].values()):
        requirement = Requirement(text)
        [bound] = [item.version for item in requirement.specifier if item.operator == ">="]
        version = locked[canonicalize_name(requirement.name)].version
        assert version.split(".")[:2] == bound.split(".")[:2], text


def test_core_lockfile_has_no_build_tools(pyproject: dict[str, Any]) -> None:
    builders = [Requirement(text).name for text in pyproject["build-system"]["requires"]]

    assert [name for name in builders if canonicalize_name(name) in read_lock("core")] == []


def test_server_extras_provide_the_packages_that_options_import(pyproject: dict[str, Any]) -> None:
    assert set(SERVER_EXTRAS) >= set(EXTRAS)
    for extra, imported in EXTRAS.items():
        declared = pyproject["project"]["optional-dependencies"][extra]
        assert {Requirement(text).name.replace("-", "_") for text in declared} == set(imported)


def test_unsatisfied_requirement_is_detected() -> None:
    assert _not_satisfied(["click>=1000", "no-such-package"], "run") == [
        "click>=1000",
        "no-such-package",
    ]


def test_build_requirements_are_pinned_exactly(pyproject: dict[str, Any]) -> None:
    for text in pyproject["build-system"]["requires"]:
        assert [specifier.operator for specifier in Requirement(text).specifier] == ["=="], text


def _not_satisfied(requirements: list[str], lock: str) -> list[str]:
    packages = read_lock(lock)
    missing = []
    for text in requirements:
        requirement = Requirement(text)
        locked = packages.get(canonicalize_name(requirement.name))
        if locked is None or not requirement.specifier.contains(locked.version):
            missing.append(text)
    return missing
