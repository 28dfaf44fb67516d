"""The installers in tools/ say what is missing. Every CI run covers their success paths."""

import os

import pytest

from tools import chromium, real_mounts, real_node


@pytest.fixture(autouse=True)
def _root_without_programs(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.delenv(chromium.VARIABLE, raising=False)
    monkeypatch.setattr(chromium, "MACOS_PATHS", ())
    monkeypatch.setattr(os, "geteuid", lambda: 0)


def test_error_explains_how_to_install_the_browser():
    with pytest.raises(SystemExit, match=r"not found; install one .*apt-get install chromium"):
        chromium.program()


def test_browser_variable_that_names_a_missing_program_is_an_error(monkeypatch):
    monkeypatch.setenv(chromium.VARIABLE, "/no/such/program")

    with pytest.raises(SystemExit, match="MOCKDRIVER_CHROMIUM='/no/such/program' is not an exec"):
        chromium.program()


def test_mount_tests_are_skipped_with_a_notice_without_privileges(capsys):
    real_mounts.main()

    out, error = capsys.readouterr()
    assert out == "and not mounts\n"
    assert error == "real_mounts: skipping the mount tests, which need Linux and root\n"


def test_error_names_the_packages_that_mounts_need(monkeypatch):
    monkeypatch.setattr(real_mounts, "can_mount", lambda: True)

    with pytest.raises(SystemExit, match="install e2fsprogs xfsprogs"):
        real_mounts.main()


def test_error_names_the_packages_that_containers_need(monkeypatch):
    monkeypatch.setattr("sys.platform", "linux")

    assert " apt-get install buildah containerd " in real_node.unavailable_reason()
