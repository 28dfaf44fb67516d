"""Translates the `ctl NOUN VERB --option` commands of release ae3c9b1 into current commands."""

from __future__ import annotations

import re
import shlex
from collections.abc import Collection, Mapping, Sequence

import click

from mockdriver.message_text import quoted
from mockdriver.validation.errors import unknown_name

COMMANDS: Mapping[str, Mapping[str, str]] = {
    "attach": {"": "attach instance= disk="},
    "attachments": {
        "list": "call ListAttachments",
        "show": "call GetAttachment instance= disk=",
        "change": "call ChangeAttachment instance= disk=",
    },
    "barriers": {
        "list": "call ListBarriers",
        "wait": "call WaitForHeld barrier=",
        "release": "call ReleaseBarrier barrier=",
    },
    "calls": {"list": "calls", "show": "call GetCall sequence=", "clear": "call ClearCalls"},
    "clock": {
        "show": "call GetClock",
        "advance": "call AdvanceClock by=",
        "stop": "call StopClock",
        "start": "call StartClock",
    },
    "cloud": {"": "call GetCloud"},
    "detach": {"": "detach instance= disk="},
    "disks": {
        "list": "volumes id=...",
        "show": "call GetDisk id=",
        "add": "call AddDisk id=",
        "change": "call ChangeDisk id=",
        "remove": "call RemoveDisk id=...",
    },
    "expect": {"": "expect"},
    "faults": {
        "list": "faults",
        "show": "faults name=",
        "add": "fail",
        "enable": "call EnableFault enabled=true name=",
        "disable": "call EnableFault enabled=false name=",
        "remove": "call DeleteFault name=...",
        "clear": "call ClearFaults",
        "explain": "call ExplainFaults",
    },
    "hold": {"": "fail hold="},
    "instances": {
        "list": "instances id=...",
        "show": "call GetInstance id=",
        "add": "call AddInstance id=",
        "change": "call ChangeInstance id=",
        "remove": "call RemoveInstance id=...",
    },
    "interfaces": {
        "list": "call ListNetworkInterfaces instance=",
        "add": "call AddNetworkInterface instance= id=",
        "remove": "call RemoveNetworkInterface instance= id=",
    },
    "node-info": {"": "call GetNodeInfo node_id="},
    "quotas": {"list": "call ListApis", "set": "call SetQuota api="},
    "release": {"": "call Release"},
    "restart-driver": {"": "call RestartDriver"},
    "scenario": {"show": "call GetScenario", "load": "load", "export": "export", "reset": "reset"},
    "server": {"": "call GetServer"},
    "snapshots": {
        "list": "call State.ListSnapshots",
        "save": "call SaveSnapshot name=",
        "restore": "call RestoreSnapshot name=",
        "remove": "call State.DeleteSnapshot name=...",
    },
    "transitions": {"show": "call GetTransitions", "set": "call SetTransitions"},
    "types": {
        "list": "call ListInstanceTypes",
        "show": "call GetInstanceType name=",
        "add": "call AddInstanceType name=",
        "change": "call ChangeInstanceType name=",
        "remove": "call RemoveInstanceType name=...",
    },
    "wait": {"": "call WaitForCalls"},
    "zones": {
        "list": "call ListZones",
        "add": "call AddZone name=",
        "remove": "call RemoveZone name=...",
    },
}
"""Maps each old noun and verb to a template of the command that replaces it.

If the user omits the verb, a singular noun uses `show`, and any other noun uses its first verb. In
a template, `field=` is filled with the next positional argument, and `field=...` runs the command
once for each positional argument.
"""

REMOVED = {
    "faults change": "`ctl call UpdateFault NAME FIELD=VALUE...` with every field of the fault",
}

HINTS = {
    "snapshots": "these are snapshots of the server's state; to list volume snapshots, use: "
    "mockdriver ctl call ListDiskSnapshots",
}
"""Advice for the old nouns that a new user is likely to type with another meaning."""

_SINGULARS = {"attachment", "call", "disk", "fault", "instance", "type"}
_VERBS = {
    "ls": "list",
    "get": "show",
    "create": "add",
    "new": "add",
    "update": "change",
    "edit": "change",
    "delete": "remove",
    "rm": "remove",
}

_VALUE_OPTIONS = """
    after at-least at-most attach attached barrier before boot-disk burst calls cloud-api code count
    delay detach disk error exactly exit fault hold in-order instance lifetime limit max-attachments
    max-ids message name per-second probability rpc seed service size-gib slots state timeout times
    type when zone
"""
_SWITCHES = "arrived boot-disk-uses-slot force immediately never no-answer no-slots published wait"

