"""An in-process driver with a small simulated cloud, called through grpc_testing, not a socket."""

from __future__ import annotations

import logging
import sys
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from types import SimpleNamespace
from typing import Any, NoReturn, TypeAlias

import grpc
import grpc_testing
import pytest
from google.protobuf.message import Message

from csi_spec import csi_pb2
from mockdriver.checks.co_checks import CoChecks
from mockdriver.cloud import Disk, Instance
from mockdriver.co.calling import CallResult
from mockdriver.driver import pipeline
from mockdriver.driver.capabilities import Capabilities, Capability
from mockdriver.driver.context import DriverConfig, NodeInfoReply
from mockdriver.driver.driver import Driver
from mockdriver.driver.in_flight import InFlight
from mockdriver.journal import Entry, Journal
from mockdriver.mounts.contents import Contents
from mockdriver.mounts.directory_targets import DirectoryTargets
from mockdriver.mounts.mount_table import MountTables
from mockdriver.mounts.targets import Targets
from mockdriver.runtime import Runtime
from tests.cloud.small_region import ZONE, SmallRegion
from tests.seeded_runtime import SeededRuntime

GIB = 1024**3
SERVICES = csi_pb2.DESCRIPTOR.services_by_name
METHODS = {method.name: method for service in SERVICES.values() for method in service.methods}

# grpc_testing logs every context.abort() as an exception.
logging.getLogger("grpc_testing").setLevel(logging.CRITICAL)

Mode = csi_pb2.VolumeCapability.AccessMode
AccessMode: TypeAlias = csi_pb2.VolumeCapability.AccessMode.Mode.ValueType


class Aborted(Exception):
    """Ends a handler as grpc.ServicerContext.abort does."""

    def __init__(self, code: grpc.StatusCode, details: str) -> None:
        super().__init__(code.name, details)
        self.code, self.details = code, details


class Peer:
    """A fake grpc.ServicerContext, for calling a handler directly when grpc_testing is unsuitable.

    grpc_testing runs handlers in its own threads, which a seeded runtime cannot schedule and a
    `sys.setprofile` hook in the test's thread cannot interrupt. It also does not support handlers
    that stream through a callback, and it drops trailing metadata on abort.
    """

    def __init__(self) -> None:
        self._callbacks: list[Callable[[], None]] = []
        self._disconnected = False
        self.metadata: tuple[tuple[str, str], ...] = ()
        self.trailing_metadata: tuple[tuple[str, bytes], ...] = ()

    def add_callback(self, callback: Callable[[], None]) -> bool:
        if not self._disconnected:
            self._callbacks.append(callback)
        return not self._disconnected

    def is_active(self):
        return not self._disconnected

    def invocation_metadata(self) -> tuple[tuple[str, str], ...]:
        return self.metadata

    def set_trailing_metadata(self, trailing_metadata: tuple[tuple[str, bytes], ...]) -> None:
        self.trailing_metadata = trailing_metadata

    def abort(self, code: grpc.StatusCode, details: str) -> NoReturn:
        raise Aborted(code, details)

    def hang_up(self) -> None:
        """Simulate a client disconnect, which runs the registered callbacks."""
        self._disconnected = True
        for callback in self._callbacks:
            callback()


class ImpatientPeer(Peer):
    """A client that gives up as soon as its call blocks."""

    def add_callback(self, callback):
        self.hang_up()
        return False


def capability(mode: AccessMode = Mode.SINGLE_NODE_WRITER) -> csi_pb2.VolumeCapability:
    """Return a valid mount capability with this access mode."""
    return csi_pb2.VolumeCapability(
        mount=csi_pb2.VolumeCapability.MountVolume(),
        access_mode=csi_pb2.VolumeCapability.AccessMode(mode=mode),
    )


def request_class(rpc: str) -> type[Message]:
    """Return the class of an RPC's requests."""
    request_type: type[Message] = getattr(csi_pb2, f"{rpc}Request")
    return request_type


