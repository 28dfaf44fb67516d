"""Lists the public surface: commands, flags, Python names, RPCs, routes, metrics and manifests.

To freeze a release, save the output of `python -m tests.compat.surface` as its surface.json.
"""

from __future__ import annotations

import dis
import inspect
import json
import re
import sys
import typing
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from importlib import import_module
from importlib.metadata import entry_points
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import click
import grpc
from click.testing import CliRunner
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import (
    ProtoReflectionDescriptorDatabase,
)

from mockdriver.descriptors import is_repeated
from mockdriver.relay import relay_pb2
from tests.compat.manifests import manifest_facts
from tests.serving import serving
from tests.waiting import TIMEOUT_SECONDS, wait_until

DEPLOY = Path(__file__).parents[2] / "deploy"
GO_MODULE = Path(__file__).parents[2] / "go"
ROUTES = [
    ("GET", "/", None),
    ("GET", "/login", None),
    ("POST", "/login", ""),
    ("POST", "/api/batch", "[]"),
    ("POST", "/api/mockdriver.control.v1.Cloud/GetCloud", "{}"),
    ("GET", "/api/mockdriver.control.v1.Journal/WatchCalls", None),
]

Facts = Iterator[tuple[str, str]]
"""(section, entry) pairs, where `section` is a key of surface.json and `entry` is listed there."""


class Server:
    """A JSON client that knows the server only through gRPC reflection."""

    def __init__(self, ready: dict[str, Any], channel: grpc.Channel) -> None:
        self.ready, self.channel = ready, channel
        self.reflection = ProtoReflectionDescriptorDatabase(channel)
        self.pool = descriptor_pool.DescriptorPool(self.reflection)

    def call(self, path: str, request: dict[str, Any], node: str = "") -> dict[str, Any]:
        metadata = [("mockdriver-node", node)] if node else []
        return call(self.channel, self.pool, path, request, metadata)


def call(
    channel: grpc.Channel, pool: Any, path: str, request: Any, metadata: Any
) -> dict[str, Any]:
    """Call the RPC at `path`. Return the response as a dict, or {"refused": reason} on error."""
    service, name = path.split("/")
    try:
        method = pool.FindServiceByName(service).methods_by_name[name]
        message = message_factory.GetMessageClass(method.input_type)()
        sent = json_format.ParseDict(request, message).SerializeToString()
        got = channel.unary_unary(f"/{path}")(sent, timeout=TIMEOUT_SECONDS, metadata=metadata)
    except grpc.RpcError as error:
        return {"refused": error.code().name}
    except (KeyError, json_format.ParseError) as error:
        return {"refused": f"unknown: {error}"}
    response = message_factory.GetMessageClass(method.output_type).FromString(got)
    return json_format.MessageToDict(response, preserving_proto_field_name=True)


@contextmanager
def reflected_server(*flags: str | Path) -> Iterator[Server]:
    with serving("--ready-file", "ready.json", "--node-mounts", "none", *flags) as process:
        file = process.directory / "ready.json"
        wait_until(file.exists, "the ready file")
        ready = json.loads(file.read_text())
        with grpc.insecure_channel(ready["endpoint"]) as channel:
            yield Server(ready, channel)


def command_facts(command: click.Command, path: str) -> Facts:
    yield "commands", path
    for option in command.params:
        if isinstance(option, click.Option):
            for flag in option.opts + option.secondary_opts:
                yield "flags", f"{path} {flag}" + ("" if option.is_flag else " VALUE")
            for choice in getattr(option.type, "choices", ()):
                yield "flags", f"{path} {max(option.opts, key=len)}={choice}"
            names = [option.envvar] if isinstance(option.envvar, str) else option.envvar or ()
            yield from (("variables", f"{path} {name}") for name in names)
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from command_facts(command.get_command(context, name), f"{path} {name}")


