"""An in-process server whose control API is called directly, without a socket."""

from __future__ import annotations

from functools import lru_cache
from typing import Any

from google.protobuf import json_format, message_factory
from google.protobuf.message import Message

from csi_spec import csi_pb2
from mockdriver.cloud import CallContext, Cloud
from mockdriver.control.services import DESCRIPTORS
from mockdriver.runtime import Runtime, VirtualRuntime
from mockdriver.scenario.build import build
from mockdriver.scenario.flags import NO_FLAGS
from mockdriver.scenario.loader import loads
from mockdriver.server.mock_server import DriverOverrides, make_server
from tests.driver.small_driver import Peer

SCENARIO = """\
scenario: small
cloud:
  zones: [zone-a, zone-b]
  instance_types: {small: {slots: 3}, shared: {slots: 5, network_interfaces_share_slots: true}}
  instances:
    - {id: i-1, type: small, boot_disk: boot-1, attached: [manual], published: [pvc]}
    - {id: i-2, type: shared, network_interfaces: 2}
    - {id: i-3, zone: zone-b}
  disks: [{id: free, size_gib: 20, max_attachments: 2, tags: {owner: me}}]
"""

_loads = lru_cache(maxsize=8)(loads)
"""A loaded scenario is immutable, and consecutive tests often use the same one."""


class SmallServer:
    """A server without a listener, on a virtual clock by default."""

    def __init__(
        self, scenario: str = SCENARIO, runtime: Runtime | None = None, flags=NO_FLAGS
    ) -> None:
        self.loaded = _loads(scenario, flags=flags)
        self.runtime = VirtualRuntime() if runtime is None else runtime
        self.cloud: Cloud = build(self.loaded, self.runtime)
        self.server = make_server(self.loaded, self.cloud, self.runtime, DriverOverrides())
        self.control = self.server.control

    def call(
        self, rpc: str, caller: CallContext | None = None, session: str = "", **fields: Any
    ) -> Any:
        """Call a control API RPC, as in `call("Cloud.Attach", instance="i-1", disk="vol")`."""
        service, _, name = rpc.partition(".")
        request = make_request(rpc, **fields)
        return self.control.call(
            service, name, request, caller or CallContext(self.runtime), session
        )

    def csi(self, request: Message) -> Any:
        """Send a request to the Controller service. Raises Aborted."""
        rpc = request.DESCRIPTOR.name.removesuffix("Request")
        handler: Any = self.server.state.driver.handlers(None)["Controller"][rpc]
        response = handler(request.SerializeToString(), Peer())
        return getattr(csi_pb2, f"{rpc}Response").FromString(response)

    def data(self, rpc: str, **fields: Any) -> dict[str, Any]:
        """Call an RPC and return its response as protobuf JSON, in which int64 is a string."""
        return json_format.MessageToDict(self.call(rpc, **fields), preserving_proto_field_name=True)


def make_request(rpc: str, **fields: Any) -> Message:
    """Build the request for an RPC such as "Cloud.Attach"."""
    service, _, name = rpc.partition(".")
    method = DESCRIPTORS[service].methods_by_name[name]
    return message_factory.GetMessageClass(method.input_type)(**fields)