class SmallDriver:
    """An in-process driver. `call` behaves like an RPC, but uses no socket.

    The Node service runs on `node`. The cloud is `region`, which is empty by default.
    """

    def __init__(
        self,
        region: SmallRegion | None = None,
        *,
        node: str | None = "i-1",
        switches: Mapping[Capability, bool] | None = None,
        node_info_reply: NodeInfoReply = NodeInfoReply.OMIT,
        targets: Targets | None = None,
        contents: Contents | None = None,
        on_end: Callable[[Entry], None] | None = None,
    ) -> None:
        self.region = SmallRegion() if region is None else region
        self.runtime = self.region.runtime
        self.operator = self.region.operator
        self.journal = Journal(self.runtime, on_end=on_end)
        self.capabilities = Capabilities(switches)
        config = DriverConfig(
            vendor_version="1.2.3",
            capabilities=self.capabilities,
            node_info_reply=node_info_reply,
            targets=targets or DirectoryTargets(),
            contents=contents or Contents(),
        )
        cloud, mounts = self.region.cloud, MountTables(self.runtime)
        self.checks = CoChecks(cloud, mounts, self.runtime, self.journal)
        self._guards: list[InFlight] = []
        with self._collecting_guards():
            self.driver = Driver(
                config, cloud, self.runtime, self.journal, mounts=mounts, observer=self.checks
            )
        self.faults = self.driver.faults
        self._node = node
        self._volume_count = 0

    @contextmanager
    def _collecting_guards(self) -> Iterator[None]:
        """Record each `InFlight` lock table created in the block, for `keys_in_flight` to count."""

        def create_guard(runtime: Runtime) -> InFlight:
            self._guards.append(InFlight(runtime))
            return self._guards[-1]

        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(pipeline, "InFlight", create_guard)
            yield

    # -------------------------------------------------------------------------------- generic calls

    def call(
        self, rpc: str, request: Message | None = None, peer: Peer | None = None
    ) -> CallResult:
        """Call an RPC. The request is empty by default."""
        body = (request or request_class(rpc)()).SerializeToString()
        return self.call_with_bytes(rpc, body, peer)

    def call_with_bytes(
        self, rpc: str, body: bytes, peer: Peer | None = None, *, at_node: str | None = None
    ) -> CallResult:
        """Call an RPC with a raw request body. `at_node` selects another node's Node service."""
        needs_this_thread = isinstance(self.runtime, SeededRuntime) or sys.getprofile()
        if peer or needs_this_thread or METHODS[rpc].server_streaming:
            return self._call_inline(rpc, body, peer or Peer(), at_node)
        call = self.invoke(rpc, body, grpc_testing.strict_fake_time(0), at_node=at_node)
        response, _, code, details = call.termination()
        if code is not grpc.StatusCode.OK:
            return CallResult(code.name, message=details)
        return CallResult("OK", getattr(csi_pb2, f"{rpc}Response").FromString(response))

    def invoke(self, rpc, body, time, timeout=None, *, at_node=None):
        """Start a unary call on a grpc_testing server and return its UnaryUnaryServerRpc."""
        method = METHODS[rpc]
        servicer = SimpleNamespace(**{rpc: self._handler(rpc, at_node)})
        server = grpc_testing.server_from_dictionary({method.containing_service: servicer}, time)
        return server.invoke_unary_unary(method, (), body, timeout)

    def _handler(self, rpc, at_node):
        with self._collecting_guards():
            services = self.driver.handlers(self._node if at_node is None else at_node)
        return services[METHODS[rpc].containing_service.name][rpc]

    def _call_inline(self, rpc, body, peer, at_node):
        handler = self._handler(rpc, at_node)
        try:
            # This is a streaming RPC. Concatenating its serialized messages merges them into one
            # response.
            if hasattr(handler, "experimental_non_blocking"):
                parts: list[bytes | None] = []
                handler(body, peer, parts.append)
                response_bytes = b"".join(filter(None, parts))
            else:
                response_bytes = handler(body, peer)
        except Aborted as aborted:
            return CallResult(aborted.code.name, message=aborted.details)
        response = getattr(csi_pb2, f"{rpc}Response").FromString(response_bytes)
        return CallResult("OK", response)

    # ------------------------------------------------------------------------ calls that a CO makes

    def create(self, name: str, **fields: Any) -> CallResult:
        """Call CreateVolume; `fields` go into the request."""
        fields.setdefault("volume_capabilities", [capability()])
        return self.call("CreateVolume", csi_pb2.CreateVolumeRequest(name=name, **fields))

    def new_volume(self, zone: str = ZONE) -> str:
        """Create a volume in a zone and return its id."""
        self._volume_count += 1
        result = self.create(
            f"volume-{self._volume_count}", accessibility_requirements=in_zone(zone)
        )
        return str(assert_ok(result).volume.volume_id)

    def delete(self, volume: str) -> CallResult:
        return self.call("DeleteVolume", csi_pb2.DeleteVolumeRequest(volume_id=volume))

    def call_with_fields(self, rpc: str, **fields: Any) -> CallResult:
        """Call an RPC with a request built from `fields`. Nested messages may be dicts."""
        return self.call(rpc, request_class(rpc)(**fields))

    def publish(
        self,
        volume: str,
        node: str = "i-1",
        *,
        mode: AccessMode = Mode.SINGLE_NODE_WRITER,
        readonly: bool = False,
        peer: Peer | None = None,
    ) -> CallResult:
        request = csi_pb2.ControllerPublishVolumeRequest(
            volume_id=volume,
            node_id=node,
            volume_capability=capability(mode),
            readonly=readonly,
        )
        return self.call("ControllerPublishVolume", request, peer)

    def publish_new(self, count: int, node: str = "i-1") -> list[str]:
        """Create and publish volumes; return their ids."""
        volumes = [self.new_volume() for _ in range(count)]
        for volume in volumes:
            assert_ok(self.publish(volume, node))
        return volumes

    def unpublish(self, volume: str, node: str = "i-1", peer: Peer | None = None) -> CallResult:
        """Call ControllerUnpublishVolume; an empty `node` means every node."""
        request = csi_pb2.ControllerUnpublishVolumeRequest(volume_id=volume, node_id=node)
        return self.call("ControllerUnpublishVolume", request, peer)

    def get_controller_info(self, node: str = "i-1", peer: Peer | None = None) -> CallResult:
        request = csi_pb2.ControllerGetNodeInfoRequest(node_id=node)
        return self.call("ControllerGetNodeInfo", request, peer)

    def controller_info(self, node: str = "i-1") -> csi_pb2.ControllerGetNodeInfoResponse:
        """Call ControllerGetNodeInfo, assert that it succeeds, and return the response."""
        response = assert_ok(self.get_controller_info(node))
        assert isinstance(response, csi_pb2.ControllerGetNodeInfoResponse)
        return response

    def node_info(self, node: str = "i-1", *, flagged: bool = False) -> csi_pb2.NodeGetInfoResponse:
        """Call NodeGetInfo on a node, assert that it succeeds, and return the response.

        `flagged` sets the request's `controller_get_node_info` field.
        """
        request = csi_pb2.NodeGetInfoRequest(controller_get_node_info=flagged)
        body = request.SerializeToString()
        response = assert_ok(self.call_with_bytes("NodeGetInfo", body, at_node=node))
        assert isinstance(response, csi_pb2.NodeGetInfoResponse)
        return response

    # --------------------------------------------------------------------------------- time

    def pause(self, seconds: float) -> None:
        """Sleep on the runtime's clock while other tasks run."""
        self.runtime.wait(self.runtime.event(), self.runtime.now() + seconds)

    # --------------------------------------------------------------------------------- observations

    def cloud_calls(self) -> dict[str, int]:
        """Return the number of calls to each cloud API that was called."""
        return {name: count for name, count in self.region.api_calls().items() if count}

    def keys_in_flight(self) -> int:
        """Return how many objects are locked by calls in flight."""
        return sum(len(guard._held) for guard in self._guards)

    def codes(self) -> list[str]:
        """Return the codes of all calls so far, in the order in which they arrived."""
        return [entry.code for entry in self.journal.entries()]


