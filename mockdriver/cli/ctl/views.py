"""What commands print: tables for people, or JSON for programs.

Most answers are shown as their fields and tables of them; some have a view of their own. Text from
a server may hold anything: what a terminal would not show as text is escaped.
"""

from __future__ import annotations

import json
import shlex
import shutil
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import click

from mockdriver.control.v1 import is_response_field
from mockdriver.descriptors import is_repeated
from mockdriver.faults import call_numbers
from mockdriver.validation.errors import plural, printable

if TYPE_CHECKING:
    from google.protobuf.message import Message

Data = Mapping[str, Any]
Row = Sequence[str]

_GAP = "  "
_LEAST_ROOM = 16
"""Where less is left for the last column, the terminal wraps the line."""


def show(rpc: str, answer: Data, output: str) -> None:
    if output == "json":
        click.echo(json_text(answer, indent=2))
    elif output == "yaml":
        click.echo(_yaml_text(answer))
    else:
        _VIEWS.get(rpc, _anything)(answer)


def json_text(value: object, indent: int | None = None) -> str:
    """Return plain data as JSON that a terminal can show."""
    text = json.dumps(value, ensure_ascii=False, indent=indent)
    return text if text.replace("\n", "").isprintable() else json.dumps(value, indent=indent)


def _yaml_text(value: object) -> str:
    import yaml  # noqa: PLC0415 - keeps --help fast

    return yaml.safe_dump(value, sort_keys=False).removesuffix("\n")


def to_dict(message: Message) -> dict[str, Any]:
    """Return a message as plain data, with the field names of the proto.

    Fields that are empty are there too, but for those that are optional or messages: programs need
    not know the defaults. protobuf's own JSON has large integers as text, which would order "10"
    before "9".
    """
    return {
        field.name: _value(field, getattr(message, field.name))
        for field in message.DESCRIPTOR.fields
        if (not field.has_presence or message.HasField(field.name)) and is_response_field(field)
    }


def _value(field: Any, value: Any) -> Any:
    if field.message_type is not None and field.message_type.GetOptions().map_entry:
        inside = field.message_type.fields_by_name["value"]
        return {str(key): _item(inside, value[key]) for key in sorted(value)}
    return [_item(field, item) for item in value] if is_repeated(field) else _item(field, value)


def _item(field: Any, value: Any) -> Any:
    from google.protobuf.json_format import MessageToDict  # noqa: PLC0415 - not for help

    from mockdriver.client.encoding import whole_and_sorted  # noqa: PLC0415

    if field.enum_type is not None:
        known = field.enum_type.values_by_number.get(value)
        return value if known is None else known.name
    if field.message_type is None:
        return value.hex() if isinstance(value, bytes) else value
    if field.message_type.file.package == "google.protobuf":
        return whole_and_sorted(MessageToDict(value))
    return to_dict(value)


# ----------------------------------------------------------------------------------- any answer


def _line(text: str) -> None:
    click.echo(printable(text))


def _note(text: str) -> None:
    """Print a line where it is in no program's way."""
    click.echo(printable(text), err=True)


