"""Builds a request from command-line arguments, which set fields by position, name or path.

    ctl call Attach i-1 vol-1 force
    ctl call AddDisk id=vol-2 size_gib=20 tags.owner=me
    ctl call CreateVolume name=pvc-1 volume_capabilities.mount={}

Parsing and shell completion are both driven by the protobuf descriptors.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from typing import Any, TypeAlias

import click

from mockdriver.cli.ctl.session import Session, setting, with_example
from mockdriver.control.v1 import RESOURCES
from mockdriver.descriptors import is_map, is_repeated
from mockdriver.message_text import quoted
from mockdriver.validation.dropped_values import dropped_values, ignored
from mockdriver.validation.errors import unknown_name
from mockdriver.validation.id_fields import NODE, SNAPSHOT, VOLUME, kind_of
from mockdriver.validation.request_fields import as_count, request_fields
from mockdriver.validation.status_codes import STATUS_CODES, code_name

Data = dict[str, Any]
Method: TypeAlias = Any
"""An RPC with any request and response types."""
Descriptor: TypeAlias = Any
FieldDescriptor: TypeAlias = Any
"""Both descriptor aliases are untyped on purpose.

With protobuf's type stubs, every use of `message_type` would need a None check.
"""


def read(method: Method, args: Iterable[str], positional: Sequence[str] = ()) -> Any:
    """Build a method's request from arguments. Raises BadParameter."""
    from google.protobuf.json_format import ParseDict, ParseError  # noqa: PLC0415 - keeps --help fast

    request = method.request_type.DESCRIPTOR
    args = list(args)
    data = data_of(request, args, positional)
    paths = (arg.partition("=")[0] for arg in args if "=" in arg and not arg.startswith("{"))
    can_merge = method.name.startswith("Change") and "merge_maps" in request.fields_by_name
    if can_merge and any(
        "." in path and not path.startswith(("health.", "set_tags.")) for path in paths
    ):
        data.setdefault("merge_maps", True)  # `tags.owner=me` sets only that tag.
    try:
        return ParseDict(request_fields(request, data), method.request_type())
    except (ParseError, ValueError) as error:
        raise click.BadParameter(with_example(str(error))) from None


def data_of(request: Descriptor, args: Iterable[str], positional: Sequence[str] = ()) -> Data:
    """Convert arguments to a request in protobuf JSON form. Raises BadParameter.

    An argument is FIELD=VALUE, a value for the next positional field, the name of a boolean field,
    or a JSON object.
    """
    *_, data = _stages(request, args, positional)
    return data


def dropped(request: Descriptor, args: Sequence[str], positional: Sequence[str] = ()) -> list[str]:
    """Return a warning for each value that another one overrides. Raises BadParameter."""
    warnings = dropped_values(request, _stages(request, args, positional))

    def check_keys(pairs: list[tuple[str, Any]]) -> Data:
        final = dict(pairs)
        warnings.extend(ignored(key, value) for key, value in pairs if final[key] != value)
        return final

    for arg in args:
        text = arg if arg.startswith("{") else arg.partition("=")[2]
        with suppress(ValueError, RecursionError):  # Most values are not JSON.
            json.loads(text, object_pairs_hook=check_keys)
    return warnings


def _stages(request: Descriptor, args: Iterable[str], positional: Sequence[str]) -> Iterator[Data]:
    """Yield the empty request, and the same object again after applying each argument."""
    data: Data = {}
    yield data
    remaining = [*(positional or _positional_fields(request))]
    for arg in args:
        path, equals, value = arg.partition("=")
        if arg.startswith("{"):
            data |= _json_object(arg)
        elif equals:
            _put(data, request, path, value)
        elif _is_boolean(request, arg):
            _put(data, request, arg, "true")
        elif arg.startswith(("request.", "response.")) and arg.split(".")[0] in fields_of(request):
            raise click.BadParameter(
                f"{quoted(arg)} has no value; expected PATH=VALUE. For an integer field, the value "
                "can start with <, <=, > or >=, and the shell then needs quotes around the argument"
            )
        elif remaining:
            is_list = is_repeated(fields_of(request)[remaining[0]][1])
            _put(data, request, remaining[0] if is_list else remaining.pop(0), arg)
        else:
            is_code = "code" in fields_of(request) and code_name(arg) in STATUS_CODES
            expected = f"code={arg}" if is_code and not arg.isdecimal() else "FIELD=VALUE"
            raise click.BadParameter(f"unexpected argument {quoted(arg)}; expected {expected}")
        yield data


