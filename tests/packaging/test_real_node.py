"""tools/real_node.py checks whether containers can run, and reports what is missing."""

from __future__ import annotations

import os
import sys
from pathlib import Path

import pytest

from tools import real_node


@pytest.fixture
def empty_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Simulate root on Linux with one empty directory on PATH, and return that directory."""
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    monkeypatch.setattr(sys, "platform", "linux")
    return tmp_path


def test_real_nodes_require_root(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 1000)

    assert real_node.unavailable_reason() == "it needs root on Linux"


def test_error_names_missing_programs_and_their_packages(empty_path: Path) -> None:
    missing = real_node.unavailable_reason()

    assert missing is not None
    assert missing.startswith("missing buildah, containerd, ")
    assert " apt-get install buildah containerd " in missing


def test_missing_packages_are_installed_with_apt(
    empty_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    arguments = empty_path / "arguments"
    apt_get = empty_path / "apt-get"
    apt_get.write_text(f'#!/bin/sh\necho "$@" >>{arguments}\n', encoding="utf-8")
    apt_get.chmod(0o755)

    # The fake apt-get only records its arguments, so the programs are still missing.
    assert real_node.main() == 1

    assert "buildah containerd " in arguments.read_text(encoding="utf-8")
    assert "cannot run containers on this machine: missing buildah" in capsys.readouterr().err
