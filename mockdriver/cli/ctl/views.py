"""Prints responses as tables, JSON or YAML.

Most responses use a generic view of their fields; `_VIEWS` lists the exceptions. Strings from the
server are untrusted, so unprintable characters are escaped.
"""

from __future__ import annotations

import json
import shlex
import shutil
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import click

from mockdriver.control.v1 import MESSAGE_FIELDS, is_response_field
from mockdriver.descriptors import is_map, is_repeated
from mockdriver.faults import call_numbers
from mockdriver.message_text import plural, printable

if TYPE_CHECKING:
    from google.protobuf.message import Message

Data = Mapping[str, Any]
Row = Sequence[str]

_GAP = "  "
_MIN_LAST_COLUMN_WIDTH = 16
"""The narrowest width to which the last column is truncated.

If the terminal leaves less space than this, the row is printed in full and wraps.
"""


def show(rpc: str, response: Data, output: str) -> None:
    if output == "json":
        click.echo(json_text(response, indent=2))
    elif output == "yaml":
        click.echo(_yaml_text(response))
    else:
        # Omit warnings and notices about the request, because they go to standard error. The
        # warnings in a GetCall response stay: they describe the journaled CSI call.
        omitted = () if rpc == "GetCall" else MESSAGE_FIELDS
        shown = {key: [] if key in omitted else value for key, value in response.items()}
        _VIEWS.get(rpc, _generic_view)(shown)


def json_text(value: object, indent: int | None = None) -> str:
    """Return a value as JSON, escaped to ASCII if it contains unprintable characters."""
    text = json.dumps(value, ensure_ascii=False, indent=indent)
    return text if text.replace("\n", "").isprintable() else json.dumps(value, indent=indent)


def _yaml_text(value: object) -> str:
    import yaml  # noqa: PLC0415 - keeps --help fast

    return yaml.safe_dump(value, sort_keys=False).removesuffix("\n")


def to_dict(message: Message) -> dict[str, Any]:
    """Convert a message to a dict keyed by proto field names.

    Fields with default values are included, so that scripts need not know the defaults. Unset
    optional and message fields are omitted. Unlike protobuf's JSON mapping, 64-bit integers stay
    numbers, because as strings "10" would sort before "9".
    """
    return {
        field.name: _value(field, getattr(message, field.name))
        for field in message.DESCRIPTOR.fields
        if (not field.has_presence or message.HasField(field.name)) and is_response_field(field)
    }


def _value(field: Any, value: Any) -> Any:
    if is_map(field):
        value_field = field.message_type.fields_by_name["value"]
        return {str(key): _item(value_field, value[key]) for key in sorted(value)}
    return [_item(field, item) for item in value] if is_repeated(field) else _item(field, value)


def _item(field: Any, value: Any) -> Any:
    from google.protobuf.json_format import MessageToDict  # noqa: PLC0415 - keeps --help fast

    from mockdriver.client.encoding import normalize_struct  # noqa: PLC0415

    if field.enum_type is not None:
        known = field.enum_type.values_by_number.get(value)
        return value if known is None else known.name
    if field.message_type is None:
        return value.hex() if isinstance(value, bytes) else value
    if field.message_type.file.package == "google.protobuf":
        return normalize_struct(MessageToDict(value))
    return to_dict(value)


# ------------------------------------------------------------------------------------- generic view


def _line(text: str) -> None:
    click.echo(printable(text))


def _hint(text: str) -> None:
    """Print a line to standard error, where it does not interfere with parsing the output."""
    click.echo(printable(text), err=True)


def _generic_view(response: Data) -> None:
    lists = {
        name: value
        for name, value in response.items()
        if isinstance(value, list) and value and isinstance(value[0], Mapping)
    }
    rest = {
        name: _text(value)
        for name, value in response.items()
        if (value or name == "count") and name not in lists and not (lists and name == "total")
    }
    widest = max(map(len, rest), default=0)
    for name, value in rest.items():
        _line(f"{name:{widest}}{_GAP}{value}")
    for name, items in lists.items():
        if rest or len(lists) > 1:
            _line(f"{name}:")
        known = dict.fromkeys(key for item in items for key in item)
        columns = [key for key in known if any(item.get(key) for item in items)]
        rows = [[_text(item.get(key, "")) for key in columns] for item in items]
        table([key.upper().replace("_", " ") for key in columns], rows)
    if not rest and not lists:
        _hint("no results" if [] in response.values() else "done")


