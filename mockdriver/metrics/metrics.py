"""All metrics: histograms of calls, recorded as each ends, and gauges of the present state.

`csi_plugin_operations_seconds`, its labels and the form of their values are those of
kubernetes-csi/csi-lib-utils, so that dashboards made for other drivers show this one too. A node is
`node_id`, as in CSI: the label `instance` is Prometheus' own.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from functools import cache, partial
from typing import Any, NamedTuple

from prometheus_client import (
    CollectorRegistry,
    Histogram,
    ProcessCollector,
    disable_created_metrics,
    make_asgi_app,
)
from prometheus_client.core import GaugeMetricFamily
from prometheus_client.registry import Collector
from starlette.applications import Starlette
from starlette.routing import Route
from starlette.types import Receive, Scope, Send

import mockdriver
from mockdriver.cloud import Cloud, Instance, InstanceDescription, InstanceType, slots
from mockdriver.cloud.errors import InstanceNotFound
from mockdriver.cloud.store import Store
from mockdriver.driver import volume_limits
from mockdriver.driver.access import is_out_of_band
from mockdriver.journal import Entry
from mockdriver.runtime import Runtime
from mockdriver.state.server_state import ServerState
from mockdriver.validation.status_codes import go_name
from mockdriver.web.addresses import listen
from mockdriver.web.guard import Guard, Token
from mockdriver.web.http_server import HttpServer

OPTION = "--metrics"
PATH = "/metrics"

_log = logging.getLogger("mockdriver")

# Series of when each series began: a third more of everything, and nobody looks at them.
disable_created_metrics()  # type: ignore[no-untyped-call]

BUCKETS_SECONDS = (
    *(0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05),
    # From here on those of csi-lib-utils; a simulated cloud is quicker than a real one.
    *(0.1, 0.25, 0.5, 1, 2.5, 5, 10, 15, 25, 50, 120, 300, 600),
)

MAX_NODES = 1_000
"""How many instances have series of their own: six each. The others are in the sums."""

USERS = ("boot", "network_interface", "csi", "out_of_band")
"""Who can use a slot."""


class Metric(NamedTuple):
    """One metric, with the labels that it has besides `driver_name`."""

    name: str
    kind: str
    labels: tuple[str, ...]
    help: str


INFO = Metric(
    "csi_mock_info",
    "gauge",
    ("version", "scenario"),
    "Always 1. The labels identify the version and the scenario.",
)
OPERATIONS = Metric(
    "csi_plugin_operations_seconds",
    "histogram",
    ("method_name", "grpc_status_code"),
    "Latency of completed CSI calls, by method and gRPC status code.",
)
IN_FLIGHT = Metric("csi_plugin_operations_in_flight", "gauge", (), "Number of CSI calls in flight.")
HELD = Metric("csi_mock_calls_held", "gauge", ("barrier",), "Number of calls held at a barrier.")
CLOUD_CALLS = Metric(
    "csi_mock_cloud_api_calls_seconds",
    "histogram",
    ("api", "outcome"),
    "Latency of cloud API calls, by API and outcome (ok or the error name). Recorded when "
    "the CSI call ends.",
)
NODES = Metric("csi_mock_nodes", "gauge", (), "Number of instances in the cloud.")
NODES_SHOWN = Metric(
    "csi_mock_nodes_shown", "gauge", (), "Number of instances that have per-node metrics."
)
SLOTS = Metric("csi_mock_slots", "gauge", (), "Total slots of all instances that have a limit.")
SLOT_USERS = Metric(
    "csi_mock_slot_users", "gauge", ("user",), "Slots in use on all instances, by kind of user."
)
NODE_SLOTS = Metric(
    "csi_mock_node_slots", "gauge", ("node_id",), "Slots of an instance; absent without a limit."
)
NODE_SLOT_USERS = Metric(
    "csi_mock_node_slot_users",
    "gauge",
    ("node_id", "user"),
    "Slots in use on an instance, by kind of user.",
)
NODE_MAX_VOLUMES = Metric(
    "csi_mock_node_max_volumes",
    "gauge",
    ("node_id",),
    "max_volumes_per_node as ControllerGetNodeInfo reports it; 0 means unspecified.",
)

METRICS = tuple(value for value in vars().copy().values() if isinstance(value, Metric))
"""In the order in which they are documented."""


class CallMetrics:
    """What is counted of calls. A call costs some microseconds here."""

    def __init__(self, registry: CollectorRegistry, driver_name: Callable[[], str]) -> None:
        """`driver_name` is asked at each call: another scenario can have another one."""
        self._driver_name = driver_name
        # labels() takes a lock and makes a key of text each time.
        self._operations = cache(_histogram(OPERATIONS, registry).labels)
        self._cloud_calls = cache(_histogram(CLOUD_CALLS, registry).labels)

    def record(self, entry: Entry) -> None:
        driver_name = self._driver_name()
        method, code = _names(entry.request_type.DESCRIPTOR, entry.service, entry.rpc, entry.code)
        self._operations(driver_name, method, code).observe(entry.duration_seconds)
        for call in entry.cloud_calls:
            if call.sent_by:  # A batch counts once, with the RPC that sent it.
                continue
            outcome = call.error or "ok"
            self._cloud_calls(driver_name, call.api, outcome).observe(call.duration_seconds)


@cache
def _names(request: Any, service: str, rpc: str, code: str) -> tuple[str, str]:
    """Return an RPC and a code as Go prints them, which is what dashboards look for."""
    return f"/{request.file.package}.{service}/{rpc}", go_name(code)


def _histogram(metric: Metric, registry: CollectorRegistry) -> Histogram:
    labels = ("driver_name", *metric.labels)
    return Histogram(metric.name, metric.help, labels, buckets=BUCKETS_SECONDS, registry=registry)


class StateMetrics(Collector):
    """Gauges of a world, looked up when somebody asks. That is no call of the cloud's API."""

    def __init__(self, world: ServerState) -> None:
        self._world = world

    def describe(self) -> Iterable[GaugeMetricFamily]:
        """Describe nothing: registering must not look through the cloud."""
        return ()

    def collect(self) -> Iterable[GaugeMetricFamily]:
        families: dict[Metric, GaugeMetricFamily] = {}
        driver_name = self._world.driver.config.name
        for metric, value, *labels in self._samples():
            if metric not in families:
                names = ("driver_name", *metric.labels)
                families[metric] = GaugeMetricFamily(metric.name, metric.help, labels=names)
            families[metric].add_metric([driver_name, *labels], value)
        return families.values()

    def _samples(self) -> Iterator[tuple[Any, ...]]:
        world = self._world
        yield INFO, 1, mockdriver.__version__, world.loaded.name
        yield IN_FLIGHT, world.journal.in_flight()
        for barrier in world.faults.barriers():
            yield HELD, barrier.held, barrier.name
        nodes, all_slots, all_users = 0, 0, Counter(dict.fromkeys(USERS, 0))
        for nodes, (description, type_) in enumerate(_nodes(world.cloud), start=1):
            users = slot_users(description, type_)
            all_users.update(users)
            all_slots += type_.slots or 0
            if nodes > MAX_NODES:
                continue
            id = description.instance.id
            if type_.slots is not None:
                yield NODE_SLOTS, type_.slots, id
            for user in USERS:
                yield NODE_SLOT_USERS, users[user], id, user
            info = volume_limits.controller_side_limit(description, type_)
            yield NODE_MAX_VOLUMES, info.max_volumes_per_node, id
        yield NODES, nodes
        yield NODES_SHOWN, min(nodes, MAX_NODES)
        yield SLOTS, all_slots
        for user in USERS:
            yield SLOT_USERS, all_users[user], user


