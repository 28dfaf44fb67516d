"""``mockdriver explore``."""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import sys
import traceback
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, TypeVar

import click

from mockdriver import junit, testing
from mockdriver.cli.options import Duration, GroupedCommand, junit_option, option
from mockdriver.cli.output_files import Files, open_junit, require_distinct, scenario_path
from mockdriver.cli.shutdown import interrupt_on_signals
from mockdriver.client import ControlClient, ControlError
from mockdriver.durations import format_duration
from mockdriver.explore import known_file, output, saved_runs, stale_entries
from mockdriver.explore.explorations import Explorations
from mockdriver.explore.kinds import DEFAULT_KINDS, KINDS, THOROUGH_KINDS, Injection
from mockdriver.explore.known_findings import KnownFindings, Observation
from mockdriver.explore.leftovers import removed_if_killed
from mockdriver.explore.plan import Plan
from mockdriver.explore.problems import IGNORABLE, Criteria
from mockdriver.explore.report import Report
from mockdriver.explore.run import ExploreError, Settings
from mockdriver.explore.runner import ExploredDriver
from mockdriver.explore.selection import Catalog, parse_actions, rpc_pattern
from mockdriver.message_text import plural, printable
from mockdriver.validation.errors import ScenarioErrors, not_allowed

FOUND, CANNOT_EXPLORE, INTERRUPTED = 1, 2, 130

_REPEATED_OPTIONS = (
    "scenario",
    "serve_option",
    "endpoint",
    "preset",
    "ignore",
    "timeout",
    "settle",
    "settle_command",
    "workload",
    "known",
    "check",
    "enable",
)
"""The options that `_reproduce` copies as they are into the command that reproduces a finding."""

_IDENTIFYING_OPTIONS = (
    *("scenario", "serve_option", "check"),
    *("preset", "ignore", "enable", "strict", "thorough"),
)
"""Explorations of a command replace each other's saved runs only if these options are equal."""

_GROUPS = {
    "Driver": ("--scenario", "--serve-option", "--endpoint"),
    "Faults": ("--thorough", "--rpc", "--kind", "--only", "--while-held", "--custom-kind"),
    "Runs": ("--test", "--max-runs", "--repeat", "--jobs"),
    "Waiting": ("--timeout", "--settle", "--settle-command"),
    "Checks": ("--strict", "--enable", "--check", "--preset", "--ignore"),
    "Known findings": ("--known", "--write-known", "--workload"),
    "Reports": ("--findings", "--output", "--junit", "--reproduce-as"),
}

_DEFAULT_FINDINGS = "findings"
_MAX_JOBS = 64
_MAX_REPEAT = 10_000


_PREFIX = "MOCKDRIVER_EXPLORE_"
"""With the usual prefix, a MOCKDRIVER_ENDPOINT that the user set for `ctl` would also set
--endpoint. `explore` would then inject faults into that server instead of starting its own.
"""

_option = partial(option, prefix=_PREFIX)

_Item = TypeVar("_Item")

_PATH_IN_WORD = re.compile(r"""[^\s=:,;'"<>|&()@]+""")


@dataclass(frozen=True)
class _Options:
    command: tuple[str, ...]
    scenario: str | None
    serve_option: tuple[str, ...]
    endpoint: str | None
    thorough: bool
    rpc: tuple[str, ...]
    kind: tuple[str, ...]
    only: tuple[str, ...]
    while_held: dict[str, str]
    custom_kind: tuple[str, ...]
    test: tuple[str, ...]
    max_runs: int | None
    repeat: int
    jobs: int
    timeout: float | None
    settle: float | None
    settle_command: str | None
    strict: bool
    enable: tuple[str, ...]
    check: str | None
    preset: str | None
    ignore: tuple[str, ...]
    known: Path | None
    write_known: Path | None
    workload: str | None
    directory: Path
    format: str
    junit_file: Path | None
    reproduce_as: str | None


class _Line(click.types.StringParamType):
    """A string that may contain spaces. An environment variable has one value on each line."""

    envvar_list_splitter = "\n"


class _Kind(click.Choice[str]):
    """A built-in kind of fault, or any other name, which `_plan` looks up among the added kinds."""

    def convert(self, value: str, param: click.Parameter | None, ctx: click.Context | None) -> str:
        return value


def _template(text: str) -> str:
    if "{}" not in text:
        raise ValueError(not_allowed(text, "a command that contains {}"))
    return text


