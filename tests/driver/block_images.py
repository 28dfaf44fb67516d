"""Block volume images for the snapshot metadata tests."""

from __future__ import annotations

from pathlib import Path

from mockdriver.mounts.blocks import BLOCK_BYTES
from mockdriver.mounts.contents import Contents

BLOCKS = 600
"""The number of blocks in a test image, enough for the driver to read it in several chunks."""


class Images(Contents):
    """Snapshot images stored as files in a directory."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory

    def image(self, id: str) -> Path | None:
        path = self.directory / id
        return path if path.exists() else None


def write_image(path: Path, blocks: dict[int, bytes]) -> Path:
    """Write a sparse file, filling each of the given blocks with its byte."""
    with path.open("wb") as file:
        file.truncate(BLOCKS * BLOCK_BYTES)
        for number, letter in blocks.items():
            file.seek(number * BLOCK_BYTES)
            file.write(letter * BLOCK_BYTES)
    return path