def _text(value: Any) -> str:
    """Format any value on one line."""
    match value:
        case str():
            return value or "-"
        case bool():
            return "true" if value else "false"
        case Mapping():
            parts = [
                f"{key}={{{_text(item) if item else ''}}}"
                if isinstance(item, Mapping)
                else f"{key}={_text(item)}"
                for key, item in value.items()
                if item not in ("", [])
            ]
            return " ".join(parts) or "-"
        case list():
            return ", ".join(map(_text, value)) or "-"
        case float():
            return f"{value:g}"
        case _:
            return str(value)


def table(headings: Row, rows: Iterable[Row], widths: Sequence[int] = ()) -> None:
    """Print rows in aligned columns that fit their contents.

    If `widths` is set, it gives the minimum column widths, and rows are printed as they arrive.
    """
    shown: Iterable[Row] = ([*map(printable, row)] for row in rows)
    if not widths:
        shown = list(shown)
        widths = [max(map(len, column)) for column in zip(headings, *shown, strict=True)]
    _print_row(headings, widths)
    for row in shown:
        _print_row(row, widths)


def _print_row(row: Row, widths: Sequence[int]) -> None:
    """Print a row. On a terminal, truncate the last column to fit the line."""
    line = _GAP.join(f"{text:{width}}" for text, width in zip(row, widths, strict=True)).rstrip()
    if sys.stdout.isatty():
        columns = shutil.get_terminal_size().columns
        if len(line) > columns >= len(line) - len(row[-1]) + _MIN_LAST_COLUMN_WIDTH:
            line = f"{line[: columns - 1]}…"
    click.echo(line)


# ------------------------------------------------------------------------------------------ slots

_LEGEND = "B boot disk, N network interfaces, C CSI volumes, O out of band"


def _slots(instance: Data) -> tuple[str, str]:
    """Return an instance's slot usage as a count, `5/10`, and as a diagram, `[BNCCO.....]`.

    The diagram has a dot for each free slot and a letter for each used one, which `_legend`
    explains. Devices that exceed the limit appear after the closing bracket.
    """
    using = [item for item in instance["attachments"] if item["uses_slot"]]
    boot = sum(item["boot"] for item in using)
    out_of_band = sum(item["out_of_band"] and not item["boot"] for item in using)
    devices = "G" * instance["gpus"] + "L" * instance["local_disks"]
    interfaces = instance["slot_users"] - len(using) - len(devices)
    letters = "B" * boot + "N" * interfaces + devices
    letters += "C" * (len(using) - boot - out_of_band) + "O" * out_of_band
    slots = instance.get("slots")
    if slots is None:
        return f"{instance['slot_users']}/no limit", letters
    slot_map = f"[{letters[:slots]:.<{slots}}]"
    return f"{instance['slot_users']}/{slots}", slot_map + letters[slots:]


def _instances(response: Data) -> None:
    rows = [
        [item["id"], item.get("type") or "-", item.get("zone", ""), *_slots(item)]
        for item in response["instances"]
    ]
    if not rows:
        _hint("no instances")
        return
    headings = ["ID", "TYPE", "ZONE", "SLOTS", "USAGE"]
    if any(item["state"] == "stopped" for item in response["instances"]):
        headings.insert(3, "STATE")
        for row, item in zip(rows, response["instances"], strict=True):
            row.insert(3, item["state"])
    table(headings, rows)
    _legend(response["instances"])


def _legend(instances: Iterable[Data]) -> None:
    has_devices = any(item["gpus"] or item["local_disks"] for item in instances)
    _hint(f"{_LEGEND}, G GPUs, L local disks" if has_devices else _LEGEND)


def _instance(instance: Data) -> None:
    _generic_view({**instance, "slots": " ".join(_slots(instance)), "slot_users": ""})
    _legend([instance])


def _interfaces(instance: Data) -> None:
    interfaces, (usage, diagram) = instance["network_interfaces"], _slots(instance)
    _generic_view({"network_interfaces": interfaces or "none", "slots": f"{usage} {diagram}"})
    if len(interfaces) > 1 and "N" not in diagram:
        _hint("network interfaces use slots only if the type sets network_interfaces_share_slots")


