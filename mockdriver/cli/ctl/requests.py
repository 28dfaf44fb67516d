"""Requests in words: the first fields by their place, all by their names, nested ones by paths.

    ctl call Attach i-1 vol-1 force
    ctl call AddDisk id=vol-2 size_gib=20 tags.owner=me
    ctl call CreateVolume name=pvc-1 volume_capabilities.mount={}

All of it follows from the descriptors, and so does what a shell can complete.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Sequence
from typing import Any, TypeAlias

import click

from mockdriver.cli.ctl.session import Session, setting
from mockdriver.descriptors import is_repeated
from mockdriver.validation.errors import quoted, unknown_name

Data = dict[str, Any]
Method: TypeAlias = Any
"""An RPC of any types."""
Descriptor: TypeAlias = Any
FieldDescriptor: TypeAlias = Any
"""Those of protobuf, whose stubs tell of each field that it may have no message."""


def read(method: Method, words: Iterable[str], places: Sequence[str] = ()) -> Any:
    """Return the request of a method that the words say; raises BadParameter."""
    from google.protobuf.json_format import ParseDict, ParseError  # noqa: PLC0415 - not for help

    data = data_of(method.request_type.DESCRIPTOR, words, places)
    try:
        return ParseDict(data, method.request_type())
    except ParseError as error:
        raise click.BadParameter(str(error)) from None


def data_of(request: Descriptor, words: Iterable[str], places: Sequence[str] = ()) -> Data:
    """Return what the words say of a request, as the JSON of protobuf has it.

    A word is FIELD=VALUE, a value for the next of the `places`, the name of a field that is true or
    false, or an object of JSON. Raises BadParameter.
    """
    data: Data = {}
    left = [*(places or _places(request))]
    for word in words:
        path, equals, value = word.partition("=")
        if word.startswith("{"):
            data |= _json_object(word)
        elif equals:
            _put(data, request, path, value)
        elif _is_flag(request, word):
            _put(data, request, word, "true")
        elif left:
            is_list = is_repeated(fields_of(request)[left[0]][1])
            _put(data, request, left[0] if is_list else left.pop(0), word)
        else:
            raise click.BadParameter(f"unexpected argument {quoted(word)}; expected FIELD=VALUE")
    return data


def _put(data: Data, request: Descriptor, path: str, text: str) -> None:
    name, _, rest = path.partition(".")
    known = fields_of(request)
    if name not in known:
        raise click.BadParameter(unknown_name("field", name, known))
    holder, field = known[name]
    if holder:
        data = data.setdefault(holder, {})
    if _is_map(field) and rest:
        data.setdefault(name, {})[rest] = _value(field.message_type.fields_by_name["value"], text)
    elif rest and field.message_type is not None:
        [inside] = (
            data.setdefault(name, [{}]) if is_repeated(field) else [data.setdefault(name, {})]
        )
        _put(inside, field.message_type, rest, text)
    elif rest:
        raise click.BadParameter(f"invalid path {quoted(path)}: {name} has no fields")
    elif _is_map(field):
        data.setdefault(name, {}).update(_json_object(text))
    elif is_repeated(field):
        values = _json(text) if text.startswith("[") else [_value(field, text)]
        data.setdefault(name, []).extend(values)
    else:
        data[name] = _value(field, text)


def _value(field: FieldDescriptor, text: str) -> Any:
    """Return a value as the JSON of protobuf has it: it takes numbers and enums as text."""
    if field.type == field.TYPE_BOOL or field.message_type is not None:
        try:
            return json.loads(text)
        except ValueError:
            return text  # a timestamp, for one
    return text


def _json(text: str) -> Any:
    try:
        return json.loads(text)
    except ValueError as error:
        raise click.BadParameter(f"{quoted(text)} is not valid JSON: {error}") from None


def _json_object(text: str) -> Data:
    value = _json(text)
    if not isinstance(value, dict):
        raise click.BadParameter(f"expected a JSON object, got {quoted(text)}")
    return value


def fields_of(request: Descriptor) -> dict[str, tuple[str, FieldDescriptor]]:
    """Return what can be said of a request by name, and in which of its messages that is.

    Where it has one message, as CreateFault has a fault, the fields of that need no path.
    """
    messages = [
        field.name
        for field in request.fields
        if field.message_type is not None and not is_repeated(field)
    ]
    found: dict[str, tuple[str, FieldDescriptor]] = {}
    for field in request.fields:
        for inner in field.message_type.fields if messages == [field.name] else ():
            found.setdefault(inner.name, (field.name, inner))
        found[field.name] = ("", field)
    return found


def _places(request: Descriptor) -> list[str]:
    """Return the fields that may stand without their names."""
    return [
        name
        for name, (_, field) in fields_of(request).items()
        if field.message_type is None and field.type != field.TYPE_BOOL
    ]


def _is_map(field: FieldDescriptor) -> bool:
    return field.message_type is not None and field.message_type.GetOptions().map_entry


def _is_flag(request: Descriptor, name: str) -> bool:
    _, field = fields_of(request).get(name, ("", None))
    return field is not None and field.type == field.TYPE_BOOL


# ------------------------------------------------------------------------------------- completion

_PATIENCE_SECONDS = 1.0

_KINDS = {
    "attached": "Disk",
    "base_snapshot_id": "DiskSnapshot",
    "before": "Fault",
    "boot_disk": "Disk",
    "cloud_api": "Api",
    "node_id": "Instance",
    "published": "Disk",
    "snapshot_id": "DiskSnapshot",
    "source_volume_id": "Disk",
    "target_snapshot_id": "DiskSnapshot",
    "type": "InstanceType",
    "volume_id": "Disk",
}
"""What a field names where its own name does not tell; a list of them has an s."""


def complete(
    ctx: click.Context, words: Sequence[str], incomplete: str, rpc: str, places: Sequence[str] = ()
) -> list[str]:
    """Return what can follow in a request: fields, and values that the running server knows."""
    from mockdriver.client import CallFailed, EndpointError  # noqa: PLC0415 - not for help

    session = Session(setting(ctx, "endpoint"), _PATIENCE_SECONDS)
    # bash takes "=" for a word of its own, and completes only what is behind it.
    *given, last = "\0".join([*words, incomplete]).replace("\0=\0", "=").split("\0")
    try:
        method = session.rpc(rpc)
        request = method.request_type.DESCRIPTOR
        if given and not incomplete and given[-1] in fields_of(request):
            last = f"{given.pop()}="  # click hides the "=" from us if it is the last word
        name, equals, begun = last.partition("=")
        if equals:
            before = f"{name}=" if "=" in incomplete else ""
            return [before + value for value in _values(session, method, name, begun)]
        taken = sum("=" not in word and not _is_flag(request, word) for word in given)
        place = [*(places or _places(request))][taken : taken + 1]
        found = [value for name in place for value in _values(session, method, name, last)]
        fields = (name if _is_flag(request, name) else f"{name}=" for name in fields_of(request))
        found += [field for field in fields if field.startswith(last)]
        if len(found) == 1 and found[0].endswith("="):
            # Behind the only word that there can be, a shell would put a blank.
            more = _values(session, method, found[0][:-1], "") or ["..."]
            found += [found[0] + value for value in more]
        return found
    except (CallFailed, EndpointError, click.UsageError):
        return []
    finally:
        session.close()


def _values(session: Session, method: Method, path: str, begun: str) -> list[str]:
    from grpc import StatusCode  # noqa: PLC0415 - not for help

    inside = method.request_type.DESCRIPTOR
    for name in path.split("."):
        known = {} if inside is None else fields_of(inside)
        if name not in known:
            return []
        _, field = known[name]
        inside = field.message_type
    if field.enum_type is not None:
        found = list(field.enum_type.values_by_name)
    elif field.type == field.TYPE_BOOL:
        found = ["true", "false"]
    elif field.name == "code":
        found = [code.name for code in StatusCode]
    elif field.name == "rpc":
        found = [
            name.partition(".")[2]
            for name, rpc in session.rpcs.items()
            if rpc.path.startswith("/csi.")
        ]
    else:
        found = _ids(session, method, field.name, begun)
    return [value for value in found if value.startswith(begun)]


def _ids(session: Session, method: Method, field: str, begun: str) -> list[str]:
    """Ask the server what there is of the kind that a field names.

    The kind is that of the RPC where the field does not tell: ChangeDisk has the id of a disk, and
    ListDisks tells which there are.
    """
    kind = _KINDS.get(field.removesuffix("s"), field.title().replace("_", ""))
    if field in ("id", "name"):
        kind = re.sub("^[A-Z][a-z]+|s$", "", method.name)
    lists = [rpc for name, rpc in session.rpcs.items() if name.endswith(f".List{kind}s")]
    if not lists:
        return []
    asked = {"id": f"{begun}*", "page_size": 200}
    known = lists[0].request_type.DESCRIPTOR.fields_by_name
    answer = lists[0](**{name: value for name, value in asked.items() if name in known})
    [items] = [value for field, value in answer.ListFields() if is_repeated(field)][:1] or [[]]
    return [getattr(item, "id", "") or item.name for item in items]
