"""The temporary directory of one run, such as a pytest session or `make cluster`.

Its path is short enough for Unix sockets. A killed run cannot remove its directory, so the next run
does. Each run holds a file lock, which the kernel releases on exit, so a free lock identifies an
abandoned directory.
"""

from __future__ import annotations

import fcntl
import os
import shutil
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from cluster import cgroups, loop_devices
from cluster.signals import signals_blocked
from mockdriver.endpoint import socket_temp_root
from mockdriver.mounts.private_directory import remove_private_directory
from tools.bootstrap import CACHE

SAVED_LOGS = CACHE / "kubernetes" / "logs"
"""The directory that keeps the logs of failed runs."""

_PREFIX = "mock-e2e-"
_LOCK = "lock"
_MAX_SAVED_RUNS = max(5, int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "0")))
"""Each parallel worker of pytest is a run, and must not remove the logs of the others."""
_MAX_PARENT_BYTES = 20
"""A socket path is limited to 107 bytes, and the paths inside a run directory need most of them."""


class RunDirectory:
    """A run's directory, with a subdirectory for logs."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.logs = path / "logs"
        self.logs.mkdir()
        self._keep_logs = False

    def keep_logs(self) -> None:
        """Mark the logs to be saved by `move_logs`, usually after a failure."""
        self._keep_logs = True

    def move_logs(self) -> Path | None:
        """If `keep_logs` was called, move the logs to SAVED_LOGS and return their new path."""
        if not self._keep_logs:
            return None
        SAVED_LOGS.mkdir(parents=True, exist_ok=True)
        for old in sorted(SAVED_LOGS.iterdir())[: 1 - _MAX_SAVED_RUNS]:
            shutil.rmtree(old, ignore_errors=True)
        target = SAVED_LOGS / f"{time.strftime('%Y%m%d-%H%M%S')}-{os.getpid()}"
        shutil.move(self.logs, target)
        return target


@contextmanager
def run_directory() -> Iterator[RunDirectory]:
    """Create a run directory for the duration of the block, and remove those of killed runs."""
    parent = parent_directory()
    _remove_abandoned(parent)
    path = Path(tempfile.mkdtemp(prefix=_PREFIX, dir=parent))
    try:
        # Lock the file before giving it its final name, so that no other run sees it unlocked.
        with (path / "new-lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            (path / "new-lock").rename(path / _LOCK)
            yield RunDirectory(path)
    finally:
        with signals_blocked():
            _remove(path)


def parent_directory() -> Path:
    """Return the directory in which run directories are created."""
    return Path(socket_temp_root(_MAX_PARENT_BYTES))


def _remove_abandoned(parent: Path) -> None:
    for path in parent.glob(f"{_PREFIX}*"):
        try:
            with (path / _LOCK).open("r+") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                _remove(path)
        except OSError:
            continue  # the run is active, is just starting, or belongs to another user


def _remove(path: Path) -> None:
    """Remove a run's directory, and the cgroups and loop devices that its real nodes leaked."""
    cgroups.remove(path.name)
    loop_devices.detach(path)
    remove_private_directory(path)
