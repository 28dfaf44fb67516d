"""``mockdriver play``."""

from __future__ import annotations

import json
import signal
import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from types import FrameType

import click

from mockdriver.cli.shutdown import STOP_SIGNALS, exit_immediately
from mockdriver.client import ControlError
from mockdriver.message_text import printable
from mockdriver.play import StepResult
from mockdriver.play import play as play_story
from mockdriver.play.outcome import describe_expectation
from mockdriver.play.targets import RemoteTarget
from mockdriver.story.load import PlayableScenario, load
from mockdriver.validation.errors import ScenarioErrors, plural


@click.command()
@click.argument("files", nargs=-1, required=True, metavar="FILE|NAME...")
@click.option(
    "--output",
    type=click.Choice(["text", "json"]),
    default="text",
    envvar="MOCKDRIVER_OUTPUT",
    help="Output format. json prints one object per step.",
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
def play(files: tuple[str, ...], output: str, endpoint: str | None, keep_state: bool) -> None:
    """Run the stories in scenario files.

    Each argument is a file, a built-in scenario, or - for standard input. Prints one line per step.
    Exits with 0 if all steps pass, 1 if a step fails, 2 if a file is invalid, and 3 if the server
    is unreachable.
    """
    if keep_state and endpoint is None:
        raise click.UsageError("--keep-state requires --endpoint")
    scenarios = _load_all(files)
    passed = failed = 0
    with _exit_on_signal():
        for loaded in scenarios:
            for warning in loaded.warnings:
                click.echo(f"warning: {warning}", err=True)
            if not loaded.story:
                click.echo(f"{loaded.file}: the scenario has no story", err=True)
            for result in _play_scenario(loaded, endpoint, keep_state=keep_state):
                passed, failed = passed + result.passed, failed + (not result.passed)
                click.echo(_json_line(result) if output == "json" else _text_line(result))
    if output == "text":
        click.echo(f"{plural(passed, 'step')} passed, {failed} failed")
    sys.exit(1 if failed else 0)


def _load_all(names: Iterable[str]) -> list[PlayableScenario]:
    scenarios, errors = [], []
    for name in names:
        try:
            scenarios.append(load(name))
        except ScenarioErrors as error:
            errors.append(str(error))
    if errors:
        click.echo("\n".join(errors), err=True)
        sys.exit(click.UsageError.exit_code)
    return scenarios


def _play_scenario(
    loaded: PlayableScenario, endpoint: str | None, *, keep_state: bool
) -> Iterator[StepResult]:
    try:
        target = None
        if endpoint is not None:
            target = RemoteTarget(endpoint, loaded, keep_state=keep_state)
        yield from play_story(loaded, target)
    except ControlError as error:
        raise _Unreachable(printable(f"{loaded.file}: {error.message}")) from None


class _Unreachable(click.ClickException):
    """The server is unreachable or rejected the scenario."""

    exit_code = 3


@contextmanager
def _exit_on_signal() -> Iterator[None]:
    """Remove runtime files and exit immediately on SIGTERM, SIGINT or SIGHUP.

    Raising an exception instead could deadlock: the signal may arrive while this thread holds a
    lock that the cleanup needs.
    """

    def handle(number: int, frame: FrameType | None) -> None:
        exit_immediately(number)

    previous = {number: signal.signal(number, handle) for number in STOP_SIGNALS}
    try:
        yield
    finally:
        for number, handler in previous.items():
            signal.signal(number, handler)


def _text_line(result: StepResult) -> str:
    expected = describe_expectation(result.step.expect)
    arguments = (
        f"{key}={value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)}"
        for key, value in result.step.raw_arguments.items()
    )
    parts = [
        "ok  " if result.passed else "FAIL",
        " ".join([result.step.verb, *arguments]),
        f"-> {result.outcome.summary(result.step.expect.data())}",
    ]
    if expected:
        parts.append(f"(expected {expected})")
    if not result.passed:
        parts.append(f"MISMATCH: {'; '.join(result.mismatches)}")
    parts.append(f"{result.file}:{result.step.line}")
    return printable("  ".join(parts))


def _json_line(result: StepResult) -> str:
    outcome = result.outcome
    return json.dumps(
        {
            "file": result.file,
            "line": result.step.line,
            "step": result.step.verb,
            "arguments": result.step.raw_arguments,
            "answer": {
                "codes": dict(outcome.codes),
                "fields": dict(outcome.fields),
                "messages": list(outcome.messages),
                "error": outcome.error,
                "cloud_calls": {api: n for api, n in result.cloud_calls.items() if n},
            },
            "expected": result.step.expect.data(),
            "verdict": "ok" if result.passed else "mismatch",
            "mismatches": list(result.mismatches),
        },
        ensure_ascii=False,
    )
