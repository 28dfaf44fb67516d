"""Validation of request paths, and opening them without following symlinks."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

import pytest

from mockdriver.mounts.safe_path import normalize, opened, validate
from mockdriver.request_errors import InvalidField, PathInTheWay

MISSING = (
    "the directory '{}/no-such' does not exist; create it, or set "
    "driver.create_missing_directories: true in the scenario"
)
FIELD = "target_path"


def lstat(path: Path | str) -> os.stat_result | None:
    with opened(FIELD, str(path)) as entry:
        return entry.lstat()


# -------------------------------------------------------------------------------------- validation


@pytest.mark.parametrize(
    ("path", "message"),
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
            f"a path component must be at most 255 bytes, got '{'x' * 100}'… (256 char",
        ),
        ("/" + "€" * 86 + "/b", "a path component must be at most 255 bytes, got '€€"),
    ],
    ids=lambda value: value[:20] if value.startswith(("/", "\0")) else None,
)
def test_invalid_path_is_rejected(path: str, message: str) -> None:
    with pytest.raises(InvalidField) as caught:
        validate(FIELD, path)
    assert str(caught.value).startswith(f"{FIELD}: {message}")


@pytest.mark.parametrize("path", ["/a/b", "//a/b", "/a//b", "/a/b/", "/./a/./b/.", "/a/b//./"])
def test_redundant_slashes_and_dots_are_removed(path: str) -> None:
    assert validate(FIELD, path) == normalize(path) == "/a/b"


# ----------------------------------------------------------------------------------------- opening


@pytest.mark.parametrize("target", [".", "{}", "no-such", "link"])
def test_symlink_in_a_parent_is_rejected_for_any_destination(target: str, tmp_path: Path) -> None:
    (tmp_path / "link").symlink_to(target.format(tmp_path))
    with pytest.raises(InvalidField) as caught:
        lstat(tmp_path / "link" / "a" / "b")
    assert str(caught.value) == (
        f"{FIELD}: '{tmp_path}/link' is a symbolic link; to allow it, "
        "set driver.follow_symlinks: true in the scenario"
    )


@pytest.mark.parametrize(
    ("path", "message"),
    [
        ("no-such/a", MISSING),
        ("no-such/b/c/a", MISSING),
        ("file/a", "'{}/file' is not a directory"),
        ("pipe/a/b", "'{}/pipe' is not a directory"),
    ],
)
def test_missing_or_non_directory_parent_is_named_in_the_error(
    path: str, message: str, tmp_path: Path
) -> None:
    (tmp_path / "file").touch()
    os.mkfifo(tmp_path / "pipe")
    with pytest.raises(PathInTheWay) as caught:
        lstat(tmp_path / path)
    assert str(caught.value) == f"{FIELD}: {message.format(tmp_path)}"
    assert caught.value.missing


# ----------------------------------------------------------------------------------- symlink races


def test_open_parent_is_unaffected_by_a_later_symlink_swap(
    tmp_path: Path,
) -> None:
    (tmp_path / "a").mkdir()
    (tmp_path / "a" / "file").touch()
    (tmp_path / "elsewhere").mkdir()
    with opened(FIELD, f"{tmp_path}/a/file") as entry:
        (tmp_path / "a").rename(tmp_path / "moved")
        (tmp_path / "a").symlink_to(tmp_path / "elsewhere")
        status = entry.lstat()
    assert status is not None
    assert status.st_ino == (tmp_path / "moved" / "file").stat().st_ino


def test_parent_replaced_by_a_symlink_while_opening_is_rejected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "a" / "b").mkdir(parents=True)
    (tmp_path / "elsewhere" / "b").mkdir(parents=True)
    original = os.open

    def swap_in_symlink(path: Any, *arguments: Any, **options: Any) -> int:
        if path == b"a":
            (tmp_path / "a").rename(tmp_path / "moved")
            (tmp_path / "a").symlink_to(tmp_path / "elsewhere")
        return original(path, *arguments, **options)

    monkeypatch.setattr(os, "open", swap_in_symlink)
    with pytest.raises(InvalidField, match="is a symbolic link"):
        lstat(tmp_path / "a" / "b" / "c")
