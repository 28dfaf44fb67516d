"""``mockdriver play``."""

from __future__ import annotations

import logging
import os
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

import click

from mockdriver import junit
from mockdriver.cli import scenario_files
from mockdriver.cli.options import junit_option
from mockdriver.cli.output_files import open_junit, scenario_path
from mockdriver.cli.shutdown import exit_immediately, handling_signals
from mockdriver.client import ControlError
from mockdriver.message_text import plural, printable
from mockdriver.play import StepResult, records
from mockdriver.play import play as play_story
from mockdriver.play.records import FileResult
from mockdriver.play.targets import RemoteTarget
from mockdriver.runtime import WallRuntime
from mockdriver.scenario import shipped
from mockdriver.scenario.document.source import STDIN
from mockdriver.story.load import PlayableScenario, load
from mockdriver.validation.errors import Diagnostic, ScenarioErrors, fatal_error

_EXIT_CODES = {"mismatch": 1, "invalid": 2, "error": 3}
_NO_STORY = "the scenario has no story"
_HIDDEN = "skipped because it is hidden; pass it as an argument to play it"


@click.command()
@click.argument("files", nargs=-1, required=True, metavar="FILE|DIRECTORY|NAME...")
@click.option(
    "--output",
    type=click.Choice(["text", "json"]),
    default="text",
    envvar="MOCKDRIVER_OUTPUT",
    help="Output format. json prints one object per step, and per file that cannot be played.",
)
@click.option(
    "--endpoint",
    envvar="MOCKDRIVER_PLAY_ENDPOINT",
    help="Run against the server whose control API is at this endpoint, in real time."
    "  [default: a private server for each file, on a virtual clock]",
)
@click.option(
    "--keep-state",
    is_flag=True,
    envvar="MOCKDRIVER_KEEP_STATE",
    help="With --endpoint, keep the server's state instead of loading the scenario.",
)
@junit_option("Also write a JUnit XML report, with a test suite per file and a test case per step.")
@click.option(
    "--strict",
    is_flag=True,
    envvar="MOCKDRIVER_STRICT",
    help="Fail on warnings, and on files without a story.",
)
def play(
    files: tuple[str, ...],
    output: str,
    endpoint: str | None,
    junit_file: Path | None,
    *,
    keep_state: bool,
    strict: bool,
) -> None:
    """Run the stories in scenario files.

    Each argument is a file, a built-in scenario, - for standard input, or a directory, which is
    searched recursively for .yaml, .yml and .json files. Prints one line per step. Exits with 0 if
    all steps pass, 1 if a step fails, 2 if a file is invalid, and 3 if the server is unreachable.
    Valid files are played even if others are invalid.
    """
    if keep_state and endpoint is None:
        raise click.UsageError("--keep-state requires --endpoint")
    # Each step's result includes its warnings. Keep the in-process server from logging them again.
    logging.getLogger("mockdriver.control").addHandler(logging.NullHandler())
    report = _Report(output, strict=strict)
    names = (name for argument in files for name in _files_in(argument)[0])
    inputs = [("a scenario", scenario_path(name)) for name in names] if junit_file else []
    write_junit = open_junit(junit_file, inputs)
    scenarios = list(_load_all(files, report))
    # An exception could deadlock: the signal may arrive while this thread holds a lock that the
    # cleanup needs.
    with handling_signals(exit_immediately):
        for loaded in scenarios:
            _play_scenario(loaded, endpoint, report, keep_state=keep_state, strict=strict)
    write_junit(report.suites)
    report.summarize()
    sys.exit(report.exit_code)


