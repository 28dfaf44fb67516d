"""Copies of single files, which need no mounts."""

import ctypes
import importlib
import os
import random
import runpy
import stat

from mockdriver.mounts import blocks, file_descriptors, mount_api
from mockdriver.mounts.file_tree import copy_file


def test_copy_keeps_data_and_holes_on_a_python_for_an_old_glibc(tmp_path, monkeypatch):
    for name in ("copy_file_range", "SEEK_DATA", "SEEK_HOLE"):
        monkeypatch.delattr(os, name, raising=False)
    importlib.reload(blocks)
    original, copy = tmp_path / "original", tmp_path / "copy"
    with original.open("wb") as file:
        file.write(random.Random(0).randbytes(3_000_000))
        file.seek(20_000_000)
        file.write(b"end")

    with original.open("rb") as source, copy.open("wb") as destination:
        copy_file(source.fileno(), destination.fileno())

    assert copy.read_bytes() == original.read_bytes()
    assert copy.stat().st_blocks * 512 < 10_000_000


def test_symlink_can_be_opened_on_a_python_without_o_path(tmp_path, monkeypatch):
    monkeypatch.delattr(os, "O_PATH", raising=False)
    flags = runpy.run_path(file_descriptors.__file__)["O_PATH"] | os.O_NOFOLLOW
    (tmp_path / "link").symlink_to("missing")

    with file_descriptors.closing(os.open(tmp_path / "link", flags)) as link:
        assert stat.S_ISLNK(os.fstat(link).st_mode)


def test_copy_of_more_than_2_gib_at_once_is_no_error(monkeypatch):
    def copy_everything(source, read_at, destination, write_at, size, flags):
        return ctypes.c_int(size.value).value

    monkeypatch.setattr(mount_api._libc, "copy_file_range", copy_everything)

    assert mount_api.copy_range(-1, -1, 0, 3 << 30) > 0
