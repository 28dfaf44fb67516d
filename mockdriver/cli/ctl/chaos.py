"""``mockdriver ctl chaos``."""

from __future__ import annotations

import fnmatch
import json
from functools import partial
from typing import Any

import click

from mockdriver.cli.ctl.framework import Args, output_format, subcommand
from mockdriver.cli.ctl.session import Session
from mockdriver.cli.options import Duration
from mockdriver.explore.rpcs import RPCS
from mockdriver.message_text import printable
from mockdriver.validation.errors import unknown_name

_LINES = {
    "started": "started {faults} faults with seed {seed}",
    "attached": "attached {disk} to {instance}",
    "not attached": "could not attach a disk to {instance}: {error}",
    "removed": "removed {disk} from {instance}",
    "fired": "{rpc}: {times} {kind}",
}


def pattern(text: str) -> str:
    """Check an RPC name or wildcard. click shows this function's name in --help, as PATTERN."""
    if not fnmatch.filter(RPCS, text):
        raise click.BadParameter(unknown_name("RPC", text, RPCS))
    return text


@subcommand("", "ctl chaos --seed 1 --duration 5m", "ctl chaos --duration 30s --rpc 'Node*'")
@click.option("--duration", type=Duration(), required=True, help="How long to inject faults.")
@click.option("--seed", type=click.IntRange(0), default=0, help="Selects the calls that fail.")
@click.option(
    "--probability",
    type=click.FloatRange(0, 1),
    default=0.08,
    help="The probability of each kind of fault on each call.",
)
@click.option(
    "--rpc",
    type=pattern,
    multiple=True,
    help="Inject faults only into these RPCs. Repeatable.  [default: all that change state, "
    "NodeGetInfo and ControllerGetNodeInfo]",
)
@click.option("--max-delay", type=Duration(), default="20s", help="The longest delay; 0 for none.")
@click.option(
    "--attach-interval",
    type=Duration(),
    default="10s",
    help="How often to attach or remove a disk out of band; 0 for never.",
)
def chaos(session: Session, args: Args, seed: int, **options: Any) -> None:
    """Inject random faults while a workload runs.

    The faults are errors, lost responses, delays and out-of-band attachments. They are removed at
    the end, also after Ctrl-C. Then run `ctl verify` and `ctl leaks`.
    """
    from mockdriver.cli.shutdown import interrupt_on_signals  # noqa: PLC0415 - keeps --help fast
    from mockdriver.client import ControlClient  # noqa: PLC0415 - keeps --help fast
    from mockdriver.explore.chaos import Chaos  # noqa: PLC0415 - keeps --help fast

    if args:
        raise click.UsageError("expected no arguments")
    with interrupt_on_signals(), ControlClient(session.endpoint, strict=False) as control:
        Chaos(control, seed, partial(_print, output_format())).run(
            options["duration"],
            rpcs=options["rpc"] or ("*",),
            probability=options["probability"],
            max_delay_seconds=options["max_delay"],
            attach_interval_seconds=options["attach_interval"],
        )


def _print(format: str, event: dict[str, Any]) -> None:
    if format == "table":
        click.echo(printable(_LINES[event["event"]].format_map(event)))
    else:  # JSON is also valid YAML.
        click.echo(("--- " if format == "yaml" else "") + json.dumps(event))
