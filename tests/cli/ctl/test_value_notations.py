"""A number or boolean means the same in a scenario, a story and `ctl`, in every notation."""

from __future__ import annotations

import json
import subprocess
import sys
from typing import get_args

import pytest

from mockdriver.cli.ctl import requests
from mockdriver.cli.ctl.session import Session
from mockdriver.control.v1 import is_request_field
from mockdriver.descriptors import is_map, is_repeated
from mockdriver.scenario.document.reader import read_document
from mockdriver.scenario.loader import loads as load_scenario
from mockdriver.story.control_verbs import RPCS as CONTROL_RPCS
from mockdriver.story.load import loads
from mockdriver.validation.models import Model, validate
from mockdriver.validation.proto_json import fill
from tests.cli.ctl.runner import ctl
from tests.serving import serving

RPCS = Session("/nowhere.sock").rpcs
VERBS = {f"{rpc.containing_service.name}.{rpc.name}": verb for verb, rpc in CONTROL_RPCS.items()}


def notations(name, type_):
    """Return a value that is valid for a field, and the ways to write it."""
    if type_ is bool:
        return True, ["true", "True", "yes", "ON", "y", "1"]
    if type_ is float:
        return 0.5, ["0.5", ".5", "5e-1"]
    if name.endswith(("_bytes", "_offset")):
        return 1024, ["1024", "0x400", "0o2000", "1.024e+03", "1Ki", "1 KiB", "1.024k"]
    integers = ["16", "016", "+16", "16.0", "0x10", "0o20", "1.6e+01"]
    return 16, [*integers, "16Gi", "16384Mi"] if name.endswith("_gib") else integers


# ------------------------------------------------------------------------------------------ models

REQUIRED_KEYS = {
    "AttachmentModel": {"disk": "d", "instance": "i"},
    "DiskModel": {"id": "d"},
    "InstanceModel": {"count": "2"},
    "InstanceRule": {"family": "m5", "slots": "1"},
    "Provider": {"source": "s", "date": "d"},
    "Publish": {"node": "i"},
    "QuotaModel": {"burst": "1", "per_second": "1"},
    "SnapshotModel": {"id": "s", "disk": "d"},
    "Unpublish": {"node": "i"},
}


def subclasses(model):
    return [model, *(item for child in model.__subclasses__() for item in subclasses(child))]


def contains(annotation, type_):
    return annotation is type_ or any(contains(item, type_) for item in get_args(annotation))


MODEL_FIELDS = [
    pytest.param(model, name, type_, id=f"{model.__name__}.{name}")
    for model in subclasses(Model)
    for name, field in model.model_fields.items()
    for type_ in (int, float)
    # Skip durations, which require a unit, and `reason`, which is an enum.
    if contains(field.annotation, type_) and not name.endswith("_seconds") and name != "reason"
]


@pytest.mark.parametrize(("model", "name", "type_"), MODEL_FIELDS)
def test_model_field_accepts_every_notation(model, name, type_):
    expected, texts = notations(name, type_)
    is_mapping = model.model_fields[name].default_factory is dict
    for text in texts:
        value = read_document(f"{{key: {text}}}" if is_mapping else text, "f").data

        parsed = validate(model, REQUIRED_KEYS.get(model.__name__, {}) | {name: value})

        assert getattr(parsed, name) == ({"key": expected} if is_mapping else expected), text


# ---------------------------------------------------------------------------------------- requests


def scalar_fields(message, parents=()):
    """Yield the path and Python type of each numeric or boolean field below a message."""
    for field in filter(is_request_field, message.fields):
        path = (*parents, field)
        item = field.message_type.fields_by_name["value"] if is_map(field) else field
        if item.message_type is not None:
            yield from scalar_fields(item.message_type, path)
        elif item.cpp_type == item.CPPTYPE_BOOL:
            yield path, bool
        elif item.cpp_type == item.CPPTYPE_DOUBLE:
            yield path, float
        elif item.cpp_type not in (item.CPPTYPE_STRING, item.CPPTYPE_ENUM):
            yield path, int


def dotted(path):
    return ".".join(f"{field.name}.key" if is_map(field) else field.name for field in path)


def nested(path, value):
    """Return request data that sets only the field at `path`."""
    for field in reversed(path):
        value = {"key": value} if is_map(field) else [value] if is_repeated(field) else value
        value = {field.name: value}
    return value