def _put(data: Data, request: Descriptor, path: str, text: str) -> None:
    name, _, rest = path.partition(".")
    known = fields_of(request)
    if name not in known:
        if (bare := name.rstrip("<>! ")) in known:
            raise click.BadParameter(
                f"{quoted(name)} is not a field; expected {bare}=VALUE. An operator starts the "
                "value: ! for code, and <, <=, > or >= for an integer field of request or response"
            )
        raise click.BadParameter(unknown_name("field", name, known))
    parent, field = known[name]
    if parent:
        data = data.setdefault(parent, {})
    if is_repeated(field) and not isinstance(earlier := data.get(name, []), list | dict):
        # A repeated argument lists IDs, even if the first one looked like a count.
        del data[name]
        if earlier is not None and not is_map(field):
            data[name] = [str(earlier)]
    if is_map(field) and rest:
        data.setdefault(name, {})[rest] = _parse_value(
            field.message_type.fields_by_name["value"], text
        )
    elif rest and field.message_type is not None:
        [nested] = (
            data.setdefault(name, [{}]) if is_repeated(field) else [data.setdefault(name, {})]
        )
        _put(nested, field.message_type, rest, text)
    elif rest:
        raise click.BadParameter(f"invalid path {quoted(path)}: {name} has no fields")
    else:
        _set_field(data, field, text)


def _set_field(data: Data, field: FieldDescriptor, text: str) -> None:
    name = field.name
    if text == "null" and field.containing_type.name in RESOURCES and name not in ("id", "name"):
        data[name] = None
    elif name not in data and as_count(field, text) is not None:
        data[name] = text
    elif is_map(field):
        data.setdefault(name, {}).update(_map_entries(field, text))
    elif is_repeated(field):
        values = _json(text) if text.startswith("[") else [_parse_value(field, text)]
        data.setdefault(name, []).extend(values)
    else:
        data[name] = _parse_value(field, text)


def _map_entries(field: FieldDescriptor, text: str) -> Data:
    """Parse a map from JSON, in which an integer or a boolean needs no quotes."""
    entries = _json_object(text)
    for key, value in entries.items():
        # The values of `reply` are JSON text, so they can have any type.
        if isinstance(value, int) or (field.name == "reply" and not isinstance(value, str)):
            entries[key] = _parse_value(
                field.message_type.fields_by_name["value"], json.dumps(value)
            )
    return entries


def _parse_value(field: FieldDescriptor, text: str) -> Any:
    """Convert a value to protobuf JSON, which accepts numbers and enums as strings."""
    if field.type == field.TYPE_BOOL or field.message_type is not None:
        try:
            return json.loads(text)
        except ValueError:
            # Some messages, such as timestamps, are written as plain strings.
            return text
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
    """Return the fields that arguments can name, as {name: (parent field's name, descriptor)}.

    The parent is "" for the request's own fields. If a request has exactly one singular message
    field, such as `fault` in CreateFault, the fields of that message are included too, so that
    `code=` is short for `fault.code=`.
    """
    messages = [
        field.name
        for field in request.fields
        if field.message_type is not None and not is_repeated(field)
    ]
    fields: dict[str, tuple[str, FieldDescriptor]] = {}
    for field in request.fields:
        for inner in field.message_type.fields if messages == [field.name] else ():
            fields.setdefault(inner.name, (field.name, inner))
        fields[field.name] = ("", field)
    return fields


def _positional_fields(request: Descriptor) -> list[str]:
    """Return the fields that can be set by position."""
    return [
        name
        for name, (_, field) in fields_of(request).items()
        if field.message_type is None and field.type != field.TYPE_BOOL
    ]


def _is_boolean(request: Descriptor, name: str) -> bool:
    _, field = fields_of(request).get(name, ("", None))
    return field is not None and field.type == field.TYPE_BOOL


# ------------------------------------------------------------------------------------- completion

