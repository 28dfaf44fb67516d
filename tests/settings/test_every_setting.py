"""Each setting in table.py has the same effect however it reaches the server."""

import json
import re
from contextlib import suppress
from pathlib import Path

import pytest

from mockdriver.cli.serve import serve
from mockdriver.cloud.errors import CloudError
from mockdriver.control.services import DESCRIPTORS
from mockdriver.control.v1 import cloud_pb2, faults_pb2, is_request_field
from mockdriver.scenario.model import ScenarioModel
from mockdriver.testing import start
from mockdriver.testing.options import ServeOptions, arguments, known_options
from mockdriver.validation.errors import ScenarioErrors
from tests.control.persisted_server import PersistedServer
from tests.control.small_server import SmallServer
from tests.settings.interfaces import INTERFACES, scenario, section, send, server_with
from tests.settings.probes import observe
from tests.settings.table import GROUP, OPTIONS, REQUESTS, SCENARIO_KEYS, WITHOUT_PROBE

ROWS = [(path, row) for path, rows in SCENARIO_KEYS.items() for row in rows]
ALL_OPTIONS = {row.key: row.value for row in OPTIONS}


def routes(text, directory):
    """Yield a server for each way in which a scenario can reach one."""
    server = SmallServer(text)
    exported = server.call("State.ExportScenario").yaml
    yield "startup", server
    server.call("State.Reset")
    yield "reset", server
    server = server_with()
    server.call("State.LoadScenario", yaml=text)
    yield "load", server
    server = server_with()
    server.call("State.Reset", next_test={"scenario": {"yaml": text}})
    yield "reuse", server
    yield "export", SmallServer(exported)
    PersistedServer(directory / "state", text).state.close()
    yield "--state", PersistedServer(directory / "state", text)


def as_request(path, row):
    """Return a scenario without a row's setting, and the RPC and fields that apply it, or None."""
    before, change = scenario(row.given), {row.key: row.value}
    whole = section(scenario(row.given), path) | change
    match path.split("."):
        case ["cloud"] if row.key in cloud_pb2.CloudSettings.DESCRIPTOR.fields_by_name:
            return before, "ChangeCloudSettings", change
        case [_, "instance_types" | "disk_types" as kind, name]:
            rpc = "ChangeDiskType" if kind == "disk_types" else "ChangeInstanceType"
            return before, rpc, {"name": name} | change
        case [_, "instances" | "disks" | "snapshots" as kind, _] if row.given != GROUP:
            del before["cloud"][kind][0]
            rpcs = {"instances": "AddInstance", "disks": "AddDisk", "snapshots": "AddDiskSnapshot"}
            return before, rpcs[kind], whole
        case [_, "transitions"]:
            return before, "SetTransitions", change
        case [_, "api", api]:
            return before, "SetQuota", {"api": api, "quota": whole}
        case ["faults", _]:
            return before | {"faults": []}, "CreateFault", {"fault": whole}


def assert_probe_needs_setting(row):
    with suppress(CloudError, ScenarioErrors):  # Some rows are invalid without their setting.
        assert observe(row.probe, server_with(row.given)) != row.expected


def assert_effect_of_request(row, before, rpc, fields):
    for interface in INTERFACES:
        server = SmallServer(json.dumps(before))
        [response] = send(server, interface, rpc, fields)
        assert not getattr(response, "warnings", ())
        assert observe(row.probe, server) == row.expected, interface.__name__


@pytest.mark.parametrize(("path", "row"), ROWS, ids=[f"{path}.{row.key}" for path, row in ROWS])
def test_scenario_key_takes_effect(path, row, tmp_path):
    assert_probe_needs_setting(row)
    text = json.dumps(scenario(row.given, {f"{path}.{row.key}": row.value}))
    for route, server in routes(text, tmp_path):
        assert not server.call("State.GetServer").scenario_warnings, route
        assert observe(row.probe, server) == row.expected, route
    if request := as_request(path, row):
        assert_effect_of_request(row, *request)


@pytest.mark.parametrize("row", REQUESTS, ids=lambda row: row.key)
def test_request_takes_effect(row):
    assert_probe_needs_setting(row)
    assert_effect_of_request(row, scenario(row.given), row.key, row.value)


@pytest.mark.usefixtures("forked_drivers")
def test_options_take_effect_and_survive_a_new_state():
    with start(**ALL_OPTIONS, strict=True) as driver:
        exported = driver.control.state.ExportScenario().yaml
        for change in (
            lambda: None,
            driver.reset,
            lambda: driver.load("empty-nodes"),
            lambda: driver.load(exported),
        ):
            change()
            for row in OPTIONS:
                assert row.probe(driver) == row.expected, row.key


def schema_keys(node, definitions, path=""):
    """Yield the paths of the keys that hold values, with `*` for a list index or a name."""
    for variant in node.get("anyOf", ()):
        if "$ref" not in variant or not any("items" in item for item in node["anyOf"]):
            yield from schema_keys(variant, definitions, path)
    if "$ref" in node:
        yield from schema_keys(definitions[node["$ref"].rpartition("/")[2]], definitions, path)
    if isinstance(item := node.get("items") or node.get("additionalProperties"), dict):
        yield from schema_keys(item, definitions, f"{path}*.")
    for key, child in node.get("properties", {}).items():
        yield from list(schema_keys(child, definitions, f"{path}{key}.")) or [path + key]


def all_settings():
    schema = ScenarioModel.model_json_schema()
    yield from schema_keys(schema, schema["$defs"])
    yield from (parameter.opts[0] for parameter in serve.params)
    yield from ServeOptions.__annotations__
    methods = DESCRIPTORS["Cloud"].methods
    requests = [item.input_type for item in methods if not item.name.startswith(("Get", "List"))]
    for message in (*requests, cloud_pb2.Quota.DESCRIPTOR, faults_pb2.Fault.DESCRIPTOR):
        yield from (
            f"{message.name}.{item.name}" for item in message.fields if is_request_field(item)
        )


def fields_in(message):
    for field, value in message.ListFields():
        yield f"{message.DESCRIPTOR.name}.{field.name}"
        if hasattr(value, "ListFields"):
            yield from fields_in(value)


def probed_settings():
    requests = [(row.key, row.value) for row in REQUESTS]
    for path, row in ROWS:
        yield re.sub(r"\.(0|t|ssd|attach)$", ".*", path) + f".{row.key}"
        if request := as_request(path, row):
            requests.append(request[1:])
    for rpc, fields in requests:
        for interface in INTERFACES:
            yield from fields_in(*interface(rpc, fields))
    yield from ALL_OPTIONS
    yield from arguments(known_options(ALL_OPTIONS), Path())


def test_every_setting_has_a_probe_or_a_reason():
    settings = set(all_settings())
    exempt = {name for names in WITHOUT_PROBE.values() for name in names}
    assert sorted(settings - set(probed_settings()) - exempt) == []
    assert sorted(exempt - settings) == []
