"""The file through which a workload, the actions and the check share the state of one run."""

from __future__ import annotations

import fcntl
import json
import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict, dataclass, field
from pathlib import Path

DIRECTORY_VARIABLE = "MOCKDRIVER_E2E_DIRECTORY"
"""Names the directory of the workload's driver environment."""


@dataclass
class RunRecord:
    """What has happened in the current run."""

    created: list[tuple[str, str]] = field(default_factory=list)
    """The kind and name of each object that the workload created and still wants, oldest first."""
    has_acted: bool = False
    is_cancelled: bool = False
    """Whether an action deleted the workload, which must then stop."""
    has_lost_sources: bool = False
    """Whether an action deleted sources. The workload finishes its step, but creates no more."""
    stall: str = ""
    """The step that the workload gave up on, although all of its objects still existed."""


def environment_directory() -> Path:
    return Path(os.environ[DIRECTORY_VARIABLE])


@contextmanager
def run_record() -> Iterator[RunRecord]:
    """Lock and read the record, and save it after the block.

    An action holds the lock until it has finished, so the workload never sees half of an action.
    """
    path = Path(os.environ["MOCKDRIVER_RUN_DIRECTORY"], "record.json")
    with path.open("a+", encoding="utf-8") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        file.seek(0)
        record = RunRecord(**json.loads(file.read() or "{}"))
        yield record
        file.truncate(0)
        json.dump(asdict(record), file)
