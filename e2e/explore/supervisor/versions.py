"""Say which binaries an exploration runs, and check that they include the user's."""

from __future__ import annotations

import hashlib
import os
import re
import shlex
import subprocess
from collections.abc import Iterable, Sequence
from functools import cache
from pathlib import Path

from cluster import snapshots
from cluster.control_plane import CONTROLLER_MANAGER
from cluster.processes import without_cluster_variables
from cluster.programs import Programs
from cluster.users import ATTACHER, KUBELET, PROVISIONER
from e2e.explore.workloads.definition import Workload

_ALWAYS = ("etcd", "kube-apiserver", CONTROLLER_MANAGER, "kube-scheduler", PROVISIONER)
_VERSION_SECONDS = 10


def program_names(programs: Programs, workloads: Iterable[Workload]) -> list[str]:
    names = set(_ALWAYS)
    for workload in workloads:
        names.update(workload.sidecars)
        if workload.has_snapshots:
            names.add(snapshots.CONTROLLER)
        if not workload.bare_nodes:
            names.add(KUBELET if workload.real_nodes else "hollownode")
            if programs.attacher and programs.gate:
                names.add(ATTACHER)
    return sorted(names)


def require_own_programs(programs: Programs, workloads: Sequence[Workload]) -> None:
    """Raise SystemExit if the user supplies binaries, but the workloads would test none of them."""
    own = programs.own_names()
    tested = workloads[0].tested_programs
    names = tested or program_names(programs, workloads)
    if (own or (tested and programs.own_directories)) and not set(own) & set(names):
        subject = "PROGRAMS and ATTACHER supply" if programs.attacher else "PROGRAMS supplies"
        raise SystemExit(
            f"{subject} {', '.join(own) or 'no binary'}, but this command "
            f"tests only {', '.join(names)}"
        )


def describe(programs: Programs, workloads: Iterable[Workload]) -> str:
    """Return a line for each binary that the workloads run, with the user's flags."""
    own, lines = programs.own_names(), []
    for name in program_names(programs, workloads):
        path = programs.command(name)[0]
        origin = "yours" if name in own else "default"
        command = shlex.join([path, *programs.flags_from_files(name)])
        lines.append(f"{name} ({origin}): {_identify(path)}, {command}\n")
    return "".join(lines)


@cache
def _identify(path: str) -> str:
    """Return a binary's version and checksum. Builds of two commits may report one version."""
    try:
        output = subprocess.check_output(  # noqa: S603
            [path, "--version"],
            env=without_cluster_variables(os.environ),
            stderr=subprocess.DEVNULL,
            text=True,
            timeout=_VERSION_SECONDS,
        )
    except (OSError, subprocess.SubprocessError):
        output = ""
    version = re.search(r"\S+$", output, re.MULTILINE)
    with Path(path).open("rb") as file:
        digest = hashlib.file_digest(file, "sha256").hexdigest()
    return f"{version[0] if version else 'no version'}, sha256 {digest[:12]}"