class _Report:
    """Prints results as they arrive, and collects them for the summary and the JUnit report."""

    def __init__(self, output: str, *, strict: bool) -> None:
        self.suites: dict[str, list[junit.Case]] = {}
        self.exit_code = 0
        self._is_json = output == "json"
        self._strict = strict
        self._passed = self._failed = self._unplayed_files = 0

    def add(self, result: StepResult | FileResult, seconds: float = 0.0) -> None:
        cases = self.suites.setdefault(result.file, [])
        cases.append(records.junit_case(result, len(cases) + 1, seconds))
        if result.warnings:
            click.echo(records.warning_lines(result.warnings), err=True)
        if isinstance(result, FileResult):
            self._unplayed_files += 1
            self.exit_code = max(self.exit_code, _EXIT_CODES[result.verdict])
            prefix = "Error: " if result.verdict == "error" else ""
            click.echo(prefix + "\n".join(result.problems), err=True)
        else:
            for text in dict.fromkeys(result.outcome.notices):
                click.echo(
                    printable(f"notice: {result.file}: {result.step.path}: {text}"), err=True
                )
            self._passed += result.passed
            self._failed += not result.passed
            self.exit_code = max(self.exit_code, int(not result.passed))
        if self._is_json:
            click.echo(records.json_line(result))
        elif isinstance(result, StepResult):
            click.echo(records.text_line(result))

    def add_skipped(self, file: str, reason: str, warnings: tuple[Diagnostic, ...] = ()) -> None:
        """Report a file that is not played, which is a failure in strict mode."""
        problem = printable(f"{file}: {reason}")
        if self._strict:
            self.add(FileResult(file, "mismatch", (problem,), warnings))
            return
        lines = records.warning_lines(warnings)
        click.echo(f"{lines}\n{problem}".lstrip(), err=True)
        self.suites.setdefault(file, []).append(junit.Case("story", "skipped", reason, lines))

    def summarize(self) -> None:
        if self._is_json or (self.exit_code > 1 and not self._passed + self._failed):
            return
        unplayed = self._unplayed_files
        files = f", {plural(unplayed, 'file')} could not be played" if unplayed else ""
        click.echo(f"{plural(self._passed, 'step')} passed, {self._failed} failed{files}")


def _load_all(arguments: Iterable[str], report: _Report) -> Iterator[PlayableScenario]:
    """Yield the valid scenarios, and report invalid files and skipped hidden files."""
    all_names: list[str] = []
    all_hidden: list[str] = []
    for argument in arguments:
        names, hidden = _files_in(argument)
        all_names += names
        all_hidden += hidden
        if not names:
            problem = "the directory has no .yaml, .yml or .json file"
            report.add(_invalid(fatal_error(argument, problem)))
        for name in names:
            try:
                yield load(name)
            except ScenarioErrors as errors:
                report.add(_invalid(errors))
    for entry in scenario_files.with_unplayed_files(all_hidden, all_names):
        report.add_skipped(entry, _HIDDEN)


def _files_in(argument: str) -> tuple[list[str], list[str]]:
    """Return the scenarios that an argument selects, and the hidden entries that it skips."""
    if argument == STDIN or not os.path.isdir(argument):  # noqa: PTH112 - Path raises for long names
        return [argument], []
    files, hidden = scenario_files.search(argument)
    if not files and argument in shipped.names():
        return [argument], []
    return files, hidden


def _invalid(errors: ScenarioErrors) -> FileResult:
    first = errors.errors[0]
    problems = tuple(str(errors).split("\n"))
    return FileResult(first.file, "invalid", problems, line=first.position[0])


def _play_scenario(
    loaded: PlayableScenario,
    endpoint: str | None,
    report: _Report,
    *,
    keep_state: bool,
    strict: bool,
) -> None:
    for notice in loaded.notices:
        click.echo(f"notice: {notice}", err=True)
    if not loaded.story:
        report.add_skipped(loaded.file, _NO_STORY, loaded.warnings)
    try:
        target = None
        if endpoint is not None:
            target = RemoteTarget(endpoint, loaded, keep_state=keep_state)
        clock = WallRuntime()
        started = clock.now()
        for result in play_story(loaded, target, strict=strict):
            report.add(result, clock.now() - started)
            started = clock.now()
    except ControlError as error:
        problem = printable(f"{loaded.file}: {error.message}")
        report.add(FileResult(loaded.file, "error", (problem,)))
