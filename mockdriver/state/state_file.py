"""A state that outlives its process: records in an SQLite file, changed together or not at all.

Each change is a transaction, so a process can be killed at any moment. The file is not flushed to
the disk: it survives the process, not a power cut. Beside SQLite's own checks there is a sum over
all records, changed with them. So a damaged file is either what once was true, or refused.
"""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager, suppress
from hashlib import blake2b
from pathlib import Path
from typing import Any
from urllib.parse import quote

from mockdriver.cloud.errors import ChangeNotKept
from mockdriver.runtime import Lock

FORMAT = 2
"""Goes up when an older mockdriver could not read the file, or would lose what it says."""

_APPLICATION = 0x6D6F636B
"""What tells this file from those of other programs, in SQLite's header."""

_HEAD = ("head", "")
_SUM_BYTES = 16

Key = tuple[str, int | str]
"""The kind of a record, and what tells it from others of the kind."""


class StateFileMistake(ValueError):
    """The file cannot be used; nothing in it was changed."""


class StateFile:
    """Holds texts by key, for one process at a time. `head` is a text about all of them."""

    def __init__(self, path: Path, lock: Lock, *, start_over: bool = False) -> None:
        """Open the file, or make it. With `start_over` what is in it is dropped, however damaged.

        Raises StateFileMistake.
        """
        self.path = path
        self.records: dict[Key, str] = {}
        """What was there when the file was opened; whoever has read it can clear it."""
        self.head = ""
        self._lock = lock
        self._sum = 0
        if path.is_dir():
            raise StateFileMistake(f"{path} is a folder")
        with self._refusing():
            if start_over:
                self._drop()
            is_new = not path.exists() or not path.stat().st_size
            if not is_new:
                self._read()
            self._database = self._open(is_new=is_new)

    def write(self, changes: Mapping[Key, str | None], head: str | None = None) -> None:
        """Put texts in the place of former ones, or remove them; raises ChangeNotKept."""
        with self._lock:
            total, run = self._sum, self._database.execute
            head = self.head if head is None else head
            try:
                run("begin")
                for key, text in changes.items():
                    former = run("select text from records where kind = ? and key = ?", key)
                    for (gone,) in former.fetchall():
                        total -= _sum_of(key, gone)
                    if text is None:
                        run("delete from records where kind = ? and key = ?", key)
                    else:
                        total += _sum_of(key, text)
                        run("replace into records values (?, ?, ?)", (*key, text))
                run("replace into records values (?, ?, ?)", (*_HEAD, _signed(head, total)))
                run("commit")
            except sqlite3.Error as error:
                with suppress(sqlite3.Error):
                    run("rollback")
                raise ChangeNotKept(str(error)) from None
            self._sum, self.head = total, head

    def close(self) -> None:
        with self._lock:
            self._database.close()

    @contextmanager
    def _refusing(self) -> Iterator[None]:
        try:
            yield
        except sqlite3.Error as error:
            kind = getattr(error, "sqlite_errorname", "").removeprefix("SQLITE_").split("_")[0]
            problem = _DAMAGED
            if kind == "BUSY":
                problem = "is in use by another process"
            elif kind in ("CANTOPEN", "FULL", "IOERR", "PERM", "READONLY"):
                problem = f"cannot be used: {error}"
            raise StateFileMistake(f"{self.path} {problem}") from None
        except OSError as error:
            raise StateFileMistake(f"{self.path} cannot be used: {error.strerror}") from None

    def _connect(self, mode: str) -> sqlite3.Connection:
        address = f"file:{quote(str(self.path.absolute()))}?mode={mode}"
        return sqlite3.connect(
            address, uri=True, timeout=0, isolation_level=None, check_same_thread=False
        )

    def _read(self) -> None:
        """Read all, by a connection that cannot write: a file that is refused stays as it is."""
        with ExitStack() as stack:
            for path in map(self._beside, ("-wal", "-shm")):
                if not path.exists():  # SQLite makes them to read, and leaves them
                    stack.callback(path.unlink, missing_ok=True)
            database = stack.enter_context(closing(self._connect("ro")))
            self._require_own(database)
            if database.execute("pragma integrity_check(1)").fetchone() != ("ok",):
                raise StateFileMistake(f"{self.path} {_DAMAGED}")
            for kind, key, text in database.execute("select kind, key, text from records"):
                self.records[kind, key] = text
        told = self.records.pop(_HEAD, "")
        self._sum = sum(_sum_of(*item) for item in self.records.items())
        self.head = told[2 * _SUM_BYTES :]
        if told != _signed(self.head, self._sum):
            raise StateFileMistake(f"{self.path} {_DAMAGED}")

    def _require_own(self, database: sqlite3.Connection) -> None:
        (application,) = database.execute("pragma application_id").fetchone()
        (version,) = database.execute("pragma user_version").fetchone()
        if application != _APPLICATION:
            raise StateFileMistake(f"{self.path} is an SQLite file, but not one of mockdriver")
        if version != FORMAT:
            raise StateFileMistake(
                f"{self.path} has the format {version} of another mockdriver, this one knows "
                f"{FORMAT}; --state with another file, or --reset-state, begins anew"
            )

    def _open(self, *, is_new: bool) -> sqlite3.Connection:
        """Open the file for writing, and keep others out for as long as it is open."""
        database = self._connect("rwc")
        try:
            database.execute("pragma locking_mode = exclusive")
            database.execute("pragma journal_mode = wal")
            database.execute("pragma synchronous = off")
            database.execute("begin immediate")
            if is_new:
                database.execute(f"pragma application_id = {_APPLICATION}")
                database.execute(f"pragma user_version = {FORMAT}")
                database.execute(
                    "create table records (kind, key, text, primary key (kind, key)) without rowid"
                )
                database.execute("insert into records values (?, ?, ?)", (*_HEAD, _signed("", 0)))
            head = database.execute("select text from records where kind = ? and key = ?", _HEAD)
            is_same = head.fetchone() == (_signed(self.head, self._sum),)
            database.execute("commit")
        except BaseException:
            database.close()
            raise
        if not is_same:  # somebody was here between the two looks
            database.close()
            raise StateFileMistake(f"{self.path} is in use by another process")
        return database

    def _drop(self) -> None:
        """Remove the file if it is one of SQLite's that nobody uses."""
        if not self.path.exists():
            return
        with self.path.open("rb") as file:
            start = file.read(16)
        if start not in (b"", b"SQLite format 3\0"):
            raise StateFileMistake(f"{self.path} is no state file, so it is not dropped")
        with suppress(sqlite3.DatabaseError), closing(self._connect("rw")) as database:
            try:
                database.execute("begin exclusive")
            except sqlite3.OperationalError as error:
                if error.sqlite_errorname == "SQLITE_BUSY":
                    raise StateFileMistake(f"{self.path} is in use by another process") from None
        for ending in ("", "-wal", "-shm", "-journal"):
            self._beside(ending).unlink(missing_ok=True)

    def _beside(self, ending: str) -> Path:
        return self.path.with_name(self.path.name + ending)


_DAMAGED = "is damaged, or no state file; --reset-state begins anew"


def _sum_of(key: Key, text: Any) -> int:
    content = json.dumps([*key, text], default=repr).encode()
    return int.from_bytes(blake2b(content, digest_size=_SUM_BYTES).digest())


def _signed(head: str, total: int) -> str:
    """Return the head behind a sum of itself and all else."""
    content = f"{total % 2 ** (8 * _SUM_BYTES)}:{head}".encode()
    return blake2b(content, digest_size=_SUM_BYTES).hexdigest() + head
