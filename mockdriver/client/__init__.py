"""A typed client for the control API of a running server.

    from mockdriver.client import ControlClient

    with ControlClient("unix:///tmp/mockdriver.sock") as control:
        control.cloud.attach("i-worker-1", "vol-by-hand")
        control.faults.add(rpc="ControllerGetNodeInfo", code="UNAVAILABLE", times=2)
        control.calls("ControllerGetNodeInfo").wait(3)

This package does not import the CSI stubs, so it works in a process that has its own csi.proto.
"""

from mockdriver.client.calls import Call, CallFilter, Calls
from mockdriver.client.control_client import ControlClient
from mockdriver.client.control_rpcs import CallConditions, FaultFields
from mockdriver.client.errors import CallFailed, CallsNotAsExpected, ControlError, CsiError
from mockdriver.client.faults import ActiveFault, Held
from mockdriver.client.names_of_rpcs import CodeName, RpcName
from mockdriver.client.partial_results import EvidenceMissing
from mockdriver.client.timeline import Timeline
from mockdriver.client.warning_reporter import StrictModeError
from mockdriver.deprecated import forward_names
from mockdriver.endpoint import EndpointError

EndpointMistake = EndpointError
"""An alias that keeps EndpointError's name from earlier releases importable."""

__all__ = [
    "ActiveFault",
    "Call",
    "CallConditions",
    "CallFailed",
    "CallFilter",
    "Calls",
    "CallsNotAsExpected",
    "CodeName",
    "ControlClient",
    "ControlError",
    "CsiError",
    "EndpointError",
    "EndpointMistake",
    "EvidenceMissing",
    "FaultFields",
    "Held",
    "RpcName",
    "StrictModeError",
    "Timeline",
]

forward_names(globals())
