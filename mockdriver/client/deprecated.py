"""The client methods of release ae3c9b1, forwarded to the RPCs that replaced them."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial, wraps
from typing import Any, Self, TypeVar, cast

from google.protobuf.message import Message

from mockdriver.client.calls import Call, expectation_warnings, filter_message, order_messages
from mockdriver.client.encoding import duration, fault_message
from mockdriver.client.errors import CallsNotAsExpected
from mockdriver.client.rpc import ResponseStream
from mockdriver.client.warning_reporter import blank_warnings
from mockdriver.control.v1 import cloud_pb2, faults_pb2, journal_pb2
from mockdriver.deprecated import Attribute, warn, with_attributes

_Function = TypeVar("_Function", bound=Callable[..., Any])


def _adapted(rpc: str, method: Callable[..., Any]) -> Attribute:
    """Return a deprecated method that calls `method(<the RPC named rpc>, *args, **kwargs)`."""
    return Attribute(f"{rpc}()", lambda service: partial(method, getattr(service, rpc)))


def _alias(rpc: str, *positional: str, returns: str = "", **fixed: Any) -> Attribute:
    """Return a deprecated method that passes its arguments to `rpc` as request fields.

    `positional` names the fields that positional arguments set, and `fixed` holds fields that are
    always sent. If `returns` names a response field, the method returns only that field.
    """

    def method(call: Any, /, *values: Any, **fields: Any) -> Any:
        if len(values) > len(positional):
            raise TypeError(f"too many positional arguments; expected ({', '.join(positional)})")
        named = dict(zip(positional, values, strict=False))
        if returns:
            value = getattr(call.all(**named, **fields, **fixed), returns)
            return value if isinstance(value, int) else list(value)
        response: Message = call(**named, **fields, **fixed)
        if hasattr(response, "notices"):
            # They are already printed, and callers compare the result with that of a later read.
            response.ClearField("notices")
        return response if response.DESCRIPTOR.fields else None

    return _adapted(rpc, method)


def _add_network_interface(rpc: Any, instance: str, id: str = "") -> Any:
    return rpc(instance=instance, id=id).network_interfaces[0]


def _set_quota(rpc: Any, api: str, *, delay: Any = "", **quota: Any) -> Any:
    return rpc(api=api, quota={**quota, "delay": duration(delay) if delay else ""})


def _update_fault(call: Any, *, rpc: str = "", cloud_api: str = "", **fields: Any) -> Any:
    return call(fault=fault_message(rpc or cloud_api, fields))


def _explain(call: Any, rpc: str = "", request: Any = None, **fields: Any) -> Any:
    return call(rpc=rpc, request="" if request is None else json.dumps(request), **fields)


def _wait_for_held(rpc: Any, barrier: str, calls: int = 1, *, timeout_seconds: float = 10) -> Any:
    return rpc(barrier=barrier, calls=calls, timeout=duration(timeout_seconds))


def _reset(rpc: Any, *parts: str) -> None:
    rpc(parts=parts)


def _fault_field(name: str, fault: Any) -> Any:
    return getattr(fault._current(), name)


CLOUD = {
    "summary": _alias("GetCloud"),
    "zones": _alias("ListZones", returns="zones"),
    "add_zone": _alias("AddZone", "name"),
    "remove_zone": _alias("RemoveZone", "name"),
    "instance_types": _alias("ListInstanceTypes", returns="instance_types"),
    "instance_type": _alias("GetInstanceType", "name"),
    "add_instance_type": _adapted(
        "AddInstanceType", lambda rpc, name, **fields: rpc(instance_type={"name": name, **fields})
    ),
    "change_instance_type": _alias("ChangeInstanceType", "name"),
    "remove_instance_type": _alias("RemoveInstanceType", "name"),
    "instances": _alias("ListInstances", "id", returns="instances"),
    "instance_page": _alias("ListInstances", "id"),
    "instance": _alias("GetInstance", "id"),
    "add_instance": _alias("AddInstance", "id"),
    "change_instance": _alias("ChangeInstance", "id"),
    "remove_instance": _alias("RemoveInstance", "id"),
    "node_info": _alias("GetNodeInfo", "node_id"),
    "network_interfaces": _alias("ListNetworkInterfaces", "instance", returns="network_interfaces"),
    "add_network_interface": _adapted("AddNetworkInterface", _add_network_interface),
    "add_network_interfaces": _alias(
        "AddNetworkInterface", "instance", "count", returns="network_interfaces"
    ),
    "remove_network_interface": _alias("RemoveNetworkInterface", "instance", "id"),
    "remove_network_interfaces": _alias("RemoveNetworkInterface", "instance", "count"),
    "disks": _alias("ListDisks", "id", returns="disks"),
    "disk_page": _alias("ListDisks", "id"),
    "disk": _alias("GetDisk", "id"),
    "add_disk": _alias("AddDisk", "id"),
    "change_disk": _alias("ChangeDisk", "id"),
    "remove_disk": _alias("RemoveDisk", "id"),
    "attachments": _alias("ListAttachments", returns="attachments"),
    "attachment": _alias("GetAttachment", "instance", "disk"),
    "change_attachment": _alias("ChangeAttachment", "instance", "disk"),
    "release": _alias("Release", returns="released"),
    "transitions": _alias("GetTransitions"),
    "set_transitions": _alias("SetTransitions"),
    "apis": _alias("ListApis", returns="apis"),
    "set_quota": _adapted("SetQuota", _set_quota),
}
FAULTS = {
    "list": _alias("ListFaults", returns="faults"),
    "get": _alias("GetFault", "name"),
    "update": _adapted("UpdateFault", _update_fault),
    "enable": _alias("EnableFault", "name", enabled=True),
    "disable": _alias("EnableFault", "name", enabled=False),
    "delete": _alias("DeleteFault", "name"),
    "clear": _alias("ClearFaults", returns="removed"),
    "explain": _adapted("ExplainFaults", _explain),
    "barriers": _alias("ListBarriers", returns="barriers"),
    "wait_for_held": _adapted("WaitForHeld", _wait_for_held),
    "release": _alias("ReleaseBarrier", "barrier", "calls", returns="released"),
}
STATE = {
    "server": _alias("GetServer"),
    "scenario": _alias("GetScenario"),
    "load": _alias("LoadScenario"),
    "export": _alias("ExportScenario", "name"),
    "reset": _adapted("Reset", _reset),
    "snapshot": _alias("SaveSnapshot", "name"),
    "restore": _alias("RestoreSnapshot", "name"),
    "snapshots": _alias("ListSnapshots", returns="snapshots"),
    "delete_snapshot": _alias("DeleteSnapshot", "name"),
    "restart_driver": _alias("RestartDriver"),
}
CLOCK = {"reading": _alias("GetClock"), "stop": _alias("StopClock"), "start": _alias("StartClock")}
ACTIVE_FAULT = {
    name: Attribute(f"faults.GetFault(name=...).{name}", partial(_fault_field, name))
    for name in faults_pb2.Fault.DESCRIPTOR.fields_by_name
    if name not in ("name", "matched", "acted", "warnings", "notices")
}
"""Keeps the fields of the Fault message readable on ActiveFault.

