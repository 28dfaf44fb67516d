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
    REFUSED,
    Session,
    connected,
    setting,
)
from mockdriver.endpoint import DEFAULT_ENDPOINT
from mockdriver.scenario.document.source import read_text
from mockdriver.validation.errors import printable, unknown_name

Words = Sequence[str]

EPILOG = """\
Pass request fields by position or as FIELD=VALUE. Use a path for a nested field, as in
`request.volume_id=vol-1`. The name of a boolean field alone sets it to true.

Exit codes: 0 success; 1 request rejected or assertion failed; 2 invalid usage or argument;
3 server unreachable; 4 timeout."""


class _Commands(click.Group):
    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return their names as they are written here: what is done most comes first."""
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


def _settings(*, of_each: bool) -> list[click.Parameter]:
    """Return the options that may stand before a command's name or behind it."""
    return [
        click.Option(
            ["-o", "--output"],
            type=click.Choice(["table", "json", "yaml"]),
            envvar=None if of_each else "MOCKDRIVER_CTL_OUTPUT",
            help="Output format.  [default: table]",
        ),
        click.Option(
            ["--endpoint"],
            envvar=None if of_each else ENDPOINT_VARIABLES,
            metavar="ENDPOINT",
            help="Server address: a socket path, unix://PATH or tcp://HOST:PORT.  "
            f"[default: {DEFAULT_ENDPOINT}]",
        ),
    ]


@click.command(cls=_Commands, params=_settings(of_each=False), epilog=EPILOG)
def ctl(endpoint: str | None, output: str | None) -> None:
    """Inspect and control a running server."""


class _Command(click.Command):
    rpc = ""
    """Whose request it takes."""

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        if self.rpc:
            request = Session("/").rpc(self.rpc).request_type.DESCRIPTOR
            with formatter.section("Fields"):
                formatter.write_text(", ".join(requests.fields_of(request)))


def _command(
    takes: str,
    *examples: str,
    rpc: str = "",
    complete: Callable[[click.Context, Words, str], Iterable[str]] | None = None,
) -> Callable[[Callable[..., None]], click.Command]:
    """Make a command of a function that gets a Session and words: those of a request of `rpc`."""

    def offer(ctx: click.Context, parameter: click.Parameter, incomplete: str) -> list[str]:
        words = ctx.params.get("words") or ()
        if complete is not None:
            return [*complete(ctx, words, incomplete)]
        return requests.complete(ctx, words, incomplete, rpc, _PLACES.get(rpc, ()))

    def decorate(function: Callable[..., None]) -> click.Command:
        def run(words: Words, endpoint: str | None, output: str | None, **options: Any) -> None:
            with connected() as session:
                function(session, words, **options)

        # click leaves the lines behind a backspace as they are.
        text = cleandoc(function.__doc__ or "")
        if examples:
            text = "\n".join([text, "", "\b", *examples])
        command = _Command(function.__name__, callback=run, help=text)
        command.rpc = rpc
        command.params = [
            click.Argument(["words"], nargs=-1, metavar=takes, shell_complete=offer),
            *getattr(function, "__click_params__", ()),
            *_settings(of_each=True),
        ]
        ctl.add_command(command)
        return command

    return decorate


_PLACES = {"CreateFault": ("rpc",)}
"""The fields that may stand without their names, where it is not the first ones."""


def _ask(session: Session, name: str, words: Words) -> dict[str, Any]:
    """Call an RPC and return its answer; that of a list has all pages."""
    method: Any = session.rpc(name)
    request = requests.read(method, words, _PLACES.get(name, ()))
    in_parts = getattr(request, "page_size", 0) or getattr(request, "page_token", "")
    return views.to_dict(method(request) if in_parts else method.all(request))


def _call(session: Session, name: str, words: Words) -> None:
    answer = _ask(session, name, words)
    views.show(name.rpartition(".")[2], answer, _output())
    if answer.get("met") is False:
        sys.exit(REFUSED)


def _follow(session: Session, words: Words) -> None:
    method: Any = session.rpc("WatchCalls")
    with method(requests.read(method, words)) as answers:
        views.follow(map(views.to_dict, answers), _output())


def _is_one_id(words: Words) -> bool:
    return len(words) == 1 and not re.search("[*?=]", words[0])


def _output() -> str:
    return setting(click.get_current_context(), "output") or "table"


# -------------------------------------------------------------------------------------- the cloud


@_command(
    "[ID] [FIELD=VALUE]...",
    "ctl instances i-worker-1",
    "ctl instances 'i-*' type=shared-25",
    rpc="ListInstances",
)
def instances(session: Session, words: Words) -> None:
    """List instances and their slot usage, or show one instance."""
    _call(session, "GetInstance" if _is_one_id(words) else "ListInstances", words)


