"""Writes the journal to a JSON Lines file, with one line for each completed call."""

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
    """The journal file cannot be opened for writing."""


class JournalFile(LineWriter):
    """A context manager that appends completed calls to a file.

    An existing file is appended to. Write errors are logged and do not affect calls. Raises
    JournalFileError if the file cannot be opened.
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
        # If the file ends in a partial line, the first write must start a new one.
        size = file.seek(0, os.SEEK_END)
        self._has_partial_line = size > 0 and os.pread(file.fileno(), 1, size - 1) != b"\n"

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
        self.file.close()

    def format_entry(self, entry: Entry) -> str:
        return json_line(record(entry, self.runtime.epoch_seconds))

    def write(self, lines: Sequence[str]) -> None:
        lost_before = self.lost
        super().write(lines)
        if self.lost and not lost_before:
            _log.error(
                "cannot write the journal %s: %s; calls are being dropped", self._path, self.reason
            )
        if lost_before and not self.lost:
            _log.warning("%s calls are missing from the journal %s", f"{lost_before:,}", self._path)
