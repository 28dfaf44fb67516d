"""``mockdriver ctl``: inspects and controls a running server through its control API.

Each command is a shortcut for an RPC, and `ctl call` reaches all of them. `requests` parses the
arguments and `views` prints the responses.
"""

from __future__ import annotations

import json
import re
import shlex
import sys
from collections.abc import Callable, Iterable, Sequence
from inspect import cleandoc
from os.path import isfile
from typing import Any

import click

from mockdriver.cli.ctl import deprecated, requests, views
from mockdriver.cli.ctl.session import (
    ENDPOINT_VARIABLES,
    REJECTED,
    Session,
    connected,
    setting,
)
from mockdriver.endpoint import DEFAULT_ENDPOINT
from mockdriver.scenario.document.source import read_text
from mockdriver.validation.errors import printable, unknown_name

Args = Sequence[str]

EPILOG = """\
Pass request fields by position or as FIELD=VALUE. Use a path for a nested field, as in
`request.volume_id=vol-1`. The name of a boolean field alone sets it to true.

Exit codes: 0 success; 1 request rejected or assertion failed; 2 invalid usage or argument;
3 server unreachable; 4 timeout."""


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
    ]


@click.command(cls=_Commands, params=_common_options(for_subcommand=False), epilog=EPILOG)
def ctl(endpoint: str | None, output: str | None) -> None:
    """Inspect and control a running server."""


class _Command(click.Command):
    rpc = ""
    """The RPC whose request fields the command accepts."""

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        if self.rpc:
            request = Session("/").rpc(self.rpc).request_type.DESCRIPTOR
            with formatter.section("Fields"):
                formatter.write_text(", ".join(requests.fields_of(request)))


def _command(
    metavar: str,
    *examples: str,
    rpc: str = "",
    complete: Callable[[click.Context, Args, str], Iterable[str]] | None = None,
) -> Callable[[Callable[..., None]], click.Command]:
    """Register a function that takes a Session and the arguments for a request to `rpc`."""

    def shell_complete(
        ctx: click.Context, parameter: click.Parameter, incomplete: str
    ) -> list[str]:
        args = ctx.params.get("args") or ()
        if complete is not None:
            return [*complete(ctx, args, incomplete)]
        return requests.complete(ctx, args, incomplete, rpc, _POSITIONAL_FIELDS.get(rpc, ()))

    def decorate(function: Callable[..., None]) -> click.Command:
        def run(args: Args, endpoint: str | None, output: str | None, **options: Any) -> None:
            with connected() as session:
                function(session, args, **options)

        # click does not rewrap a paragraph that starts with a backspace character.
        text = cleandoc(function.__doc__ or "")
        if examples:
            text = "\n".join([text, "", "\b", *examples])
        command = _Command(function.__name__, callback=run, help=text)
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
"""Overrides an RPC's positional fields, which default to its scalar fields in order."""


def _request(session: Session, name: str, args: Args) -> dict[str, Any]:
    """Call an RPC and return its response, with all pages unless the arguments select one."""
    method: Any = session.rpc(name)
    request = requests.read(method, args, _POSITIONAL_FIELDS.get(name, ()))
    is_paginated = getattr(request, "page_size", 0) or getattr(request, "page_token", "")
    return views.to_dict(method(request) if is_paginated else method.all(request))


def _call_and_print(session: Session, name: str, args: Args) -> None:
    response = _request(session, name, args)
    views.show(name.rpartition(".")[2], response, _output())
    if response.get("met") is False:
        sys.exit(REJECTED)


def _follow(session: Session, args: Args) -> None:
    method: Any = session.rpc("WatchCalls")
    with method(requests.read(method, args)) as responses:
        views.follow(map(views.to_dict, responses), _output())


def _is_one_id(args: Args) -> bool:
    return len(args) == 1 and not re.search("[*?=]", args[0])


def _output() -> str:
    return setting(click.get_current_context(), "output") or "table"


# -------------------------------------------------------------------------------------------- cloud


@_command(
    "[ID] [FIELD=VALUE]...",
    "ctl instances i-worker-1",
    "ctl instances 'i-*' type=shared-25",
    rpc="ListInstances",
)
def instances(session: Session, args: Args) -> None:
    """List instances and their slot usage, or show one instance."""
    _call_and_print(session, "GetInstance" if _is_one_id(args) else "ListInstances", args)


@_command(
    "[ID] [FIELD=VALUE]...",
    "ctl volumes vol-boot",
    "ctl volumes 'vol-*' instance=i-worker-1",
    rpc="ListDisks",
)
def volumes(session: Session, args: Args) -> None:
    """List volumes and where they are attached, or show one volume.

    Every cloud disk is listed, including boot disks and disks created out of band.
    """
    if _is_one_id(args):
        _call_and_print(session, "GetDisk", args)
    else:
        views.show("volumes", _request(session, "ListDisks", args), _output())


