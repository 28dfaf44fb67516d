"""Replaces `go test` with the test binary of one package.

Otherwise each run would link and run the tests of every package, to explore a single one. A
command with a flag that these tables lack is not replaced, because the flag might change the test.
"""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path

from mockdriver.explore.command import Command, started
from mockdriver.explore.leftovers import owned_directory
from mockdriver.explore.run import FIRST_RUN_TIMEOUT_SECONDS
from mockdriver.message_text import printable, quoted

# Whether each flag takes a value. See `go help build` and `go help testflag`.
_BUILD_FLAGS = {
    **dict.fromkeys(("a", "asan", "buildvcs", "cover", "modcacherw", "msan", "race"), False),
    **dict.fromkeys(("asmflags", "gcflags", "ldflags", "mod", "modfile", "overlay", "p"), True),
    **dict.fromkeys(("covermode", "coverpkg", "pgo", "tags", "toolexec", "vet"), True),
    "trimpath": False,
}
_TEST_FLAGS = {
    **dict.fromkeys(("failfast", "fullpath", "short", "v"), False),
    **dict.fromkeys(("parallel", "run", "shuffle", "skip", "timeout"), True),
}
_DROPPED_FLAGS = {"count": True, "coverprofile": True, "json": False}
"""The flags that only repeat a test or report on it."""
_FLAGS = _BUILD_FLAGS | _TEST_FLAGS | _DROPPED_FLAGS

_DEFAULT_TEST_FLAGS = ("-test.paniconexit0", "-test.timeout=10m")
"""What `go test` passes to every test binary."""


class NotReplaceable(Exception):
    """The command must run unchanged. The message says why."""


def split_flags(words: Sequence[str]) -> tuple[list[str], list[str]]:
    """Return the flags for `go test -c` and for the binary. Raises NotReplaceable."""
    build, test = list[str](), list[str]()
    remaining = iter(words)
    for word in remaining:
        if word in ("-args", "--args"):
            test += remaining
        elif word.endswith(".go") and not word.startswith("-"):
            raise NotReplaceable("it names files instead of packages")
        elif word.lstrip("-").startswith("ginkgo.") and "=" in word:
            test.append(word)
        elif word.startswith("-"):
            name, flag = _flag(word, remaining)
            if name in _BUILD_FLAGS:
                build.append(f"-{flag}")
            elif name in _TEST_FLAGS:
                test.append(f"-test.{flag}")
    return build, test


def _flag(word: str, remaining: Iterator[str]) -> tuple[str, str]:
    """Return a flag's name, and the flag with its value as one word without a leading dash."""
    flag = word.lstrip("-").removeprefix("test.")
    name, has_value, _ = flag.partition("=")
    if name not in _FLAGS:
        raise NotReplaceable(f"it has the flag {quoted(word)}")
    return name, f"{flag}={next(remaining, '')}" if _FLAGS[name] and not has_value else flag


class GoBinaries(ExitStack):
    """Builds each package's test binary once. Exiting the `with` block removes them."""

    def __init__(self, command: Sequence[str]) -> None:
        super().__init__()
        self._words = command
        self._commands: dict[Path, Command] = {}

    def command(self, package: Path) -> Command:
        """Return the command that tests the package in a directory. Raises NotReplaceable."""
        if package not in self._commands:
            self._commands[package] = self._build(package)
        return self._commands[package]

    def _build(self, package: Path) -> Command:
        go, *arguments = self._words
        if Path(go).name != "go" or arguments[:1] != ["test"]:
            raise NotReplaceable("it does not start with `go test`")
        # The first line may say that Go is downloading a toolchain.
        root, go_flags = _output([go, "env", "GOROOT", "GOFLAGS"]).split("\n")[-3:-1]
        build, test = split_flags(arguments[1:])
        test = [*_DEFAULT_TEST_FLAGS, *split_flags(shlex.split(go_flags))[1], *test]
        binary = self.enter_context(owned_directory()) / f"{package.name}.test"
        _output([go, "test", "-c", "-o", str(binary), *build, str(package)])
        if not os.access(binary, os.X_OK):
            raise NotReplaceable(f"the test binary of {printable(str(package))} cannot be run")
        path = os.pathsep.join([f"{root}/bin", *os.get_exec_path()])
        return Command([str(binary), *test], package, {"PWD": str(package), "PATH": path})


def _output(words: Sequence[str]) -> str:
    with started(words, {}) as process:
        process.wait(FIRST_RUN_TIMEOUT_SECONDS)
        result = process.result(FIRST_RUN_TIMEOUT_SECONDS)
    if result.code != 0:
        raise NotReplaceable(f"`{printable(shlex.join(words))}` {result.with_output()}")
    return result.output