@_command(
    "[ID] [FIELD=VALUE]...",
    "ctl volumes vol-boot",
    "ctl volumes 'vol-*' instance=i-worker-1",
    rpc="ListDisks",
)
def volumes(session: Session, words: Words) -> None:
    """List volumes and where they are attached, or show one volume.

    Every cloud disk is listed, including boot disks and disks created out of band.
    """
    if _is_one_id(words):
        _call(session, "GetDisk", words)
    else:
        views.show("volumes", _ask(session, "ListDisks", words), _output())


@_command("INSTANCE DISK [FIELD=VALUE]...", rpc="Attach")
def attach(session: Session, words: Words) -> None:
    """Attach a disk out of band, creating the disk if necessary.

    Add `wait` to block until the transition finishes, `immediately` to skip the transition,
    `force` to bypass the cloud's checks, or `published` to record the attachment as made by the CO.
    """
    _call(session, "Attach", words)


@_command("INSTANCE DISK [FIELD=VALUE]...", rpc="Detach")
def detach(session: Session, words: Words) -> None:
    """Detach a disk out of band, even if the CO attached it.

    `wait`, `immediately` and `force` work as they do for `ctl attach`.
    """
    _call(session, "Detach", words)


@_command("INSTANCE", rpc="StopInstance")
def stop(session: Session, words: Words) -> None:
    """Stop an instance, keeping its attachments."""
    _call(session, "StopInstance", words)


@_command("INSTANCE", rpc="StartInstance")
def start(session: Session, words: Words) -> None:
    """Start a stopped instance."""
    _call(session, "StartInstance", words)


@_command("INSTANCE", rpc="RebootInstance")
def reboot(session: Session, words: Words) -> None:
    """Reboot an instance, dropping its mounts."""
    _call(session, "RebootInstance", words)


# -------------------------------------------------------------------------------- what goes wrong


@_command(
    "RPC [FIELD=VALUE]...",
    "ctl fail ControllerGetNodeInfo code=UNAVAILABLE times=2",
    "ctl fail 'Node*' delay=2s node_id=i-worker-1",
    "ctl fail NodeGetInfo reply.max_volumes_per_node=3",
    "ctl fail attach error=Throttled",
    rpc="CreateFault",
)
def fail(session: Session, words: Words) -> None:
    """Inject a fault into a CSI RPC or a cloud API.

    Lowercase names, such as `attach`, select cloud APIs.
    """
    if words and words[0].islower() and "=" not in words[0]:
        words = [f"cloud_api={words[0]}", *words[1:]]
    _call(session, "CreateFault", [_with_json(word) for word in words])


def _with_json(word: str) -> str:
    """Return a word that says what a field of a reply is: text needs no quotes."""
    path, _, value = word.partition("=")
    if path.startswith("reply."):
        try:
            json.loads(value)
        except ValueError:
            return f"{path}={json.dumps(value)}"
    return word


@_command("[NAME]", rpc="GetFault")
def faults(session: Session, words: Words) -> None:
    """List faults in matching order, or show one fault."""
    if words:
        _call(session, "GetFault", words)
    else:
        views.show("faults", _ask(session, "ListFaults", ()), _output())


@_command("RPC [FIELD=VALUE]...", rpc="CreateFault")
def hold(session: Session, words: Words) -> None:
    """Block calls to an RPC at a barrier until `ctl release`.

    The barrier has the name of the RPC. Add `times=1` to block only the next call.
    """
    if not words:
        raise click.UsageError("missing argument RPC, for example ControllerPublishVolume")
    _call(session, "CreateFault", [f"hold={words[0]}", *words])


@_command("[RPC]", rpc="ReleaseBarrier")
def release(session: Session, words: Words) -> None:
    """Release held calls and finish held transitions.

    With an RPC or barrier name, only the calls at that barrier are released. The fault stays
    active and holds later calls too; `ctl call DeleteFault NAME` removes it.
    """
    calls = _ask(session, "ReleaseBarrier", words)["released"]
    transitions = 0 if words else _ask(session, "Release", ())["released"]
    released = {"released": calls + transitions, "calls": calls, "transitions": transitions}
    views.show("release", released, _output())
    barrier = requests.read(session.rpc("ReleaseBarrier"), words).barrier
    for fault in _ask(session, "ListFaults", ())["faults"]:
        if fault["hold"] and barrier in ("", fault["hold"]):
            views.remaining_hold(fault)


# ---------------------------------------------------------------------- what the driver was asked


