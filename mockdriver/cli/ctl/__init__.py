"""``mockdriver ctl``: steers a running server from a shell, through its control API.

A command is an RPC with a name that is easier to remember; `ctl call` has all of them. What they
take is read by `requests`, and printed by `views`.
"""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Callable, Iterable, Sequence
from inspect import cleandoc
from pathlib import Path
from typing import Any

import click

from mockdriver.cli.ctl import requests, views
from mockdriver.cli.ctl.session import (
    ENDPOINT_VARIABLES,
    REFUSED,
    USAGE,
    Failed,
    Session,
    connected,
    setting,
)
from mockdriver.endpoint import DEFAULT_ENDPOINT
from mockdriver.validation.mistakes import unknown_name

Words = Sequence[str]

EPILOG = """\
What is asked for is said in words: values in their order, FIELD=VALUE, a nested field by its path,
`request.volume_id=vol-1`, and the name alone of a field that is yes or no. A shell completes them.

Exit codes: 0; 1 refused, or not as expected; 2 the command or a value in it is wrong; 3 nobody
answers; 4 not in time."""


class _Commands(click.Group):
    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return their names as they are written here: what is done most comes first."""
        return list(self.commands)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        if args[0] not in self.commands and not args[0].startswith("-"):
            ctx.fail(f"{unknown_name('command', args[0], self.commands)} `ctl call` has all else")
        return super().resolve_command(ctx, args)


def _settings(*, of_each: bool) -> list[click.Parameter]:
    """Return the options that may stand before a command's name or behind it."""
    return [
        click.Option(
            ["-o", "--output"],
            type=click.Choice(["table", "json"]),
            envvar=None if of_each else "MOCKDRIVER_CTL_OUTPUT",
            help="A table for people, or JSON for programs.  [default: table]",
        ),
        click.Option(
            ["--endpoint"],
            envvar=None if of_each else ENDPOINT_VARIABLES,
            metavar="ENDPOINT",
            help="The server's Unix socket, with or without unix://.  "
            f"[default: {DEFAULT_ENDPOINT}]",
        ),
    ]


@click.command(cls=_Commands, params=_settings(of_each=False), epilog=EPILOG)
def ctl(endpoint: str | None, output: str | None) -> None:
    """Steer a running server: see its cloud, change it, make calls fail, see its calls."""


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
    return views.plain(method(request) if in_parts else method.all(request))


def _call(session: Session, name: str, words: Words) -> None:
    answer = _ask(session, name, words)
    views.show(name.rpartition(".")[2], answer, as_json=_as_json())
    if answer.get("met") is False:
        sys.exit(REFUSED)


def _follow(session: Session, words: Words) -> None:
    method: Any = session.rpc("WatchCalls")
    with method(requests.read(method, words)) as answers:
        views.follow(map(views.plain, answers), as_json=_as_json())


def _as_json() -> bool:
    return setting(click.get_current_context(), "output") == "json"


# -------------------------------------------------------------------------------------- the cloud


@_command(
    "[ID] [FIELD=VALUE]...",
    "ctl instances i-worker-1",
    "ctl instances 'i-*' type=shared-25",
    rpc="ListInstances",
)
def instances(session: Session, words: Words) -> None:
    """List instances, and who uses their slots; with an ID show one."""
    is_one = len(words) == 1 and not re.search("[*?=]", words[0])
    _call(session, "GetInstance" if is_one else "ListInstances", words)


@_command("INSTANCE DISK [FIELD=VALUE]...", rpc="Attach")
def attach(session: Session, words: Words) -> None:
    """Attach a disk out of band; one that is not there is made.

    `wait`: end only when the transition has ended. `immediately`: without one. `force`: although
    the cloud would refuse. `published`: as if the CO had done it.
    """
    _call(session, "Attach", words)


