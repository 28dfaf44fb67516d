"""Builders for the faults, calls and fault engines used in tests."""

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


def make_fault(**keys: Any) -> FaultModel:
    """Return a fault without validating its fields against the RPC or cloud API that it targets."""
    return FaultModel(**keys)


def decode_status(encoded: bytes) -> dict[str, Any]:
    """Decode a serialized google.rpc.Status to a dict."""
    return json_format.MessageToDict(status_pb2.Status.FromString(encoded))


def rpc_call(rpc: str = RPC, at_node: str | None = None, **fields: Any) -> Call:
    """Return a CSI call with the given request fields, served by the node `at_node`."""
    return _rpc_call(rpc, getattr(csi_pb2, f"{rpc}Request")(**fields), at_node)


def publish(volume: str = "vol-1", node: str = "i-1") -> Call:
    return rpc_call(RPC, volume_id=volume, node_id=node)


def cloud_call(api: str, **fields: str) -> Call:
    return _cloud_call(api, fields)


def fault(name: str | None = None, **keys: Any) -> FaultModel:
    """Return a fault that, by default, fails ControllerPublishVolume with UNAVAILABLE."""
    if not {"rpc", "cloud_api"} & keys.keys():
        keys["rpc"] = RPC
    if not {"code", "error", "no_answer", "reply", "exit", "hold", "delay_seconds"} & keys.keys():
        keys["code"] = "UNAVAILABLE"
    return make_fault(name=name, **keys)


def engine(*faults: FaultModel, runtime: Runtime | None = None) -> FaultEngine:
    """Return a fault engine, on a virtual clock by default."""
    return FaultEngine(runtime or VirtualRuntime(), faults)


def triggered_fault(faults: FaultEngine, call: Call) -> str | None:
    """Submit a call, and return the name of the fault that triggers, if any."""
    chosen = faults.choose(call)
    return None if chosen is None else chosen.fault.name


def counters(faults: FaultEngine) -> dict[str, tuple[int, int]]:
    """Return, by fault name, how many calls the fault matched and how many it triggered on."""
    return {
        state.fault.name or "": (state.matched, state.acted) for state in faults.snapshot().faults
    }