_COMPLETION_TIMEOUT_SECONDS = 1.0

_RESOURCE_KINDS = {
    NODE: "Instance",
    VOLUME: "Disk",
    SNAPSHOT: "DiskSnapshot",
    "before": "Fault",
    "cloud_api": "Api",
    "type": "InstanceType",
}
"""Maps a kind of ID, or another field's name, to the resource whose IDs the shell offers.

For example, a node's ID is completed from ListInstances. A field that is named after its resource,
such as `zone`, needs no entry.
"""


def complete(
    ctx: click.Context,
    args: Sequence[str],
    incomplete: str,
    rpc: str,
    positional: Sequence[str] = (),
) -> list[str]:
    """Return shell completions for a request: field names, and values from the running server."""
    from mockdriver.client import CallFailed, EndpointError  # noqa: PLC0415 - keeps --help fast

    session = Session(setting(ctx, "endpoint"), _COMPLETION_TIMEOUT_SECONDS)
    # bash splits arguments at "=", and completes only the part after it.
    *previous, last = "\0".join([*args, incomplete]).replace("\0=\0", "=").split("\0")
    try:
        method = session.rpc(rpc)
        request = method.request_type.DESCRIPTOR
        if previous and not incomplete and previous[-1] in fields_of(request):
            # The user typed `field=`, but click drops a trailing "=", so restore it.
            last = f"{previous.pop()}="
        name, equals, prefix = last.partition("=")
        if equals:
            field_prefix = f"{name}=" if "=" in incomplete else ""
            return [field_prefix + value for value in _candidates(session, method, name, prefix)]
        used = sum("=" not in arg and not _is_boolean(request, arg) for arg in previous)
        next_field = [*(positional or _positional_fields(request))][used : used + 1]
        completions = [
            value for name in next_field for value in _candidates(session, method, name, last)
        ]
        fields = (name if _is_boolean(request, name) else f"{name}=" for name in fields_of(request))
        completions += [field for field in fields if field.startswith(last)]
        if len(completions) == 1 and completions[0].endswith("="):
            # A shell would append a space to a lone `field=`, so also offer `field=value`.
            values = _candidates(session, method, completions[0][:-1], "") or ["..."]
            completions += [completions[0] + value for value in values]
        return completions
    except (CallFailed, EndpointError, click.UsageError):
        return []
    finally:
        session.close()


def _candidates(session: Session, method: Method, path: str, prefix: str) -> list[str]:
    from grpc import StatusCode  # noqa: PLC0415 - keeps --help fast

    message = method.request_type.DESCRIPTOR
    for name in path.split("."):
        known = {} if message is None else fields_of(message)
        if name not in known:
            return []
        _, field = known[name]
        message = field.message_type
    if field.enum_type is not None:
        values = list(field.enum_type.values_by_name)
    elif field.type == field.TYPE_BOOL:
        values = ["true", "false"]
    elif field.name == "code":
        values = [code.name for code in StatusCode]
    elif field.name == "rpc":
        values = [
            name.partition(".")[2]
            for name, rpc in session.rpcs.items()
            if rpc.path.startswith("/csi.")
        ]
    else:
        values = _ids(session, method, field.name, prefix)
    return [value for value in values if value.startswith(prefix)]


def _ids(session: Session, method: Method, field: str, prefix: str) -> list[str]:
    """List the server's IDs for the kind of resource that a field refers to.

    For a field named `id` or `name`, the RPC determines the kind. For example, the `id` of
    ChangeDisk is completed from ListDisks.
    """
    kind = _RESOURCE_KINDS.get(kind_of(field) or field, field.title().replace("_", ""))
    if field in ("id", "name"):
        kind = re.sub("^[A-Z][a-z]+|s$", "", method.name)
    lists = [rpc for name, rpc in session.rpcs.items() if name.endswith(f".List{kind}s")]
    if not lists:
        return []
    query = {"id": f"{prefix}*", "page_size": 200}
    known = lists[0].request_type.DESCRIPTOR.fields_by_name
    response = lists[0](**{name: value for name, value in query.items() if name in known})
    items: Any = next((value for field, value in response.ListFields() if is_repeated(field)), [])
    return [getattr(item, "id", "") or item.name for item in items]
