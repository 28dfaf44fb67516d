"""Copies of single files, which need no mounts."""

import os
import random

from mockdriver.mounts.file_tree import copy_file


def test_copy_keeps_data_and_holes_even_if_python_lacks_copy_file_range(tmp_path, monkeypatch):
    monkeypatch.delattr(os, "copy_file_range", raising=False)
    original, copy = tmp_path / "original", tmp_path / "copy"
    with original.open("wb") as file:
        file.write(random.Random(0).randbytes(3_000_000))
        file.seek(20_000_000)
        file.write(b"end")

    with original.open("rb") as source, copy.open("wb") as destination:
        copy_file(source.fileno(), destination.fileno())

    assert copy.read_bytes() == original.read_bytes()
    assert copy.stat().st_blocks * 512 < 10_000_000
