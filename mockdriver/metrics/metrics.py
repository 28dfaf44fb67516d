"""Defines the metrics: latency histograms of completed calls, and gauges of the current state.

`csi_plugin_operations_seconds` has the same labels and value formats as in
kubernetes-csi/csi-lib-utils, so dashboards built for other drivers work with this one. The node
label is `node_id`, as in CSI, because Prometheus reserves `instance`.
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

# The `_created` series would enlarge every scrape, and nothing uses them.
disable_created_metrics()  # type: ignore[no-untyped-call]

BUCKETS_SECONDS = (
    *(0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05),
    # The buckets of csi-lib-utils. The smaller ones above suit the faster simulated cloud.
    *(0.1, 0.25, 0.5, 1, 2.5, 5, 10, 15, 25, 50, 120, 300, 600),
)

MAX_NODES = 1_000
"""At most this many instances get per-node series (up to 8 each). Totals cover every instance."""

USERS = ("boot", "network_interface", "csi", "out_of_band")
"""The values of the `user` label: the kinds of device that can occupy an attachment slot."""

BUILT_IN_USERS = ("gpu", "local_disk")
"""More `user` values, for built-in devices. Only instances with such a device get the series."""


class Metric(NamedTuple):
    """A metric definition. `labels` omits `driver_name`, which every metric has."""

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
"""All metrics, in the order of the documentation."""


class CallMetrics:
    """Records call latencies, at a cost of a few microseconds per call."""

    def __init__(self, registry: CollectorRegistry, driver_name: Callable[[], str]) -> None:
        """`driver_name` is a function because loading a scenario can change the name."""
        self._driver_name = driver_name
        # Cached because labels() takes a lock and builds a string key on every call.
        self._operations = cache(_histogram(OPERATIONS, registry).labels)
        self._cloud_calls = cache(_histogram(CLOUD_CALLS, registry).labels)

    def record(self, entry: Entry) -> None:
        driver_name = self._driver_name()
        method, code = _method_and_code_labels(
            entry.request_type.DESCRIPTOR, entry.service, entry.rpc, entry.code
        )
        self._operations(driver_name, method, code).observe(entry.duration_seconds)
        for call in entry.cloud_calls:
            # Count a batched cloud call only for the RPC that sent the batch.
            if call.sent_by:
                continue
            outcome = call.error or "ok"
            self._cloud_calls(driver_name, call.api, outcome).observe(call.duration_seconds)


@cache
def _method_and_code_labels(request: Any, service: str, rpc: str, code: str) -> tuple[str, str]:
    """Return the method and code labels in grpc-go's format, which existing dashboards expect."""
    return f"/{request.file.package}.{service}/{rpc}", go_name(code)


def _histogram(metric: Metric, registry: CollectorRegistry) -> Histogram:
    labels = ("driver_name", *metric.labels)
    return Histogram(metric.name, metric.help, labels, buckets=BUCKETS_SECONDS, registry=registry)


class StateMetrics(Collector):
    """Computes gauges of the server state on each scrape, without calling the cloud API."""

    def __init__(self, state: ServerState) -> None:
        self._state = state

    def describe(self) -> Iterable[GaugeMetricFamily]:
        """Return no metrics, so that registering the collector does not scan the cloud."""
        return ()

    def collect(self) -> Iterable[GaugeMetricFamily]:
        families: dict[Metric, GaugeMetricFamily] = {}
        driver_name = self._state.driver.config.name
        for metric, value, *labels in self._samples():
            if metric not in families:
                names = ("driver_name", *metric.labels)
                families[metric] = GaugeMetricFamily(metric.name, metric.help, labels=names)
            families[metric].add_metric([driver_name, *labels], value)
        return families.values()

    def _samples(self) -> Iterator[tuple[Any, ...]]:
        state = self._state
        yield INFO, 1, mockdriver.__version__, state.loaded.name
        yield IN_FLIGHT, state.journal.in_flight()
        for barrier in state.faults.barriers():
            yield HELD, barrier.held, barrier.name
        nodes, total_slots, total_users = 0, 0, Counter(dict.fromkeys(USERS, 0))
        for nodes, (description, type_) in enumerate(_nodes(state.cloud), start=1):
            users = slot_users(description, type_)
            total_users.update(users)
            total_slots += type_.slots or 0
            if nodes > MAX_NODES:
                continue
            id = description.instance.id
            if type_.slots is not None:
                yield NODE_SLOTS, type_.slots, id
            for user in (*USERS, *(user for user in BUILT_IN_USERS if users[user])):
                yield NODE_SLOT_USERS, users[user], id, user
            info = state.driver.node_info(description, type_)
            yield NODE_MAX_VOLUMES, info.max_volumes_per_node, id
        yield NODES, nodes
        yield NODES_SHOWN, min(nodes, MAX_NODES)
        yield SLOTS, total_slots
        for user in (*USERS, *BUILT_IN_USERS):
            yield SLOT_USERS, total_users[user], user


def slot_users(description: InstanceDescription, type_: InstanceType) -> Mapping[str, int]:
    users = Counter(dict.fromkeys(USERS, 0))
    users["network_interface"] = slots.interfaces_using_slots(
        type_, len(description.network_interfaces)
    )
    users["gpu"], users["local_disk"] = type_.gpus, type_.local_disks
    for item in description.attachments_using_slots(type_):
        if item.boot:
            users["boot"] += 1
        else:
            users["out_of_band" if is_out_of_band(item.tags) else "csi"] += 1
    return users


def _nodes(cloud: Cloud) -> Iterator[tuple[InstanceDescription, InstanceType]]:
    """Yield each instance and its type, holding the cloud's lock for one instance at a time."""
    for instance in cloud.inspect(lambda store: list(store.instances)):
        with suppress(InstanceNotFound):  # The instance was deleted during the scrape.
            yield cloud.inspect(partial(_node, instance=instance))


def _node(store: Store, instance: Instance) -> tuple[InstanceDescription, InstanceType]:
    return store.describe(instance.id), store.type_of(instance)


class _Exporter:
    """Wraps prometheus-client's ASGI app in an object, so that Starlette treats it as ASGI.

    Before version 0.27 the app is a function, which Starlette would call as a request handler.
    """

    def __init__(self, registry: CollectorRegistry) -> None:
        self._app = make_asgi_app(registry)

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        await self._app(scope, receive, send)


def make_metrics(
    state: ServerState,
    runtime: Runtime,
    address: str,
    on_call: Callable[[Callable[[Entry], None]], None],
) -> HttpServer:
    """Return a bound HTTP server for the metrics. Raises HttpError.

    `on_call` registers a listener for completed calls.
    """
    bound = listen(OPTION, address)
    registry = CollectorRegistry(auto_describe=False)
    on_call(CallMetrics(registry, lambda: state.driver.config.name).record)
    ProcessCollector(registry=registry)
    registry.register(StateMetrics(state))
    app = Starlette(routes=[Route(PATH, _Exporter(registry), methods=["GET"])])
    server = HttpServer(bound, Guard(app, bound, Token(None, bound.port)), runtime, PATH)
    if not bound.is_loopback:
        _log.warning(
            "metrics on %s have no authentication; anyone who can reach this address can "
            "read instance IDs and call counts",
            server.url,
        )
    return server
