"""Build the Kubernetes programs of the end-to-end suite: `python -m tools.kubernetes_programs`.

The Go module cluster/go/kubernetes defines most of them. Upstream programs are `tool` lines in its
go.mod, and local programs are directories in its cmd. cluster/go/sidecars pins the sidecars,
because they do not compile with the libraries of Kubernetes 1.38. To add a program:

    cd cluster/go/kubernetes && go get -tool PACKAGE@VERSION && go mod tidy

An interrupted build resumes on the next run. A program is rebuilt when go.mod, go.sum or its
sources in cmd change. --replace and --kubernetes build from local source trees.

Standard library only.
"""

from __future__ import annotations

import argparse
import hashlib
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from types import FrameType

from cluster.builds.kubernetes_forks import KUBERNETES, Forks, forks, version_of_tree
from tools.bootstrap import CACHE, ROOT
from tools.file_lock import file_lock
from tools.go_module import GoModule
from tools.go_toolchain import FAST_BUILD_FLAGS, go, go_environment

MODULE = GoModule(ROOT / "cluster" / "go" / "kubernetes")
SIDECARS = GoModule(ROOT / "cluster" / "go" / "sidecars")
BINARIES = CACHE / "kubernetes" / "bin"
MOD_FILES = CACHE / "kubernetes" / "forks"

_NAMES = {"go.etcd.io/etcd/server/v3": "etcd"}
"""The programs whose name is not the last part of their package's path."""

_TERMINATION_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
_REPORT_EVERY_SECONDS = 30
_TAIL_LINES = 40


@dataclass(frozen=True)
class KubernetesProgram:
    """A program to build.

    `package` is the Go package to compile. `module` and `version` identify the upstream Go module
    that it comes from. For a program in cluster/go/kubernetes/cmd, that is k8s.io/kubernetes.
    """

    name: str
    package: str
    module: str
    version: str

    @property
    def pinned_by(self) -> GoModule:
        """The Go module in which the program is built."""
        return SIDECARS if self.package in SIDECARS.tools else MODULE

    @property
    def is_local(self) -> bool:
        """Whether the source is in cluster/go/kubernetes/cmd."""
        return self.package.startswith("./")

    @property
    def is_test_binary(self) -> bool:
        """Whether the program is a test binary, which `go test -c` builds."""
        return self.name.endswith(".test")


@dataclass(frozen=True)
class Build:
    """The output directory of a build, and the local source trees that it uses."""

    into: Path
    forks: Forks
    kubernetes: Path | None = None

    def version(self, program: KubernetesProgram) -> str:
        """Return the version that a program of this build reports."""
        if program.module not in self.forks:
            return program.version
        if program.module == KUBERNETES and self.kubernetes is not None:
            return version_of_tree(self.kubernetes, program.version)
        return f"{program.version}+fork"


def programs() -> list[KubernetesProgram]:
    """Return all programs: the upstream ones in go.mod order, then the local ones."""
    upstream = [_upstream_program(tool, pins) for pins in (SIDECARS, MODULE) for tool in pins.tools]
    _, version = MODULE.module_of(KUBERNETES)
    local = [
        KubernetesProgram(directory.name + suffix, f"./cmd/{directory.name}", KUBERNETES, version)
        for file, suffix in (("main.go", ""), ("main_test.go", ".test"))
        for directory in sorted(path.parent for path in MODULE.directory.glob(f"cmd/*/{file}"))
    ]
    return upstream + local


def sidecar_names() -> list[str]:
    """Return the names of the sidecars, which compile no part of Kubernetes."""
    return [_upstream_program(tool, SIDECARS).name for tool in SIDECARS.tools]


def install(requested: list[KubernetesProgram], build: Build) -> None:
    """Build the requested programs that are missing or stale, and print the progress."""
    build.into.mkdir(parents=True, exist_ok=True)
    with file_lock("kubernetes-programs"):
        missing = [program for program in requested if not _is_up_to_date(program, build)]
        for number, program in enumerate(missing, start=1):
            version = build.version(program)
            _report(f"{number}/{len(missing)} {program.name} {version} …")
            started = time.monotonic()
            _build(program, build)
            size_mib = (build.into / program.name).stat().st_size >> 20
            _report(f"    {time.monotonic() - started:.0f} s, {size_mib} MiB")


