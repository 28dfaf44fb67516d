"""Turns story steps into control API requests.

A step's verb is the key that names its action, such as `attach`. Every unary RPC is a verb, named
in snake case, and its request fields are the verb's arguments. A new RPC or field therefore needs
no change here. `FORMS` lists the verbs whose names or arguments differ from those of their RPC.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import cache
from typing import Annotated, Any, NamedTuple

from google.protobuf.descriptor import FieldDescriptor, MethodDescriptor
from google.protobuf.message_factory import GetMessageClass
from pydantic import AfterValidator

from mockdriver.control.messages import to_dict
from mockdriver.control.services import DESCRIPTORS
from mockdriver.control.v1 import is_request_field
from mockdriver.descriptors import is_repeated
from mockdriver.durations import format_duration
from mockdriver.story.shorthands import EXTRA_ARGUMENTS, expand
from mockdriver.validation.dropped_values import dropped_values
from mockdriver.validation.errors import InvalidInput, Problem, raise_if_any, unknown_name_error
from mockdriver.validation.field_types import Seconds
from mockdriver.validation.keys import by_fold, respell
from mockdriver.validation.models import validate
from mockdriver.validation.proto_json import field_json, fill
from mockdriver.validation.request_fields import can_be_cleared, rewrite

RPCS: Mapping[str, MethodDescriptor] = {
    re.sub(r"(?<=.)([A-Z])", r"_\1", method.name).lower(): method
    for service in DESCRIPTORS.values()
    for method in service.methods
    if not method.server_streaming
}


class Request(NamedTuple):
    """A control API call: the verb of its RPC, and its request message."""

    verb: str
    message: Any


class Form(NamedTuple):
    """One variant of a verb: its RPC, a map from argument names to fields, and default values."""

    rpc: str
    fields: Mapping[str, str] = {}
    defaults: Mapping[str, Any] = {}


FORMS: Mapping[str, tuple[Form, ...]] = {
    "attach": (Form("attach", defaults={"wait": True}),),
    "detach": (Form("detach", defaults={"wait": True}),),
    "terminate_instance": (Form("remove_instance", {"instance": "id"}),),
    "stop_instance": (Form("stop_instance", {"instance": "id"}),),
    "start_instance": (Form("start_instance", {"instance": "id"}),),
    "reboot_instance": (Form("reboot_instance", {"instance": "id"}),),
    "edit_instance_type": (
        Form("change_instance_type", {"type": "name"}),
        Form("change_instance", {"instance": "id"}),
    ),
    "release": (Form("release"), Form("release_barrier")),
    "add_fault": (Form("create_fault"),),
    "hold": (Form("create_fault", {"barrier": "hold"}),),
    "clear_faults": (Form("clear_faults"), Form("delete_fault")),
    "wait_for_calls": (Form("wait_for_calls"), Form("wait_for_held", {"count": "calls"})),
    "calls": (Form("list_calls", defaults={"limit": 3}), Form("expect_calls")),
    "advance": (Form("advance_clock"),),
}
"""The verbs that differ from their RPC. A step uses the first form that accepts its arguments."""

CONTROL_VERBS = tuple(dict.fromkeys((*FORMS, *RPCS)))

_Duration = Annotated[Seconds, AfterValidator(format_duration)]
_DURATION_FIELDS = ("by", "timeout", "delay", "max_delay")
"""The request fields that hold a duration as a string.

They are validated when the story is loaded. The server validates other strings when the step runs.
"""


def forms_of(verb: str) -> tuple[Form, ...]:
    return FORMS.get(verb, (Form(verb),))


@cache
def arguments_of(verb: str) -> Mapping[str, FieldDescriptor]:
    """Return the request fields that a verb accepts, by argument name."""
    arguments: dict[str, FieldDescriptor] = {}
    for form in forms_of(verb):
        names = {field: argument for argument, field in form.fields.items()}
        arguments |= {
            names.get(name, name): field for name, (_, field) in _fields(form.rpc).items()
        }
    return arguments


def named_arguments(verb: str, arguments: object) -> dict[str, Any]:
    """Return a step's arguments under their canonical names. Raises InvalidInput.

    If a verb has only one argument, the step may omit its name, as in `advance: 30s`. An argument
    set to null is dropped, unless it clears its field, as `slots: null` does.
    """
    fields, names = arguments_of(verb), _argument_names(verb)
    if len(fields) == 1 and not isinstance(arguments, dict):
        arguments = {names[0]: arguments}
    return {
        name: value
        for name, value in respell(validate(dict[str, Any], arguments), _spellings(verb)).items()
        if value is not None
        or name not in names
        or (name in fields and can_be_cleared(fields[name]))
    }


def requests_of(
    verb: str, arguments: dict[str, Any], *, warnings: list[str] | None = None
) -> tuple[Request, ...]:
    """Return the calls that a step makes. Raises InvalidInput.

    `warnings` gets a warning for each value that another argument overrides.
    """
    return tuple(_request(*call, warnings) for call in expand(verb, arguments))


@cache
def _spellings(verb: str) -> Mapping[str, str]:
    return by_fold(_argument_names(verb))


@cache
def _argument_names(verb: str) -> tuple[str, ...]:
    return (*arguments_of(verb), *EXTRA_ARGUMENTS.get(verb, ()))


@cache
def _fields(rpc: str) -> Mapping[str, tuple[str, FieldDescriptor]]:
    """Return a request's fields by name, including the fields of its nested messages.

    A step writes nested fields as if they were top-level arguments. Each value is a pair: the name
    of the parent field ("" at the top level) and the field's descriptor.
    """
    top_level: Any = RPCS[rpc].input_type.fields
    nested = {
        field.name: (parent.name, field)
        for parent in top_level
        if parent.message_type is not None and not is_repeated(parent)
        for field in parent.message_type.fields
        if is_request_field(field)
    }
    return nested | {field.name: ("", field) for field in top_level if is_request_field(field)}


def _request(verb: str, arguments: Mapping[str, Any], warnings: list[str] | None) -> Request:
    def unaccepted(form: Form) -> int:
        return sum(form.fields.get(name, name) not in _fields(form.rpc) for name in arguments)

    form = min(forms_of(verb), key=unaccepted)
    message = GetMessageClass(RPCS[form.rpc].input_type)()
    problems: list[Problem] = []
    stages = []
    for argument, value in {**form.defaults, **arguments}.items():
        try:
            fill(message, _argument_json(verb, form, argument, value))
        except InvalidInput as invalid:
            problems += invalid.inside(argument).problems
        if warnings is not None:
            stages.append(to_dict(message))
    raise_if_any(problems)
    if warnings is not None:
        warnings += dropped_values(message.DESCRIPTOR, stages)
    return Request(form.rpc, message)


def _argument_json(verb: str, form: Form, argument: str, value: object) -> dict[str, Any]:
    """Return the part of a request that one argument sets."""
    name, fields = form.fields.get(argument, argument), _fields(form.rpc)
    if name not in fields:
        if argument in _argument_names(verb):
            raise InvalidInput((), f"{argument} cannot be combined with the other arguments")
        raise InvalidInput((), unknown_name_error("argument", argument, _argument_names(verb)))
    parent, field = fields[name]
    name, value = rewrite(field, value)
    if name in _DURATION_FIELDS:
        data = {name: validate(_Duration, value)}
    else:
        data = {name: field_json(fields[name][1], value)}
    return {parent: data} if parent else data
