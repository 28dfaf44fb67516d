"""Finds the allocated and the changed extents of image files, as (offset, size) in bytes."""

from __future__ import annotations

import errno
import os
from collections.abc import Iterable, Iterator
from heapq import merge
from pathlib import Path
from zlib import crc32

BLOCK_BYTES = 4096
_READ_BYTES = 256 * BLOCK_BYTES

_SEEK_DATA, _SEEK_HOLE = getattr(os, "SEEK_DATA", 3), getattr(os, "SEEK_HOLE", 4)
"""Some of conda's Pythons for Linux lack these constants."""

Extent = tuple[int, int]


def allocated(image: Path | None, start: int) -> Iterator[Extent]:
    """Yield the allocated extents from `start` onward. A missing image has none."""
    if image is not None:
        with image.open("rb") as file:
            yield from data_extents(file.fileno(), start - start % BLOCK_BYTES)


def data_extents(file: int, start: int = 0) -> Iterator[Extent]:
    """Yield the extents of an open file from `start` onward, skipping holes."""
    end = start
    while True:
        try:
            begin = os.lseek(file, end, _SEEK_DATA)
        except OSError as error:
            if error.errno == errno.ENXIO:  # There is no more data.
                return
            raise
        end = os.lseek(file, begin, _SEEK_HOLE)
        yield begin, end - begin


def checksum(file: int) -> int:
    """Return a checksum of an open file, skipping holes and data appended during the call."""
    size, total = os.fstat(file).st_size, 0
    for begin, length in data_extents(file):
        if begin >= size:
            break
        for offset in range(begin, begin + length, _READ_BYTES):
            total = crc32(os.pread(file, min(_READ_BYTES, begin + length - offset), offset), total)
    return total


def changed(base: Path | None, target: Path | None, start: int) -> Iterator[Extent]:
    """Yield the extents that differ from `start` onward. A missing image counts as empty."""
    if base is None or target is None:
        yield from allocated(base or target, start)
        return
    start -= start % BLOCK_BYTES
    begin, end = start, start
    for offset in _blocks_that_differ(base, target, start):
        if offset != end:
            if end > begin:
                yield begin, end - begin
            begin = offset
        end = offset + BLOCK_BYTES
    if end > begin:
        yield begin, end - begin


def _blocks_that_differ(base: Path, target: Path, start: int) -> Iterator[int]:
    with base.open("rb") as base_file, target.open("rb") as target_file:
        for offset, size in _chunks(merge(allocated(base, start), allocated(target, start))):
            old = _read(base_file.fileno(), offset, size)
            new = _read(target_file.fileno(), offset, size)
            if old != new:
                yield from _differing_blocks(old, new, offset)


def _chunks(extents: Iterable[Extent]) -> Iterator[Extent]:
    """Split sorted extents, which may overlap, into disjoint pieces of at most _READ_BYTES."""
    position = 0
    for begin, size in extents:
        for offset in range(max(position, begin), begin + size, _READ_BYTES):
            position = min(offset + _READ_BYTES, begin + size)
            yield offset, position - offset


def _read(file: int, offset: int, size: int) -> bytes:
    """Read a chunk. The part beyond the end of the file reads as zeros."""
    return os.pread(file, size, offset).ljust(size, b"\0")


def _differing_blocks(old: bytes, new: bytes, offset: int) -> Iterator[int]:
    """Compare two chunks that were read at `offset`, and yield the offset of each changed block."""
    for index in range(0, len(old), BLOCK_BYTES):
        if old[index : index + BLOCK_BYTES] != new[index : index + BLOCK_BYTES]:
            yield offset + index
