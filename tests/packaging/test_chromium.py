"""tools/chromium.py finds or installs the browser for the dashboard tests."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.packaging.tree import ROOT
from tools import chromium


@pytest.fixture
def empty_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Set PATH to one empty directory, and return that directory."""
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.delenv(chromium.VARIABLE, raising=False)
    monkeypatch.setattr(chromium, "MACOS_PATHS", ())
    return tmp_path


def script(path: Path, text: str = "") -> Path:
    """Write an executable shell script."""
    path.write_text(f"#!/bin/sh\n{text}\n", encoding="utf-8")
    path.chmod(0o755)
    return path


def test_browser_environment_variable_overrides_path_lookup(
    empty_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    on_path, custom = script(empty_path / chromium.NAMES[-1]), script(empty_path / "mine")
    assert chromium.program() == on_path
    monkeypatch.setenv(chromium.VARIABLE, str(custom))
    assert chromium.program() == custom


def test_browser_environment_variable_naming_a_missing_program_is_an_error(
    empty_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(chromium.VARIABLE, "/no/such/program")

    with pytest.raises(SystemExit, match="MOCKDRIVER_CHROMIUM='/no/such/program' is not an exec"):
        chromium.program()


def test_missing_browser_is_installed_with_apt(
    empty_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    # The first install fails because there are no package lists, as on a new machine.
    script(
        empty_path / "apt-get",
        f'case "$1" in\nupdate) : >"{empty_path}/lists" ;;\n'
        f'install) [ -e "{empty_path}/lists" ] || exit 100; : >"{empty_path}/chromium"; '
        f'/bin/chmod +x "{empty_path}/chromium" ;;\nesac',
    )

    assert chromium.program() == empty_path / "chromium"


@pytest.mark.parametrize("user", [0, 1000])
def test_error_explains_how_to_install_the_browser(
    user: int, empty_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: user)
    if user:
        script(empty_path / "apt-get", "exit 1")

    with pytest.raises(SystemExit, match=r"not found; install one .*apt-get install chromium"):
        chromium.program()


@pytest.mark.browser
def test_command_prints_the_browser_path() -> None:
    result = subprocess.run(
        [sys.executable, "-m", "tools.chromium"],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=True,
    )

    assert Path(result.stdout.strip()).is_file()