@_command(
    "[RPC] [FIELD=VALUE]...",
    "ctl calls 7",
    "ctl calls 'Node*' code='!OK' request.volume_id=vol-1 limit=5",
    rpc="ListCalls",
)
@click.option("-f", "--follow", is_flag=True, help="Stream new calls until interrupted.")
@click.option("--count", is_flag=True, help="Print only the number of matching calls.")
def calls(session: Session, words: Words, follow: bool, count: bool) -> None:
    """List the CSI calls in the journal, or show one by number."""
    if follow and count:
        raise click.UsageError("--follow and --count cannot be combined")
    if follow:
        _follow(session, ["from_start", *words])
    elif count:
        views.show("count", _ask(session, "CountCalls", words), _output())
    elif len(words) == 1 and words[0].isdecimal():
        _call(session, "GetCall", words)
    else:
        _call(session, "ListCalls", words)


@_command(
    "RPC [FIELD=VALUE]... [then RPC [FIELD=VALUE]...]...",
    "ctl expect NodeGetInfo exactly=2",
    "ctl expect ControllerPublishVolume node_id=i-worker-1 never",
    "ctl expect NodeGetInfo then ControllerGetNodeInfo code=OK",
    rpc="ExpectCalls",
)
def expect(session: Session, words: Words) -> None:
    """Assert that the journal contains the expected calls.

    If the assertion fails, the command prints the closest calls and exits with 1. The default
    count is `at_least=1`.
    """
    request = session.rpc("ExpectCalls").request_type.DESCRIPTOR
    parts: list[list[str]] = [[]]
    for word in words:
        if word == "then":
            parts.append([])
        else:
            parts[-1].append(word)
    if len(parts) == 1:
        data = requests.data_of(request, words)
        if not data.keys() - {"filter"}:
            data["at_least"] = 1
    else:
        filter = request.fields_by_name["filter"].message_type
        data = {"in_this_order": [requests.data_of(filter, part) for part in parts]}
    _call(session, "ExpectCalls", [json.dumps(data)])


@_command(
    "[ignore=RULE]...",
    "ctl verify",
    "ctl verify ignore=unchanged-retry ignore=exhausted-retry",
    rpc="VerifyRules",
)
def verify(session: Session, words: Words) -> None:
    """Assert that the CO has not violated the CSI spec.

    Prints the first violation of each rule, and exits with 1 if there is any.
    """
    _call(session, "VerifyRules", words)


# -------------------------------------------------------------------------------------- the server


@_command("[PART]...", rpc="Reset")
def reset(session: Session, words: Words) -> None:
    """Restore the initial state of the loaded scenario.

    PART is cloud, driver, faults, journal or clock. By default, all of them are reset.
    """
    _call(session, "Reset", words)


def _scenarios(ctx: click.Context, words: Words, incomplete: str) -> Iterable[str]:
    from mockdriver.scenario.shipped import names  # noqa: PLC0415 - only where a shell asks for it

    return (name for name in names() if name.startswith(incomplete))


@_command("FILE", complete=_scenarios)
def load(session: Session, words: Words) -> None:
    """Load a scenario, replacing all state.

    FILE is a path, `-` for standard input, or the name of a built-in scenario. It is treated as a
    path if that file exists, or if it contains a slash or ends in .yaml, .yml or .json.
    """
    if len(words) != 1:
        raise click.UsageError("expected one argument: a file or the name of a built-in scenario")
    [name] = words
    data = {"name": name}
    if name == "-" or "/" in name or name.endswith((".yaml", ".yml", ".json")) or isfile(name):  # noqa: PTH113 - Path raises for long names
        data = {"yaml": read_text(name, name)}
    _call(session, "LoadScenario", [json.dumps(data)])


@_command("[NAME]", rpc="ExportScenario")
def export(session: Session, words: Words) -> None:
    """Print the current state as a loadable scenario."""
    _call(session, "ExportScenario", words)


# ------------------------------------------------------------------------------------- all the rest


def _any_rpc(ctx: click.Context, words: Words, incomplete: str) -> Iterable[str]:
    if words:
        return requests.complete(ctx, words[1:], incomplete, words[0])
    names = [form for name in Session("/").rpcs for form in (name.partition(".")[2], name)]
    return (name for name in names if name.startswith(incomplete))


@_command(
    "[[SERVICE.]RPC [VALUE]... [FIELD=VALUE]...]",
    "ctl call AddDisk vol-9 size_gib=20 tags.owner=me",
    "ctl call ControllerGetNodeInfo i-worker-1",
    "ctl call 7  # show call 7 from the journal",
    complete=_any_rpc,
)
def call(session: Session, words: Words) -> None:
    """Call any control API or CSI RPC, or list the RPCs."""
    if not words:
        rpcs = [
            {"rpc": name, "fields": [*requests.fields_of(rpc.request_type.DESCRIPTOR)]}
            for name, rpc in session.rpcs.items()
        ]
        views.show("", {"rpcs": rpcs}, _output())
    elif words[0].isdecimal():
        _call(session, "GetCall", words)
    elif words[0].endswith("WatchCalls"):
        _follow(session, words[1:])
    else:
        _call(session, words[0], words[1:])
