"""The `ctl` commands, in the order in which --help lists them."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from typing import Any

import click

from mockdriver.cli.ctl import field_help, request_warnings, requests, views
from mockdriver.cli.ctl.framework import (
    Args,
    call_and_print,
    call_rpc,
    follow_calls,
    output_format,
    read_request,
    subcommand,
)
from mockdriver.cli.ctl.session import DEADLINE_SECONDS, Session
from mockdriver.cli.options import Duration
from mockdriver.scenario.document.source import is_path, read_text


def _is_one_id(args: Args) -> bool:
    return len(args) == 1 and not re.search("[*?=]", args[0])


def _with_default(args: Args, field: str, value: str) -> Args:
    is_set = any(arg.startswith((f"{field}=", f"fault.{field}=")) for arg in args)
    return args if is_set else [f"{field}={value}", *args]


# -------------------------------------------------------------------------------------------- cloud


@subcommand(
    "[ID] [FIELD=VALUE]...",
    "ctl instances i-worker-1",
    "ctl instances 'i-*' type=shared-25",
    rpc="ListInstances",
)
def instances(session: Session, args: Args) -> None:
    """List instances and their slot usage, or show one instance."""
    call_and_print(session, "GetInstance" if _is_one_id(args) else "ListInstances", args)


@subcommand(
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
        call_and_print(session, "GetDisk", args)
    else:
        views.show("volumes", call_rpc(session, "ListDisks", args), output_format())


@subcommand(
    "[NODE] [VOLUME]", "ctl mounts i-worker-1", "ctl mounts volume_id='vol-*'", rpc="ListMounts"
)
def mounts(session: Session, args: Args) -> None:
    """List the paths at which volumes are staged and published."""
    call_and_print(session, "ListMounts", args)


@subcommand("INSTANCE DISK [FIELD=VALUE]...", rpc="Attach")
def attach(session: Session, args: Args) -> None:
    """Attach a disk out of band, creating the disk if necessary.

    Add `wait` to block until the transition finishes, `immediately` to skip the transition,
    `force` to bypass the cloud's checks, or `published` to record the attachment as made by the CO.
    """
    _hint_about_interface(session, "Attach", args, "add-eni")
    call_and_print(session, "Attach", args)


@subcommand("INSTANCE DISK [FIELD=VALUE]...", rpc="Detach")
def detach(session: Session, args: Args) -> None:
    """Detach a disk out of band, even if the CO attached it.

    `wait`, `immediately` and `force` work as they do for `ctl attach`.
    """
    _hint_about_interface(session, "Detach", args, "remove-eni")
    call_and_print(session, "Detach", args)


def _hint_about_interface(session: Session, rpc: str, args: Args, command: str) -> None:
    """Point to `command` if the request's disk is named like a network interface."""
    if re.search(r"\beni\d*\b", requests.read(session.rpc(rpc), args).disk, re.IGNORECASE):
        hint = f"hint: this command is for disks; for a network interface, use `ctl {command}`"
        click.echo(hint, err=True)


@subcommand("INSTANCE", "ctl fill i-worker-1", rpc="FillInstance")
def fill(session: Session, args: Args) -> None:
    """Fill an instance's free slots with out-of-band disks.

    The next ControllerPublishVolume finds the node full. To free a slot, `ctl detach` one of the
    disks.
    """
    call_and_print(session, "FillInstance", args)


@subcommand(
    "INSTANCE [ID|COUNT]",
    "ctl add-eni i-worker-1",
    "ctl add-eni i-worker-1 3",
    rpc="AddNetworkInterface",
)
def add_eni(session: Session, args: Args) -> None:
    """Add a network interface (ENI) to an instance.

    It uses a slot if the instance type sets network_interfaces_share_slots.
    """
    _change_interfaces(session, "AddNetworkInterface", args)


@subcommand("INSTANCE [ID|COUNT]", "ctl remove-eni i-worker-1", rpc="RemoveNetworkInterface")
def remove_eni(session: Session, args: Args) -> None:
    """Remove a network interface (ENI), by default the newest."""
    _change_interfaces(session, "RemoveNetworkInterface", args)


def _change_interfaces(session: Session, rpc: str, args: Args) -> None:
    args = [*args[:1], *(f"count={arg}" if arg.isdecimal() else arg for arg in args[1:])]
    call_rpc(session, rpc, args)
    instance = session.rpc("GetInstance")(id=requests.read(session.rpc(rpc), args).instance)
    views.show("interfaces", views.to_dict(instance), output_format())


@subcommand("INSTANCE", rpc="StopInstance")
def stop(session: Session, args: Args) -> None:
    """Stop an instance, keeping its attachments."""
    call_and_print(session, "StopInstance", args)


@subcommand("INSTANCE", rpc="StartInstance")
def start(session: Session, args: Args) -> None:
    """Start a stopped instance."""
    call_and_print(session, "StartInstance", args)