@_command("INSTANCE DISK [FIELD=VALUE]...", rpc="Detach")
def detach(session: Session, words: Words) -> None:
    """Detach a disk, whoever attached it; see attach."""
    _call(session, "Detach", words)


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
    """Have calls of an RPC go wrong: a fault in one line.

    What has a name in small letters is an API of the cloud.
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


@_command("RPC [FIELD=VALUE]...", rpc="CreateFault")
def hold(session: Session, words: Words) -> None:
    """Hold calls of an RPC, until `ctl release` lets them go on."""
    if not words:
        raise click.UsageError("which calls? allowed: the name of an RPC")
    _call(session, "CreateFault", [f"hold={words[0]}", *words])


@_command("[RPC]", rpc="ReleaseBarrier")
def release(session: Session, words: Words) -> None:
    """Let held calls go on, and held transitions end.

    With an RPC only its calls; later ones are held as before, until `ctl reset faults`.
    """
    calls = _ask(session, "ReleaseBarrier", words)["released"]
    transitions = 0 if words else _ask(session, "Release", ())["released"]
    released = views.counted(calls, "call"), views.counted(transitions, "transition")
    click.echo(f"released: {', '.join(released)}")


# ---------------------------------------------------------------------- what the driver was asked


@_command(
    "[RPC] [FIELD=VALUE]...",
    "ctl calls 7",
    "ctl calls 'Node*' code='!OK' request.volume_id=vol-1 limit=5",
    rpc="ListCalls",
)
@click.option("-f", "--follow", is_flag=True, help="Go on with each call that comes, until Ctrl-C.")
def calls(session: Session, words: Words, follow: bool) -> None:
    """List what the driver was asked; with a NUMBER show one call."""
    if follow:
        _follow(session, [*words, "from_start"])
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
    """Tell whether calls were as expected.

    If not, show why with the nearest calls, and exit with 1. Without a number, one call is enough.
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


# -------------------------------------------------------------------------------------- the server


@_command("[PART]...", rpc="Reset")
def reset(session: Session, words: Words) -> None:
    """Go back to the loaded scenario.

    In all, or in some parts: cloud, driver, faults, journal, clock.
    """
    _call(session, "Reset", words)


def _scenarios(ctx: click.Context, words: Words, incomplete: str) -> Iterable[str]:
    from mockdriver.scenario.shipped import names  # noqa: PLC0415 - only where a shell asks for it

    return (name for name in names() if name.startswith(incomplete))


@_command("FILE", complete=_scenarios)
def load(session: Session, words: Words) -> None:
    """Load a scenario in the place of everything.

    It is a file, `-` for standard input, or the name of a shipped scenario. What is there as a
    file, or looks like one (a slash, .yaml, .yml), is a file.
    """
    if len(words) != 1:
        raise click.UsageError("which scenario? allowed: a file, or the name of a shipped one")
    [name] = words
    data = {"name": name}
    try:
        if name == "-" or "/" in name or name.endswith((".yaml", ".yml")) or Path(name).is_file():
            with click.open_file(name, encoding="utf-8-sig") as file:
                data = {"yaml": file.read()}
    except (OSError, ValueError) as error:
        raise Failed(f"{name}: {error}", USAGE) from None
    _call(session, "LoadScenario", [json.dumps(data)])


@_command("[NAME]", rpc="ExportScenario")
def export(session: Session, words: Words) -> None:
    """Print the present state as a scenario that can be loaded again."""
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
    "ctl call 7  # a call that the driver was asked",
    complete=_any_rpc,
)
def call(session: Session, words: Words) -> None:
    """Call any RPC, of the control API or of CSI; or list them."""
    if not words:
        rpcs = [
            {"rpc": name, "fields": [*requests.fields_of(rpc.request_type.DESCRIPTOR)]}
            for name, rpc in session.rpcs.items()
        ]
        views.show("", {"rpcs": rpcs}, as_json=_as_json())
    elif words[0].isdecimal():
        _call(session, "GetCall", words)
    elif words[0].endswith("WatchCalls"):
        _follow(session, words[1:])
    else:
        _call(session, words[0], words[1:])
