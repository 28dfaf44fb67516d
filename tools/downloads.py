"""Download and build what the tests of `make test` use: `python -m tools.downloads`.

Afterwards, those tests need no network, and neither does this command. Standard library only.
"""

from __future__ import annotations

import subprocess
import sys

from tools import eslint, go_programs
from tools.bootstrap import ROOT
from tools.go_toolchain import go, go_environment

_GO_PROGRAMS = ("csi-client", "csi-sanity", "e2e-lines", "grpcurl")
_GO_MODULES = ("docs/fixtures/go", "docs/fixtures/go/ginkgo")
"""The modules in which the tests compile Go code."""


def _download_go_modules(module: str) -> None:
    # Unlike `go mod download`, this includes what the dependencies' own tests import. The
    # documented `go mod tidy` needs those modules.
    command = [str(go()), "mod", "tidy", "-diff"]
    if subprocess.run(command, cwd=ROOT / module, env=go_environment(), check=False).returncode:
        sys.exit(f"downloads: `go mod tidy -diff` failed in {module}")


def main() -> None:
    if eslint.unavailable_reason() is None:
        eslint.install()
    for module in _GO_MODULES:
        _download_go_modules(module)
    for name in _GO_PROGRAMS:
        go_programs.program(name)


if __name__ == "__main__":
    main()
