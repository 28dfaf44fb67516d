"""The prebuilt Kubernetes that the make variable KUBERNETES selects.

Its value is a version, which micromamba installs from conda-forge, or a directory of binaries.
Standard library only.
"""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from tools.bootstrap import CACHE, environment
from tools.file_lock import file_lock

RELEASES = CACHE / "kubernetes" / "releases"
"""Contains one conda environment for each installed version."""

COMPONENTS = (
    "etcd",
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
    "kubectl",
    "kubelet",
)
"""The binaries that a cluster with real nodes needs."""

_VERSION = re.compile(r"v?(\d+\.\d+\.\d+)", re.ASCII)


@dataclass(frozen=True)
class Release:
    """A directory of Kubernetes binaries.

    `setting` is the value of KUBERNETES. `version` is None if the user supplies the directory.
    """

    setting: str
    directory: Path
    version: str | None = None

    @classmethod
    def parse(cls, setting: str) -> Release:
        """Interpret the value of KUBERNETES. Raises SystemExit if it is invalid."""
        if found := _VERSION.fullmatch(setting):
            return cls(setting, RELEASES / found[1] / "bin", found[1])
        directory = Path(setting).resolve()
        if not directory.is_dir():
            raise SystemExit(
                f"KUBERNETES is {setting!r}; it must be a full version, such as 1.34.3, or a "
                f"directory that contains {', '.join(COMPONENTS)}"
            )
        return cls(setting, directory)

    def install(self) -> None:
        """Install the version from conda-forge if it is missing. Raises SystemExit on failure."""
        if self.version is None:
            return
        prefix = self.directory.parent
        stamp = prefix / "installed"
        with file_lock("kubernetes-release"):
            if not stamp.exists():
                self._create_environment(prefix)
                stamp.touch()

    def _create_environment(self, prefix: Path) -> None:
        micromamba = shutil.which("micromamba")
        if micromamba is None:
            raise SystemExit(
                f"KUBERNETES is {self.setting!r}, but micromamba, which installs that version, is "
                "not on PATH; install micromamba, or set KUBERNETES to a directory that contains "
                f"{', '.join(COMPONENTS)}"
            )
        print(f"kubernetes_release: installing {self.version} from conda-forge …", flush=True)
        shutil.rmtree(prefix, ignore_errors=True)  # an interrupted installation leaves files
        command = [
            *(micromamba, "create", "--yes", f"--prefix={prefix}"),
            *("--override-channels", "--channel=conda-forge"),
            *(f"kubernetes-server=={self.version}", f"kubernetes-client=={self.version}", "etcd"),
        ]
        result = subprocess.run(
            command, env=environment(), capture_output=True, text=True, check=False
        )
        if result.returncode != 0:
            print(result.stderr, end="", file=sys.stderr)
            raise SystemExit(
                f"KUBERNETES is {self.setting!r}, but micromamba could not install that version; "
                "`micromamba search -c conda-forge kubernetes-server` shows the available ones"
            )
