"""The files through which a workload, the actions and the settling step share one run's state."""

from __future__ import annotations

import fcntl
import json
import os
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import asdict, dataclass, field
from pathlib import Path

DIRECTORY_VARIABLE = "MOCKDRIVER_E2E_DIRECTORY"
"""Names the directory of the workload's driver environment."""

SIDECARS_VARIABLE = "MOCKDRIVER_E2E_SIDECARS"
"""Lists the sidecars, including snapshot-controller, separated by commas."""

COMPONENTS_VARIABLE = "MOCKDRIVER_E2E_COMPONENTS"
"""Lists the components that get API and startup faults, separated by commas."""

BARE_NODES_VARIABLE = "MOCKDRIVER_E2E_BARE_NODES"
"""Is not empty if the workload's nodes have no kubelets."""


@dataclass
class RunRecord:
    """What has happened in the current run."""

    after: int = 0
    """The sequence number of the last CSI call before the run."""
    started: str = ""
    """When the run started, in the format of an Event's timestamp."""
    created: list[tuple[str, str]] = field(default_factory=list)
    """The kind and name of each object that the workload created and still wants, oldest first."""
    identities: list[tuple[str, str, str]] = field(default_factory=list)
    """The kind, name and UID of each object that the workload has ever created, oldest first."""
    has_acted: bool = False
    has_given_up: bool = False
    """Whether the workload stopped waiting for a step."""
    is_cancelled: bool = False
    """Whether an action deleted the workload, which must then stop."""
    has_lost_sources: bool = False
    """Whether an action deleted sources. The workload finishes its step, but creates no more."""
    killed: list[str] = field(default_factory=list)
    """The name of each component that was killed on purpose."""
    disconnected: list[str] = field(default_factory=list)
    """The components whose driver was taken away on purpose. They may exit, but must recover."""
    needs_restart: bool = False
    """Whether the fault has left a state in the sidecars that would affect the next run."""
    unregistered: dict[str, int] = field(default_factory=dict)
    """For each instance whose plugin an action removed, the last CSI call before that."""
    foreign_ids: list[str] = field(default_factory=list)
    """IDs of another driver's volumes, snapshots and claims, which no CSI call may contain."""


def environment_directory() -> Path:
    return Path(os.environ[DIRECTORY_VARIABLE])


def current_fault() -> str:
    """Return the run's fault as TARGET:POSITION:KIND, or "" in a run without faults."""
    return os.environ["MOCKDRIVER_RUN_FAULT"]


def current_fault_kind() -> str:
    return current_fault().rpartition(":")[2]


def sidecar_names() -> list[str]:
    return os.environ[SIDECARS_VARIABLE].split(",")


def has_bare_nodes() -> bool:
    return bool(os.environ[BARE_NODES_VARIABLE])


def faulted_components() -> list[str]:
    return os.environ[COMPONENTS_VARIABLE].split(",")


def report_directory() -> Path:
    """Return the directory that `mockdriver explore` reads after the run."""
    return Path(os.environ["MOCKDRIVER_RUN_REPORT"])


def report_problem(name: str, description: str) -> None:
    """Make the run a finding. Known findings refer to `name`, so it must contain no IDs."""
    with (report_directory() / "problems").open("a", encoding="utf-8") as file:
        file.write(f"{name}: {' '.join(description.split())}\n")


def offer_faults(names: Iterable[str]) -> None:
    """Name faults outside CSI. `mockdriver explore` plans those of the run without faults."""
    with (report_directory() / "faults").open("a", encoding="utf-8") as file:
        file.writelines(f"{name}\n" for name in names)


def report_fault_reached() -> None:
    (report_directory() / "reached").touch()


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
