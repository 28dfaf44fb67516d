"""The log: a line for each call that has ended, and for each remark of the program."""

from __future__ import annotations

import logging
import os
import select
import sys
from collections.abc import Sequence
from contextlib import suppress
from queue import Empty, SimpleQueue
from typing import Any

from mockdriver.journal.entry import Entry
from mockdriver.journal.log_lines import LogFormat, call_line, record_line
from mockdriver.runtime import Runtime

LINGER_SECONDS = 0.05
"""How long lines are collected before they are written together.

A writer that wakes for each line takes Python's lock from the calls each time: that, not the
formatting, is what a log costs (docs/decisions).
"""

MAX_WAITING_BYTES = 32 * 1024 * 1024
"""What may wait for a reader that pauses: some 30,000 calls. Of what comes on top only the number
is kept, since a mock that nobody reads must not grow until it is killed."""

TIMEOUT_SECONDS = 1.0
"""How long the end of the process waits for a reader that reads nothing."""

_log = logging.getLogger("mockdriver.journal")

_BYTES_AT_ONCE = 16 * 1024
_LINES_AT_ONCE = 200


class LineWriter:
    """Writes lines on a thread of its own, so that no call waits for a terminal or a disk.

    `file` is a raw one, without a buffer. Lines that it does not take are counted.
    """

    def __init__(self, runtime: Runtime, file: Any) -> None:
        self.runtime = runtime
        self.file = file
        # Between the lines stand those who are told when all before them is written.
        self._queue: SimpleQueue[Entry | str | SimpleQueue[None] | None] = SimpleQueue()
        self._waiting_bytes = self._refused = 0
        self._hurry: SimpleQueue[None] = SimpleQueue()
        self._runs = False
        # These belong to the thread.
        self.lost, self.reason = 0, ""
        self._is_torn = False
        self._writes = 0

    def line_of(self, entry: Entry) -> str:
        raise NotImplementedError

    def instead_of_lost(self) -> str:
        """Return what is written in the place of the lines that were lost."""
        return ""

    def start(self) -> None:
        self._runs = True
        self.runtime.start(self._run, "line-writer")

    def call(self, entry: Entry) -> None:
        self._put(entry, 1_000 + len(entry.request_bytes) + len(entry.response_bytes))

    def _put(self, item: Entry | str, size: int) -> None:
        # Without a lock, since a finalizer may log in the midst of this. What threads that do so at
        # the same moment miscount is forgotten with the next batch.
        if self._waiting_bytes > MAX_WAITING_BYTES:
            self._refused += 1
        else:
            self._waiting_bytes += size
            self._queue.put(item)

    def flush(self) -> None:
        """Return once all that was put is written, or nobody reads it."""
        written: SimpleQueue[None] = SimpleQueue()
        self._queue.put(written)
        self._hurry.put(None)
        writes = -1
        while self._runs and writes != self._writes:
            writes = self._writes
            with suppress(Empty):
                written.get(timeout=TIMEOUT_SECONDS)
                return

    def close(self) -> None:
        """Write what is left and end the thread; leave it alone if nobody reads."""
        self.flush()
        self._runs = False
        self._queue.put(None)

    def _run(self) -> None:
        more = True
        while more:
            items = [self._queue.get()]
            with suppress(Empty):
                self._hurry.get(timeout=LINGER_SECONDS)
            with suppress(Empty):
                while True:
                    items.append(self._queue.get_nowait())
            refused, self._refused, self._waiting_bytes = self._refused, 0, 0
            more = None not in items
            lines = [item for item in items if isinstance(item, Entry | str)]
            for start in range(0, len(lines), _LINES_AT_ONCE):
                self.write([self._line(item) for item in lines[start : start + _LINES_AT_ONCE]])
            if refused:
                self.lost, self.reason = self.lost + refused, "the reader was too slow"
                self.write([])
            for item in items:
                if isinstance(item, SimpleQueue):
                    item.put(None)

    def _line(self, item: Entry | str) -> str:
        try:
            return self.line_of(item) if isinstance(item, Entry) else item
        except Exception:  # a bug of ours: all other calls still have their lines
            _log.exception("cannot format a call for the log")
            return ""

    def write(self, lines: Sequence[str]) -> None:
        """Write lines, after a word about those that were lost before."""
        told = self.instead_of_lost() if self.lost else ""
        text = "".join(f"{line}\n" for line in (told, *lines) if line)
        # A name from the command line may hold what is no text; as \udc80 it is still JSON.
        data = memoryview(("\n" * self._is_torn + text).encode("utf-8", "backslashreplace"))
        try:
            while data:
                written = self.file.write(data[:_BYTES_AT_ONCE])
                if written is None:  # it is full, and somebody made it non-blocking
                    select.select([], [self.file], [])
                else:
                    self._is_torn = data[written - 1] != ord("\n")
                    data = data[written:]
                    self._writes += 1
            self.lost = 0
        except (OSError, ValueError) as error:
            # Whoever read may have gone. A mock that dies of that would fail the wrong test.
            self.reason = getattr(error, "strerror", None) or str(error)
            unwritten = bytes(data).count(b"\n")
            before = 0 if told and unwritten <= len(lines) else self.lost
            self.lost = before + min(unwritten, len(lines))


class LogWriter(LineWriter, logging.Handler):
    """A sink for calls and for the records of `logging`, which keep their order."""

    def __init__(self, runtime: Runtime, file: Any, log_format: LogFormat) -> None:
        LineWriter.__init__(self, runtime, file)
        logging.Handler.__init__(self)
        self._format = log_format

    def emit(self, record: logging.LogRecord) -> None:
        """Write a line for a log record, made at once: what it is about may change."""
        try:
            line = record_line(record, self._format)
        except Exception:  # a record that fits its arguments badly must not end the thread
            self.handleError(record)
        else:
            self._put(line, len(line))

    def line_of(self, entry: Entry) -> str:
        return call_line(entry, self._format, self.runtime.epoch_seconds)

    def instead_of_lost(self) -> str:
        lost = "1 line was" if self.lost == 1 else f"{self.lost:,} lines were"
        text = f"{lost} lost: {self.reason}"
        record = logging.LogRecord(__name__, logging.WARNING, __file__, 0, text, (), None)
        return record_line(record, self._format)


def standard_error() -> Any:
    """Return it without a buffer: that is locked while its writer waits, even at Python's end."""
    # Where it was closed at the start, the number may be that of another file now.
    number = os.open(os.devnull, os.O_WRONLY) if sys.stderr is None else 2
    return os.fdopen(number, "wb", buffering=0, closefd=False)