@click.command(
    cls=GroupedCommand, groups=_GROUPS, context_settings={"allow_interspersed_args": False}
)
@_option(
    "--scenario",
    metavar="NAME|FILE",
    help="The scenario of the private driver.  [default: kep-6011-example]",
)
@_option(
    "--serve-option",
    multiple=True,
    metavar="OPTION",
    help="Pass an option to the private driver, such as --node-mounts=none. Repeatable.",
)
@_option(
    "--endpoint",
    help="Use this running driver. It is never reset, so the command must use fresh names.",
)
@_option(
    "--rpc",
    type=rpc_pattern,
    metavar="PATTERN",
    multiple=True,
    help="Inject faults only into these RPCs. Repeatable.  [default: all that change state, "
    "NodeGetInfo and ControllerGetNodeInfo]",
)
@_option(
    "--kind",
    type=_Kind(list(KINDS)),
    multiple=True,
    metavar="KIND",
    help=f"Inject only these kinds of fault: {', '.join(KINDS)}, or a name from --while-held or "
    "--custom-kind. Repeatable.  [default: the first six]",
)
@_option(
    "--thorough",
    is_flag=True,
    help="Inject every kind of fault except hang, and turn on all optional checks. Also report a "
    "crash, and a failure under a fault that any CO should survive.",
)
@_option(
    "--while-held",
    type=_Line(),
    multiple=True,
    read=parse_actions,
    metavar="NAME=COMMAND",
    help="Hold each call in turn and run this shell command. Adds the kinds NAME-before, "
    "NAME-after and NAME-timeout. Repeatable.",
)
@_option(
    "--custom-kind",
    multiple=True,
    metavar="NAME",
    help="Add a kind of fault that the command lists and injects itself, outside CSI. Repeatable.",
)
@_option(
    "--check",
    metavar="COMMAND",
    help="Run this shell command after each run has settled. Its failure is a finding.",
)
@_option(
    "--enable",
    multiple=True,
    metavar="NAME|all",
    help="Turn on an optional check, also in the run without faults. Repeatable.",
)
@_option(
    "--only",
    multiple=True,
    metavar="RPC:POSITION:KIND",
    help="Inject only this fault, to reproduce a finding. Repeatable.",
)
@_option(
    "--test",
    type=_Line(),
    multiple=True,
    metavar="NAME",
    help="Explore only this one of the tests that use a fixture. Repeatable.",
)
@_option(
    "--max-runs", type=click.IntRange(0), metavar="N", help="Stop after N faults, in each test."
)
@_option(
    "--repeat",
    type=click.IntRange(1, _MAX_REPEAT),
    default=1,
    metavar="N",
    help="Make each run N times, to expose races.",
)
@_option(
    "--jobs",
    "-j",
    type=click.IntRange(1, _MAX_JOBS),
    default=1,
    metavar="N",
    help="Make N runs at a time, each with its own private driver.",
)
@_option(
    "--timeout",
    type=Duration(),
    help="Report a hang if the command runs longer.  [default: 30s plus ten times the first run, "
    "and more for a command that may be backing off]",
)
@_option(
    "--settle",
    type=Duration(),
    help="Wait this long for cleanup after the command exits.  [default: 0s]",
)
@_option(
    "--settle-command",
    metavar="COMMAND",
    help="Run this shell command after the command exits and before --settle, to wait for cleanup.",
)
@_option("--preset", metavar="NAME", help="Tolerate the known deviations of: kubernetes.")
@_option(
    "--ignore",
    multiple=True,
    metavar="NAME",
    help="Tolerate a rule, a warning, unreturned-id, failure, crash, or leaks of a kind: volume, "
    "snapshot, attachment or mount. Repeatable.",
)
@option(
    "--strict",
    is_flag=True,
    help="Also fail on a new warning, on a resource whose ID the command never received, and if no "
    "fault is reached.",
)
@_option(
    "--known",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Read known findings from this YAML file, and fail only on others.",
)
@_option(
    "--write-known",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Add the findings to this YAML file instead of failing. Replaces --known.",
)
@_option(
    "--workload",
    metavar="NAME",
    help="Name the command in the known findings, so that several commands can share a file.",
)
@_option(
    "--findings",
    "directory",
    type=click.Path(file_okay=False, path_type=Path),
    default=_DEFAULT_FINDINGS,
    show_default=True,
    help="Save the calls, output and scenario of each finding here.",
)
@_option(
    "--reproduce-as",
    read=_template,
    metavar="TEMPLATE",
    help="Print this as each finding's reproduce command, with {} replaced by the option that "
    "selects its run. For scripts that wrap explore.",
)
@_option("--output", "-o", "format", type=click.Choice(["text", "json"]), default="text")
@junit_option("Also write a JUnit XML report.", prefix=_PREFIX)
@click.argument("command", nargs=-1, required=True, type=click.UNPROCESSED)
def explore(**values: Any) -> None:
    """Rerun a test with each kind of fault at each CSI call.

    COMMAND finds the driver in CSI_ENDPOINT and MOCKDRIVER_ENDPOINT, or runs tests that use the
    pytest fixtures or the Go helpers. It must pass without faults, and remove what it creates.
    Progress goes to standard error.

    The exit code is 1 for a finding that is not known, such as a leak, a rule violation or a hang.
    It is 2 if the command cannot be explored, for example because it fails without faults or makes
    no CSI call, and otherwise 0.
    """
    options = _Options(**values)
    if options.endpoint and (options.scenario or options.serve_option):
        raise click.UsageError("--scenario and --serve-option do not apply to --endpoint")
    if options.endpoint and options.jobs > 1:
        raise click.UsageError("--jobs needs private drivers, so it does not apply to --endpoint")
    try:
        exit_code = _explore(options)
    except click.ClickException:
        raise
    except KeyboardInterrupt:
        exit_code = INTERRUPTED
    except Exception:  # Python would exit with 1, which means that there is a finding.
        with suppress(OSError):
            traceback.print_exc()
        exit_code = CANNOT_EXPLORE
    sys.exit(exit_code)


