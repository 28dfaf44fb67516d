"""Builds the warnings that `ctl` prints for ineffective arguments and incomplete results."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import click

from mockdriver.cli.ctl.field_help import OUTPUT_ONLY_FAULT_FIELDS
from mockdriver.cli.ctl.requests import Data
from mockdriver.message_text import printable, quoted
from mockdriver.validation.request_fields import COUNT_FIELDS, MAX_COUNT, can_be_cleared


def before_call(rpc: str, data: Data) -> list[str]:
    """Return warnings about arguments that have no effect.

    `data` is the request in protobuf JSON form. The caller must already have validated it.
    """
    from mockdriver.client.calls import expectation_warnings  # noqa: PLC0415 - keeps --help fast
    from mockdriver.client.warning_reporter import (  # noqa: PLC0415
        ZERO_TIMES_NOTICE,
        blank_warnings,
    )

    if rpc in ("CreateFault", "UpdateFault"):
        fault = data.get("fault") or {}
        if fault.get("times") in (0, "0"):
            _print_notice(ZERO_TIMES_NOTICE)
        ignored = [name for name in OUTPUT_ONLY_FAULT_FIELDS if name in fault]
        return [
            *blank_warnings(fault, is_fault=True),
            *(f"{name} is output only and was ignored" for name in ignored),
        ]
    if rpc.startswith(("Add", "Change")):
        for text in (*_misread_names(data), *_ignored_nulls(rpc, data)):
            _print_notice(text)
        return []
    if rpc in ("ListMounts", "GetTimeline"):
        return blank_warnings(data)
    at_least = 0 if data.get("at_least") in (0, "0") else None
    return [
        *blank_warnings(data.get("filter") or {}),
        *expectation_warnings(at_least, data.get("in_this_order") or ()),
    ]


def _ignored_nulls(rpc: str, data: Data) -> Iterator[str]:
    from mockdriver.control.v1 import cloud_pb2  # noqa: PLC0415 - keeps --help fast

    if resource := getattr(cloud_pb2, rpc.removeprefix("Change"), None):
        for field in resource.DESCRIPTOR.fields:
            if data.get(field.name, "") is None and not can_be_cleared(field):
                yield f"{field.name}: cannot be cleared, so null keeps its value"


def _misread_names(data: Data) -> Iterator[str]:
    """Point out values such as `a,b` and `none`, which the server would take for one name."""
    for name, value in data.items():
        match value:
            case [str(text)] if "," in text:
                yield f"{name}: {quoted(text)} is read as one name; repeat {name}= for each one"
            case [str(text)] if text.lower() in ("none", "null", "true", "false"):
                yield f"{name}: {quoted(text)} is read as a name; for no items, write {name}=[]"
            case [str(text)] if name in COUNT_FIELDS and text.isdecimal():
                yield f"{name}: {quoted(text)} is read as an ID; a count is at most {MAX_COUNT}"
            case str(text) if name in ("zone", "boot_disk") and text.lower() in ("none", "null"):
                yield f"{name}: {quoted(text)} is read as a name; for no value, write {name}=null"
            case dict() if "null" in value.values():
                yield f'{name}: "null" is stored as text; to remove an entry, pass the whole map'


def before_stream(count: Any) -> list[str]:
    """Return the warnings about a stream's filter, given the CountCalls response for it."""
    from mockdriver.client.encoding import watch_warnings  # noqa: PLC0415 - keeps --help fast

    return watch_warnings(count)


def after_call(request: Any, response: Any) -> list[str]:
    """Return the server's warnings, and the reasons why a query's result is incomplete.

    Notices are printed at once, because they do not affect the exit code.
    """
    from mockdriver.client.timeline import missing_events  # noqa: PLC0415 - keeps --help fast
    from mockdriver.client.warning_reporter import response_warnings  # noqa: PLC0415

    for notice in getattr(response, "notices", ()):
        _print_notice(notice)
    warnings = response_warnings(response)
    if response.DESCRIPTOR.name == "Timeline":
        return [*warnings, *missing_events(response, request.limit)]
    is_list = response.DESCRIPTOR.name == "ListCallsResponse"
    if is_list and 0 < request.limit == len(response.calls) and not response.has_gap:
        return warnings
    if reason := getattr(response, "incomplete", ""):
        warnings.append(f"the result may be incomplete: {reason}")
    if is_list and response.total > len(response.calls):
        warnings.append(f"the result omits the oldest of {response.total} matching calls")
    return warnings


def _print_notice(text: str) -> None:
    click.echo(f"notice: {printable(text)}", err=True)
