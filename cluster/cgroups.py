"""Create and remove the cgroups of real nodes.

A cgroup outlives the process that created it, so a test run that is killed leaks its cgroups. They
are named after the run's temporary directory, so that a later run can find and remove them.
"""

from __future__ import annotations

import os
import time
from contextlib import suppress
from pathlib import Path

_ROOT = Path("/sys/fs/cgroup")
_KUBELET_CONTROLLERS = ("cpu", "cpuset", "hugetlb", "memory", "pids")
_TIMEOUT_SECONDS = 5.0


def create(name: str) -> None:
    """Create the cgroup `name` in every hierarchy."""
    for hierarchy in _hierarchies():
        (hierarchy / name).mkdir(parents=True, exist_ok=True)
    if _is_v2():
        # A cgroup has only the controllers that its parent enables, and the kubelet needs these.
        for parent in reversed(Path(name).parents):
            available = (_ROOT / parent / "cgroup.controllers").read_text().split()
            enabled = " ".join(f"+{item}" for item in _KUBELET_CONTROLLERS if item in available)
            (_ROOT / parent / "cgroup.subtree_control").write_text(enabled)


def remove(name: str) -> None:
    """Remove the cgroup `name` and its children. Their processes must have exited or be exiting."""
    deadline = time.monotonic() + _TIMEOUT_SECONDS
    for hierarchy in _hierarchies():
        while (hierarchy / name).exists() and time.monotonic() < deadline:
            for directory, _, _ in os.walk(hierarchy / name, topdown=False):
                with suppress(OSError):  # a process in the cgroup is still exiting
                    Path(directory).rmdir()


def _hierarchies() -> list[Path]:
    """Return the hierarchy roots: one for cgroup v2, or one per controller for v1."""
    if _is_v2():
        return [_ROOT]
    return [path.parent for path in _ROOT.glob("*/cgroup.procs")]


def _is_v2() -> bool:
    return (_ROOT / "cgroup.procs").exists()
