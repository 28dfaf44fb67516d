"""``mockdriver explore``."""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import click

from mockdriver import junit, testing
from mockdriver.cli.options import Duration, junit_option, option, pattern
from mockdriver.cli.output_files import Files, open_junit, require_distinct, scenario_path
from mockdriver.cli.shutdown import interrupt_on_signals
from mockdriver.client import ControlClient, ControlError
from mockdriver.explore import output
from mockdriver.explore.explorer import Explorer, Plan, Report
from mockdriver.explore.kinds import DEFAULT_KINDS, KINDS, Injection
from mockdriver.explore.rpcs import RPCS
from mockdriver.explore.runner import ExploreError, Runner, Settings
from mockdriver.message_text import quoted

FOUND, CANNOT_EXPLORE, INTERRUPTED = 1, 2, 130

_REPEATED_OPTIONS = (
    "scenario",
    "serve_option",
    "endpoint",
    "preset",
    "ignore",
    "timeout",
    "settle",
)
"""The options that `_reproduce` copies into the command line that reproduces a finding.

It also copies --strict, which takes no value.
"""


_PREFIX = "MOCKDRIVER_EXPLORE_"
"""With the usual prefix, a MOCKDRIVER_ENDPOINT that the user set for `ctl` would also set
--endpoint. `explore` would then inject faults into that server instead of starting its own.
"""

_option = partial(option, prefix=_PREFIX)

_FINDING_DIRECTORIES = ("without-faults", "[A-Z]*-[0-9]*-*")
_FINDING_FILES = ("calls.txt", "timeline.txt", "output.txt", "scenario.yaml")
_PATH_IN_WORD = re.compile(r"""[^\s=:,;'"<>|&()@]+""")


def _parse_injections(texts: Sequence[str]) -> list[Injection]:
    injections = []
    for text in texts:
        match text.split(":"):
            case [rpc, position, kind] if (
                rpc in RPCS and position.isdecimal() and 0 < int(position) < 2**31 and kind in KINDS
            ):
                injections.append(Injection(rpc, int(position), kind))
            case _:
                raise ValueError(
                    f"{quoted(text)} is not allowed; expected RPC:POSITION:KIND as the report "
                    "prints it, such as CreateVolume:1:timeout"
                )
    return injections


@click.command(context_settings={"allow_interspersed_args": False})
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
    type=pattern,
    multiple=True,
    help="Inject faults only into these RPCs. Repeatable.  [default: all that change state, and "
    "the node lookups]",
)
@_option(
    "--kind",
    type=click.Choice(list(KINDS)),
    multiple=True,
    help="Inject only these kinds of fault. Repeatable.  [default: all except hang]",
)
@_option(
    "--only",
    multiple=True,
    read=_parse_injections,
    metavar="RPC:POSITION:KIND",
    help="Inject only this fault, to reproduce a finding. Repeatable.",
)
@_option("--max-runs", type=click.IntRange(0), metavar="N", help="Stop after N faults.")
@_option(
    "--timeout",
    type=Duration(),
    help="Report a hang if the command runs longer.  [default: 30s plus ten times the first run]",
)
@_option(
    "--settle",
    type=Duration(),
    help="Wait this long for cleanup after the command exits.  [default: 0s]",
)
@_option("--preset", metavar="NAME", help="Tolerate the known deviations of: kubernetes.")
@_option(
    "--ignore",
    multiple=True,
    metavar="NAME",
    help="Tolerate a rule, a warning, or leaks of a kind: volume, snapshot, attachment or mount. "
    "Repeatable.",
)
@option(
    "--strict",
    is_flag=True,
    help="Also fail on a new warning, and on a resource whose ID the command never received.",
)
@_option(
    "--findings",
    "directory",
    type=click.Path(file_okay=False, path_type=Path),
    default="findings",
    show_default=True,
    help="Save the calls, output and scenario of each finding here.",
)
@_option("--output", "-o", "format", type=click.Choice(["text", "json"]), default="text")
@junit_option("Also write a JUnit XML report.", prefix=_PREFIX)
@click.argument("command", nargs=-1, required=True, type=click.UNPROCESSED)
def explore(**options: Any) -> None:
    """Rerun a test with each kind of fault at each CSI call.

    COMMAND finds the driver in CSI_ENDPOINT and MOCKDRIVER_ENDPOINT. It must pass without faults,
    and remove what it creates. Progress goes to standard error.

    The exit code is 1 for a leak, a rule violation or a hang; 2 if the run without faults fails or
    makes no CSI call; and otherwise 0.
    """
    if options["endpoint"] and (options["scenario"] or options["serve_option"]):
        raise click.UsageError("--scenario and --serve-option do not apply to --endpoint")
    inputs = _inputs(options)
    require_distinct(_earlier_findings(options["directory"]), inputs)
    write_junit = open_junit(options["junit_file"], inputs)
    plan = Plan(
        directory=options["directory"],
        rpcs=options["rpc"] or ("*",),
        kinds=options["kind"] or DEFAULT_KINDS,
        only=options["only"],
        max_runs=options["max_runs"],
        timeout_seconds=options["timeout"],
        strict=options["strict"],
    )
    report, error, exit_code = Report(), "", 0
    try:
        with interrupt_on_signals(), _runner(options) as runner:
            explorer = Explorer(runner, plan, _show_progress)
            report = explorer.report
            explorer.explore()
    except KeyboardInterrupt:
        error, exit_code = "interrupted", INTERRUPTED
    except (ExploreError, ControlError, testing.StartFailed, OSError) as failure:
        error, exit_code = str(failure), CANNOT_EXPLORE
    reproduce = partial(_reproduce, options)
    _print_report(report, error, options["format"], reproduce)
    cases = [output.junit_case(result, reproduce) for result in report.results]
    cases += [junit.Case("exploration", "error", error)] if error else []
    write_junit({"mockdriver explore": cases})
    if error:
        click.echo(f"Error: {error}", err=True)
    sys.exit(exit_code or (FOUND if any(g.is_finding for g in report.groups.values()) else 0))


