"""An in-process server with a state file, which tests can restart."""

from __future__ import annotations

import shutil
import weakref
from itertools import count
from pathlib import Path
from typing import Any

from mockdriver.runtime import VirtualRuntime
from mockdriver.state.persistence import StatePersister
from tests.control.small_server import SCENARIO, SmallServer


class PersistedServer(SmallServer):
    """A server with a state file."""

    def __init__(self, path: Path, scenario: str = SCENARIO, *, reset: bool = False) -> None:
        super().__init__(scenario, VirtualRuntime())
        self.path = path
        self.state = StatePersister(path, self.server.state, reset=reset)
        self.state.open()
        # Python 3.13 and newer warn about a connection that is collected while it is open.
        weakref.finalize(self.state._file, self.state._file._database.close)
        self.state.start()
        self._crashes = count(1)

    def contents(self) -> Any:
        store, mounts = self.cloud.core.store, self.server.state.mounts
        records = {table.kind: table.items() for table in store.tables}
        return records, mounts.state()

    def crash(self) -> Path:
        """Simulate a crash: copy the open SQLite file and its write-ahead log to a new path."""
        copy_path = self.path.with_name(f"{self.path.name}-{next(self._crashes)}")
        for suffix in ("", "-wal"):
            shutil.copyfile(f"{self.path}{suffix}", f"{copy_path}{suffix}")
        return copy_path
