"""The command-line interface. No other package prints output."""

from __future__ import annotations

import os
import sys
from importlib import import_module
from typing import Any

import click

import mockdriver
from mockdriver.endpoint import EndpointError
from mockdriver.validation.errors import ScenarioErrors, unknown_name

# gRPC logs events such as closed connections to standard error, which would mix with our text or
# JSON log. Set GRPC_VERBOSITY to see them.
os.environ.setdefault("GRPC_VERBOSITY", "ERROR")

COMMANDS = {
    "serve": "mockdriver.cli.serve",
    "agent": "mockdriver.cli.agent",
    "wait": "mockdriver.cli.wait",
    "node-info-sidecar": "mockdriver.cli.node_info_sidecar",
    "play": "mockdriver.cli.play",
    "ctl": "mockdriver.cli.ctl",
    "check": "mockdriver.cli.scenarios",
    "scenarios": "mockdriver.cli.scenarios",
    "schema": "mockdriver.cli.scenarios",
    "pin-volume": "mockdriver.cli.pin_volume",
}
"""The module that defines each command, as a function named after the command."""


class _LazyCommands(click.Group):
    """Imports commands on demand, because gRPC is slow to import and not every command uses it."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        module = COMMANDS.get(cmd_name)
        if module is None:
            return None
        command = getattr(import_module(module), cmd_name.replace("-", "_"))
        assert isinstance(command, click.Command)
        return command

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        # click suggests only commands that are already imported.
        if args[0] not in COMMANDS and not args[0].startswith("-"):
            ctx.fail(unknown_name("command", args[0], COMMANDS))
        return super().resolve_command(ctx, args)

    def invoke(self, ctx: click.Context) -> Any:
        try:
            return super().invoke(ctx)
        except ScenarioErrors as errors:
            # No "Error:" prefix: each line must start with FILE:LINE:COLUMN.
            click.echo(str(errors), err=True)
        except EndpointError as error:
            click.echo(f"Error: {error}", err=True)
        sys.exit(click.UsageError.exit_code)


_SETTINGS = {"help_option_names": ["-h", "--help"], "show_default": True}


@click.command(cls=_LazyCommands, context_settings=_SETTINGS)
@click.version_option(mockdriver.__version__, message="mockdriver %(version)s")
def main() -> None:
    """Mock CSI driver for KEP-6011, backed by a simulated cloud."""