def parameter_facts(function: Any, path: str) -> Facts:
    """Yield a function's keywords, parameter positions and number of required arguments."""
    parameters = [p for p in inspect.signature(function).parameters.values() if p.name != "self"]
    required = 0
    for index, parameter in enumerate(parameters):
        if parameter.kind is parameter.VAR_POSITIONAL:
            yield "parameters", f"{path}(*)"
        elif parameter.kind is parameter.VAR_KEYWORD:
            unpacked = re.fullmatch(r"Unpack\[(\w+)\]", str(parameter.annotation))
            keys = unpacked and inspect.unwrap(function).__globals__.get(unpacked[1])
            for key in getattr(keys, "__annotations__", ()):
                yield "parameters", f"{path}({key}=)"
        else:
            required += parameter.default is parameter.empty
            if parameter.kind is not parameter.KEYWORD_ONLY:
                yield "parameters", f"{path}({parameter.name} at {index})"
            if parameter.kind is not parameter.POSITIONAL_ONLY:
                yield "parameters", f"{path}({parameter.name}=)"
    for count in range(required, len(parameters) + 1):
        yield "parameters", f"{path} needs at most {count}"


def is_own(value: Any) -> bool:
    return str(getattr(value, "__module__", "")).startswith("mockdriver")


def assigned(class_: type) -> set[str]:
    """Return the attributes that the class's `__init__` sets."""
    init = vars(class_).get("__init__")
    steps = dis.get_instructions(init) if inspect.isfunction(init) else ()
    return {step.argval for step in steps if step.opname == "STORE_ATTR"}


def name_facts(value: Any, path: str) -> Facts:
    yield "names", path
    if inspect.isfunction(value):
        yield from parameter_facts(value, path)
    elif typing.get_origin(value) is typing.Literal:
        yield from (("names", f"{path}[{word}]") for word in typing.get_args(value))
    elif inspect.isclass(value):
        for base in filter(is_own, value.__mro__):
            for name in {*vars(base), *inspect.get_annotations(base), *assigned(base)}:
                if not name.startswith("_") or name in ("__enter__", "__iter__", "__len__"):
                    yield from name_facts(getattr(value, name, None), f"{path}.{name}")


def python_facts(server: Server) -> Facts:
    for module in map(import_module, ("mockdriver.client", "mockdriver.testing")):
        for name in module.__all__:
            yield from name_facts(getattr(module, name), f"{module.__name__}.{name}")
    client_type = import_module("mockdriver.client").ControlClient
    yield from parameter_facts(client_type.__init__, "ControlClient")
    with client_type(server.ready["endpoint"]) as client:
        for part in (name for name in vars(client) if not name.startswith("_")):
            yield from name_facts(type(getattr(client, part)), f"ControlClient().{part}")
    for point in entry_points(group="pytest11", name="mockdriver"):
        yield from (("fixtures", n) for n in vars(point.load()) if n.startswith("mockdriver"))


def field_facts(message: Any, seen: set[str]) -> Facts:
    if message.full_name in seen or not message.full_name.startswith("mockdriver."):
        return
    seen.add(message.full_name)
    for field in message.fields:
        named = field.message_type or field.enum_type
        scalar = descriptor_pb2.FieldDescriptorProto.Type.Name(field.type)[5:].lower()
        kind = ("repeated " if is_repeated(field) else "") + (named.name if named else scalar)
        name = field.full_name.removeprefix("mockdriver.control.v1.")
        yield "fields", f"{name} = {field.number}: {kind}"
        if field.message_type:
            yield from field_facts(field.message_type, seen)
        elif field.enum_type:
            yield from (("fields", f"{named.name}.{v.name} = {v.number}") for v in named.values)


def grpc_facts(server: Server) -> Facts:
    seen: set[str] = set()
    for service in server.reflection.get_services():
        for method in server.pool.FindServiceByName(service).methods:
            response = ("stream " if method.server_streaming else "") + method.output_type.name
            yield "rpcs", f"{service}/{method.name}({method.input_type.name}) {response}"
            yield from field_facts(method.input_type, seen)
            yield from field_facts(method.output_type, seen)


