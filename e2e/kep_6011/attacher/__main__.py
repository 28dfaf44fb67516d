"""Build what the attacher suite needs, and run it. The arguments go to pytest."""

from __future__ import annotations

import os
import sys
from pathlib import Path

from cluster.builds import kubernetes_programs
from cluster.programs import Programs

_CLUSTER = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "hollownode")
_WORKERS = 4
"""The tests mostly wait, so several run at once. Each worker has its own control plane."""


def main(arguments: list[str]) -> None:
    programs = Programs.from_environment()
    if programs.release is not None or not programs.gate:
        sys.exit("The attacher suite needs the KEP-6011 flow, so omit KUBERNETES and GATE=off.")
    kubernetes_programs.main([*_CLUSTER, *([] if programs.attacher else ["csi-attacher"])])
    options = [f"--numprocesses={_WORKERS}", "--dist=worksteal", "--tb=short", "-rN"]
    command = [sys.executable, "-m", "pytest", str(Path(__file__).parent), *options, *arguments]
    os.execv(sys.executable, command)  # noqa: S606


if __name__ == "__main__":
    main(sys.argv[1:])
