"""Recursive removal deletes everything in a directory and nothing outside it."""

from __future__ import annotations

import errno
import os
import sys
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from mockdriver.mounts.removal import remove_directory
from tests.mounts.watched_tree import canaries, state_of
from tests.seeds import examples


def remove(path: Path) -> None:
    parent = os.open(path.parent, os.O_RDONLY)
    try:
        remove_directory(os.fsencode(path.name), parent_fd=parent)
    finally:
        os.close(parent)


def test_symlinks_are_removed_but_not_followed(tmp_path: Path) -> None:
    directory, protected = tmp_path / "a", canaries(tmp_path)
    (directory / "deep" / "er").mkdir(parents=True)
    before = state_of(protected)
    for path in (directory, directory / "deep", directory / "deep" / "er"):
        (path / "to-a-directory").symlink_to(protected)
        (path / "to-a-file").symlink_to(protected / "bird")
        (path / "up").symlink_to("..")
        (path / "to-an-ancestor").symlink_to(tmp_path)
        (path / "hard-link").hardlink_to(protected / "bird")
    remove(directory)
    assert state_of(protected) == before
    assert not directory.exists()


def test_tree_deeper_than_the_recursion_limit_is_removed(tmp_path: Path) -> None:
    deep = os.open(tmp_path, os.O_RDONLY)
    for _ in range(sys.getrecursionlimit() + 100):
        os.mkdir("d", dir_fd=deep)
        inner = os.open("d", os.O_RDONLY, dir_fd=deep)
        os.close(deep)
        deep = inner
    os.close(deep)
    remove(tmp_path / "d")
    assert list(tmp_path.iterdir()) == []


def test_directory_replaced_by_a_symlink_is_not_followed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    directory, protected = tmp_path / "a", canaries(tmp_path)
    (directory / "inner" / "x").mkdir(parents=True)
    before = state_of(protected)
    original = os.open

    def swap_in_symlink(path: Any, *arguments: Any, **options: Any) -> int:
        if path == b"inner" and not (directory / "inner").is_symlink():
            (directory / "inner").rename(tmp_path / "moved")
            (directory / "inner").symlink_to(protected)
        return original(path, *arguments, **options)

    monkeypatch.setattr(os, "open", swap_in_symlink)
    with pytest.raises(OSError, match="directory"):
        remove(directory)
    assert state_of(protected) == before


def test_recursive_removal_does_not_empty_a_nested_mount(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    inner = tmp_path / "a" / "mounted"
    inner.mkdir(parents=True)
    (inner / "bird").write_text("sings")

    def fail_with_exdev(*_: object, **__: object) -> None:
        raise OSError(errno.EXDEV, "Invalid cross-device link")

    monkeypatch.setattr(os, "rename", fail_with_exdev)
    with pytest.raises(OSError, match="cross-device"):
        remove(tmp_path / "a")
    assert (inner / "bird").read_text() == "sings"


NAMES = st.sampled_from(["a", "b", ".removed-0", ".removed-1", "..."])
TREES = st.recursive(
    st.sampled_from(["file", "link", "pipe"]),
    lambda inner: st.dictionaries(NAMES, inner, max_size=4),
    max_leaves=25,
)


def create_tree(path: Path, tree: Any, protected: Path) -> None:
    if isinstance(tree, dict):
        path.mkdir()
        for name, inner in tree.items():
            create_tree(path / name, inner, protected)
    elif tree == "file":
        path.write_text("content")
    elif tree == "link":
        path.symlink_to(protected)
    else:
        os.mkfifo(path)


@settings(max_examples=examples(60), deadline=None)
@given(tree=st.dictionaries(NAMES, TREES, max_size=5))
def test_random_tree_is_removed_without_touching_other_files(
    tree: Any, tmp_path_factory: pytest.TempPathFactory
) -> None:
    root = tmp_path_factory.mktemp("tree")
    protected = canaries(root)
    before = state_of(root)
    create_tree(root / "tree", tree, protected)
    remove(root / "tree")
    assert state_of(root) == before
