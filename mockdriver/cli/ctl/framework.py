"""The `ctl` command group, and the functions that its commands are built from."""

from __future__ import annotations

import shlex
import sys
from collections.abc import Callable, Iterable, Sequence
from inspect import cleandoc
from typing import Any

import click

from mockdriver.cli.ctl import deprecated, field_help, request_warnings, requests, views
from mockdriver.cli.ctl.session import (
    ENDPOINT_VARIABLES,
    REJECTED,
    Session,
    connected,
    setting,
)
from mockdriver.endpoint import DEFAULT_ENDPOINT
from mockdriver.message_text import printable
from mockdriver.validation.errors import unknown_name

Args = Sequence[str]

EPILOG = """\
Pass request fields by position or as FIELD=VALUE. Use a path for a nested field, as in
`request.volume_id=vol-1`. The name of a boolean field alone sets it to true.

Exit codes: 0 success; 1 request rejected, assertion failed, or warning with --strict; 2 invalid
usage or argument; 3 server unreachable; 4 timeout of a control request."""


class _Commands(click.Group):
    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the commands in definition order, which puts the most common first."""
        return list(self.commands)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        if not ctx.resilient_parsing and (lines := deprecated.translate(args, self.commands)):
            return args[0], click.Command(args[0], callback=lambda: self._forward(ctx, lines)), []
        if args[0] not in self.commands and not args[0].startswith("-"):
            problem = unknown_name("command", args[0], self.commands)
            ctx.fail(f"{problem}\nRun `mockdriver ctl call` to list every RPC.")
        return super().resolve_command(ctx, args)

    def _forward(self, ctx: click.Context, lines: list[list[str]]) -> None:
        """Run the commands that replace a deprecated one."""
        for name, *args in lines:
            line = printable(shlex.join([name, *args]))
            click.echo(f"warning: this syntax is deprecated; use: mockdriver ctl {line}", err=True)
            if hint := deprecated.HINTS.get(ctx.invoked_subcommand or ""):
                click.echo(f"hint: {hint}", err=True)
            command = self.commands[name]
            with command.make_context(name, args, parent=ctx) as inner:
                command.invoke(inner)


def _common_options(*, for_subcommand: bool) -> list[click.Parameter]:
    """Return the options that are accepted both before and after the command name."""
    return [
        click.Option(
            ["-o", "--output"],
            type=click.Choice(["table", "json", "yaml"]),
            envvar=None if for_subcommand else "MOCKDRIVER_CTL_OUTPUT",
            help="Output format.  [default: table]",
        ),
        click.Option(
            ["--endpoint"],
            envvar=None if for_subcommand else ENDPOINT_VARIABLES,
            metavar="ENDPOINT",
            help="Server address: a socket path, unix://PATH or tcp://HOST:PORT.  "
            f"[default: {DEFAULT_ENDPOINT}]",
        ),
        click.Option(
            ["--strict"],
            is_flag=True,
            envvar=None if for_subcommand else "MOCKDRIVER_STRICT",
            help="Exit with 1 on a warning, such as a name that matches nothing.",
        ),
    ]


@click.command(cls=_Commands, params=_common_options(for_subcommand=False), epilog=EPILOG)
def ctl(endpoint: str | None, output: str | None, strict: bool) -> None:
    """Inspect and control a running server."""


class _Command(click.Command):
    rpc = ""
    """The RPC whose request fields the command accepts."""

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        if self.rpc:
            field_help.write_fields(formatter, Session("/").rpc(self.rpc))

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Parse the arguments. For `ctl call RPC --help`, print the help of that RPC and exit."""
        if self.name == "call" and {*args} & {*ctx.help_option_names} and not ctx.resilient_parsing:
            words = self.make_parser(ctx).parse_args(list(args))[0].get("args")
            if isinstance(words, tuple) and words and not words[0].isdecimal():
                click.echo(field_help.rpc_help(ctx, Session("/").rpc(words[0])))
                ctx.exit()
        return super().parse_args(ctx, args)


def subcommand(
    metavar: str,
    *examples: str,
    rpc: str = "",
    complete: Callable[[click.Context, Args, str], Iterable[str]] | None = None,
) -> Callable[[Callable[..., None]], click.Command]:
    """Return a decorator that registers a function as a `ctl` command.

    The function receives a Session and the positional arguments. `metavar` and `examples` appear in
    --help. `rpc` names the RPC whose request fields --help lists and the shell completes.
    `complete` replaces that default completion.
    """

    def shell_complete(
        ctx: click.Context, parameter: click.Parameter, incomplete: str
    ) -> list[str]:
        args = ctx.params.get("args") or ()
        if complete is not None:
            return [*complete(ctx, args, incomplete)]
        return requests.complete(ctx, args, incomplete, rpc, _POSITIONAL_FIELDS.get(rpc, ()))

    def decorate(function: Callable[..., None]) -> click.Command:
        def run(
            args: Args, endpoint: str | None, output: str | None, strict: bool, **options: Any
        ) -> None:
            with connected() as session:
                function(session, args, **options)

        # click does not rewrap a paragraph that starts with a backspace character.
        text = cleandoc(function.__doc__ or "")
        if examples:
            text = "\n".join([text, "", "\b", *examples])
        command = _Command(function.__name__.replace("_", "-"), callback=run, help=text)
        command.rpc = rpc
        command.params = [
            click.Argument(["args"], nargs=-1, metavar=metavar, shell_complete=shell_complete),
            *getattr(function, "__click_params__", ()),
            *_common_options(for_subcommand=True),
        ]
        ctl.add_command(command)
        return command

    return decorate


_POSITIONAL_FIELDS = {"CreateFault": ("rpc",)}
"""The fields that positional arguments set, for RPCs that do not use the default order.

By default, positional arguments set the request's scalar fields, except booleans, in declaration
order.
"""


def read_request(session: Session, name: str, args: Args) -> Any:
    """Return an RPC's request, and warn about the arguments that have no effect."""
    method, positional = session.rpc(name), _POSITIONAL_FIELDS.get(name, ())
    request = requests.read(method, args, positional)
    data = requests.data_of(request.DESCRIPTOR, args, positional)
    session.warnings += requests.dropped(request.DESCRIPTOR, args, positional)
    session.warnings += request_warnings.before_call(method.name, data)
    return request


def call_rpc(session: Session, name: str, args: Args) -> dict[str, Any]:
    """Call an RPC and return its response as a dict.

    All pages of a list are merged, unless the arguments set `page_size` or `page_token`.
    """
    method: Any = session.rpc(name)
    request = read_request(session, name, args)
    is_paginated = getattr(request, "page_size", 0) or getattr(request, "page_token", "")
    response = method(request) if is_paginated else method.all(request)
    session.warnings += request_warnings.after_call(request, response)
    return views.to_dict(response)


def call_and_print(session: Session, name: str, args: Args) -> None:
    response = call_rpc(session, name, args)
    views.show(name.rpartition(".")[2], response, output_format())
    if response.get("met") is False:
        sys.exit(REJECTED)


def follow_calls(session: Session, args: Args) -> None:
    from mockdriver.cli.shutdown import exit_on_ctrl_c  # noqa: PLC0415 - keeps --help fast

    request = read_request(session, "WatchCalls", args)
    count = session.rpc("CountCalls")(filter=request.filter)
    session.warnings += request_warnings.before_stream(count)
    session.report_warnings()  # The stream does not end by itself.
    with exit_on_ctrl_c(), session.rpc("WatchCalls")(request) as responses:
        views.follow(map(views.to_dict, responses), output_format())


def output_format() -> str:
    return setting(click.get_current_context(), "output") or "table"
