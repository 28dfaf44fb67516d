"""Finding out whether containers can run here, and what is said where they cannot."""

from __future__ import annotations

import os
import sys
from pathlib import Path

import pytest

from tools import real_node


@pytest.fixture
def bare(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Be root on a Linux whose PATH has nothing on it; return its only folder."""
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    monkeypatch.setattr(sys, "platform", "linux")
    return tmp_path


def test_who_is_not_root_has_no_real_nodes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 1000)

    assert real_node.what_is_missing() == "it needs root on Linux"


def test_programs_that_are_missing_are_named_with_their_packages(bare: Path) -> None:
    missing = real_node.what_is_missing()

    assert missing is not None
    assert missing.startswith("missing buildah, containerd, ")
    assert " apt-get install buildah containerd " in missing


def test_where_packages_can_be_installed_they_are(
    bare: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    asked = bare / "asked"
    apt_get = bare / "apt-get"
    apt_get.write_text(f'#!/bin/sh\necho "$@" >>{asked}\n', encoding="utf-8")
    apt_get.chmod(0o755)

    assert real_node.main() == 1  # this apt-get installs nothing

    assert "buildah containerd " in asked.read_text(encoding="utf-8")
    assert "cannot run containers on this machine: missing buildah" in capsys.readouterr().err
