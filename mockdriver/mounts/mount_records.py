"""Records a volume's mounts next to its data, for processes that cannot see those mounts.

A controller in a pod does not see the mounts of its agents. Each mount therefore has a file in the
volume's `mounts` subdirectory, from before the mount is made until after it is removed. A lock
would not survive a killed agent, and seeing the mounts themselves would require `hostPID`.

A record can outlive its mount, for example if the agent is killed. Such a record is ignored by any
process that can prove it stale (see `unverifiable`), and is deleted with the volume.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from hashlib import sha256
from pathlib import Path
from typing import NamedTuple

DIRECTORY = "mounts"


class RecordedMount(NamedTuple):
    """A target path at which a node may have mounted the volume. A server's `node` is empty.

    `view` identifies the processes that the node could see. It is empty if the controller wrote the
    record on behalf of an agent.
    """

    node: str
    path: str
    boot_id: str
    view: str


def enable(volume: Path) -> None:
    """Declare that every mount of this volume has a record."""
    (volume / DIRECTORY).mkdir(exist_ok=True)


def are_enabled(volume: Path) -> bool:
    """Return False for data that only earlier releases have used, because they wrote no records."""
    return (volume / DIRECTORY).is_dir()


def add(volume: Path, node: str, path: str, *, on_behalf: bool = False) -> None:
    """Record a mount. With `on_behalf`, the node's own record is left unchanged. Raises OSError."""
    enable(volume)
    record = RecordedMount(node, path, _boot_id(), "" if on_behalf else _view())
    file = (
        volume / DIRECTORY / sha256(json.dumps([node, path, record.boot_id]).encode()).hexdigest()
    )
    if not (on_behalf and file.exists()):
        partial = file.with_suffix(".new")
        partial.write_text(json.dumps(record._asdict()), encoding="ascii")
        partial.replace(file)


def remove(volume: Path, matches: Callable[[RecordedMount], bool]) -> None:
    """Remove records. Errors are ignored, because a stale record only delays a deletion."""
    with suppress(OSError):
        for file, record in read(volume).items():
            if matches(record):
                file.unlink(missing_ok=True)


def read(volume: Path) -> dict[Path, RecordedMount]:
    """Return the records by file, except those from before the machine's last boot."""
    records = {}
    for file in (volume / DIRECTORY).iterdir() if are_enabled(volume) else ():
        # A file is incomplete only if its mount was never made, or after a power failure.
        with suppress(FileNotFoundError, json.JSONDecodeError, UnicodeDecodeError):
            fields = json.loads(file.read_text(encoding="ascii"))
            records[file] = RecordedMount(*(fields[name] for name in RecordedMount._fields))
    return {file: record for file, record in records.items() if record.boot_id == _boot_id()}


def unverifiable(volume: Path, node: str) -> dict[Path, RecordedMount]:
    """Return the records that this process, on `node`, cannot check in the kernel's mount tables.

    It can check those of its own node, and those of a node that saw the same processes.
    """
    return {
        file: record
        for file, record in read(volume).items()
        if record.node != node and not (record.view and record.view == _view())
    }


@cache
def _boot_id() -> str:
    return Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()


@cache
def _view() -> str:
    """Identify this instance of /proc. Device numbers are reused, so add PID 1's start time."""
    with suppress(OSError):
        start_ticks = int(Path("/proc/1/stat").read_bytes().rpartition(b")")[2].split()[19])
        return f"{Path('/proc').stat().st_dev}-{start_ticks}"
    return ""
