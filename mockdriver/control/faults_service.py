"""The control API's Faults service. The RPCs are documented in faults.proto."""

from __future__ import annotations

import json
from typing import Annotated, Any

from google.protobuf import message_factory
from pydantic import Field

from mockdriver.cloud import CallContext
from mockdriver.control.messages import (
    DEFAULT_TIMEOUT,
    fault_to_message,
    message,
    required,
    to_dict,
)
from mockdriver.control.session_scope import Session
from mockdriver.control.v1 import faults_pb2 as pb
from mockdriver.driver.in_flight import MAX_WAITING
from mockdriver.faults.engine import FaultEngine, FaultState
from mockdriver.faults.fault_model import FaultModel
from mockdriver.faults.targets import (
    CLOUD_FIELDS,
    Call,
    cloud_api_name,
    cloud_call,
    rpc_call,
    rpcs,
    short_rpc_name,
)
from mockdriver.runtime import Runtime
from mockdriver.validation.errors import InvalidInput, not_allowed, unknown_name
from mockdriver.validation.field_types import Seconds
from mockdriver.validation.models import validate
from mockdriver.validation.proto_json import fill

_Calls = Annotated[int, Field(ge=0, le=MAX_WAITING)]
_JSON = 'JSON, in which a string needs its own quotes: "\\"a\\""'


class FaultsService:
    """All Faults RPCs except CheckFaults, which is in `verdict_rpcs.py`."""

    def __init__(self, faults: FaultEngine, runtime: Runtime) -> None:
        self._faults = faults
        self._runtime = runtime

    def CreateFault(
        self, request: pb.CreateFaultRequest, caller: CallContext, session: Session | None = None
    ) -> pb.Fault:
        fault, owner = _parse_fault(request.fault), session.name if session else ""
        return _to_message(self._faults.create(fault, before=request.before, owner=owner))

    def ListFaults(
        self, request: pb.ListFaultsRequest, caller: CallContext
    ) -> pb.ListFaultsResponse:
        return pb.ListFaultsResponse(faults=map(_to_message, self._faults.snapshot().faults))

    def GetFault(self, request: pb.GetFaultRequest, caller: CallContext) -> pb.Fault:
        required(request, "name")
        return _to_message(self._faults.get(request.name))

    def UpdateFault(self, request: pb.UpdateFaultRequest, caller: CallContext) -> pb.Fault:
        required(request.fault, "name")
        update = self._faults.amend if request.keep_counters else self._faults.update
        return _to_message(update(_parse_fault(request.fault)))

    def EnableFault(self, request: pb.EnableFaultRequest, caller: CallContext) -> pb.Fault:
        required(request, "name")
        return _to_message(self._faults.enable(request.name, request.enabled))

    def DeleteFault(self, request: pb.DeleteFaultRequest, caller: CallContext) -> None:
        required(request, "name")
        self._faults.delete(request.name)

    def ClearFaults(
        self, request: pb.ClearFaultsRequest, caller: CallContext
    ) -> pb.ClearFaultsResponse:
        return pb.ClearFaultsResponse(removed=self._faults.clear())

    def ExplainFaults(
        self, request: pb.ExplainFaultsRequest, caller: CallContext
    ) -> pb.ExplainFaultsResponse:
        verdicts = self._faults.explain(_parse_call(request))
        verdict_type = pb.ExplainFaultsResponse.Verdict
        return pb.ExplainFaultsResponse(
            acts=next((verdict.fault for verdict in verdicts if verdict.acts), ""),
            verdicts=[verdict_type(**verdict._asdict()) for verdict in verdicts],
        )

    def ListBarriers(
        self, request: pb.ListBarriersRequest, caller: CallContext
    ) -> pb.ListBarriersResponse:
        barriers = [message(pb.Barrier, barrier) for barrier in self._faults.barriers()]
        return pb.ListBarriersResponse(barriers=barriers)

    def WaitForHeld(self, request: pb.WaitForHeldRequest, caller: CallContext) -> pb.Barrier:
        required(request, "barrier")
        calls = validate(_Calls, request.calls, "calls") or 1
        timeout_seconds = validate(Seconds, request.timeout or DEFAULT_TIMEOUT, "timeout")
        held = self._faults.wait_until_held(request.barrier, calls, timeout_seconds, caller)
        return message(pb.Barrier, held)

    def ReleaseBarrier(
        self, request: pb.ReleaseBarrierRequest, caller: CallContext
    ) -> pb.ReleaseBarrierResponse:
        calls = validate(_Calls, request.calls, "calls")
        released = self._faults.release(request.barrier, calls)
        return pb.ReleaseBarrierResponse(released=released)


def _parse_fault(proto: pb.Fault) -> FaultModel:
    data = to_dict(proto, "matched", "acted", "warnings", "notices")
    # The values in `reply` and `details` can have any type, so the message holds them as JSON.
    data["reply"] = {
        path: _parse_json(text, "fault", "reply", path) for path, text in proto.reply.items()
    }
    data["details"] = [
        _parse_json(text, "fault", "details", index) for index, text in enumerate(proto.details)
    ]
    fault: FaultModel = validate(FaultModel, data, "fault")
    return fault


def _parse_json(text: str, *location: str | int) -> Any:
    try:
        return json.loads(text)
    except (ValueError, RecursionError):
        raise InvalidInput(location, not_allowed(text, _JSON)) from None


def _to_message(state: FaultState) -> pb.Fault:
    result = fault_to_message(state.fault)
    result.enabled = state.fault.enabled
    result.matched, result.acted = state.matched, state.acted
    return result


def _parse_call(request: pb.ExplainFaultsRequest) -> Call:
    if bool(request.rpc) == bool(request.cloud_api):
        actual = "both" if request.rpc else "neither"
        raise InvalidInput(("rpc",), f"exactly one of rpc and cloud_api is required, got {actual}")
    fields = _parse_json(request.request or "{}", "request")
    if request.cloud_api:
        api = cloud_api_name(request.cloud_api)
        known = CLOUD_FIELDS.get(api)
        if known is None:
            problem = unknown_name("cloud API", request.cloud_api, CLOUD_FIELDS)
            raise InvalidInput(("cloud_api",), problem)
        if not isinstance(fields, dict) or not fields.keys() <= set(known):
            allowed = f"a mapping from {', '.join(known)} to strings"
            raise InvalidInput(("request",), not_allowed(request.request, allowed))
        defaults = {"instance": request.node_id} if request.node_id and "instance" in known else {}
        return cloud_call(api, {**defaults, **{key: str(fields[key]) for key in fields}})
    rpc = short_rpc_name(request.rpc)
    if rpc not in rpcs():
        raise InvalidInput(("rpc",), unknown_name("RPC", request.rpc, rpcs()))
    csi_request = message_factory.GetMessageClass(rpcs()[rpc].input_type)()
    try:
        fill(csi_request, fields)
    except InvalidInput as invalid:
        raise invalid.inside("request") from None
    return rpc_call(rpc, csi_request, request.node_id or None)