def _anything(answer: Data) -> None:
    lists = {
        name: value
        for name, value in answer.items()
        if isinstance(value, list) and value and isinstance(value[0], Mapping)
    }
    rest = {
        name: _text(value)
        for name, value in answer.items()
        if value and name not in lists and not (lists and name == "total")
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
        _note("no results" if answer else "done")


def _text(value: Any) -> str:
    """Return any value on one line, as it could be said in words."""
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
    """Print rows in columns that are as wide as they must be.

    With `widths`, which they have at least, each is printed as it comes.
    """
    shown: Iterable[Row] = ([*map(printable, row)] for row in rows)
    if not widths:
        shown = list(shown)
        widths = [max(map(len, column)) for column in zip(headings, *shown, strict=True)]
    _print_row(headings, widths)
    for row in shown:
        _print_row(row, widths)


def _print_row(row: Row, widths: Sequence[int]) -> None:
    """Print a row. On a terminal the last column ends where the line does."""
    line = _GAP.join(f"{text:{width}}" for text, width in zip(row, widths, strict=True)).rstrip()
    if sys.stdout.isatty():
        columns = shutil.get_terminal_size().columns
        if len(line) > columns >= len(line) - len(row[-1]) + _LEAST_ROOM:
            line = f"{line[: columns - 1]}…"
    click.echo(line)


# ------------------------------------------------------------------------------------------ slots

_USERS = "B boot disk, N network interfaces, C CSI volumes, O out of band"


def _slots(instance: Data) -> tuple[str, str]:
    """Return how many slots are used, and a letter for each, `[BNCCO.....]`.

    What has found no slot stands behind the bracket.
    """
    using = [item for item in instance["attachments"] if item["uses_slot"]]
    boot = sum(item["boot"] for item in using)
    by_hand = sum(item["out_of_band"] and not item["boot"] for item in using)
    devices = "G" * instance["gpus"] + "L" * instance["local_disks"]
    interfaces = instance["slot_users"] - len(using) - len(devices)
    letters = "B" * boot + "N" * interfaces + devices
    letters += "C" * (len(using) - boot - by_hand) + "O" * by_hand
    slots = instance.get("slots")
    if slots is None:
        return f"{instance['slot_users']}/no limit", letters
    inside = f"[{letters[:slots]:.<{slots}}]"
    return f"{instance['slot_users']}/{slots}", inside + letters[slots:]


def _instances(answer: Data) -> None:
    rows = [
        [item["id"], item.get("type") or "-", item.get("zone", ""), *_slots(item)]
        for item in answer["instances"]
    ]
    if not rows:
        _note("no instances")
        return
    headings = ["ID", "TYPE", "ZONE", "SLOTS", "USAGE"]
    if any(item["state"] == "stopped" for item in answer["instances"]):
        headings.insert(3, "STATE")
        for row, item in zip(rows, answer["instances"], strict=True):
            row.insert(3, item["state"])
    table(headings, rows)
    _legend(answer["instances"])


def _legend(instances: Iterable[Data]) -> None:
    has_devices = any(item["gpus"] or item["local_disks"] for item in instances)
    _note(f"{_USERS}, G GPUs, L local disks" if has_devices else _USERS)


def _instance(instance: Data) -> None:
    _anything({**instance, "slots": " ".join(_slots(instance)), "slot_users": ""})
    _legend([instance])


def _power_state(instance: Data) -> None:
    _line(f"instance {instance['id']} is {instance['state']}")


def _volumes(answer: Data) -> None:
    has_types = any("type" in disk for disk in answer["disks"])
    rows = [
        [
            disk["id"],
            disk["tags"].get("csi-volume-name", "-"),
            str(disk.get("size_bytes") or f"{disk.get('size_gib', 0)}Gi"),
            *([disk.get("type", "-")] if has_types else []),
            ",".join([disk.get("zone", "-"), *disk["replica_zones"]]),
            _text(disk["instances"]),
        ]
        for disk in answer["disks"]
    ]
    if rows:
        table(
            ["ID", "CSI NAME", "SIZE", *(["TYPE"] if has_types else []), "ZONE", "ATTACHED TO"],
            rows,
        )
    else:
        _note("no volumes")


def _attachment(attachment: Data) -> None:
    to = "from" if attachment["state"] == "detaching" else "to"
    rest = f", waiting for: {attachment['waits_for']}" if attachment["waits_for"] else ""
    _line(f"disk {attachment['disk']} is {attachment['state']} {to} {attachment['instance']}{rest}")


def _detached(answer: Data) -> None:
    if "attachment" in answer:
        _attachment(answer["attachment"])
    else:
        _line("the disk is detached")


# ----------------------------------------------------------------------------------------- faults

_FAULT_COLUMNS = {"name", "rpc", "cloud_api", "enabled", "matched", "acted"}


def _fault_state(fault: Data) -> str:
    """Return "active", "disabled", or "exhausted" once `times` or `calls` is used up."""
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
        if name not in _FAULT_COLUMNS and (value or name == "exit")  # exit=0 is a setting
    }
    target = fault["rpc"] or fault["cloud_api"]
    counters = str(fault["matched"]), str(fault["acted"])
    return [fault["name"], target, _fault_state(fault), *counters, _text(settings)]


def _faults(answer: Data) -> None:
    if answer["faults"]:
        headings = ["NAME", "TARGET", "STATE", "MATCHED", "ACTED", "SETTINGS"]
        table(headings, map(_fault_row, answer["faults"]))
    else:
        _note("no faults")


