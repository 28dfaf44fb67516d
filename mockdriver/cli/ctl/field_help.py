"""Describes RPCs and their request fields, using the comments in the .proto files."""

from __future__ import annotations

from typing import Any

import click

from mockdriver.cli.ctl.requests import FieldDescriptor, Method, fields_of
from mockdriver.control.v1 import is_request_field
from mockdriver.descriptors import is_map, is_repeated

OUTPUT_ONLY_FAULT_FIELDS = ("matched", "acted", "warnings", "notices")
"""Fields of a Fault that the server sets.

It ignores them in requests, so that a client can send back a fault that it has read.
"""


def input_fields(method: Method) -> dict[str, FieldDescriptor]:
    """Return the fields that have an effect in a request."""
    return {
        name: field
        for name, (_, field) in fields_of(method.request_type.DESCRIPTOR).items()
        if is_request_field(field)
        and not (field.containing_type.name == "Fault" and name in OUTPUT_ONLY_FAULT_FIELDS)
    }


def write_fields(formatter: click.HelpFormatter, method: Method) -> None:
    rows = [
        (_usage(field), _description(f"{field.containing_type.name}.{name}"))
        for name, field in input_fields(method).items()
    ]
    if rows:
        with formatter.section("Fields"):
            formatter.write_dl(rows)


def rpc_help(ctx: click.Context, method: Method) -> str:
    formatter = ctx.make_formatter()
    formatter.write_usage(ctx.command_path, f"{method.name} [VALUE]... [FIELD=VALUE]...")
    if description := _description(method.path.rpartition(".")[2].replace("/", ".")):
        formatter.write_paragraph()
        with formatter.indentation():
            formatter.write_text(description)
    write_fields(formatter, method)
    return formatter.getvalue().rstrip("\n")


def _description(name: str) -> str:
    from mockdriver.client import control_rpcs, csi_rpcs  # noqa: PLC0415 - keeps --help fast

    return control_rpcs.DESCRIPTIONS.get(name) or csi_rpcs.DESCRIPTIONS.get(name, "")


def _usage(field: Any) -> str:
    """Return the form of a field's argument, such as `size_gib=NUMBER`."""
    if is_map(field):
        return f"{field.name}.KEY=VALUE"
    if field.type == field.TYPE_BOOL:
        return str(field.name)
    if field.message_type is not None:
        return f"{field.name}.FIELD=VALUE"
    value = "STRING" if field.type == field.TYPE_STRING else "NAME" if field.enum_type else "NUMBER"
    return f"{field.name}={value}{'...' if is_repeated(field) else ''}"