def _explore(options: _Options) -> int:
    """Explore, print the results, and return the exit code."""
    plan = _plan(options)
    explorations = Explorations(plan, _settings(options), options.jobs, _show_progress)
    inputs = _inputs(options)
    saved = saved_runs.replaceable_files(options.directory)
    require_distinct([("--findings", path) for path in saved], inputs)
    require_distinct([("--write-known", options.write_known)], inputs)
    known_files = [("--known", options.known), ("--write-known", options.write_known)]
    write_junit = open_junit(options.junit_file, [*inputs, *known_files])
    error, exit_code = "", 0
    try:
        with interrupt_on_signals():
            explorations.explore(partial(_driver, options), _driver_flags(options))
    except KeyboardInterrupt:
        error, exit_code = "interrupted", INTERRUPTED
    except (ExploreError, ControlError, testing.StartFailed, OSError) as failure:
        error, exit_code = str(failure), CANNOT_EXPLORE
    except Exception as failure:  # The results so far are still worth reporting.
        traceback.print_exc()
        error, exit_code = f"internal error: {failure!r}", CANNOT_EXPLORE
    reports, reproduce = explorations.reports, partial(_reproduce, options)
    observations = [item for report in reports for item in report.observations()]
    stale = stale_entries.review(plan.known, reports, explorations.tests, options.custom_kind)
    if not options.write_known:
        stale.warnings.extend(dict.fromkeys(stale.moves))
    _print_reports(reports, stale, error, options.format, reproduce)
    cases = [case for report in reports for case in output.junit_cases(report, reproduce)]
    cases += [junit.Case("exploration", "error", error)] if error else []
    write_junit({"mockdriver explore": cases})
    if options.write_known and observations and exit_code != INTERRUPTED:
        _write_known(options.write_known, options.workload or "", observations)
    if error:
        click.echo(f"Error: {error}", err=True)
    has_findings = any(report.groups_with("finding") for report in reports)
    return exit_code or (FOUND if has_findings and not options.write_known else 0)


def _show_progress(line: str) -> None:
    click.echo(line, err=True)


def _read_known(options: _Options) -> KnownFindings:
    flag = "--write-known" if options.write_known else "--known"
    path = options.write_known or options.known
    if path is None or (options.write_known and not os.path.exists(path)):  # noqa: PTH110 - Path raises for long names
        return KnownFindings()
    try:
        return KnownFindings(known_file.read(path), options.workload or "")
    except ScenarioErrors as error:
        raise click.BadParameter(str(error), param_hint=f"'{flag}'") from None


def _write_known(path: Path, workload: str, observations: Sequence[Observation]) -> None:
    try:
        added, removed = known_file.update(path, workload, observations)
    except (ScenarioErrors, OSError) as error:
        raise click.BadParameter(str(error), param_hint="'--write-known'") from None
    _show_progress(f"{path}: added {plural(added, 'known finding')}, removed {removed}")


def _driver_flags(options: _Options) -> list[str]:
    names = ("scenario", "serve_option", "endpoint")
    return [f"--{name.replace('_', '-')}" for name in names if getattr(options, name)]


def _plan(options: _Options) -> Plan:
    catalog = _parsed("--custom-kind", partial(Catalog, options.while_held), options.custom_kind)
    command = options.workload or options.command
    defaults = THOROUGH_KINDS if options.thorough else DEFAULT_KINDS
    return Plan(
        directory=options.directory,
        owner=repr([command, *map(vars(options).get, _IDENTIFYING_OPTIONS)]),
        known=_read_known(options),
        must_reach=bool(options.strict or options.known),
        criteria=Criteria(options.strict, options.thorough, options.ignore),
        rpcs=options.rpc or ("*",),
        kinds=_parsed("--kind", catalog.kinds, options.kind) or [*defaults, *catalog.added],
        only=_parsed("--only", catalog.injections, options.only),
        max_runs=options.max_runs,
        repeat=options.repeat,
        timeout_seconds=options.timeout,
    )