def _filled(response: Data) -> None:
    if disks := response["disks"]:
        _line(f"the instance is full after attaching {plural(len(disks), 'disk')}: {_text(disks)}")
    else:
        _line("the instance was already full")


def _node_info(response: Data) -> None:
    limit = response["max_volumes_per_node"] or "0 (no limit)"
    _generic_view({**response, "max_volumes_per_node": limit})


def _power_state(instance: Data) -> None:
    _line(f"instance {instance['id']} is {instance['state']}")


def _volumes(response: Data) -> None:
    has_types = any("type" in disk for disk in response["disks"])
    rows = [
        [
            disk["id"],
            disk["tags"].get("csi-volume-name", "-"),
            str(disk.get("size_bytes") or f"{disk.get('size_gib', 0)}Gi"),
            *([disk.get("type", "-")] if has_types else []),
            ",".join([disk.get("zone", "-"), *disk["replica_zones"]]),
            _text(disk["instances"]),
        ]
        for disk in response["disks"]
    ]
    if rows:
        table(
            ["ID", "CSI NAME", "SIZE", *(["TYPE"] if has_types else []), "ZONE", "ATTACHED TO"],
            rows,
        )
    else:
        _hint("no volumes")


def _attachment(attachment: Data) -> None:
    to = "from" if attachment["state"] == "detaching" else "to"
    rest = f", waiting for: {attachment['waits_for']}" if attachment["waits_for"] else ""
    _line(f"disk {attachment['disk']} is {attachment['state']} {to} {attachment['instance']}{rest}")


def _detached(response: Data) -> None:
    if "attachment" in response:
        _attachment(response["attachment"])
    else:
        _line("the disk is detached")


# ----------------------------------------------------------------------------------------- faults

_FAULT_COLUMNS = {"name", "rpc", "cloud_api", "enabled", "matched", "acted"}


def _fault_state(fault: Data) -> str:
    """Return "active", "disabled" or "exhausted".

    A fault is exhausted once it has acted `times` times, or has passed the last call number in its
    `calls` field.
    """
    if not fault.get("enabled", True):
        return "disabled"
    numbers = call_numbers.parse(fault["calls"])
    if 0 < fault["times"] <= fault["acted"] or (numbers and numbers[-1] <= fault["matched"]):
        return "exhausted"
    return "active"


def _fault_row(fault: Data) -> Row:
    settings = {
        name: value
        for name, value in fault.items()
        # Omit empty values, except for `exit`, where 0 is a valid exit code.
        if name not in _FAULT_COLUMNS and (value or name == "exit")
    }
    target = fault["rpc"] or fault["cloud_api"]
    counters = str(fault["matched"]), str(fault["acted"])
    return [fault["name"], target, _fault_state(fault), *counters, _text(settings)]


def _faults(response: Data) -> None:
    if response["faults"]:
        headings = ["NAME", "TARGET", "STATE", "MATCHED", "FIRED", "SETTINGS"]
        table(headings, map(_fault_row, response["faults"]))
    else:
        _hint("no faults")


def _released(response: Data) -> None:
    calls = plural(response["calls"], "call")
    _line(f"released: {calls}, {plural(response['transitions'], 'transition')}")


def remaining_hold(fault: Data) -> None:
    """Print a hint if a fault will hold more calls at its barrier."""
    if _fault_state(fault) == "active":
        selective = fault["calls"] or "probability" in fault
        effect = "may hold later calls" if selective else "will hold the next matching call"
        _hint(f"barrier {fault['hold']} {effect} too")
        _hint(f"to stop holding calls: mockdriver ctl faults remove {shlex.quote(fault['name'])}")


# ------------------------------------------------------------------------------------------ calls

_HEADINGS = ["NUMBER", "START", "LATENCY", "RPC", "NODE", "CODE", "FAULTS", "ERROR, REQUEST"]
_STREAM_WIDTHS = [6, 12, 10, 25, 12, 18, 6, 0]