def assert_ok(result: CallResult) -> Any:
    """Assert that a call succeeded, and return its response."""
    assert result.code == "OK", f"{result.code}: {result.message}"
    return result.response


def in_zone(*zones: str) -> csi_pb2.TopologyRequirement:
    """Return a requirement for any of the zones, in order of preference."""
    topologies = [topology(zone) for zone in zones]
    return csi_pb2.TopologyRequirement(requisite=topologies, preferred=topologies)


def topology(zone: str) -> csi_pb2.Topology:
    """Return the topology of a zone with this driver's keys."""
    return csi_pb2.Topology(
        segments={
            "topology.mock.csi.example.com/zone": zone,
            "topology.mock.csi.example.com/region": "region-1",
        }
    )


def worked_example() -> SmallDriver:
    """Return a driver with the example node of KEP-6011.

    The node has 25 slots, shared by 2 network interfaces, a boot disk, a manually attached disk,
    and the 8 volumes `csi-1` to `csi-8`, which the CO published.
    """
    region = SmallRegion()
    region.add_instance(slots=25, shared=True, interfaces=2, boot_disk="vol-boot")
    region.operator.attach(region.add_disk("vol-manual"), "i-1")
    driver = SmallDriver(region)
    for disk in region.add_disks(8, "csi"):
        assert_ok(driver.publish(disk))
    return driver


def add_shared_disk(region: SmallRegion, name: str, max_attachments: int = 2) -> str:
    """Add a multi-attach disk."""
    region.operator.add_disk(Disk(id=name, zone=ZONE, max_attachments=max_attachments))
    return name


def add_untyped_instance(region: SmallRegion, name: str, boot_disk: str | None = None) -> str:
    """Add an instance without a type."""
    region.operator.add_instance(Instance(id=name, zone=ZONE), boot_disk=boot_disk)
    return name


def ids_of(page: csi_pb2.ListVolumesResponse) -> list[str]:
    return [entry.volume.volume_id for entry in page.entries]


def size(gib: int, limit: int = 0) -> dict[str, int]:
    return {"required_bytes": gib * GIB, "limit_bytes": limit * GIB}
