"""The `serve` flags of earlier releases. They are hidden from `--help`."""

from __future__ import annotations

from collections.abc import Sequence

import click

from csi_spec import csi_pb2
from mockdriver.message_text import quoted

_NUMBERS = {
    "GET_NODE_INFO": csi_pb2.ControllerServiceCapability.RPC.GET_NODE_INFO,
    "NODE_INFO_FROM_CONTROLLER": csi_pb2.NodeServiceCapability.RPC.NODE_INFO_FROM_CONTROLLER,
}


def _check_numbers(ctx: click.Context, parameter: click.Parameter, values: Sequence[str]) -> None:
    """Reject capability numbers other than those that CSI assigned. The flag has no effect."""
    assigned = [f"{name}={number}" for name, number in _NUMBERS.items()]
    reason = f"CSI 1.14.0 assigned {' and '.join(assigned)}"
    for value in values:
        if value.rpartition(".")[2] not in assigned:
            raise click.BadParameter(
                f"{quoted(value)} is no longer supported, because {reason}. Remove the option and "
                "build your CO against CSI 1.14.0"
            )
    if values:
        click.echo(f"warning: --capability-number is deprecated; remove it. {reason}.", err=True)


capability_number = click.option(
    "--capability-number",
    envvar="MOCKDRIVER_CAPABILITY_NUMBER",
    multiple=True,
    hidden=True,
    expose_value=False,
    callback=_check_numbers,
)