def _parsed(flag: str, parse: Callable[[Sequence[str]], _Item], texts: Sequence[str]) -> _Item:
    try:
        return parse(texts)
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint=f"'{flag}'") from None


def _settings(options: _Options) -> Settings:
    return Settings(
        command=options.command,
        is_shared=bool(options.endpoint),
        settle_seconds=options.settle or 0.0,
        settle_command=options.settle_command or "",
        preset=options.preset or "",
        ignore=[name for name in options.ignore if name not in IGNORABLE],
        enable=[*options.enable, *(["all"] if options.thorough else [])],
        check=options.check or "",
        tests=options.test,
    )


def _inputs(options: _Options) -> Files:
    """Return the scenario, and the existing files that a command or a --serve-option names."""
    command = options.command
    inputs = [
        ("--scenario", scenario_path(options.scenario)),
        ("the command", shutil.which(command[0])),
    ]
    for name, words in (
        ("the command", command),
        ("--serve-option", options.serve_option),
        ("--while-held", options.while_held.values()),
        ("--settle-command", [options.settle_command or ""]),
        ("--check", [options.check or ""]),
    ):
        for word in words:
            # A path may be part of a word, as in --config=FILE, FILE::test or a shell script.
            parts = {word, word.partition("=")[2], *_PATH_IN_WORD.findall(word)}
            inputs += [(name, part) for part in parts if os.path.isfile(part)]  # noqa: PTH113 - Path raises for long names
    return inputs


@contextmanager
def _driver(options: _Options) -> Iterator[ExploredDriver]:
    if options.endpoint:
        with ControlClient(options.endpoint, strict=False) as control:
            yield ExploredDriver(control)
        return
    scenario = [options.scenario] if options.scenario else []
    with (
        testing.start(*scenario, serve_options=options.serve_option, strict=False) as driver,
        removed_if_killed(driver.socket.parent),
        ControlClient(driver.control_endpoint, strict=False) as control,
    ):
        yield ExploredDriver(control, driver.socket.parent)


def _print_reports(
    reports: Sequence[Report],
    stale: stale_entries.Review,
    error: str,
    format: str,
    reproduce: output.Reproduce,
) -> None:
    if format == "json":
        data = output.to_dict(reports, stale.outdated, reproduce)
        data |= {"unused": output.outdated_dicts(stale.unused), "warnings": stale.warnings}
        click.echo(json.dumps(data | {"error": error}, indent=2))
        return
    for line in (
        *output.text_lines(reports, reproduce),
        *(printable(line) for text in stale.warnings for line in f"Warning: {text}".split("\n")),
        *output.outdated_lines(stale.unused, "Intermittent or shared allowance that no run used:"),
        *output.outdated_lines(stale.outdated),
    ):
        click.echo(line)


def _reproduce(options: _Options, test: str | None, injection: Injection | None) -> str:
    selection = [] if test is None else [f"--test={test}"]
    selection.append("--max-runs=0" if injection is None else f"--only={injection}")
    if template := options.reproduce_as:
        return template.replace("{}", shlex.join(selection))
    words = [*_program(), "explore"]
    for name in _REPEATED_OPTIONS:
        values = getattr(options, name)
        for value in filter(None, values if isinstance(values, tuple) else [values]):
            text = format_duration(value) if isinstance(value, float) else value
            words.append(f"--{name.replace('_', '-')}={text}")
    words += [f"--{name}" for name in ("strict", "thorough") if getattr(options, name)]
    for name, script in options.while_held.items():
        if injection is not None and injection.kind.name.rpartition("-")[0] == name:
            words.append(f"--while-held={name}={script}")
    if injection is not None and injection.kind.is_custom:
        words.append(f"--custom-kind={injection.kind.name}")
    if options.repeat > 1:
        words.append(f"--repeat={options.repeat}")
    if options.directory != Path(_DEFAULT_FINDINGS):
        words.append(f"--findings={options.directory}")
    return shlex.join([*words, *selection, "--", *options.command])


def _program() -> list[str]:
    """Return the words that start this installation of mockdriver from the user's shell."""
    found = shutil.which("mockdriver")
    if found and Path(found).resolve().parent == Path(sys.executable).parent.resolve():
        return ["mockdriver"]
    return [sys.executable, "-m", "mockdriver"]
