"""Builds scenarios, and sends one request the way that each interface does."""

import json
from copy import deepcopy
from functools import cache

from mockdriver.cli.ctl import requests
from mockdriver.cli.ctl.session import Session
from mockdriver.client.rpc import RpcCallable
from mockdriver.cloud import CallContext
from mockdriver.scenario.document.reader import read_document
from mockdriver.story.control_verbs import RPCS, named_arguments, requests_of
from tests.control.small_server import SmallServer
from tests.settings.table import BASE

_VERBS = {method.name: verb for verb, method in RPCS.items()}


def section(data, path):
    """Return the value at a path such as `cloud.disks.0`, creating missing mappings."""
    for step in filter(None, path.split(".")):
        data = data[int(step)] if isinstance(data, list) else data.setdefault(step, {})
    return data


def scenario(*layers):
    """Return BASE with the values that each layer has, by path."""
    data = deepcopy(BASE)
    for layer in layers:
        for path, value in layer.items():
            parent, _, key = path.rpartition(".")
            section(data, parent)[int(key) if key.isdecimal() else key] = deepcopy(value)
    return data


def server_with(*layers):
    return SmallServer(json.dumps(scenario(*layers)))


@cache
def _client_rpc(rpc):
    session = Session("/unused")
    try:
        return session.rpc(rpc)
    finally:
        session.close()


def python(rpc, fields):
    return [RpcCallable(_client_rpc(rpc).request_type, lambda request: request)(**fields)]


def ctl(rpc, fields):
    words = [
        f"{key}={value if isinstance(value, str) else json.dumps(value)}"
        for key, value in fields.items()
    ]
    return [requests.read(_client_rpc(rpc), words)]


def story(rpc, fields):
    verb, written = _VERBS[rpc], read_document(json.dumps(fields), "story").data
    return [item.message for item in requests_of(verb, named_arguments(verb, written))]


INTERFACES = (python, ctl, story)


def send(server, interface, rpc, fields):
    """Send the requests that an interface builds, and return the responses."""
    service = RPCS[_VERBS[rpc]].containing_service.name
    caller = CallContext(server.runtime)
    return [server.control.call(service, rpc, item, caller) for item in interface(rpc, fields)]