def _call_row(call: Data) -> Row:
    # A terminal truncates the line, so problems come first, then IDs, and nested messages last.
    details = [f"[{call['message']}]"] if call["message"] else []
    if call["timed_out"]:
        details.append("[client timed out]")
    details += [f"[spec violation: {item}]" for item in call["notes"]]
    details += [f"[warning: {item}]" for item in call["warnings"]]
    request = call.get("request", {})
    names = sorted(request, key=lambda name: isinstance(request[name], Mapping))
    details += [_text({name: request[name]}) for name in names if name != "node_id"]
    return [
        str(call["sequence"]),
        call.get("start", "")[11:23],
        "" if call["code"] == "RUNNING" else f"{call['duration_seconds'] * 1000:.1f} ms",
        call["rpc"],
        call["node_id"] or str(request.get("node_id", "-")),
        call["code"],
        _text(call["faults"]),
        " ".join(details),
    ]


def _calls(response: Data) -> None:
    if not response["calls"]:
        _hint("no calls")
        return
    table(_HEADINGS, map(_call_row, response["calls"]))
    if (total := response.get("total", 0)) > len(response["calls"]):
        _hint(f"showing the newest {len(response['calls'])} of {total} calls; use limit=N for more")
    if response.get("forgotten") and not response.get("incomplete"):
        _hint(f"the journal has dropped {plural(response['forgotten'], 'older call')}")


def _expectation(response: Data) -> None:
    _line(response["problem"] or f"as expected: {plural(response['count'], 'call')}")
    if response["nearest"]:
        table(_HEADINGS, map(_call_row, response["nearest"]))


def _rules(response: Data) -> None:
    for line in response["problem"].splitlines():
        _line(line)
    if response["met"]:
        ignored = sum(response["violations"].values())
        suffix = f" ({ignored} ignored)" if ignored else ""
        scope = f"in {plural(response['count'], 'call')}"
        if response["spans_restart"] and not response["restart_gap"]:
            scope = f"before the restart, or {scope} since"
        _line(f"no spec violations {scope}{suffix}")


def _leaks(response: Data) -> None:
    for line in response["problem"].splitlines() or ["no leaks"]:
        _line(line)


def _mounts(response: Data) -> None:
    columns = ("node_id", "volume_id", "state", "path")
    if rows := [[mount[name] for name in columns] for mount in response["mounts"]]:
        table(["NODE", "VOLUME", "STATE", "PATH"], rows)
    else:
        _hint("no mounts")


def timeline(response: Any, output: str) -> None:
    from mockdriver.client import Timeline  # noqa: PLC0415 - keeps --help fast

    if output == "table":
        click.echo(str(Timeline(response)))
    else:
        show("GetTimeline", to_dict(response), output)


def follow(calls: Iterable[Data], output: str) -> None:
    """Print calls as they arrive. JSON output has one call per line."""
    if output == "table":
        table(_HEADINGS, map(_call_row, calls), _STREAM_WIDTHS)
    for call in calls:
        click.echo(json_text(call) if output == "json" else f"---\n{_yaml_text(call)}")


# ------------------------------------------------------------------------------------------ files


def _file(response: Data) -> None:
    # No escaping is needed, because scenarios contain no control characters.
    click.echo(response["yaml"], nl=not response["yaml"].endswith("\n"))


def _loaded(response: Data) -> None:
    _line(f"loaded scenario {response['name']}")


_VIEWS: Mapping[str, Callable[[Any], None]] = {
    "AddInstance": _instance,
    "Attach": _attachment,
    "ChangeInstance": _instance,
    "CheckFaults": lambda response: None,
    "ControllerGetNodeInfo": _node_info,
    "Detach": _detached,
    "Reset": lambda response: _hint("done"),
    "ExpectCalls": _expectation,
    "ExpectNoLeaks": _leaks,
    "VerifyRules": _rules,
    "ExportScenario": _file,
    "FillInstance": _filled,
    "GetInstance": _instance,
    "GetNodeInfo": _node_info,
    "GetScenario": _file,
    "ListCalls": _calls,
    "ListInstances": _instances,
    "ListMounts": _mounts,
    "LoadScenario": _loaded,
    "RebootInstance": _power_state,
    "StartInstance": _power_state,
    "StopInstance": _power_state,
    "WaitForCalls": _calls,
    "count": lambda response: _line(str(response["count"])),
    "faults": _faults,
    "interfaces": _interfaces,
    "mark": lambda response: _line(str(response["sequence"])),
    "release": _released,
    "volumes": _volumes,
}
"""Table views by RPC or command name. `_generic_view` prints all other responses."""