@_command("INSTANCE DISK [FIELD=VALUE]...", rpc="Attach")
def attach(session: Session, args: Args) -> None:
    """Attach a disk out of band, creating the disk if necessary.

    Add `wait` to block until the transition finishes, `immediately` to skip the transition,
    `force` to bypass the cloud's checks, or `published` to record the attachment as made by the CO.
    """
    _call_and_print(session, "Attach", args)


@_command("INSTANCE DISK [FIELD=VALUE]...", rpc="Detach")
def detach(session: Session, args: Args) -> None:
    """Detach a disk out of band, even if the CO attached it.

    `wait`, `immediately` and `force` work as they do for `ctl attach`.
    """
    _call_and_print(session, "Detach", args)


@_command("INSTANCE", rpc="StopInstance")
def stop(session: Session, args: Args) -> None:
    """Stop an instance, keeping its attachments."""
    _call_and_print(session, "StopInstance", args)


@_command("INSTANCE", rpc="StartInstance")
def start(session: Session, args: Args) -> None:
    """Start a stopped instance."""
    _call_and_print(session, "StartInstance", args)


@_command("INSTANCE", rpc="RebootInstance")
def reboot(session: Session, args: Args) -> None:
    """Reboot an instance, dropping its mounts."""
    _call_and_print(session, "RebootInstance", args)


# ------------------------------------------------------------------------------------------- faults


@_command(
    "RPC [FIELD=VALUE]...",
    "ctl fail ControllerGetNodeInfo code=UNAVAILABLE times=2",
    "ctl fail 'Node*' delay=2s node_id=i-worker-1",
    "ctl fail NodeGetInfo reply.max_volumes_per_node=3",
    "ctl fail attach error=Throttled",
    rpc="CreateFault",
)
def fail(session: Session, args: Args) -> None:
    """Inject a fault into a CSI RPC or a cloud API.

    Lowercase names, such as `attach`, select cloud APIs.
    """
    if args and args[0].islower() and "=" not in args[0]:
        args = [f"cloud_api={args[0]}", *args[1:]]
    _call_and_print(session, "CreateFault", [_quote_reply_value(arg) for arg in args])


def _quote_reply_value(arg: str) -> str:
    """JSON-encode the value of a `reply.` argument, so that strings need no quotes."""
    path, _, value = arg.partition("=")
    if path.startswith("reply."):
        try:
            json.loads(value)
        except ValueError:
            return f"{path}={json.dumps(value)}"
    return arg


@_command("[NAME]", rpc="GetFault")
def faults(session: Session, args: Args) -> None:
    """List faults in matching order, or show one fault."""
    if args:
        _call_and_print(session, "GetFault", args)
    else:
        views.show("faults", _request(session, "ListFaults", ()), _output())


@_command("RPC [FIELD=VALUE]...", rpc="CreateFault")
def hold(session: Session, args: Args) -> None:
    """Block calls to an RPC at a barrier until `ctl release`.

    The barrier has the name of the RPC. Add `times=1` to block only the next call.
    """
    if not args:
        raise click.UsageError("missing argument RPC, for example ControllerPublishVolume")
    _call_and_print(session, "CreateFault", [f"hold={args[0]}", *args])


@_command("[RPC]", rpc="ReleaseBarrier")
def release(session: Session, args: Args) -> None:
    """Release held calls and finish held transitions.

    With an RPC or barrier name, only the calls at that barrier are released. The fault stays
    active and holds later calls too; `ctl call DeleteFault NAME` removes it.
    """
    calls = _request(session, "ReleaseBarrier", args)["released"]
    transitions = 0 if args else _request(session, "Release", ())["released"]
    released = {"released": calls + transitions, "calls": calls, "transitions": transitions}
    views.show("release", released, _output())
    barrier = requests.read(session.rpc("ReleaseBarrier"), args).barrier
    for fault in _request(session, "ListFaults", ())["faults"]:
        if fault["hold"] and barrier in ("", fault["hold"]):
            views.remaining_hold(fault)


# ------------------------------------------------------------------------------------------ journal


@_command(
    "[RPC] [FIELD=VALUE]...",
    "ctl calls 7",
    "ctl calls 'Node*' code='!OK' request.volume_id=vol-1 limit=5",
    rpc="ListCalls",
)
@click.option("-f", "--follow", is_flag=True, help="Stream new calls until interrupted.")
@click.option("--count", is_flag=True, help="Print only the number of matching calls.")
def calls(session: Session, args: Args, follow: bool, count: bool) -> None:
    """List the CSI calls in the journal, or show one by number."""
    if follow and count:
        raise click.UsageError("--follow and --count cannot be combined")
    if follow:
        _follow(session, ["from_start", *args])
    elif count:
        views.show("count", _request(session, "CountCalls", args), _output())
    elif len(args) == 1 and args[0].isdecimal():
        _call_and_print(session, "GetCall", args)
    else:
        _call_and_print(session, "ListCalls", args)


