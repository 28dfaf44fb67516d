"""Checks which volume owns a data directory. Volume IDs are reused, so an ID is not enough.

The controller issues a random token for each pair of a volume and a volumes directory
(`--volumes-dir`). The server or agent that stores the volume writes this token to a file next to
the data. It later uses or deletes the data only if the stored token matches. The token is written,
and checked before a deletion, under the lock of the volume's directory.

`delete` is the only function that deletes the data of a volume or snapshot.
"""

from __future__ import annotations

import os
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import NamedTuple

from mockdriver.message_text import single_quoted
from mockdriver.mounts import mount_records
from mockdriver.mounts.volume_data import discard, locked, remove
from mockdriver.mounts.volume_mounts import VolumeMounts, describe_error
from mockdriver.request_errors import NotUsable

TOKEN_FILE = "owner"  # noqa: S105

LEGACY = ""
"""The token for volumes that predate ownership tokens. It matches a directory that has no token."""


class Kept(NamedTuple):
    """Data that `delete` refused to delete. If it `is_foreign`, a retry cannot succeed."""

    directory: Path
    reason: str
    is_foreign: bool = False

    def __str__(self) -> str:
        return f"keeping {self.directory}: {self.reason}"


def stored_token(directory: Path) -> str | None:
    try:
        return (directory / TOKEN_FILE).read_text(encoding="ascii", errors="replace")
    except (FileNotFoundError, NotADirectoryError):
        return None


def store_token(directory: Path, token: str) -> None:
    if token != LEGACY:  # The volume is new, so it has no unrecorded mounts.
        mount_records.enable(directory)
    with (directory / TOKEN_FILE).open("w", encoding="ascii") as file:
        file.write(token)
        file.flush()
        os.fsync(file.fileno())  # If a power failure lost the token, the data would be unusable.


def is_foreign(directory: Path, token: str | None) -> bool:
    """Return whether a directory holds data that belongs to a token other than `token`.

    If `token` is None, any data is foreign. A file or a symlink in place of the directory is always
    foreign, whatever the token.
    """
    if directory.is_symlink() or directory.is_file():
        return True
    return bool(_data_in(directory)) and (stored_token(directory) or LEGACY) != token


def require_not_foreign(directory: Path, id: str, token: str | None) -> None:
    if is_foreign(directory, token):
        raise foreign_data_error(id, single_quoted(str(directory)))


def foreign_data_error(id: str, place: str) -> NotUsable:
    return NotUsable(
        f"{place} holds the data of another volume with the ID {single_quoted(id)}; start "
        "the controller with the state file of that volume, or move its directory away"
    )


def acquire(directory: Path, id: str, token: str) -> None:
    """Create a volume's directory if necessary. Raises NotUsable if it holds foreign data."""
    require_not_foreign(directory, id, token)  # A file or a symlink cannot be locked.
    with ExitStack() as stack:
        while True:
            directory.mkdir(mode=0o700, exist_ok=True)
            with suppress(FileNotFoundError):  # An earlier volume with this ID was being deleted.
                stack.enter_context(locked(directory))
                break
        require_not_foreign(directory, id, token)
        if stored_token(directory) != token:
            store_token(directory, token)


def delete(directory: Path, token: str | None, mounts: VolumeMounts) -> Kept | None:
    """Delete a volume's directory, or return why it was kept.

    The token must match, and the volume must have no mount that is recorded next to the data or
    visible to this process. The state file is not consulted about mounts, because it can be stale.
    """
    foreign = Kept(directory, "it holds the data of another volume", is_foreign=True)
    try:
        if is_foreign(directory, token):  # A file or a symlink cannot be locked.
            return foreign
        with ExitStack() as stack:
            try:
                stack.enter_context(locked(directory))
            except FileNotFoundError:
                return None
            if is_foreign(directory, token):
                return foreign
            if reason := mounts.describe_use(directory):
                return Kept(directory, reason)
            # Remove the token last, so that an interrupted deletion can be retried.
            for path in (*_data_in(directory), directory / mount_records.DIRECTORY):
                discard(path)
            remove(directory)
    except OSError as error:
        return Kept(directory, describe_error(error))
    return None


def _data_in(directory: Path) -> list[Path]:
    metadata = TOKEN_FILE, mount_records.DIRECTORY
    try:
        return [path for path in directory.iterdir() if path.name not in metadata]
    except FileNotFoundError:
        return []
