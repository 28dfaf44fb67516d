"""Calls that faults act on, and lists of faults, for tests of both."""

from __future__ import annotations

from typing import Any

from google.protobuf import json_format
from google.rpc import status_pb2

from csi_spec import csi_pb2
from mockdriver.faults.engine import FaultEngine
from mockdriver.faults.fault_model import FaultModel
from mockdriver.faults.targets import Call
from mockdriver.faults.targets import cloud_call as _cloud_call
from mockdriver.faults.targets import rpc_call as _rpc_call
from mockdriver.runtime import Runtime, VirtualRuntime

RPC = "ControllerPublishVolume"


def a_fault(**keys: Any) -> FaultModel:
    """Return a fault with these fields of the model, whose values nobody has checked."""
    return FaultModel(**keys)


def described(encoded: bytes) -> dict[str, Any]:
    """Return the JSON of a google.rpc.Status."""
    return json_format.MessageToDict(status_pb2.Status.FromString(encoded))


def rpc_call(rpc: str = RPC, at_node: str | None = None, **fields: Any) -> Call:
    """Return a call of an RPC; `fields` are those of its request, `at_node` is who is asked."""
    return _rpc_call(rpc, getattr(csi_pb2, f"{rpc}Request")(**fields), at_node)


def publish(volume: str = "vol-1", node: str = "i-1") -> Call:
    """Return a call of ControllerPublishVolume."""
    return rpc_call(RPC, volume_id=volume, node_id=node)


def cloud_call(api: str, **fields: str) -> Call:
    """Return a call of a cloud API."""
    return _cloud_call(api, fields)


def fault(name: str | None = None, **keys: Any) -> FaultModel:
    """Return a fault of ControllerPublishVolume that answers UNAVAILABLE, unless `keys` differ."""
    if not {"rpc", "cloud_api"} & keys.keys():
        keys["rpc"] = RPC
    if not {"code", "error", "no_answer", "reply", "exit", "hold", "delay_seconds"} & keys.keys():
        keys["code"] = "UNAVAILABLE"
    return a_fault(name=name, **keys)


def engine(*faults: FaultModel, runtime: Runtime | None = None) -> FaultEngine:
    """Return a list of faults, on a virtual clock unless there is a runtime."""
    return FaultEngine(runtime or VirtualRuntime(), faults)


def who_acts(faults: FaultEngine, call: Call) -> str | None:
    """Make a call; return the name of the fault that acts on it."""
    acting = faults.choose(call)
    return None if acting is None else acting.fault.name


def counters(faults: FaultEngine) -> dict[str, tuple[int, int]]:
    """Return how often each fault has matched and acted."""
    return {
        state.fault.name or "": (state.matched, state.acted) for state in faults.snapshot().faults
    }
