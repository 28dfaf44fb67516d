"""``mockdriver conformance``."""

from __future__ import annotations

import json
import sys
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import click

from mockdriver import junit
from mockdriver.cli.options import Duration, junit_option, option
from mockdriver.cli.output_files import open_junit
from mockdriver.cli.secrets_file import is_utf8, read_secrets
from mockdriver.cli.shutdown import DEBOUNCE_SECONDS, handling_signals
from mockdriver.conformance.report import Report, Result, Status
from mockdriver.conformance.requirements import REQUIREMENTS
from mockdriver.conformance.run import Run
from mockdriver.conformance.settings import MAX_NODE_ID_BYTES, MAX_STRING_BYTES, Settings
from mockdriver.endpoint import parse_address
from mockdriver.message_text import quoted
from mockdriver.runtime import Runtime, WallRuntime

_OUTCOMES: Mapping[Status, junit.Outcome] = {
    "pass": "passed",
    "warn": "passed",
    "fail": "failure",
    "skip": "skipped",
}


def _node_id(text: str) -> str:
    if is_utf8(text) and 0 < len(text.encode()) <= MAX_NODE_ID_BYTES:
        return text
    raise ValueError(f"{quoted(text)} must be 1 to {MAX_NODE_ID_BYTES} bytes of UTF-8")


def _parameters(items: tuple[str, ...]) -> dict[str, str]:
    parameters = {}
    for item in items:
        key, equals, value = item.partition("=")
        if not (key and equals and is_utf8(item)):
            raise ValueError(f"{quoted(item)} must be KEY=VALUE in UTF-8, such as type=gp3")
        parameters[key] = value
    return parameters


def _secrets(path: str | None) -> dict[str, str]:
    if path is None:
        return {}
    try:
        secrets, warnings = read_secrets(path)
    except ValueError as error:
        raise click.BadParameter(str(error), param_hint="'--secrets'") from None
    for warning in warnings:
        _notify(f"warning: --secrets: {warning}")
    return secrets


@click.command()
@option(
    "--controller-endpoint",
    read=parse_address,
    required=True,
    metavar="ENDPOINT",
    help="The controller plugin: a Unix socket, or tcp://HOST:PORT on loopback.",
)
@option("--node-endpoint", read=parse_address, metavar="ENDPOINT", help="The node plugin.")
@option(
    "--node-id",
    # The default name, MOCKDRIVER_NODE_ID, is taken: it configures a node plugin.
    prefix="MOCKDRIVER_CONFORMANCE_",
    type=_node_id,
    metavar="ID",
    help="The node to look up, instead of --node-endpoint. Skips the node plugin's checks.",
)
@option(
    "--unknown-node-id",
    read=_node_id,
    metavar="ID",
    help="A well-formed ID of a node that does not exist.  [default: derived from the node's ID]",
)
@option(
    "--max-id-bytes",
    type=click.IntRange(MAX_STRING_BYTES),
    default=MAX_STRING_BYTES,
    metavar="BYTES",
    help="Accept volume IDs up to this size, and node IDs too, up to 256 bytes.",
)
@option("--timeout", type=Duration(positive=True), default="1m", help="Timeout of each call.")
@option(
    "--attach",
    prefix="MOCKDRIVER_CONFORMANCE_",
    is_flag=True,
    help="Create, attach and delete one real volume. The node must be idle.",
)
@option(
    "--fill",
    prefix="MOCKDRIVER_CONFORMANCE_",
    type=click.IntRange(1),
    metavar="MAX",
    help="Like --attach, and then attach up to MAX real volumes until the node refuses one.",
)
@option(
    "--list-wait",
    type=Duration(positive=True),
    default="30s",
    help="How long to wait for published_volumes to show an attached volume. Choose more than the "
    "lifetime of the driver's caches.",
)
@option(
    "--volume-gib",
    type=click.IntRange(1, 65536),
    default=20,
    metavar="GIB",
    help="Size of each test volume.",
)
@option(
    "--access-type",
    type=click.Choice(["mount", "block"]),
    default="mount",
    help="Access type of the test volumes.",
)
@option(
    "--parameter",
    "parameters",
    read=_parameters,
    multiple=True,
    metavar="KEY=VALUE",
    help="A CreateVolume parameter. Repeatable.",
)
@option(
    "--secrets",
    metavar="FILE",
    help="A YAML or JSON map of secrets for creating, attaching and deleting volumes.",
)
@option(
    "--output",
    type=click.Choice(["text", "json"]),
    default="text",
    help="Output format. json prints one object per check.",
)
@junit_option("Also write the results to this file as JUnit XML.")
def conformance(output: str, junit_file: Path | None, secrets: str | None, **options: Any) -> None:
    """Check any CSI driver against KEP-6011.

    Creates and attaches nothing unless you pass --attach or --fill. Exits with 0 if no check fails,
    1 if one fails, 2 if nothing could be checked, and 128 plus the signal number if interrupted.
    The first Ctrl-C deletes the test volumes, and a second one only lists them.
    """
    settings = Settings(secrets=_secrets(secrets), **options)
    if (settings.node_endpoint is None) == (settings.node_id is None):
        raise click.UsageError("pass exactly one of --node-endpoint and --node-id")
    write_junit = open_junit(junit_file, [("--secrets", secrets)])
    runtime = WallRuntime()
    with _recorded_signals(runtime) as signals:
        report = Run(settings, runtime, _notify, signals.__len__).execute()
        _print_problems(report)
        write_junit({"kep-6011": _junit_cases(report)})
        _print_results(report, output)
    if signals:
        sys.exit(128 + signals[0])
    sys.exit(2 if report.error else int(any(r.status == "fail" for r in report.results())))