def _inputs(options: dict[str, Any]) -> Files:
    """Return the scenario, and the existing files that the command or a --serve-option names."""
    command = options["command"]
    inputs = [
        ("--scenario", scenario_path(options["scenario"])),
        ("the command", shutil.which(command[0])),
    ]
    for name, words in (("the command", command), ("--serve-option", options["serve_option"])):
        for word in words:
            # A path may be part of a word, as in --config=FILE, FILE::test or a shell script.
            parts = {word, word.partition("=")[2], *_PATH_IN_WORD.findall(word)}
            inputs += [(name, part) for part in parts if os.path.isfile(part)]  # noqa: PTH113 - Path raises for long names
    return inputs


def _earlier_findings(directory: Path) -> Files:
    """Return the existing files that saving a finding can overwrite."""
    return [
        ("--findings", path)
        for pattern in _FINDING_DIRECTORIES
        for name in _FINDING_FILES
        for path in Path(os.path.realpath(directory)).glob(f"{pattern}/{name}")
    ]


@contextmanager
def _runner(options: dict[str, Any]) -> Iterator[Runner]:
    with _control(options) as control:
        # If the control API has its own socket, CSI_ENDPOINT must name the driver's other socket.
        server = control.state.GetServer()
        has_csi = control.endpoint != server.control_endpoint or not server.endpoint
        variables = {
            "CSI_ENDPOINT": control.endpoint if has_csi else server.endpoint,
            "MOCKDRIVER_ENDPOINT": control.endpoint,
        }
        settings = Settings(
            command=options["command"],
            variables=variables,
            is_shared=bool(options["endpoint"]),
            settle_seconds=options["settle"] or 0.0,
            preset=options["preset"] or "",
            ignore=options["ignore"],
        )
        yield Runner(control, settings)


@contextmanager
def _control(options: dict[str, Any]) -> Iterator[ControlClient]:
    if options["endpoint"]:
        with ControlClient(options["endpoint"]) as control:
            yield control
        return
    scenario = [options["scenario"]] if options["scenario"] else []
    with (
        testing.start(*scenario, serve_options=options["serve_option"], strict=False) as driver,
        ControlClient(driver.control_endpoint) as control,
    ):
        yield control


def _show_progress(report: Report) -> None:
    click.echo(output.progress_line(report), err=True)


def _print_report(report: Report, error: str, format: str, reproduce: output.Reproduce) -> None:
    if format == "json":
        click.echo(json.dumps(output.to_dict(report, reproduce) | {"error": error}, indent=2))
    elif report.results:
        click.echo("\n".join(output.text_lines(report, reproduce)))


def _reproduce(options: dict[str, Any], injection: Injection | None) -> str:
    words = ["mockdriver", "explore"]
    for name in _REPEATED_OPTIONS:
        values = options[name] if isinstance(options[name], tuple) else [options[name]]
        unit = "s" if name in ("timeout", "settle") else ""
        words += [f"--{name.replace('_', '-')}={value}{unit}" for value in values if value]
    words += ["--strict"] if options["strict"] else []
    words.append("--max-runs=0" if injection is None else f"--only={injection}")
    return shlex.join([*words, "--", *options["command"]])
