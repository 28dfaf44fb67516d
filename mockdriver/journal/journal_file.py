"""The journal as a file: a JSON object a line, one for each call that has ended."""

from __future__ import annotations

import logging
import os
from collections.abc import Sequence
from pathlib import Path
from typing import Self

from mockdriver.journal.entry import Entry
from mockdriver.journal.log_writer import LineWriter
from mockdriver.journal.records import json_line, record
from mockdriver.runtime import Runtime

_log = logging.getLogger("mockdriver.journal")


class JournalFileError(Exception):
    """The path is none that a journal can be written to; the text says why."""


class JournalFile(LineWriter):
    """Appends a line for each call to a file while its block runs.

    A file that is there already is continued. Where lines cannot be written, calls go on, and the
    log says so. Raises JournalFileError.
    """

    def __init__(self, runtime: Runtime, path: Path) -> None:
        self._path = path
        try:
            if path.exists() and not path.is_file():
                raise JournalFileError(f"{str(path)!r} is not a regular file")
            file = path.open("a+b", buffering=0)
        except (OSError, ValueError) as error:
            reason = error.strerror if isinstance(error, OSError) else str(error)
            raise JournalFileError(f"cannot write to {str(path)!r}: {reason}") from None
        super().__init__(runtime, file)
        # What others left without a line's end must not spoil the first line.
        size = file.seek(0, os.SEEK_END)
        self._is_torn = size > 0 and os.pread(file.fileno(), 1, size - 1) != b"\n"

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
        self.file.close()

    def line_of(self, entry: Entry) -> str:
        return json_line(record(entry, self.runtime.epoch_seconds))

    def write(self, lines: Sequence[str]) -> None:
        before = self.lost
        super().write(lines)
        if self.lost and not before:
            _log.error(
                "cannot write the journal %s: %s; calls are being dropped", self._path, self.reason
            )
        if before and not self.lost:
            _log.warning("%s calls are missing from the journal %s", f"{before:,}", self._path)
