"""The command line. The only place that prints."""

from __future__ import annotations

import os
import sys
from importlib import import_module
from typing import Any

import click

import mockdriver
from mockdriver.endpoint import EndpointError
from mockdriver.validation.errors import ScenarioErrors, unknown_name

# gRPC writes lines of its own to standard error, about connections that end, for one: they are
# neither text nor JSON of our log. Who wants them sets the variable.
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
"""The module of each command; its function has the command's name."""


class _LazyCommands(click.Group):
    """Imports a command when it is asked for: gRPC costs more than most commands need."""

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
        # click suggests only commands that are imported already
        if args[0] not in COMMANDS and not args[0].startswith("-"):
            ctx.fail(unknown_name("command", args[0], COMMANDS))
        return super().resolve_command(ctx, args)

    def invoke(self, ctx: click.Context) -> Any:
        try:
            return super().invoke(ctx)
        except ScenarioErrors as mistakes:
            # They begin with file, line and column; nothing comes before these.
            click.echo(str(mistakes), err=True)
        except EndpointError as mistake:
            click.echo(f"Error: {mistake}", err=True)
        sys.exit(click.UsageError.exit_code)


_SETTINGS = {"help_option_names": ["-h", "--help"], "show_default": True}


@click.command(cls=_LazyCommands, context_settings=_SETTINGS)
@click.version_option(mockdriver.__version__, message="mockdriver %(version)s")
def main() -> None:
    """Mock CSI driver for KEP-6011, backed by a simulated cloud."""