@subcommand("INSTANCE", rpc="RebootInstance")
def reboot(session: Session, args: Args) -> None:
    """Reboot an instance, dropping its mounts."""
    call_and_print(session, "RebootInstance", args)


# ------------------------------------------------------------------------------------------- faults


@subcommand(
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

    To remove a fault, find its name with `ctl faults`, and run `ctl faults remove NAME`.
    `ctl reset faults` removes all that you added, and restores those of the scenario.
    """
    if args and args[0].islower() and "=" not in args[0]:
        args = [f"cloud_api={args[0]}", *args[1:]]
    call_and_print(session, "CreateFault", [_quote_reply_value(arg) for arg in args])


def _quote_reply_value(arg: str) -> str:
    """JSON-encode the value of a `reply.` argument, so that strings need no quotes."""
    path, _, value = arg.partition("=")
    if path.startswith("reply."):
        try:
            json.loads(value)
        except ValueError:
            return f"{path}={json.dumps(value)}"
    return arg


@subcommand("[NAME | remove NAME...]", "ctl faults remove fault-1", rpc="GetFault")
@click.option(
    "--check",
    is_flag=True,
    help="Warn about each fault that has not fired, even if it was removed. Add `forget` at the "
    "end of a test to start over.",
)
def faults(session: Session, args: Args, check: bool) -> None:
    """List faults in matching order, or show or remove one.

    Removing a fault releases the calls that it holds. `ctl call ClearFaults` removes all faults.
    """
    if check:
        call_and_print(session, "CheckFaults", args)
    elif args and args[0] == "remove":
        if len(args) == 1:
            raise click.UsageError("missing argument NAME; `ctl faults` lists the names")
        for name in args[1:]:
            call_and_print(session, "DeleteFault", [f"name={name}"])
    elif args:
        call_and_print(session, "GetFault", args)
    else:
        views.show("faults", call_rpc(session, "ListFaults", ()), output_format())


@subcommand("RPC [FIELD=VALUE]...", rpc="CreateFault")
def hold(session: Session, args: Args) -> None:
    """Block calls to an RPC at a barrier until `ctl release`.

    The barrier has the name of the RPC. Add `times=1` to block only the next call.
    """
    if not args:
        raise click.UsageError("missing argument RPC, for example ControllerPublishVolume")
    call_and_print(session, "CreateFault", _with_default(args, "hold", args[0]))


@subcommand("[RPC]", rpc="ReleaseBarrier")
def release(session: Session, args: Args) -> None:
    """Release held calls and finish held transitions.

    With an RPC or barrier name, only the calls at that barrier are released. The fault stays
    active and holds later calls too; `ctl faults remove NAME` removes it.
    """
    calls = call_rpc(session, "ReleaseBarrier", args)["released"]
    transitions = 0 if args else call_rpc(session, "Release", ())["released"]
    released = {"released": calls + transitions, "calls": calls, "transitions": transitions}
    views.show("release", released, output_format())
    barrier = requests.read(session.rpc("ReleaseBarrier"), args).barrier
    for fault in call_rpc(session, "ListFaults", ())["faults"]:
        if fault["hold"] and barrier in ("", fault["hold"]):
            views.remaining_hold(fault)


# ------------------------------------------------------------------------------------------ journal


@subcommand(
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
        follow_calls(session, _with_default(args, "from_start", "true"))
    elif count:
        views.show("count", call_rpc(session, "CountCalls", args), output_format())
    elif len(args) == 1 and args[0].isdecimal():
        call_and_print(session, "GetCall", args)
    else:
        call_and_print(session, "ListCalls", args)


@subcommand(
    "[VOLUME_OR_NODE] [FIELD=VALUE]...",
    "ctl timeline pvc-1",
    "ctl timeline i-worker-1 after=42 polling",
    "ctl timeline volume_id=vol-1 node_id=i-worker-1",
    rpc="GetTimeline",
)
def timeline(session: Session, args: Args) -> None:
    """Show what happened to a volume or a node.

    Lists its calls with their faults, violations and warnings, and the out-of-band changes between
    them. Successful polling calls are hidden, except lookups. Times are in UTC.

    You can also name a volume by its PVC, and shorten a GCP or Azure ID to its last segment.
    """
    method = session.rpc("GetTimeline")
    request = read_request(session, "GetTimeline", args)
    response = method(request)
    is_bare_name = request.volume_id in args and not request.node_id
    if is_bare_name and _name_warnings(response):
        as_node = method.request_type()
        as_node.CopyFrom(request)
        as_node.node_id, as_node.volume_id = request.volume_id, ""
        node_response = method(as_node)
        if warnings := _name_warnings(node_response):
            response.warnings.extend(warnings)
        else:
            response = node_response
    session.warnings += request_warnings.after_call(request, response)
    views.timeline(response, output_format())


def _name_warnings(timeline: Any) -> list[str]:
    """Return a timeline's warnings about a volume or node that is unknown."""
    return [text for text in timeline.warnings if text != timeline.restart_gap]


@subcommand(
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
        session.warnings += requests.dropped(request, args)
        if not data.keys() - {"filter"}:
            data["at_least"] = 1
    else:
        filter = request.fields_by_name["filter"].message_type
        data = {"in_this_order": [requests.data_of(filter, part) for part in parts]}
        session.warnings += [text for part in parts for text in requests.dropped(filter, part)]
    call_and_print(session, "ExpectCalls", [json.dumps(data)])


@subcommand(
    "[preset=NAME] [ignore=RULE]...",
    "ctl verify",
    "ctl verify preset=kubernetes",
    "ctl verify ignore=unchanged-retry ignore=exhausted-retry",
    "ctl --strict verify enable=all",
    rpc="VerifyRules",
)
def verify(session: Session, args: Args) -> None:
    """Assert that the CO has not violated the CSI spec.

    Prints the first violation of each rule, and exits with 1 if there is any. enable=NAME or
    enable=all adds the warnings of optional checks.
    """
    call_and_print(session, "VerifyRules", args)


@subcommand(
    "[FIELD=VALUE]...",
    "ctl leaks",
    "ctl leaks after=42 timeout=30s ignore=snapshot",
    rpc="ExpectNoLeaks",
)
def leaks(session: Session, args: Args) -> None:
    """Assert that the CO has removed everything it created.

    Prints each remaining volume, snapshot, attachment and mount with the call that created it, and
    exits with 1 if there is any. `ctl mark` prints a value for `after`.
    """
    call_and_print(session, "ExpectNoLeaks", args)


@subcommand("", 'start=$(ctl mark); ...; ctl leaks after="$start"')
def mark(session: Session, args: Args) -> None:
    """Print the newest call's number, to pass as `after` later."""
    if args:
        raise click.UsageError("expected no arguments")
    sequence = session.rpc("CountCalls")().last_sequence
    views.show("mark", {"sequence": sequence}, output_format())


# ------------------------------------------------------------------------------------- server state


@subcommand("[PART]...", rpc="Reset")
def reset(session: Session, args: Args) -> None:
    """Restore the initial state of the loaded scenario.

    PART is cloud, driver, faults, journal or clock. By default, all of them are reset.
    """
    call_and_print(session, "Reset", args)


def _complete_scenario(ctx: click.Context, args: Args, incomplete: str) -> Iterable[str]:
    from mockdriver.scenario.shipped import names  # noqa: PLC0415 - needed only for completion

    return (name for name in names() if name.startswith(incomplete))


@subcommand("FILE", complete=_complete_scenario)
def load(session: Session, args: Args) -> None:
    """Load a scenario, replacing all state.

    FILE is a path, `-` for standard input, or the name of a built-in scenario. It is treated as a
    path if it contains a slash, ends in .yaml, .yml or .json, or names a file that is not a
    program.
    """
    if len(args) != 1:
        raise click.UsageError("expected one argument: a file or the name of a built-in scenario")
    [name] = args
    data = {"name": name}
    if is_path(name):
        data = {"yaml": read_text(name, name)}
    call_and_print(session, "LoadScenario", [json.dumps(data)])


@subcommand("[NAME]", rpc="ExportScenario")
def export(session: Session, args: Args) -> None:
    """Print the current state as a loadable scenario."""
    call_and_print(session, "ExportScenario", args)


# --------------------------------------------------------------------------------------- other RPCs


def _complete_rpc(ctx: click.Context, args: Args, incomplete: str) -> Iterable[str]:
    if args:
        return requests.complete(ctx, args[1:], incomplete, args[0])
    names = [form for name in Session("/").rpcs for form in (name.partition(".")[2], name)]
    return (name for name in names if name.startswith(incomplete))


@subcommand(
    "[[SERVICE.]RPC [VALUE]... [FIELD=VALUE]...]",
    "ctl call AddDisk vol-9 size_gib=20 tags.owner=me",
    "ctl call ControllerGetNodeInfo i-worker-1",
    "ctl call 7  # show call 7 from the journal",
    complete=_complete_rpc,
)
@click.option(
    "--deadline",
    type=Duration(positive=True),
    help=f"How long to wait for the response of a unary RPC.  [default: {DEADLINE_SECONDS:g}s]",
)
def call(session: Session, args: Args, deadline: float | None) -> None:
    """Call any control API or CSI RPC, or list the RPCs.

    `ctl call RPC --help` describes the fields of an RPC.
    """
    if deadline is not None:
        session.deadline_seconds = deadline
    if not args:
        rpcs = [
            {"rpc": name, "fields": [*field_help.input_fields(rpc)]}
            for name, rpc in session.rpcs.items()
        ]
        views.show("", {"rpcs": rpcs}, output_format())
    elif args[0].isdecimal():
        call_and_print(session, "GetCall", args)
    elif args[0].endswith("WatchCalls"):
        follow_calls(session, args[1:])
    else:
        call_and_print(session, args[0], args[1:])
