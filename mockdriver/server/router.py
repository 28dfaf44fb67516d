"""Maps the method name of an incoming RPC to its handler and thread pool."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple, TypeAlias
from urllib.parse import unquote

import grpc

from csi_spec import csi_pb2
from mockdriver.driver.driver import Driver, Role
from mockdriver.journal.deadline import Deadline
from mockdriver.server import reflection
from mockdriver.server.threads import ServerThreads, ThreadPool

NODE_KEY = "mockdriver-node"
"""A request metadata key that runs a Node RPC on a node other than the socket's own. Its value is
the percent-encoded node ID."""

_CSI = "/csi.v1."
_NODE = "/csi.v1.Node/"

Method: TypeAlias = "grpc.RpcMethodHandler[Any, Any]"


class Route(NamedTuple):
    method: Method
    pool: ThreadPool


class Router(grpc.GenericRpcHandler):
    """The services of one listener."""

    def __init__(self, threads: ServerThreads) -> None:
        self.services: list[str] = []
        self.threads = threads
        self._routes: dict[str, Route] = {}

    def add(self, service: str, methods: Mapping[str, Method], pool: ThreadPool) -> None:
        if service not in self.services:
            self.services.append(service)
        self._routes |= {f"/{service}/{rpc}": _route(item, pool) for rpc, item in methods.items()}

    def add_reflection(self) -> None:
        for service in reflection.SERVICES:
            self.add(service, reflection.methods(self.services), self.threads.reflection)

    def service(self, call: Any) -> Method | None:
        """Return the handler for an RPC, or None if this listener does not serve it."""
        route = self.find(call)
        if route is None:
            return None
        return route.method if route.pool.admits() else _OVERLOADED

    def find(self, call: Any) -> Route | None:
        return self._routes.get(call.method)


class CsiRouter(Router):
    """A router that also serves the current driver's CSI services, as selected by `role`."""

    def __init__(
        self, threads: ServerThreads, driver: Driver, node_id: str | None, role: Role
    ) -> None:
        super().__init__(threads)
        self.node_id = node_id
        self.role = role
        self.serve(driver)

    def serve(self, driver: Driver) -> None:
        """Route new RPCs to `driver`. RPCs in flight stay with the previous one."""
        self._driver = driver
        for name, handlers in driver.handlers(self.node_id, self.role).items():
            pool = self.threads.identity if name == "Identity" else self.threads.csi
            methods = {rpc: _method(handler) for rpc, handler in handlers.items()}
            service = csi_pb2.DESCRIPTOR.services_by_name[name].full_name
            if lookup := methods.pop("ControllerGetNodeInfo", None):
                self.add(service, {"ControllerGetNodeInfo": lookup}, self.threads.lookups)
            self.add(service, methods, pool)

    def find(self, call: Any) -> Route | None:
        route = super().find(call)
        if route is None:
            return None
        if call.method.startswith(_NODE):
            for key, value in call.invocation_metadata or ():
                if key == NODE_KEY:
                    handlers = self._driver.node_handlers(unquote(value))
                    route = _route(_method(handlers[call.method.removeprefix(_NODE)]), route.pool)
                    break
        if route.pool.has_backlog and route.method.unary_unary and call.method.startswith(_CSI):
            rpc = call.method.rpartition("/")[2]
            return _route(self._noting_timeouts(rpc, route.method.unary_unary), route.pool)
        return route

    def _noting_timeouts(self, rpc: str, handler: Any) -> Method:
        """Wrap a unary handler, so that the journal learns if the call times out in the queue.

        If a unary call times out while it waits for a thread, gRPC drops it without running the
        handler, and the journal never sees it. The handler of a client-streaming call always runs,
        and reads the request itself. Both kinds look the same on the wire, so the wrapper is
        declared as client-streaming, and notices the timeout when its read fails.

        The wrapper costs about 5% of throughput, so `find` uses it only if the pool has a backlog.
        """

        def read_and_handle(requests: Iterator[bytes], context: grpc.ServicerContext) -> Any:
            try:
                body = next(requests, None)
            except grpc.RpcError:
                if Deadline(context).has_passed():
                    self._driver.journal.note_unread(rpc)
                raise
            if body is None:
                problem = f"{rpc} requires exactly one request message"
                context.abort(grpc.StatusCode.UNIMPLEMENTED, problem)
            return handler(body, context)

        return grpc.stream_unary_rpc_method_handler(read_and_handle)


def _route(method: Method, pool: ThreadPool) -> Route:
    # This attribute is how grpcio selects a pool per method; its own health service uses it.
    function: Any = (
        method.unary_unary or method.unary_stream or method.stream_unary or method.stream_stream
    )
    function.experimental_thread_pool = pool
    return Route(method, pool)


def _method(handler: Any) -> Method:
    if hasattr(handler, "experimental_non_blocking"):
        return grpc.unary_stream_rpc_method_handler(handler)
    return grpc.unary_unary_rpc_method_handler(handler)


def _reject(requests: object, context: grpc.ServicerContext) -> bytes:
    context.abort(grpc.StatusCode.UNAVAILABLE, "the server has no free thread; retry with backoff")


# Declared as client-streaming so that gRPC does not wait for a request message first.
_OVERLOADED: Method = grpc.stream_unary_rpc_method_handler(_reject)