def slot_users(description: InstanceDescription, type_: InstanceType) -> Mapping[str, int]:
    users = Counter(dict.fromkeys(USERS, 0))
    users["network_interface"] = slots.interfaces_using_slots(
        type_, len(description.network_interfaces)
    )
    for item in description.attachments_using_slots(type_):
        if item.boot:
            users["boot"] += 1
        else:
            users["out_of_band" if is_out_of_band(item.tags) else "csi"] += 1
    return users


def _nodes(cloud: Cloud) -> Iterator[tuple[InstanceDescription, InstanceType]]:
    """Yield each instance and its type; the cloud is not stopped for all of them."""
    for instance in cloud.inspect(lambda store: list(store.instances)):
        with suppress(InstanceNotFound):  # it has gone meanwhile
            yield cloud.inspect(partial(_node, instance=instance))


def _node(store: Store, instance: Instance) -> tuple[InstanceDescription, InstanceType]:
    return store.describe(instance.id), store.type_of(instance)


class _Exporter:
    """prometheus-client's ASGI app as an object.

    Before version 0.27 the app is a function, which Starlette would call as a request handler.
    """

    def __init__(self, registry: CollectorRegistry) -> None:
        self._app = make_asgi_app(registry)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        await self._app(scope, receive, send)


def make_metrics(
    world: ServerState,
    runtime: Runtime,
    address: str,
    on_call: Callable[[Callable[[Entry], None]], None],
) -> HttpServer:
    """Return an endpoint that listens; raises HttpError.

    `on_call` is given what wants to hear of each call that has ended.
    """
    bound = listen(OPTION, address)
    registry = CollectorRegistry(auto_describe=False)
    on_call(CallMetrics(registry, lambda: world.driver.config.name).record)
    ProcessCollector(registry=registry)
    registry.register(StateMetrics(world))
    app = Starlette(routes=[Route(PATH, _Exporter(registry), methods=["GET"])])
    server = HttpServer(bound, Guard(app, bound, Token(None, bound.port)), runtime, PATH)
    if not bound.is_loopback:
        _log.warning(
            "metrics on %s have no authentication; anyone who can reach this address can "
            "read instance IDs and call counts",
            server.url,
        )
    return server
