"""Install the Go programs that the tests run against: `python -m tools.go_programs [NAME...]`.

Each program has a directory tools/go/NAME. Its go.mod names the program's package in a `tool` line
and pins every module, and its go.sum holds their hashes. Separate modules keep one program's
dependencies from affecting another's. To add a program:

    mkdir tools/go/NAME && cd tools/go/NAME && go mod init mockdriver.invalid/NAME
    go get -tool PACKAGE@VERSION

For a program written in this project, the directory holds the source and `tool` names the module
itself. tools/go_toolchain.py selects the Go version. Standard library only.
"""

from __future__ import annotations

import os
import subprocess
import sys
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

from tools.bootstrap import CACHE, ROOT
from tools.file_lock import file_lock
from tools.go_module import GoModule
from tools.go_toolchain import FAST_BUILD_FLAGS, go, go_environment

SOURCES = ROOT / "tools" / "go"
BINARIES = CACHE / "go" / "bin"


@dataclass(frozen=True)
class GoProgram:
    """A program, defined by a directory with the go.mod and go.sum that pin it."""

    directory: Path

    @property
    def name(self) -> str:
        return self.directory.name

    @property
    def path(self) -> Path:
        """The path of the binary, which may not be built yet."""
        return BINARIES / self.name

    @cached_property
    def module(self) -> GoModule:
        return GoModule(self.directory)

    @property
    def package(self) -> str:
        """The import path that go.mod's `tool` line names."""
        (package,) = self.module.tools
        return package

    @property
    def version(self) -> str:
        """The pinned version, or a hash of the source for a program in this repository."""
        if self.package == self.module.path:
            return f"v0-{self.digest[:12]}"
        return self.module.module_of(self.package)[1]

    @property
    def digest(self) -> str:
        """A hash of the build inputs."""
        return self.module.digest


def program(name: str) -> Path:
    """Return the path of a program's binary, and build it first if it is missing or stale.

    Raises SystemExit if the name is unknown or the build fails.
    """
    target = GoProgram(SOURCES / name)
    if not target.directory.is_dir():
        raise SystemExit(f"go_programs: unknown program {name!r}; available: {', '.join(names())}")
    stamp = BINARIES / f"{name}.built-from"

    def is_current() -> bool:
        built_from = stamp.read_text(encoding="utf-8") if stamp.exists() else None
        return built_from == target.digest and os.access(target.path, os.X_OK)

    if is_current():
        return target.path
    with file_lock("go-programs"):
        if not is_current():  # Another process may have built it while this one waited.
            _build(target)
            stamp.write_text(target.digest, encoding="utf-8")
    return target.path


def names() -> list[str]:
    """Return the names of all programs."""
    return sorted(go_mod.parent.name for go_mod in SOURCES.glob("*/go.mod"))


def _build(target: GoProgram) -> None:
    print(f"go_programs: building {target.name} {target.version}", file=sys.stderr, flush=True)
    BINARIES.mkdir(parents=True, exist_ok=True)
    partial = target.path.with_suffix(".unfinished")
    command = [
        *(str(go()), "build", FAST_BUILD_FLAGS),
        # Set the version that the program reports, as its release build does.
        *("-ldflags", f"-s -w -X main.version={target.version}"),
        *("-o", str(partial), target.package),
    ]
    result = subprocess.run(command, cwd=target.directory, env=go_environment(), check=False)
    if result.returncode != 0:
        raise SystemExit(f"go_programs: {target.name} {target.version} could not be built")
    partial.replace(target.path)


def main(requested: list[str]) -> None:
    """Install the requested programs, or all of them, and print each one's version and path."""
    for name in requested or names():
        path = program(name)
        print(f"{name} {GoProgram(SOURCES / name).version} {path}")


if __name__ == "__main__":
    main(sys.argv[1:])