def _upstream_program(package: str, pins: GoModule) -> KubernetesProgram:
    module, version = pins.module_of(package)
    name = _NAMES.get(package) or package.rpartition("/")[2]
    return KubernetesProgram(name, package, module, version)


def _digest(program: KubernetesProgram) -> str:
    """Return a hash of a program's build inputs."""
    total = hashlib.sha256(program.pinned_by.digest.encode())
    total.update(" ".join(_flags(program, program.version)).encode())
    if program.is_local:
        for file in sorted((MODULE.directory / program.package).glob("**/*.go")):
            total.update(hashlib.sha256(file.read_bytes()).digest())
    return total.hexdigest()


def _stamp(program: KubernetesProgram, build: Build) -> Path:
    return build.into / f"{program.name}.built-from"


def _is_up_to_date(program: KubernetesProgram, build: Build) -> bool:
    """Return whether the binary was built from the current inputs.

    A build from local source trees never counts as current. Go's cache keeps such rebuilds fast.
    """
    stamp = _stamp(program, build)
    return (
        not build.forks
        and stamp.exists()
        and stamp.read_text(encoding="utf-8") == _digest(program)
        and os.access(build.into / program.name, os.X_OK)
    )


def _flags(program: KubernetesProgram, version: str) -> list[str]:
    """Return the flags that shrink the binary and set its version, as a release build does."""
    settings = {"main.version": version}
    if program.module == KUBERNETES:
        major, minor = re.findall(r"\d+", version)[:2]
        settings = {
            f"{package}.{name}": value
            for package in ("k8s.io/component-base/version", "k8s.io/client-go/pkg/version")
            for name, value in (
                ("gitVersion", version),
                ("gitMajor", major),
                ("gitMinor", minor),
            )
        }
    linker_flags = ["-s", "-w", *(f"-X {name}={value}" for name, value in settings.items())]
    return ["-trimpath", "-buildvcs=false", FAST_BUILD_FLAGS, "-ldflags", " ".join(linker_flags)]


def _build(program: KubernetesProgram, build: Build) -> None:
    target = build.into / program.name
    partial = target.with_suffix(".unfinished")
    subcommand = ["test", "-c", "-vet=off"] if program.is_test_binary else ["build"]
    command = [str(go()), *subcommand, "-v"]
    command += _flags(program, build.version(program))
    if build.forks:
        # A fork may need modules that our go.mod does not list.
        command += [f"-modfile={build.forks.mod_file(program.pinned_by, MOD_FILES)}", "-mod=mod"]
    command += ["-o", str(partial), program.package]
    try:
        _run(command, program.name, program.pinned_by.directory)
        partial.replace(target)
    except SystemExit as error:
        if program.pinned_by is SIDECARS and program.module in build.forks:
            raise SystemExit(f"{error}. {_fork_advice(program)}") from None
        raise
    finally:
        partial.unlink(missing_ok=True)
    if build.forks:
        _stamp(program, build).unlink(missing_ok=True)
    else:
        _stamp(program, build).write_text(_digest(program), encoding="utf-8")


def _fork_advice(program: KubernetesProgram) -> str:
    (version,) = re.findall(r"=> k8s\.io/api (\S+)", SIDECARS.text)
    setting = "ATTACHER=FILE" if program.name == "csi-attacher" else "PROGRAMS=DIRECTORY"
    return (
        f"--replace builds sidecars with k8s.io/api {version}. If your fork needs a newer API, "
        f"such as DriverRegistrations, build it with its own go.mod, and pass {setting} to make."
    )


