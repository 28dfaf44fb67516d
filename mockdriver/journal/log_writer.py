"""Writes completed calls and `logging` records to the log from a background thread."""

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
"""How long the writer collects lines before writing them as a batch.

Waking for every line would take the GIL from the RPC threads each time, which costs more than the
formatting does.
"""

MAX_QUEUED_BYTES = 32 * 1024 * 1024
"""The queue's size limit, which is enough for about 30,000 calls.

Further lines are dropped and counted, so that a server whose log is never read does not run out of
memory.
"""

TIMEOUT_SECONDS = 1.0
"""How long a flush waits without progress, as when nothing reads the log's pipe.

This also applies to the flush at exit.
"""

_log = logging.getLogger("mockdriver.journal")

_BYTES_PER_WRITE = 16 * 1024
_LINES_PER_BATCH = 200


class LineWriter:
    """Writes lines from a background thread, so that calls never block on a terminal or disk.

    `file` must be unbuffered. Lines that cannot be written are counted in `lost`.
    """

    def __init__(self, runtime: Runtime, file: Any) -> None:
        self.runtime = runtime
        self.file = file
        # An Entry or a string is a line to write. A SimpleQueue is a flush marker, which the writer
        # thread signals once all earlier lines are written. None stops the thread.
        self._queue: SimpleQueue[Entry | str | SimpleQueue[None] | None] = SimpleQueue()
        self._queued_bytes = self._dropped = 0
        self._flush_requests: SimpleQueue[None] = SimpleQueue()
        self._running = False
        # Only the writer thread modifies these.
        self.lost, self.reason = 0, ""
        self._has_partial_line = False
        self._writes = 0

    def format_entry(self, entry: Entry) -> str:
        raise NotImplementedError

    def lost_lines_notice(self) -> str:
        """Return the line that reports lost lines, or an empty string to omit the report."""
        return ""

    def start(self) -> None:
        self._running = True
        self.runtime.start(self._run, "line-writer")

    def call(self, entry: Entry) -> None:
        self._put(entry, 1_000 + len(entry.request_bytes) + len(entry.response_bytes))

    def _put(self, item: Entry | str, size: int) -> None:
        # This method takes no lock, because garbage collection can run a finalizer that logs and so
        # re-enters it, which would deadlock. A race can skew the counters, but the next batch
        # resets them.
        if self._queued_bytes > MAX_QUEUED_BYTES:
            self._dropped += 1
        else:
            self._queued_bytes += size
            self._queue.put(item)

    def flush(self) -> None:
        """Block until all queued lines are written, or no write succeeds for TIMEOUT_SECONDS."""
        written: SimpleQueue[None] = SimpleQueue()
        self._queue.put(written)
        self._flush_requests.put(None)
        writes = -1
        while self._running and writes != self._writes:
            writes = self._writes
            with suppress(Empty):
                written.get(timeout=TIMEOUT_SECONDS)
                return

    def close(self) -> None:
        """Flush, and tell the thread to stop. Do not wait for it, as it may be stuck writing."""
        self.flush()
        self._running = False
        self._queue.put(None)

    def _run(self) -> None:
        running = True
        while running:
            items = [self._queue.get()]
            with suppress(Empty):
                self._flush_requests.get(timeout=LINGER_SECONDS)
            with suppress(Empty):
                while True:
                    items.append(self._queue.get_nowait())
            dropped, self._dropped, self._queued_bytes = self._dropped, 0, 0
            running = None not in items
            lines = [item for item in items if isinstance(item, Entry | str)]
            for start in range(0, len(lines), _LINES_PER_BATCH):
                self.write([self._line(item) for item in lines[start : start + _LINES_PER_BATCH]])
            if dropped:
                self.lost, self.reason = self.lost + dropped, "the reader was too slow"
                self.write([])
            for item in items:
                if isinstance(item, SimpleQueue):
                    item.put(None)

    def _line(self, item: Entry | str) -> str:
        try:
            return self.format_entry(item) if isinstance(item, Entry) else item
        except Exception:  # a formatting bug must not affect other lines
            _log.exception("cannot format a call for the log")
            return ""

    def write(self, lines: Sequence[str]) -> None:
        """Write lines, preceded by a notice if earlier lines were lost."""
        notice = self.lost_lines_notice() if self.lost else ""
        text = "".join(f"{line}\n" for line in (notice, *lines) if line)
        # Command-line arguments may contain lone surrogates. The escape \udc80 is valid JSON.
        data = memoryview(
            ("\n" * self._has_partial_line + text).encode("utf-8", "backslashreplace")
        )
        try:
            while data:
                written = self.file.write(data[:_BYTES_PER_WRITE])
                if written is None:  # the file is non-blocking and full
                    select.select([], [self.file], [])
                else:
                    self._has_partial_line = data[written - 1] != ord("\n")
                    data = data[written:]
                    self._writes += 1
            self.lost = 0
        except (OSError, ValueError) as error:
            # The process that reads the log may have exited. Count the lines as lost instead of
            # crashing, which would fail the test that is using the driver.
            self.reason = getattr(error, "strerror", None) or str(error)
            unwritten = bytes(data).count(b"\n")
            unreported = 0 if notice and unwritten <= len(lines) else self.lost
            self.lost = unreported + min(unwritten, len(lines))


class LogWriter(LineWriter, logging.Handler):
    """Writes calls and `logging` records to one stream, preserving their order."""

    def __init__(self, runtime: Runtime, file: Any, log_format: LogFormat) -> None:
        LineWriter.__init__(self, runtime, file)
        logging.Handler.__init__(self)
        self._format = log_format

    def emit(self, record: logging.LogRecord) -> None:
        """Queue a log record. It is formatted now, because its arguments may change later."""
        try:
            line = record_line(record, self._format)
        except Exception:  # mismatched format arguments must not crash the thread
            self.handleError(record)
        else:
            self._put(line, len(line))

    def format_entry(self, entry: Entry) -> str:
        return call_line(entry, self._format, self.runtime.epoch_seconds)

    def lost_lines_notice(self) -> str:
        lost = "1 line was" if self.lost == 1 else f"{self.lost:,} lines were"
        text = f"{lost} lost: {self.reason}"
        record = logging.LogRecord(__name__, logging.WARNING, __file__, 0, text, (), None)
        return record_line(record, self._format)


def standard_error() -> Any:
    """Return stderr as an unbuffered file.

    With a buffer, a blocked write would hold the buffer's lock, and the process could not exit
    cleanly.
    """
    # If stderr was closed at startup, descriptor 2 may now belong to another file.
    descriptor = os.open(os.devnull, os.O_WRONLY) if sys.stderr is None else 2
    return os.fdopen(descriptor, "wb", buffering=0, closefd=False)