def _released(answer: Data) -> None:
    calls = plural(answer["calls"], "call")
    _line(f"released: {calls}, {plural(answer['transitions'], 'transition')}")


def remaining_hold(fault: Data) -> None:
    """Tell the user if a fault will hold more calls at its barrier."""
    if _fault_state(fault) == "active":
        selective = fault["calls"] or "probability" in fault
        effect = "may hold later calls" if selective else "will hold the next matching call"
        _note(f"barrier {fault['hold']} {effect} too")
        _note(
            f"to stop holding calls: mockdriver ctl call DeleteFault {shlex.quote(fault['name'])}"
        )


# ------------------------------------------------------------------------------------------ calls

_HEADINGS = ["NUMBER", "START", "LATENCY", "RPC", "NODE", "CODE", "FAULTS", "REQUEST, ERROR"]
_WIDTHS_IN_A_STREAM = [6, 12, 10, 25, 12, 18, 6, 0]


def _call_row(call: Data) -> Row:
    # What names something comes first.
    request = call.get("request", {})
    names = sorted(request, key=lambda name: isinstance(request[name], Mapping))
    about = [_text({name: request[name]}) for name in names if name != "node_id"]
    if call["message"]:
        about.append(f"-> {call['message']}")
    about += [f"[spec violation: {item}]" for item in call["notes"]]
    about += [f"[warning: {item}]" for item in call["warnings"]]
    return [
        str(call["sequence"]),
        call.get("start", "")[11:23],
        "" if call["code"] == "RUNNING" else f"{call['duration_seconds'] * 1000:.1f} ms",
        call["rpc"],
        call["node_id"] or str(request.get("node_id", "-")),
        call["code"],
        _text(call["faults"]),
        " ".join(about),
    ]


def _calls(answer: Data) -> None:
    if not answer["calls"]:
        _note("no calls")
        return
    table(_HEADINGS, map(_call_row, answer["calls"]))
    if (total := answer.get("total", 0)) > len(answer["calls"]):
        _note(f"showing the newest {len(answer['calls'])} of {total} calls; use limit=N for more")
    if answer.get("forgotten"):
        _note(f"the journal has dropped {plural(answer['forgotten'], 'older call')}")


def _expectation(answer: Data) -> None:
    _line(answer["problem"] or f"as expected: {plural(answer['count'], 'call')}")
    if answer["nearest"]:
        table(_HEADINGS, map(_call_row, answer["nearest"]))


def _rules(answer: Data) -> None:
    for line in answer["problem"].splitlines():
        _line(line)
    if answer["met"]:
        ignored = sum(answer["violations"].values())
        suffix = f" ({ignored} ignored)" if ignored else ""
        _line(f"no spec violations in {plural(answer['count'], 'call')}{suffix}")


def follow(calls: Iterable[Data], output: str) -> None:
    """Print calls as they come, as JSON each on a line of its own."""
    if output == "table":
        table(_HEADINGS, map(_call_row, calls), _WIDTHS_IN_A_STREAM)
    for call in calls:
        click.echo(json_text(call) if output == "json" else f"---\n{_yaml_text(call)}")


# ------------------------------------------------------------------------------------------ files


def _file(answer: Data) -> None:
    # As it is: no scenario has control characters.
    click.echo(answer["yaml"], nl=not answer["yaml"].endswith("\n"))


def _loaded(answer: Data) -> None:
    _line(f"loaded scenario {answer['name']}")
    for warning in answer["warnings"]:
        _note(f"warning: {warning}")


_VIEWS: Mapping[str, Callable[[Any], None]] = {
    "AddInstance": _instance,
    "Attach": _attachment,
    "ChangeInstance": _instance,
    "Detach": _detached,
    "ExpectCalls": _expectation,
    "VerifyRules": _rules,
    "ExportScenario": _file,
    "GetInstance": _instance,
    "GetScenario": _file,
    "ListCalls": _calls,
    "ListInstances": _instances,
    "LoadScenario": _loaded,
    "RebootInstance": _power_state,
    "StartInstance": _power_state,
    "StopInstance": _power_state,
    "WaitForCalls": _calls,
    "count": lambda answer: _line(str(answer["count"])),
    "faults": _faults,
    "release": _released,
    "volumes": _volumes,
}
"""Table views by RPC or command name. `_anything` prints all other responses."""
