"""Loop devices of kubelets: each puts one upon the driver's for every block volume of a pod.

It takes it away with the pod. If kubelet and pod are killed, both devices would stay for ever.
"""

from __future__ import annotations

import subprocess
from itertools import chain
from pathlib import Path


def detach(folder: Path) -> None:
    """Detach those upon volumes of drivers of a run whose programs have ended."""
    patterns = ("*/*.volumes/*/*", "*/m/*/data/*/volumes/*/*")  # on the host, and installed
    for file in chain(*map(folder.glob, patterns)):  # images, and nodes of the driver's devices
        for device in _losetup("--noheadings", "--output=NAME", f"--associated={file}").split():
            _losetup("--detach", device)


def _losetup(*arguments: str) -> str:
    done = subprocess.run(["losetup", *arguments], stdout=subprocess.PIPE, text=True, check=False)  # noqa: S603, S607
    return done.stdout
