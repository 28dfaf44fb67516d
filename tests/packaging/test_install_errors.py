"""The installers in tools/ say what is missing. Every CI run covers their success paths."""

import os
import re

import pytest

from cluster.builds import real_node
from tools import chromium, prerequisites, real_mounts
from tools.prerequisites import Prerequisite


@pytest.fixture(autouse=True)
def _root_without_programs(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.delenv(chromium.VARIABLE, raising=False)
    monkeypatch.setattr(chromium, "MACOS_PATHS", ())
    monkeypatch.setattr(os, "geteuid", lambda: 0)


def test_error_explains_how_to_install_the_browser():
    with pytest.raises(SystemExit, match=r"needs Chromium; .*apt-get install chromium"):
        chromium.program()


def test_browser_variable_that_names_a_missing_program_is_an_error(monkeypatch):
    monkeypatch.setenv(chromium.VARIABLE, "/no/such/program")

    with pytest.raises(SystemExit, match="MOCKDRIVER_CHROMIUM='/no/such/program' is not an exec"):
        chromium.program()


@pytest.mark.parametrize(("variable", "status"), [("CI", 0), ("REQUIRE_ALL", 1)])
def test_missing_prerequisites_are_listed_and_fail_only_on_request(
    tmp_path, monkeypatch, capsys, variable, status
):
    for name in ("bash", "git", "chromium-browser", "node", "npm"):
        (tmp_path / name).write_text("#!/bin/sh\necho v12.22.9; exit 1")
        (tmp_path / name).chmod(0o755)
    monkeypatch.delenv("REQUIRE_ALL", raising=False)
    monkeypatch.setenv(variable, "true")

    assert prerequisites.main([]) == status

    notices = capsys.readouterr().err
    for advice in ("install chromium", "--unshallow", "sudo make test-root", "Node.js 18.18"):
        assert advice in notices


def test_missing_git_is_reported_before_anything_is_installed():
    with pytest.raises(SystemExit, match="the tests need bash and git on PATH"):
        prerequisites.main([])


@pytest.mark.parametrize(("value", "outcome"), [("", "skipped"), ("1", "errors")])
def test_tests_without_their_prerequisite_share_one_line_of_the_summary(
    pytester, monkeypatch, value, outcome
):
    monkeypatch.setenv("REQUIRE_ALL", value)
    monkeypatch.setitem(prerequisites.BY_MARKER, "gpu", Prerequisite(lambda: "needs a GPU"))
    pytester.makeini("[pytest]\nmarkers = gpu")
    pytester.makeconftest("from tests.conftest import pytest_runtest_setup")
    test = "import pytest\n@pytest.mark.gpu\ndef test_it(): pass"
    pytester.makepyfile(test_a=test, test_b=test)

    result = pytester.runpytest("-ra")

    result.assert_outcomes(**{outcome: 2})
    if outcome == "skipped":
        assert re.fullmatch(r"SKIPPED \[2\] .* each gpu test needs a GPU", result.outlines[-2])


def test_error_names_the_packages_that_mounts_need(monkeypatch):
    monkeypatch.setattr(real_mounts, "can_mount", lambda: True)

    assert "install e2fsprogs xfsprogs" in real_mounts.unavailable_reason()


def test_error_names_the_packages_that_containers_need(monkeypatch):
    monkeypatch.setattr("sys.platform", "linux")

    assert " apt-get install buildah containerd " in real_node.unavailable_reason()