def relay_facts() -> Facts:
    seen: set[str] = set()
    for service in relay_pb2.DESCRIPTOR.services_by_name.values():
        for method in service.methods:
            request = "stream " * method.client_streaming + method.input_type.name
            response = "stream " * method.server_streaming + method.output_type.name
            yield "relay", f"{service.full_name}/{method.name}({request}) {response}"
            for message in (method.input_type, method.output_type):
                yield from (("relay", line) for _, line in field_facts(message, seen))


def go_facts() -> Facts:
    """Yield the Go module's exported names. go/released_test.go checks their signatures."""
    exported = r"(?m)^(?:func (?:\(\w+ \*?([A-Z]\w*)\) )?|type )([A-Z]\w*)"
    for file in GO_MODULE.glob("*.go"):
        if not file.name.endswith("_test.go"):
            for parts in re.findall(exported, file.read_text()):
                yield "go", ".".join(filter(None, parts))


@contextmanager
def http_response(url: str, method: str, path: str, body: str | None = None) -> Iterator[Any]:
    with closing(HTTPConnection(urlsplit(url).netloc, timeout=TIMEOUT_SECONDS)) as connection:
        connection.request(method, path, body, {"Content-Type": "application/json"})
        yield connection.getresponse()


def http_facts(server: Server) -> Facts:
    for method, path, body in ROUTES:
        with http_response(server.ready["dashboard"], method, path, body) as response:
            yield "routes", f"{method} {path} {response.status}"
    # Make a call and add a fault first, because some metrics have no series until then.
    server.call("csi.v1.Node/NodeGetInfo", {})
    fault = {"rpc": "Probe", "hold": "barrier"}
    server.call("mockdriver.control.v1.Faults/CreateFault", {"fault": fault})
    with http_response(server.ready["metrics"], "GET", "/metrics") as response:
        text = response.read().decode()
    yield from (("metrics", line) for line in re.findall(r"(?m)^# TYPE (csi_.*)", text))
    for name, labels in re.findall(r"(?m)^(csi_\w+)\{(.*)\}", text):
        yield from (("metrics", f"{name}{{{key}}}") for key in re.findall(r'(\w+)="', labels))


def surface() -> dict[str, list[str]]:
    with reflected_server("--dashboard=127.0.0.1:0", "--metrics=127.0.0.1:0") as server:
        facts = {*grpc_facts(server), *python_facts(server), *http_facts(server)}
        facts |= {("ready_file", key) for key in server.ready}
    (program,) = entry_points(group="console_scripts", name="mockdriver")
    facts |= set(command_facts(program.load(), "mockdriver"))
    listed = CliRunner().invoke(program.load(), ["scenarios"]).stdout
    facts |= {("shipped", name) for name in re.findall(r"(?m)^[a-z]\S+", listed)}
    facts |= {*relay_facts(), *go_facts(), *(("deploy", line) for line in manifest_facts(DEPLOY))}
    sections: dict[str, list[str]] = {}
    for section, line in sorted(facts):
        sections.setdefault(section, []).append(line)
    return sections


def differences(expected: Any, actual: Any, path: str) -> Iterator[str]:
    """Yield a message for each expected value that `actual` lacks or changes.

    Keys that only `actual` has are allowed.
    """
    if isinstance(expected, dict) and isinstance(actual, dict):
        if "refused" in actual and "refused" not in expected:
            yield f"{path}: refused, {actual['refused']}"
            return
        for key, value in expected.items():
            yield from differences(value, actual.get(key), f"{path}.{key}")
    elif isinstance(expected, list) and isinstance(actual, list) and len(expected) == len(actual):
        for index, value in enumerate(expected):
            yield from differences(value, actual[index], f"{path}[{index}]")
    elif expected != actual:
        yield f"{path}: expected {expected!r:.100}, got {actual!r:.100}"


if __name__ == "__main__":
    json.dump(surface(), sys.stdout, indent=1)
