"""`make test` installs the tools for the mount tests, or reports why it skips them."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from tools import real_mounts


def script(path: Path, text: str) -> None:
    path.write_text(f"#!/bin/sh\n{text}\n", encoding="utf-8")
    path.chmod(0o755)


@pytest.fixture
def empty_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Set PATH to one empty directory, and return that directory."""
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    return tmp_path


@pytest.mark.parametrize("unshare", [None, "exit 1"])
def test_mount_tests_are_skipped_with_a_notice_without_privileges(
    unshare: str | None, empty_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    if unshare is not None:
        script(empty_path / "unshare", unshare)
    real_mounts.main()
    out, error = capsys.readouterr()
    assert out == "-m not(mounts)\n"
    assert error == "real_mounts: skipping the mount tests, which need Linux and root\n"


def test_missing_packages_are_installed(
    empty_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    script(empty_path / "unshare", "exit 0")
    script(empty_path / "mkfs.ext4", "")
    script(empty_path / "apt-get", f'echo "$@" >>{empty_path}/arguments')
    real_mounts.main()
    assert capsys.readouterr() == ("", "")
    assert (empty_path / "arguments").read_text().split()[-1] == "xfsprogs"


def test_error_names_the_packages_to_install(empty_path: Path) -> None:
    script(empty_path / "unshare", "exit 0")
    with pytest.raises(SystemExit, match=r"install e2fsprogs xfsprogs"):
        real_mounts.main()
