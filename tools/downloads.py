"""Download and build what the tests of `make test` use: `python -m tools.downloads`.

Afterwards, those tests need no network, and neither does this command. Standard library only.
"""

from __future__ import annotations

import hashlib
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

from tools import eslint, go_programs
from tools.bootstrap import CACHE, ROOT, environment
from tools.file_lock import file_lock
from tools.go_toolchain import go, go_environment

_GO_PROGRAMS = ("csi-client", "csi-sanity", "e2e-lines", "grpcurl")
_GO_MODULES = ("docs/fixtures/go", "docs/fixtures/go/ginkgo")
"""The modules in which the tests compile Go code."""
_IMAGE_LOCK = ROOT / "requirements" / "core.lock"


def image_wheels() -> Path:
    """Return a directory with the packages that the Dockerfile installs, for this Python."""
    digest = hashlib.sha256(_IMAGE_LOCK.read_bytes()).hexdigest()[:12]
    directory = CACHE / f"wheels-{sysconfig.get_config_var('SOABI')}-{digest}"
    with file_lock("wheels"):
        if not directory.exists():
            print("downloads: the packages of the container image", file=sys.stderr, flush=True)
            partial = directory.with_suffix(".unfinished")
            shutil.rmtree(partial, ignore_errors=True)
            command = [
                *(sys.executable, "-m", "pip", "download", "--quiet", "--require-hashes"),
                *(f"--requirement={_IMAGE_LOCK}", f"--dest={partial}"),
            ]
            if subprocess.run(command, env=environment(), check=False).returncode != 0:
                sys.exit("downloads: pip could not download requirements/core.lock")
            partial.rename(directory)
    return directory


def _download_go_modules(module: str) -> None:
    # Unlike `go mod download`, this includes what the dependencies' own tests import. The
    # documented `go mod tidy` needs those modules.
    command = [str(go()), "mod", "tidy", "-diff"]
    if subprocess.run(command, cwd=ROOT / module, env=go_environment(), check=False).returncode:
        sys.exit(f"downloads: `go mod tidy -diff` failed in {module}")


def main() -> None:
    image_wheels()
    if eslint.unavailable_reason() is None:
        eslint.install()
    for module in _GO_MODULES:
        _download_go_modules(module)
    for name in _GO_PROGRAMS:
        go_programs.program(name)


if __name__ == "__main__":
    main()
