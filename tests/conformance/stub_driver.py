"""A stub CSI driver, and helpers that run `mockdriver conformance` against it.

The stub behaves correctly by default. Tests override its RPCs to break one rule at a time.
"""

import json
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from threading import Lock
from types import SimpleNamespace

import grpc
from click.testing import CliRunner

from csi_spec import csi_pb2
from mockdriver.cli import main

TOPOLOGY = {"example.com/zone": "a", "example.com/region": "r"}
CONTROLLER = ("CREATE_DELETE_VOLUME", "PUBLISH_UNPUBLISH_VOLUME", "GET_NODE_INFO", "LIST_VOLUMES")


class Refuse(Exception):
    def __init__(self, code, message="refused", trailers=()):
        self.code, self.message, self.trailers = grpc.StatusCode[code], message, trailers


def capabilities(*names):
    return {"capabilities": [{"rpc": {"type": name}} for name in names]}


def services(*names):
    return {"capabilities": [{"service": {"type": name}} for name in names]}


def volumes(*ids):
    return [{"volume_id": id} for id in ids]


def reply(when=lambda call: True, **fields):
    return lambda call: call.normal() | (fields if when(call) else {})


def refuse(code, when=lambda call: True, **status):
    def respond(call):
        if when(call):
            raise Refuse(code, **status)
        return call.normal()

    return respond


class StubDriver(grpc.GenericRpcHandler):
    """An in-memory driver for one node, which has four slots and a boot disk.

    `overrides` maps an RPC name to a function that handles the RPC instead. The function returns
    the response as a dict or as bytes, or raises `Refuse`. Its one argument has these attributes:
    `request`, `number` (1 for the first call to that RPC), `driver`, the gRPC `context`, and
    `normal()`, which runs the default handler.
    """

    def __init__(self, **overrides):
        self.overrides = overrides
        self.disks = {"boot": "boot", "precious": "precious"}
        self.attached = ["boot"]
        self.requests = []
        self.counts = Counter()
        self._lock = Lock()

    def service(self, details):
        rpc = details.method.rpartition("/")[2]

        def handle(data, context):
            request = getattr(csi_pb2, f"{rpc}Request").FromString(data)
            with self._lock:
                self.requests.append(request)
                self.counts[rpc] += 1
                call = SimpleNamespace(request=request, number=self.counts[rpc], driver=self)
            call.context, call.normal = context, lambda: getattr(self, rpc)(request) or {}
            try:
                response = self.overrides[rpc](call) if rpc in self.overrides else call.normal()
            except Refuse as error:
                context.set_trailing_metadata(error.trailers)
                context.abort(error.code, error.message)
            if isinstance(response, bytes):
                return response
            return getattr(csi_pb2, f"{rpc}Response")(**response).SerializeToString()

        return grpc.unary_unary_rpc_method_handler(handle)

    def GetPluginCapabilities(self, request):
        return services("CONTROLLER_SERVICE", "VOLUME_ACCESSIBILITY_CONSTRAINTS")

    def ControllerGetCapabilities(self, request):
        return capabilities(*CONTROLLER)

    def NodeGetCapabilities(self, request):
        return capabilities("NODE_INFO_FROM_CONTROLLER")

    def NodeGetInfo(self, request):
        if request.controller_get_node_info:
            return {"node_id": "n"}
        topology = {"segments": TOPOLOGY}
        return {"node_id": "n", "max_volumes_per_node": 3, "accessible_topology": topology}

    def ControllerGetNodeInfo(self, request):
        if not request.node_id:
            raise Refuse("INVALID_ARGUMENT")
        if not request.node_id.startswith("n") or request.node_id.endswith("99999999"):
            raise Refuse("NOT_FOUND")
        return {
            "max_volumes_per_node": 4,
            "accessible_topology": {"segments": TOPOLOGY},
            "published_volumes": volumes(*self.attached),
        }

    def ListVolumes(self, request):
        """Return one volume per page."""
        index = int(request.starting_token or 0)
        token = str(index + 1) if index + 1 < len(self.disks) else ""
        return {
            "entries": [{"volume": {"volume_id": list(self.disks)[index]}}],
            "next_token": token,
        }

    def CreateVolume(self, request):
        self.disks[f"id-{request.name}"] = request.name
        return {"volume": {"volume_id": f"id-{request.name}", "volume_context": {"k": "v"}}}

    def DeleteVolume(self, request):
        if request.volume_id in self.attached:
            raise Refuse("FAILED_PRECONDITION")
        self.disks.pop(request.volume_id, None)

    def ControllerPublishVolume(self, request):
        if request.volume_id not in self.disks:
            raise Refuse("NOT_FOUND")
        if request.volume_id not in self.attached:
            if len(self.attached) == 4:
                raise Refuse("RESOURCE_EXHAUSTED")
            self.attached.append(request.volume_id)

    def ControllerUnpublishVolume(self, request):
        if request.volume_id in self.attached:
            self.attached.remove(request.volume_id)

    @contextmanager
    def listening(self, path):
        with ThreadPoolExecutor(16) as pool:
            server = grpc.server(pool, [self])
            server.add_insecure_port(f"unix:{path}")
            server.start()
            try:
                yield path
            finally:
                server.stop(0).wait()


def invoke(endpoint, *flags):
    """Run `mockdriver conformance` in this process. An uncaught exception fails the test."""
    node = [] if "--node-id" in flags else [f"--node-endpoint={endpoint}"]
    arguments = ["conformance", f"--controller-endpoint={endpoint}", *node, *map(str, flags)]
    return CliRunner().invoke(main, arguments, catch_exceptions=False)


def parse(stdout):
    return {line["check"]: line for line in map(json.loads, stdout.splitlines())}


def check(endpoint, *flags):
    """Run `mockdriver conformance`, and return the click result with two more attributes.

    `checks` has every check by name, and `problems` has only the warnings and failures.
    """
    result = invoke(endpoint, "--output=json", *flags)
    result.checks = parse(result.stdout)
    statuses = {name: line["status"] for name, line in result.checks.items()}
    result.problems = {name: s for name, s in statuses.items() if s in {"warn", "fail"}}
    return result