@_command(
    "RPC [FIELD=VALUE]... [then RPC [FIELD=VALUE]...]...",
    "ctl expect NodeGetInfo exactly=2",
    "ctl expect ControllerPublishVolume node_id=i-worker-1 never",
    "ctl expect NodeGetInfo then ControllerGetNodeInfo code=OK",
    rpc="ExpectCalls",
)
def expect(session: Session, args: Args) -> None:
    """Assert that the journal contains the expected calls.

    If the assertion fails, the command prints the closest calls and exits with 1. The default
    count is `at_least=1`.
    """
    request = session.rpc("ExpectCalls").request_type.DESCRIPTOR
    parts: list[list[str]] = [[]]
    for arg in args:
        if arg == "then":
            parts.append([])
        else:
            parts[-1].append(arg)
    if len(parts) == 1:
        data = requests.data_of(request, args)
        if not data.keys() - {"filter"}:
            data["at_least"] = 1
    else:
        filter = request.fields_by_name["filter"].message_type
        data = {"in_this_order": [requests.data_of(filter, part) for part in parts]}
    _call_and_print(session, "ExpectCalls", [json.dumps(data)])


@_command(
    "[ignore=RULE]...",
    "ctl verify",
    "ctl verify ignore=unchanged-retry ignore=exhausted-retry",
    rpc="VerifyRules",
)
def verify(session: Session, args: Args) -> None:
    """Assert that the CO has not violated the CSI spec.

    Prints the first violation of each rule, and exits with 1 if there is any.
    """
    _call_and_print(session, "VerifyRules", args)


# ------------------------------------------------------------------------------------- server state


@_command("[PART]...", rpc="Reset")
def reset(session: Session, args: Args) -> None:
    """Restore the initial state of the loaded scenario.

    PART is cloud, driver, faults, journal or clock. By default, all of them are reset.
    """
    _call_and_print(session, "Reset", args)


def _complete_scenario(ctx: click.Context, args: Args, incomplete: str) -> Iterable[str]:
    from mockdriver.scenario.shipped import names  # noqa: PLC0415 - needed only for completion

    return (name for name in names() if name.startswith(incomplete))


@_command("FILE", complete=_complete_scenario)
def load(session: Session, args: Args) -> None:
    """Load a scenario, replacing all state.

    FILE is a path, `-` for standard input, or the name of a built-in scenario. It is treated as a
    path if that file exists, or if it contains a slash or ends in .yaml, .yml or .json.
    """
    if len(args) != 1:
        raise click.UsageError("expected one argument: a file or the name of a built-in scenario")
    [name] = args
    data = {"name": name}
    if name == "-" or "/" in name or name.endswith((".yaml", ".yml", ".json")) or isfile(name):  # noqa: PTH113 - Path raises for long names
        data = {"yaml": read_text(name, name)}
    _call_and_print(session, "LoadScenario", [json.dumps(data)])


@_command("[NAME]", rpc="ExportScenario")
def export(session: Session, args: Args) -> None:
    """Print the current state as a loadable scenario."""
    _call_and_print(session, "ExportScenario", args)


# --------------------------------------------------------------------------------------- other RPCs


def _complete_rpc(ctx: click.Context, args: Args, incomplete: str) -> Iterable[str]:
    if args:
        return requests.complete(ctx, args[1:], incomplete, args[0])
    names = [form for name in Session("/").rpcs for form in (name.partition(".")[2], name)]
    return (name for name in names if name.startswith(incomplete))


@_command(
    "[[SERVICE.]RPC [VALUE]... [FIELD=VALUE]...]",
    "ctl call AddDisk vol-9 size_gib=20 tags.owner=me",
    "ctl call ControllerGetNodeInfo i-worker-1",
    "ctl call 7  # show call 7 from the journal",
    complete=_complete_rpc,
)
def call(session: Session, args: Args) -> None:
    """Call any control API or CSI RPC, or list the RPCs."""
    if not args:
        rpcs = [
            {"rpc": name, "fields": [*requests.fields_of(rpc.request_type.DESCRIPTOR)]}
            for name, rpc in session.rpcs.items()
        ]
        views.show("", {"rpcs": rpcs}, _output())
    elif args[0].isdecimal():
        _call_and_print(session, "GetCall", args)
    elif args[0].endswith("WatchCalls"):
        _follow(session, args[1:])
    else:
        _call_and_print(session, args[0], args[1:])