def _print_problems(report: Report) -> None:
    for name, volume_id, reason in report.leftovers:
        _notify(f"Volume {name} (ID {volume_id or 'unknown'}) may remain: {reason}")
    if report.error:
        _notify(f"Error: nothing could be checked: {report.error}")


def _print_results(report: Report, output: str) -> None:
    if output == "json":
        click.echo("\n".join(_json_line(result, report) for result in report.results()))
    elif not report.error:
        click.echo("\n".join(_text_lines(report.results())))


def _notify(message: str) -> None:
    with suppress(OSError):  # A closed terminal or pipe must not stop the cleanup.
        click.echo(message, err=True)


@contextmanager
def _recorded_signals(runtime: Runtime) -> Iterator[list[int]]:
    """Yield a list that collects the stop signals, instead of letting them end the process."""
    received: list[int] = []
    debounce_end = float("-inf")

    def record(number: int) -> None:
        nonlocal debounce_end
        if runtime.now() >= debounce_end:
            debounce_end = runtime.now() + DEBOUNCE_SECONDS
            received.append(number)

    with handling_signals(record):
        yield received


def _requirement(result: Result) -> str:
    requirement = REQUIREMENTS[result.check]
    return f"{requirement.text} ({requirement.source})"


def _text_lines(results: list[Result]) -> Iterator[str]:
    for result in results:
        status = result.status.upper() if result.status in {"fail", "warn"} else result.status
        yield f"{status}  {result.check}: {_requirement(result)}"
        yield f"      {result.observed}"
    counts = Counter(result.status for result in results)
    yield ", ".join(f"{counts[status]} {status}" for status in _OUTCOMES)


def _json_line(result: Result, report: Report) -> str:
    requirement = REQUIREMENTS[result.check]
    line = {**result._asdict(), "requirement": requirement.text, "source": requirement.source}
    if result.check == "cleanup":
        line["may_remain"] = [leftover._asdict() for leftover in report.leftovers]
    return json.dumps(line)


def _junit_cases(report: Report) -> list[junit.Case]:
    cases = [
        junit.Case(
            result.check,
            _OUTCOMES[result.status],
            f"{_requirement(result)}: {result.observed}",
            f"{result.status}: {_requirement(result)}: {result.observed}",
        )
        for result in report.results()
    ]
    return [junit.Case("driver", "error", report.error), *cases] if report.error else cases