def request_from_story(rpc, data):
    """Return the request that a story step builds from `data`."""
    if rpc in VERBS:
        step = {VERBS[rpc]: data}
    else:
        step = {"call": {"rpc": rpc.partition(".")[2], "node": "i", "request": data}}
    story = {"scenario": "x", "cloud": {"instances": {"id": "i"}}, "story": [step]}
    (parsed,) = loads(json.dumps(story)).story
    if rpc in VERBS:
        return parsed.requests[0].message
    request = RPCS[rpc].request_type()
    fill(request, parsed.arguments.request)
    return request


# Stories require these fields, or give them a default that `ctl` does not.
REQUIRED_FIELDS = {
    "Cloud.Attach": {"disk": "d", "wait": True},
    "Cloud.Detach": {"disk": "d", "wait": True},
    "Cloud.SetQuota": {"api": "attach"},
    "Cloud.ChangeInstanceType": {"merge_maps": True},
}
REQUEST_FIELDS = [
    pytest.param(name, path, type_, id=f"{name}.{dotted(path)}")
    for name, rpc in RPCS.items()
    for path, type_ in scalar_fields(rpc.request_type.DESCRIPTOR)
]


@pytest.mark.parametrize(("rpc", "path", "type_"), REQUEST_FIELDS)
def test_request_field_accepts_every_notation_in_stories_and_ctl(rpc, path, type_):
    value, texts = notations(path[-1].name, type_)
    required = REQUIRED_FIELDS.get(rpc, {})
    expected = RPCS[rpc].request_type(**required | nested(path, value))
    for text in texts:
        data = required | nested(path, text)

        assert (
            requests.read(RPCS[rpc], [json.dumps(required), f"{dotted(path)}={text}"]) == expected
        )
        assert requests.read(RPCS[rpc], [json.dumps(data)]) == expected
        if rpc != "Journal.WatchCalls":  # streams are not story verbs
            assert request_from_story(rpc, data) == expected


def test_ctl_and_scenario_create_the_same_resources():
    from_file = load_scenario(
        "scenario: x\ncloud: {instance_types: {t: {gpus: 0x2}}, disks: [{id: d, size_gib: 1.5Ti}]}"
    ).start.store
    with serving() as server:
        options = ("--endpoint", str(server.path), "-o", "json")
        instance_type = ctl("call", "AddInstanceType", "t", "gpus=0x2", *options).data
        disk = ctl("call", "AddDisk", "d", "size_gib=1.5Ti", *options).data

    assert instance_type["gpus"] == from_file.instance_types["t"].gpus == 2
    assert disk["size_gib"] == from_file.disks["d"].size_gib == 1536


@pytest.mark.parametrize(
    ("args", "expected"),
    [
        (["d", "size_gib=1_0"], {"id": "d", "size_gib": 10}),
        (["d", "boot=null"], {"id": "d"}),
        (['{"sizeGib": 3, "size_bytes": null, "tags": null}'], {"size_gib": 3, "no_tags": True}),
        (['{"sizeGib": "3Gi"}'], {"size_gib": 3}),
        (["0x10", "tags.a=10Gi", "zone=yes"], {"id": "0x10", "tags": {"a": "10Gi"}, "zone": "yes"}),
    ],
)
def test_ctl_accepts_protobuf_json_values_and_leaves_strings_unchanged(args, expected):
    method = RPCS["Cloud.AddDisk"]

    assert requests.read(method, args) == method.request_type(**expected)


@pytest.mark.parametrize(
    ("argument", "error"),
    [
        ("size_gib=10G", 'size_gib: "10G" is not allowed; expected a whole number of GiB'),
        ("size_bytes=1gig", 'size_bytes: "1gig" is not allowed; expected one of the units k, M'),
        ("max_attachments=1Ki", "max_attachments"),
    ],
)
def test_invalid_quantity_is_a_usage_error(fake, argument, error):
    result = ctl("call", "AddDisk", "d", argument, at=fake)

    assert (result.exit_code, fake.requests) == (2, [])
    assert error in result.stderr


def test_ctl_parses_values_without_importing_pydantic():
    code = (
        "import sys; from mockdriver.cli.ctl import requests, session; "
        "requests.read(session.Session('/nowhere.sock').rpc('AddDisk'), ['size_gib=1Gi']); "
        "print('pydantic' in sys.modules)"
    )

    assert subprocess.check_output([sys.executable, "-c", code], text=True) == "False\n"
