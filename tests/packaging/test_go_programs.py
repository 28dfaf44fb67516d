"""go.mod and go.sum pin the version of each Go program."""

from __future__ import annotations

from pathlib import Path

import pytest

from tools.go_programs import SOURCES, GoProgram, names, program

LOCAL_PROGRAMS = {"csi-client", "csi-load", "e2e-lines"}
"""Programs whose source is in this repository."""


def test_version_of_a_local_go_program_changes_with_its_source(tmp_path: Path) -> None:
    directory = tmp_path / "one"
    directory.mkdir()
    (directory / "go.mod").write_text("module a.invalid/one\n\ngo 1.25\n\ntool a.invalid/one\n")
    (directory / "go.sum").write_text("")
    source = directory / "main.go"
    source.write_text("package main\n")
    before = GoProgram(directory)
    versions = {before.version}
    source.write_text("package main\n\nfunc main() {}\n")

    assert before.digest.startswith(before.version.removeprefix("v0-"))
    assert before.version not in versions


@pytest.mark.parametrize("name", sorted({*names()} - LOCAL_PROGRAMS))
def test_external_program_is_pinned_by_version_and_hash(name: str) -> None:
    pinned = GoProgram(SOURCES / name)

    assert pinned.version.startswith("v")
    assert f"{pinned.version} h1:" in (pinned.directory / "go.sum").read_text(encoding="utf-8")


def test_unknown_program_error_lists_the_known_names() -> None:
    with pytest.raises(
        SystemExit,
        match="unknown program 'grpcurll'; available: csi-client, csi-load, csi-sanity",
    ):
        program("grpcurll")
