"""The SQLite file behind `--state`.

Each change is one transaction and is checkpointed immediately, so the file is complete without its
write-ahead log. A checksum over all records detects damage, including an interrupted checkpoint.
Writes are not fsynced: the file survives a killed process, but not a power failure.
"""

from __future__ import annotations

import json
import logging
import os
import sqlite3
import stat
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager, suppress
from hashlib import blake2b
from pathlib import Path
from typing import Any

from mockdriver.cloud.errors import ChangeNotKept
from mockdriver.runtime import Lock

FORMAT = 2
"""The file format version. Increase it if existing files would otherwise be misread.

Adding a field with a default does not require a new version.
"""

_APPLICATION_ID = 0x6D6F636B
_SQLITE_MAGIC = b"SQLite format 3\0"
_APPLICATION_ID_BYTES = slice(68, 72)
_PAGE_BYTES = 4096

_HEAD = ("head", "")
_CHECKSUM_BYTES = 16

_to_json = json.JSONEncoder(default=repr, check_circular=False).encode

_DAMAGED = "is damaged; restore it together with its -wal file, or discard it with --reset-state"
_FOREIGN = "is not a mockdriver state file; choose another path"
_IN_USE = "is in use by another process"

Key = tuple[str, int | str]
"""The kind of a record and its key within that kind."""

_log = logging.getLogger("mockdriver")


class StateFileError(ValueError):
    """The file cannot be used. It was not modified."""


