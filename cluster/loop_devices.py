"""Clean up the loop devices that kubelets create.

For each block volume, a kubelet stacks a loop device on the driver's device, and detaches it when
the pod is deleted. If the kubelet and the pod are killed, both devices leak.
"""

from __future__ import annotations

import subprocess
from itertools import chain
from pathlib import Path


def detach(directory: Path) -> None:
    """Detach the loop devices that are backed by the volumes of a finished run."""
    patterns = ("*/*.volumes/*/*", "*/m/*/data/*/volumes/*/*")  # drivers on the host, and in pods
    for file in chain(*map(directory.glob, patterns)):  # image files and device nodes
        for device in _losetup("--noheadings", "--output=NAME", f"--associated={file}").split():
            _losetup("--detach", device)


def _losetup(*arguments: str) -> str:
    result = subprocess.run(["losetup", *arguments], stdout=subprocess.PIPE, text=True, check=False)  # noqa: S603, S607
    return result.stdout