In earlier releases, `faults.add` returned that message.
"""

with_published_volume_ids = with_attributes(
    {
        "published_volume_ids": Attribute(
            "published_volumes",
            lambda info: [getattr(item, "volume_id", item) for item in info.published_volumes],
        )
    }
)
"""A class decorator that adds `published_volume_ids`, the field's name in KEP-6011.

CSI 1.14.0 renamed the field to `published_volumes`.
"""
with_published_volume_ids(cloud_pb2.NodeInfo)


def accepts_cloud_api(add: _Function) -> _Function:
    """Let `faults.add` take its target as `cloud_api=`."""

    @wraps(add)
    def method(self: object, *target: str, **fields: Any) -> Any:
        if "cloud_api" in fields and not target and "rpc" not in fields:
            warn("faults.add(cloud_api=NAME)", "faults.add(NAME)")
            target = (fields.pop("cloud_api"),)
        return add(self, *target, **fields)

    return cast(_Function, method)


@dataclass(frozen=True)
class Expectation:
    """The result of the deprecated `control.calls.expect`. It is true if the calls matched."""

    met: bool
    count: int
    problem: str
    nearest: tuple[Call, ...]

    def __bool__(self) -> bool:
        return self.met

    def __str__(self) -> str:
        return "\n  ".join([self.problem or "as expected", *map(str, self.nearest)])

    def require(self) -> None:
        if not self.met:
            raise CallsNotAsExpected(str(self))


class Watch(Iterator[Call]):
    """The result of the deprecated `control.calls.watch`."""

    def __init__(self, stream: ResponseStream[journal_pb2.Call]) -> None:
        self._stream = stream

    def __next__(self) -> Call:
        return Call(next(self._stream))

    def cancel(self) -> None:
        self._stream.cancel()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.cancel()


def _split(fields: Any, *request_fields: str) -> dict[str, Any]:
    """Split keyword arguments into the fields of a journal request.

    Those named in `request_fields` stay at the top level, and the others become its `filter`.
    """
    request = {name: fields.pop(name) for name in request_fields if name in fields}
    return {**request, "filter": filter_message(fields)}


def _expect(client: Any, *, in_this_order: Any = (), **fields: Any) -> Expectation:
    client.warnings.report(
        [*blank_warnings(fields), *expectation_warnings(fields.get("at_least"), in_this_order)]
    )
    request = _split(fields, "exactly", "at_least", "at_most", "never")
    response = client.journal.ExpectCalls(in_this_order=order_messages(in_this_order), **request)
    client.warnings.check(response)
    return Expectation(
        response.met, response.count, response.problem, tuple(map(Call, response.nearest))
    )


def _wait(client: Any, count: int = 1, **fields: Any) -> Any:
    options = {name: fields.pop(name) for name in ("timeout_seconds", "arrived") if name in fields}
    return client.calls(**fields).wait(count, **options)


def _watch(client: Any, *, timeout_seconds: float | None = None, **fields: Any) -> Watch:
    return Watch(client.journal.WatchCalls.within(timeout_seconds)(**_split(fields, "from_start")))


def _client_alias(replacement: str, method: Callable[..., Any]) -> Attribute:
    return Attribute(replacement, lambda bound: partial(method, *bound.args))


CALLS = {
    "list": _client_alias(
        "calls(...).list()", lambda client, limit=0, **filter: client.calls(**filter).list(limit)
    ),
    "count": _client_alias(
        "calls(...).count", lambda client, **filter: client.calls(**filter).count
    ),
    "expect": _client_alias("calls(...).expect()", _expect),
    "wait": _client_alias("calls(...).wait()", _wait),
    "watch": _client_alias("calls(...).watch()", _watch),
    "record": _client_alias(
        "journal.ListCalls()",
        lambda client, **fields: client.warnings.check(
            client.journal.ListCalls(**_split(fields, "limit"))
        ),
    ),
    "get": _client_alias(
        "journal.GetCall()",
        lambda client, sequence: Call(client.journal.GetCall(sequence=sequence)),
    ),
    "clear": _client_alias(
        "journal.ClearCalls()", lambda client: client.journal.ClearCalls().forgotten
    ),
}


@with_attributes(CALLS)
class calls(partial[Any]):  # noqa: N801 - the warnings show this name, as in `calls.expect`
    """`ControlClient.calls` bound to a client. Unlike a bound method, it can have properties."""


class _CallsDescriptor:
    """Binds a method as Python does, but as a `calls` object."""

    def __init__(self, method: Callable[..., Any]) -> None:
        self._method = method

    def __get__(self, client: object, owner: type) -> Callable[..., Any]:
        return self._method if client is None else calls(self._method, client)


def with_journal_methods(method: _Function) -> _Function:
    """Add the deprecated methods, such as `control.calls.expect`, to `ControlClient.calls`."""
    return cast(_Function, _CallsDescriptor(method))
