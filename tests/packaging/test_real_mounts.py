"""What `make test` does about tests with real mounts, on machines of all kinds."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from tools import real_mounts


def script(path: Path, text: str) -> None:
    path.write_text(f"#!/bin/sh\n{text}\n", encoding="utf-8")
    path.chmod(0o755)


@pytest.fixture
def bare(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Make a PATH on which there is nothing; return its only folder."""
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    return tmp_path


@pytest.mark.parametrize("unshare", [None, "exit 1"])
def test_who_cannot_mount_is_told_that_tests_are_left_out(
    unshare: str | None, bare: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    if unshare is not None:
        script(bare / "unshare", unshare)
    real_mounts.main()
    out, error = capsys.readouterr()
    assert out == "-m not(mounts)\n"
    assert error == "real_mounts: skipping the mount tests, which need Linux and root\n"


def test_what_is_missing_is_installed(bare: Path, capsys: pytest.CaptureFixture[str]) -> None:
    script(bare / "unshare", "exit 0")
    script(bare / "mkfs.ext4", "")
    script(bare / "apt-get", f'echo "$@" >>{bare}/told')
    real_mounts.main()
    assert capsys.readouterr() == ("", "")
    assert (bare / "told").read_text().split()[-1] == "xfsprogs"


def test_what_cannot_be_installed_is_named(bare: Path) -> None:
    script(bare / "unshare", "exit 0")
    with pytest.raises(SystemExit, match=r"install e2fsprogs xfsprogs"):
        real_mounts.main()