def _run(command: list[str], name: str, directory: Path) -> None:
    """Run `go build -v`, and report progress by counting the package names that it prints."""
    started = reported = time.monotonic()
    lines: list[str] = []
    compiled = 0
    with _process(command, directory) as process:
        assert process.stderr is not None
        for line in process.stderr:
            lines = [*lines[-_TAIL_LINES:], line]
            compiled += not line.startswith(("go: ", "#"))
            if time.monotonic() - reported > _REPORT_EVERY_SECONDS:
                reported = time.monotonic()
                _report(f"    {compiled} packages compiled, {reported - started:.0f} s")
    if process.returncode != 0:
        print("".join(lines), file=sys.stderr, end="")
        raise SystemExit(f"kubernetes_programs: {name} could not be built")


@contextmanager
def _process(command: list[str], directory: Path) -> Iterator[subprocess.Popen[str]]:
    """Run `command` in `directory` during the block. Terminate it on an exception, and reap it."""
    process = None
    try:
        with _signals_deferred():
            process = subprocess.Popen(
                command,
                cwd=directory,
                env=go_environment(),
                stdin=subprocess.DEVNULL,
                stderr=subprocess.PIPE,
                text=True,
                errors="replace",
            )
        yield process
    except BaseException:
        if process is not None:
            process.terminate()
        raise
    finally:
        if process is not None:
            process.communicate()


@contextmanager
def _signals_deferred() -> Iterator[None]:
    """Defer termination signals until the block ends.

    A signal during Popen() would raise before the caller has the process, so nothing could stop it.
    """
    received: list[int] = []

    def record(number: int, frame: FrameType | None) -> None:
        received.append(number)

    previous_handlers = [signal.signal(number, record) for number in _TERMINATION_SIGNALS]
    try:
        yield
    finally:
        for number, handler in zip(_TERMINATION_SIGNALS, previous_handlers, strict=True):
            signal.signal(number, handler)
        if received:
            signal.raise_signal(received[0])


def _report(text: str) -> None:
    print(f"kubernetes_programs: {text}", flush=True)


def _select_programs(names: list[str], build: Build) -> list[KubernetesProgram]:
    known = {program.name: program for program in programs()}
    if unknown := [name for name in names if name not in known]:
        raise SystemExit(
            f"kubernetes_programs: unknown name {unknown[0]!r}; known: {', '.join(sorted(known))}"
        )
    if names:
        return [known[name] for name in names]
    if build.forks:
        return [program for program in known.values() if program.module in build.forks]
    return list(known.values())


def main(arguments: list[str]) -> None:
    """Build the programs that the command line selects. Raises SystemExit on an error."""
    parser = argparse.ArgumentParser(
        prog="python -m tools.kubernetes_programs",
        description="Build the Kubernetes programs of the end-to-end suite.",
    )
    parser.add_argument("names", nargs="*", metavar="NAME", help="programs to build (default: all)")
    parser.add_argument(
        "--into", type=Path, metavar="DIR", help=f"output directory (default: {BINARIES})"
    )
    parser.add_argument(
        "--replace",
        action="append",
        default=[],
        metavar="MODULE=DIR",
        help="use the module in DIR instead of the pinned version (repeatable). By default, "
        "only the programs from these modules are built",
    )
    parser.add_argument(
        "--kubernetes",
        type=Path,
        metavar="DIR",
        help="build from this Kubernetes source tree",
    )
    options = parser.parse_args(arguments)
    chosen_forks = forks(options.replace, options.kubernetes)
    if chosen_forks and options.into is None:
        parser.error("--replace and --kubernetes need --into, to avoid overwriting pinned builds")
    into = (options.into or BINARIES).resolve()
    if chosen_forks and into == BINARIES:
        parser.error(f"--into {into}: this directory is reserved for the pinned programs")
    build = Build(into, chosen_forks, options.kubernetes)
    for number in _TERMINATION_SIGNALS:
        # Leave SIGHUP ignored if it already is, as under nohup.
        if number is not signal.SIGHUP or signal.getsignal(number) is not signal.SIG_IGN:
            # Raise KeyboardInterrupt on the signal, so that `_process` terminates the Go build.
            signal.signal(number, signal.default_int_handler)
    try:
        install(_select_programs(options.names, build), build)
    except KeyboardInterrupt:
        raise SystemExit("kubernetes_programs: interrupted; run it again to resume") from None
