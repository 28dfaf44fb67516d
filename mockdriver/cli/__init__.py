"""The command-line interface. No other package prints output."""

from __future__ import annotations

import gc
import os
import sys
from importlib import import_module
from types import ModuleType
from typing import Any, NamedTuple

import click

import mockdriver
from mockdriver.endpoint import EndpointError
from mockdriver.validation.errors import ScenarioErrors, unknown_name

# gRPC logs events such as closed connections to standard error, which would mix with our text or
# JSON log. Set GRPC_VERBOSITY to see them.
os.environ.setdefault("GRPC_VERBOSITY", "ERROR")


class _Entry(NamedTuple):
    """A lazily imported command. `module` defines a function with the command's name.

    `summary` repeats the first line of the command's help, so that `--help` imports no command.
    tests/cli/test_program.py compares the two. A command without a summary is hidden.
    """

    module: str
    summary: str | None


_SECTIONS = {
    "Run the driver": {
        "serve": _Entry("serve", "Serve the CSI services until SIGTERM or Ctrl-C."),
        "ctl": _Entry("ctl", "Inspect and control a running server."),
        "wait": _Entry(
            "wait", "Wait until a server's gRPC health service reports that it is ready."
        ),
        "agent": _Entry("agent", "Run the node plugin for a controller on another machine."),
        "pin-volume": _Entry("pin_volume", None),
    },
    "Write scenarios": {
        "scenarios": _Entry(
            "scenarios", "List the built-in scenarios, or print one as a starting point."
        ),
        "check": _Entry("scenarios", "Validate scenario files."),
        "play": _Entry("play", "Run the stories in scenario files."),
        "schema": _Entry("scenarios", "Print the JSON Schema of scenario files, for editors."),
    },
    "Optional tools": {
        "explore": _Entry("explore", "Rerun a test with each kind of fault at each CSI call."),
        "conformance": _Entry("conformance", "Check any CSI driver against KEP-6011."),
        "node-info-sidecar": _Entry(
            "node_info_sidecar", "Complete KEP-6011 node registrations for any CSI driver."
        ),
        "csimock": _Entry("csimock", "Stand in for hostpathplugin in Kubernetes' csimock tests."),
    },
}
COMMANDS = {name: entry for section in _SECTIONS.values() for name, entry in section.items()}
_LISTED = {name: entry.summary for name, entry in COMMANDS.items() if entry.summary}


def _import(name: str) -> ModuleType:
    """Import a module, and exempt the objects that this creates from garbage collection.

    They live until the process exits, so scanning them would only delay the startup and later RPCs.
    Pausing the collector saves 9% of the time until the first response of `serve`.
    """
    if name in sys.modules:
        return sys.modules[name]
    gc.disable()
    try:
        return import_module(name)
    finally:
        gc.freeze()
        gc.enable()


class _LazyCommands(click.Group):
    """Imports commands on demand, because gRPC is slow to import and not every command uses it."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(COMMANDS)

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        for title, names in _SECTIONS.items():
            with formatter.section(title):
                formatter.write_dl([(name, _LISTED[name]) for name in names if name in _LISTED])

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        entry = COMMANDS.get(cmd_name)
        if entry is None:
            return None
        command = getattr(_import(f"{__name__}.{entry.module}"), cmd_name.replace("-", "_"))
        assert isinstance(command, click.Command)
        return command

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        try:
            return super().parse_args(ctx, args)
        except click.NoSuchOption as error:
            # In `docker run IMAGE --scenario NAME`, the arguments replace the default command.
            serve, flag = self.get_command(ctx, "serve"), error.option_name
            if serve and any(flag in option.opts for option in serve.params):
                ctx.fail(f"{flag} is an option of serve; put that command first: serve {flag}")
            raise

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        # Report an unknown command here, because click would suggest similar names only from the
        # commands that are already imported.
        if args[0] not in COMMANDS and not args[0].startswith("-"):
            ctx.fail(unknown_name("command", args[0], _LISTED))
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


_SETTINGS = {
    "help_option_names": ["-h", "--help"],
    "show_default": True,
    "token_normalize_func": str.lower,  # Accept the choices of every option in any letter case.
}


@click.command(cls=_LazyCommands, context_settings=_SETTINGS)
@click.version_option(mockdriver.__version__, message="mockdriver %(version)s")
def main() -> None:
    """Mock CSI driver for KEP-6011, backed by a simulated cloud.

    Start with `mockdriver serve`, and run `mockdriver ctl instances` in a second terminal.
    """
