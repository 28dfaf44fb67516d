"""Keeps a command from writing to a file that it reads, or to one that holds something else."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import click

from mockdriver import junit
from mockdriver.cli.scenario_files import has_scenario_suffix
from mockdriver.message_text import printable
from mockdriver.scenario import shipped
from mockdriver.scenario.document.reader import read_document
from mockdriver.scenario.document.source import STDIN, read_text
from mockdriver.validation.errors import ScenarioErrors

Files = Sequence[tuple[str, str | Path | None]]
"""Paths, each after the option or argument that names it. None stands for an unset option."""

_STDOUT = "-"


def scenario_path(argument: str | None) -> str | None:
    """Return the path that a FILE|NAME argument is read from, or None."""
    if argument == STDIN:
        return "/dev/stdin"
    with suppress(ScenarioErrors):  # Loading the scenario reports the error.
        return argument and shipped.resolve(argument)[0]
    return None


def require_distinct(outputs: Files, inputs: Files) -> None:
    """Raise a usage error if an output is the same file as an input or an earlier output."""
    used = [(name, path) for name, path in inputs if path]
    for flag, path in outputs:
        if not path:
            continue
        for name, other in used:
            if name != flag and _is_same_file(path, other):
                raise _error(flag, f"{path} is already used for {name}; choose another path")
        used.append((flag, path))


def require_kind(flag: str, path: Path, kind: str, start: bytes, suffixes: Iterable[str]) -> None:
    """Raise a usage error if `path` holds something other than earlier output of this `kind`.

    Earlier output begins with `start`, or has a name that ends in one of `suffixes`.
    """
    try:
        if not path.is_file() or _is_own_stream(path):
            return
        with path.open("rb") as file:
            head = file.read(len(start))
    except OSError:  # Opening the file for writing reports the error.
        return
    if _holds_scenario(path):
        raise _error(flag, f"{path} is a scenario; choose another path")
    if head not in {b"", start} and path.resolve().suffix not in suffixes:
        raise _error(flag, f"{path} exists and is not {kind}; remove it or choose another path")


def open_junit(
    path: Path | None, inputs: Files
) -> Callable[[Mapping[str, Sequence[junit.Case]]], None]:
    """Truncate the --junit file, if there is one. Return a function that writes the report.

    Call this before the work starts, so that a bad path is reported early, and an interrupted run
    does not leave the report of an earlier run in place.
    """
    if path is None:
        return lambda suites: None
    if str(path) != _STDOUT:
        # A mistyped command such as `--junit *.yaml` would overwrite a scenario.
        if has_scenario_suffix(path.name):
            problem = f"{path} looks like a scenario; expected a name such as junit.xml"
            raise _error("--junit", problem)
        # Resolve first, because creating the directory makes a path such as new/../file valid.
        target = Path(os.path.realpath(path))
        require_distinct([("--junit", target)], inputs)
        require_kind("--junit", target, "an XML report", b"<", [".xml"])

    def cannot_write(error: OSError) -> click.BadParameter:
        return _error("--junit", f"cannot write {path}: {error.strerror}")

    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        file = click.get_current_context().with_resource(click.open_file(path, "wb"))
    except OSError as error:
        raise cannot_write(error) from None

    def write(suites: Mapping[str, Sequence[junit.Case]]) -> None:
        try:
            with file:
                file.write(junit.to_xml(suites))
        except OSError as error:
            raise cannot_write(error) from None

    return write


def _is_same_file(one: str | Path, other: str | Path) -> bool:
    one, other = os.path.realpath(one), os.path.realpath(other)
    try:
        # Writing to a device such as /dev/null or a terminal destroys nothing.
        return Path(one).samefile(other) and Path(one).is_file()
    except OSError:
        return one == other


def _is_own_stream(path: Path) -> bool:
    """Return whether the shell has redirected this process's output to `path`."""
    return any(_is_same_file(path, stream) for stream in ("/dev/stdout", "/dev/stderr"))


def _holds_scenario(path: Path) -> bool:
    try:
        data = read_document(read_text(str(path), ""), "").data
    except ScenarioErrors:
        return False
    return isinstance(data, dict) and not data.keys().isdisjoint({"scenario", "cloud", "story"})


def _error(flag: str, problem: str) -> click.BadParameter:
    return click.BadParameter(printable(problem), param_hint=flag)