OPTIONS = {
    **{f"--{name}": f"{name.replace('-', '_')}=" for name in _VALUE_OPTIONS.split()},
    **{f"--{name}": f"{name.replace('-', '_')}=true" for name in _SWITCHES.split()},
    "--answer": "no_answer=false",
    "--detail": "details=",
    "--disabled": "enabled=false",
    "--interface": "network_interfaces=",
    "--interfaces": "network_interface_count=",
    "--interfaces-share-slots": "network_interfaces_share_slots=true",
    "--new": "from_start=false",
    "--no-boot-disk-uses-slot": "boot_disk_uses_slot=false",
    "--no-interfaces-share-slots": "network_interfaces_share_slots=false",
    "--node": "node_id=",
    "--remove-tag": "remove_tags=",
    "--reply": "reply.",
    "--request": "request.",
    "--response": "response.",
    "--tag": "set_tags.",
}
"""Maps each old option to the argument that replaces it.

If that argument ends in `=` or `.`, the option's value is appended: `--node i-1` becomes
`node_id=i-1`.
"""

_OPTIONS_BY_COMMAND = {
    "barriers release": {"--count": "calls="},
    "barriers wait": {"--count": "calls="},
    "calls list": {"--count": "--count"},
    "disks add": {"--tag": "tags."},
    "faults explain": {"--request": "request="},
    "instances add": {"--published": "published="},
}
_UNCHANGED_OPTIONS = {"--endpoint": "--endpoint=", "--output": "--output=", "-o": "--output="}


def translate(args: Sequence[str], current: Collection[str]) -> list[list[str]]:
    """Return the commands that replace `args`, or an empty list if `args` is not deprecated.

    `current` holds the names of the commands that `ctl` has today. Raises UsageError.
    """
    name, *rest = args
    noun = f"{name}s" if name in _SINGULARS else name
    if noun not in COMMANDS:
        return []
    verbs = COMMANDS[noun]
    verb = _VERBS.get(rest[0], rest[0]) if rest else ""
    if replacement := REMOVED.get(f"{noun} {verb}"):
        raise click.UsageError(f"`ctl {noun} {verb}` was removed; use {replacement}")
    if has_verb := bool(verb) and verb in verbs:
        del rest[0]
    else:
        verb = "show" if name in _SINGULARS else next(iter(verbs))
    options = OPTIONS | _OPTIONS_BY_COMMAND.get(f"{noun} {verb}", {})
    option_names = {part.partition("=")[0] for part in rest}
    has_old_option = any(options.get(option, option) != option for option in option_names)
    has_old_verb = has_verb and [*args[:2]] != ["faults", "remove"]
    if name in current and not has_old_verb and (name == "call" or not has_old_option):
        return []

    values, fields = _parse(rest, options | _UNCHANGED_OPTIONS)
    template = verbs[verb]
    if noun == "release" and "--barrier" in option_names:
        template = "call ReleaseBarrier"
    if values and verb and not has_verb and name not in current and "=" not in template:
        raise click.UsageError(unknown_name("verb", values[0], verbs))
    return [[*command, *_ordered(fields)] for command in _fill(template, values)]


def _parse(parts: Sequence[str], options: Mapping[str, str]) -> tuple[list[str], list[str]]:
    """Return the positional arguments and the translated options."""
    values: list[str] = []
    fields: list[str] = []
    remaining = iter(parts)
    for part in remaining:
        option, equals, inline = part.partition("=")
        field = options.get(option, "")
        if part == "--":
            values += remaining
        elif part == "-" or not part.startswith("-"):
            values.append(part)
        elif field.endswith(("=", ".")):
            value = inline if equals else next(remaining, None)
            if value is None:
                raise click.UsageError(f"option {option} requires a value")
            if field.endswith(".") and "=" not in value:
                raise click.UsageError(f"option {option} expects KEY=VALUE, got {quoted(value)}")
            fields.append(field + value)
        else:
            fields.append(options.get(part, part))  # The new command rejects unknown options.
    return values, fields


def _fill(template: str, values: Sequence[str]) -> list[list[str]]:
    parts = template.removesuffix("...").split()
    command = [part for part in parts if not part.endswith("=")]
    fields = parts[len(command) :]
    if not fields or not values:
        return [[*command, *values]]
    if template.endswith("..."):
        return [[*command, fields[0] + value] for value in values]
    if len(values) > len(fields):
        raise click.UsageError(f"unexpected argument {quoted(values[len(fields)])}")
    return [[*command, *map("".join, zip(fields, values, strict=False))]]


def _ordered(fields: list[str]) -> list[str]:
    """Rewrite `--in-order A --in-order B` as `A then B`. Other conditions apply to every step."""
    steps = [field for field in fields if field.startswith("in_order=")]
    shared = [field for field in fields if field not in steps]
    parts = []
    for step in steps:
        try:
            conditions = shlex.split(step.removeprefix("in_order="))
        except ValueError as error:
            raise click.BadParameter(str(error), param_hint="--in-order") from None
        parts += ["then", *shared, *(re.sub("^node=", "node_id=", part) for part in conditions)]
    return parts[1:] or shared