class StateFile:
    """Stores string records by key, plus a header (`head`). Only one process can open the file."""

    def __init__(self, path: Path, lock: Lock, *, reset: bool = False) -> None:
        """Read the file, if it exists, without modifying it. Raises StateFileError.

        With `reset` its contents are ignored, even if they are damaged.
        """
        self.path = path
        self.records: dict[Key, str] = {}
        """The records that the file held at startup. The caller may clear them to free memory."""
        self.head = ""
        self._lock = lock
        self._checksum = 0
        self._postponed: dict[Key, str | None] = {}
        self._start_over = reset
        with self._translating_errors():
            self._require_writable()
            if self._exists() and not reset:
                self._read()

    def open(self) -> None:
        """Create, reset or reopen the file, and lock it. Raises StateFileError."""
        with self._translating_errors(), ExitStack() as on_error:
            if self._start_over and self._exists():
                for suffix in ("", "-wal", "-shm", "-journal"):
                    self._path_with_suffix(suffix).unlink(missing_ok=True)
            self._create_private_or_warn()
            self._database = on_error.enter_context(closing(self._connect("rwc")))
            run = self._database.execute
            run("pragma locking_mode = exclusive")
            run("pragma synchronous = off")
            if run("pragma page_count").fetchone() == (0,):
                # Switching a new file to WAL mode is itself a write. Keep its rollback journal in
                # memory, so that a killed process leaves no journal file behind.
                run("pragma journal_mode = memory")
            run("pragma journal_mode = wal")
            run("pragma wal_autocheckpoint = 1")
            run("begin immediate")
            if _is_empty(self._database):
                run(f"pragma application_id = {_APPLICATION_ID}")
                run(f"pragma user_version = {FORMAT}")
                run("create table records (kind, key, text, primary key (kind, key)) without rowid")
                run("insert into records values (?, ?, ?)", (*_HEAD, _with_checksum("", 0)))
            head = run("select text from records where kind = ? and key = ?", _HEAD).fetchone()
            if head != (
                _with_checksum(self.head, self._checksum),
            ):  # The file changed after it was read.
                raise self._error(_IN_USE)
            run("commit")
            run("pragma wal_checkpoint")
            on_error.pop_all()

    def write(self, changes: Mapping[Key, str | None], head: str | None = None) -> None:
        """Store records atomically; None deletes one. Raises ChangeNotKept."""
        with self._lock:
            total, run = self._checksum, self._database.execute
            head = self.head if head is None else head
            try:
                run("begin")
                for key, text in {**self._postponed, **changes}.items():
                    previous = run("select text from records where kind = ? and key = ?", key)
                    for (old_text,) in previous.fetchall():
                        total -= _record_checksum(key, old_text)
                    if text is None:
                        run("delete from records where kind = ? and key = ?", key)
                    else:
                        total += _record_checksum(key, text)
                        run("replace into records values (?, ?, ?)", (*key, text))
                run("replace into records values (?, ?, ?)", (*_HEAD, _with_checksum(head, total)))
                run("commit")
            except sqlite3.Error as error:
                with suppress(sqlite3.Error):
                    run("rollback")
                raise ChangeNotKept(str(error)) from None
            self._checksum, self.head = total, head
            self._postponed.clear()

    def write_eventually(self, changes: Mapping[Key, str | None]) -> None:
        """Store records now, or else with the next write that succeeds, as after a full disk."""
        with self._lock:
            self._postponed.update(changes)
        try:
            self.write({})
        except ChangeNotKept as error:
            _log.warning("until a write succeeds, a restart can change verdicts: %s", error)

    def close(self) -> None:
        if self._postponed:
            self.write_eventually({})
        with self._lock:
            self._database.close()

    def _create_private_or_warn(self) -> None:
        """Create the file with mode 0600, or warn if other users can access an existing file.

        SQLite gives its -wal and -shm files the same mode.
        """
        path = self._path_with_suffix("")
        try:
            path.touch(0o600, exist_ok=False)
        except FileExistsError:
            if (mode := stat.S_IMODE(path.stat().st_mode)) & 0o077:
                _log.warning(
                    "the state file %s has mode %04o, but it holds mount flags, which can contain "
                    "secrets; restrict it with chmod 600",
                    self.path,
                    mode,
                )

    def _error(self, problem: str) -> StateFileError:
        return StateFileError(f"{self.path} {problem}")

    @contextmanager
    def _translating_errors(self) -> Iterator[None]:
        try:
            yield
        except (sqlite3.Error, UnicodeDecodeError) as error:
            raise self._error(_problem(error)) from None
        except OSError as error:
            raise self._error(f"cannot be used: {error.strerror}") from None

    def _require_writable(self) -> None:
        path = self._path_with_suffix("")
        if not path.parent.is_dir():
            raise self._error("cannot be created because its directory does not exist")
        if path.exists() and not path.is_file():
            raise self._error("is not a regular file")
        if not all(os.access(item, os.W_OK) for item in (path, path.parent) if item.exists()):
            raise self._error("or its directory is not writable")

    def _exists(self) -> bool:
        """Return whether a state file exists. Raise if it is in use or is another kind of file."""
        if not self.path.exists() or not (size := self.path.stat().st_size):
            return False
        with self.path.open("rb") as file:
            header = file.read(_APPLICATION_ID_BYTES.stop)
        is_ours = int.from_bytes(header[_APPLICATION_ID_BYTES]) == _APPLICATION_ID
        # Until the first checkpoint, the file has one page, and its application ID is only in the
        # write-ahead log.
        if not is_ours and (size > _PAGE_BYTES or not header.startswith(_SQLITE_MAGIC)):
            raise self._error(_FOREIGN)
        try:
            with self._reading() as database:
                (application_id,) = database.execute("pragma application_id").fetchone()
                # An earlier process was killed while it was creating the file.
                if application_id == 0 and _is_empty(database):
                    return False
                if application_id != _APPLICATION_ID:
                    raise self._error(_FOREIGN)
        except sqlite3.Error as error:
            if not is_ours or _problem(error) != _DAMAGED:
                raise
        return True

    def _read(self) -> None:
        with self._reading() as database:
            (version,) = database.execute("pragma user_version").fetchone()
            if version != FORMAT:
                raise self._error(
                    f"has format {version}, but this version of mockdriver reads format {FORMAT}; "
                    "choose another path, or discard it with --reset-state"
                )
            if database.execute("pragma integrity_check(1)").fetchone() != ("ok",):
                raise self._error(_DAMAGED)
            for kind, key, text in database.execute("select kind, key, text from records"):
                self.records[kind, key] = text
        stored_head = str(self.records.pop(_HEAD, ""))
        self._checksum = sum(_record_checksum(*item) for item in self.records.items())
        self.head = stored_head[2 * _CHECKSUM_BYTES :]
        if stored_head != _with_checksum(self.head, self._checksum):
            raise self._error(_DAMAGED)

    @contextmanager
    def _reading(self) -> Iterator[sqlite3.Connection]:
        """Connect read-only. Afterwards, remove any -wal and -shm files that this created."""
        with ExitStack() as stack:
            for path in map(self._path_with_suffix, ("-wal", "-shm")):
                if not path.exists():
                    stack.callback(path.unlink, missing_ok=True)
            yield stack.enter_context(closing(self._connect("ro")))

    def _connect(self, mode: str) -> sqlite3.Connection:
        address = f"{self.path.absolute().as_uri()}?mode={mode}"
        return sqlite3.connect(
            address, uri=True, timeout=0, isolation_level=None, check_same_thread=False
        )

    def _path_with_suffix(self, suffix: str) -> Path:
        # SQLite resolves symlinks before it appends a suffix such as -wal, so do the same.
        return Path(os.path.realpath(self.path) + suffix)


def _is_empty(database: sqlite3.Connection) -> bool:
    return database.execute("select 1 from sqlite_master").fetchone() is None


def _problem(error: Exception) -> str:
    kind = getattr(error, "sqlite_errorname", "").removeprefix("SQLITE_").split("_")[0]
    if kind in ("CANTOPEN", "FULL", "IOERR", "PERM", "READONLY"):
        return f"cannot be used: {error}"
    return _IN_USE if kind == "BUSY" else _DAMAGED


def _record_checksum(key: Key, text: Any) -> int:
    content = _to_json([*key, text]).encode()
    return int.from_bytes(blake2b(content, digest_size=_CHECKSUM_BYTES).digest())


def _with_checksum(head: str, total: int) -> str:
    """Prefix the head with a checksum of itself and all records."""
    content = f"{total % 2 ** (8 * _CHECKSUM_BYTES)}:{head}".encode()
    return blake2b(content, digest_size=_CHECKSUM_BYTES).hexdigest() + head
