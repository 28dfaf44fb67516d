"""Paths that a peer names: which are refused unread, and how the others are walked."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

import pytest

from mockdriver.driver.errors import InvalidField, PathInTheWay
from mockdriver.driver.mounts.safe_path import normalize, opened, validate

MISSING = (
    "the directory '{}/no-such' does not exist; create it, or set "
    "driver.create_missing_directories: true in the scenario"
)
FIELD = "target_path"


def looked_at(path: Path | str) -> os.stat_result | None:
    with opened(FIELD, str(path)) as place:
        return place.look()


# ------------------------------------------------------------------------------ refused unread


@pytest.mark.parametrize(
    ("path", "problem"),
    [
        ("", "must be an absolute path, got ''"),
        ("a/b", "must be an absolute path, got 'a/b'"),
        ("./a", "must be an absolute path, got './a'"),
        ("~/a", "must be an absolute path, got '~/a'"),
        ("\0/a", "must be an absolute path, got '\\x00/a'"),
        ("/a\0b", "must not contain a NUL byte, got '/a\\x00b'"),
        ("/..", "must not contain '..', got '/..'"),
        ("/a/../b", "must not contain '..', got '/a/../b'"),
        ("/a/..", "must not contain '..', got '/a/..'"),
        ("/../../etc/passwd", "must not contain '..', got '/../../etc/passwd'"),
        ("/", "must not be the root directory, got '/'"),
        ("///", "must not be the root directory, got '///'"),
        ("/./.", "must not be the root directory, got '/./.'"),
        (
            "/a/" + "x" * 256,
            f"a path component must be at most 255 bytes, got '{'x' * 100}…(256 char",
        ),
        ("/" + "€" * 86 + "/b", "a path component must be at most 255 bytes, got '€€"),
    ],
    ids=lambda value: value[:20] if value.startswith(("/", "\0")) else None,
)
def test_a_path_that_cannot_be_meant_is_refused(path: str, problem: str) -> None:
    with pytest.raises(InvalidField) as refused:
        validate(FIELD, path)
    assert str(refused.value).startswith(f"{FIELD}: {problem}")


@pytest.mark.parametrize("path", ["/a/b", "//a/b", "/a//b", "/a/b/", "/./a/./b/.", "/a/b//./"])
def test_what_means_nothing_is_left_out(path: str) -> None:
    assert validate(FIELD, path) == normalize(path) == "/a/b"


# ------------------------------------------------------------------------------------- the walk


@pytest.mark.parametrize("target", [".", "/", "no-such", "link"])
def test_a_link_on_the_way_is_refused_wherever_it_points(target: str, tmp_path: Path) -> None:
    (tmp_path / "link").symlink_to(target)
    with pytest.raises(InvalidField) as refused:
        looked_at(tmp_path / "link" / "a" / "b")
    assert str(refused.value) == (
        f"{FIELD}: '{tmp_path}/link' is a symbolic link; to allow it, "
        "set driver.follow_symlinks: true in the scenario"
    )


@pytest.mark.parametrize(
    ("path", "problem"),
    [
        ("no-such/a", MISSING),
        ("no-such/b/c/a", MISSING),
        ("file/a", "'{}/file' is not a directory"),
        ("pipe/a/b", "'{}/pipe' is not a directory"),
    ],
)
def test_a_folder_that_is_missing_or_none_is_named(path: str, problem: str, tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    os.mkfifo(tmp_path / "pipe")
    with pytest.raises(PathInTheWay) as refused:
        looked_at(tmp_path / path)
    assert str(refused.value) == f"{FIELD}: {problem.format(tmp_path)}"
    assert refused.value.missing


# --------------------------------------------------------------------------------- races with links


def test_a_folder_that_becomes_a_link_after_it_was_opened_is_still_that_folder(
    tmp_path: Path,
) -> None:
    (tmp_path / "a").mkdir()
    (tmp_path / "a" / "file").touch()
    (tmp_path / "elsewhere").mkdir()
    with opened(FIELD, f"{tmp_path}/a/file") as place:
        (tmp_path / "a").rename(tmp_path / "moved")
        (tmp_path / "a").symlink_to(tmp_path / "elsewhere")
        found = place.look()
    assert found is not None
    assert found.st_ino == (tmp_path / "moved" / "file").stat().st_ino


def test_a_folder_that_becomes_a_link_during_the_walk_is_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "a" / "b").mkdir(parents=True)
    (tmp_path / "elsewhere" / "b").mkdir(parents=True)
    real = os.open

    def swapping(path: Any, *arguments: Any, **options: Any) -> int:
        if path == b"a":
            (tmp_path / "a").rename(tmp_path / "moved")
            (tmp_path / "a").symlink_to(tmp_path / "elsewhere")
        return real(path, *arguments, **options)

    monkeypatch.setattr(os, "open", swapping)
    with pytest.raises(InvalidField, match="is a symbolic link"):
        looked_at(tmp_path / "a" / "b" / "c")
