"""The reference CO's registration flow. Each test acts as the driver, through grpc_testing."""

from concurrent.futures import Future
from itertools import product
from threading import Thread

import grpc
import grpc_testing
import pytest

from csi_spec import csi_pb2
from mockdriver.co.calling import call
from mockdriver.co.csi_client import CsiClient
from mockdriver.co.registration import MAX_RETRIES, NodeView, node_side_info, refresh, register
from mockdriver.co.volume_records import VolumeRecords
from tests.requests import volumes
from tests.waiting import TIMEOUT_SECONDS

SERVICES = csi_pb2.DESCRIPTOR.services_by_name.values()
METHODS = {method.name: method for service in SERVICES for method in service.methods}
ZONE = {"topology.example.com/zone": "zone-a"}


def capabilities(*types):
    return {"capabilities": [{"rpc": {"type": type_}} for type_ in types]}


RESPONSES = {
    "NodeGetCapabilities": capabilities("NODE_INFO_FROM_CONTROLLER"),
    "NodeGetInfo": {"node_id": "i-1"},
    "ControllerGetCapabilities": capabilities("PUBLISH_UNPUBLISH_VOLUME", "GET_NODE_INFO"),
    "ControllerGetNodeInfo": {
        "max_volumes_per_node": 23,
        "accessible_topology": {"segments": ZONE},
        "published_volumes": volumes("vol-boot", "vol-csi"),
    },
}
FLOW = list(RESPONSES)
NODE_RPCS, CONTROLLER_RPCS = FLOW[:2], FLOW[2:]


def in_background(function, *arguments):
    """Run `function` in a new thread, and return a future for its result.

    grpc_testing waits without a timeout, so the thread is a daemon and cannot block the exit.
    """
    future = Future()
    Thread(target=lambda: future.set_result(function(*arguments)), daemon=True).start()
    return future


class Co:
    """The CO under test. It blocks in each RPC until the test responds."""

    def __init__(self):
        self.channel = grpc_testing.channel(SERVICES, grpc_testing.strict_real_time())
        self.client = CsiClient(self.channel)
        self.records = VolumeRecords()
        self.backoff = []

    def register(self, until=FLOW[0]):
        """Start a registration, and respond from RESPONSES to each RPC that precedes `until`."""
        client, pause = self.client, self.backoff.append
        self._lookup = in_background(register, client, client, self.records, call, pause)
        for name in FLOW[: FLOW.index(until)]:
            self.respond(name)

    def refresh(self):
        self._lookup = in_background(refresh, "i-1", self.client, self.records, call)

    def node_side_info(self):
        self._lookup = in_background(node_side_info, self.client, call)

    def respond(self, name, code="OK", **fields):
        """Respond to the pending call of the RPC `name`, and return its request.

        `fields` override the default response in RESPONSES.
        """
        pending = in_background(self.channel.take_unary_unary, METHODS[name])
        _, request, rpc = pending.result(TIMEOUT_SECONDS)
        assert isinstance(request, getattr(csi_pb2, f"{name}Request"))
        response = getattr(csi_pb2, f"{name}Response")(**RESPONSES[name] | fields)
        rpc.terminate(response, (), grpc.StatusCode[code], "")
        return request

    def result(self, *remaining):
        """Respond from RESPONSES to the `remaining` RPCs, and return the CO's result."""
        for name in remaining:
            self.respond(name)
        return self._lookup.result(TIMEOUT_SECONDS)


@pytest.fixture
def co():
    return Co()


def test_node_supplies_its_id_and_controller_supplies_topology_and_limit(co):
    co.register()

    co.respond("NodeGetCapabilities")
    assert co.respond("NodeGetInfo").controller_get_node_info
    co.respond("ControllerGetCapabilities")
    assert co.respond("ControllerGetNodeInfo").node_id == "i-1"

    assert co.result().view == NodeView("i-1", 23, ZONE, ("vol-boot", "vol-csi"), 21)


def test_csi_managed_volumes_do_not_lower_the_effective_limit(co):
    co.records.remember("i-1", "vol-csi", published=True)
    co.register()

    assert co.result(*FLOW).view.effective_limit == 22


def test_controller_side_registration_ignores_the_limit_and_topology_from_the_node(co):
    co.register(until="NodeGetInfo")
    co.respond("NodeGetInfo", max_volumes_per_node=1, accessible_topology={"segments": {"a": "b"}})

    view = co.result(*CONTROLLER_RPCS).view
    assert (view.max_volumes_per_node, view.accessible_topology) == (23, ZONE)


def test_registration_fails_if_the_controller_lacks_the_capability(co):
    co.register(until="ControllerGetCapabilities")
    co.respond("ControllerGetCapabilities", **capabilities("PUBLISH_UNPUBLISH_VOLUME"))

    lookup = co.result()
    assert (lookup.result.code, lookup.view) == ("UNIMPLEMENTED", None)
    assert lookup.result.message == (
        "the node has NODE_INFO_FROM_CONTROLLER, but the controller lacks GET_NODE_INFO"
    )


@pytest.mark.parametrize("types", [(), ("NODE_INFO_FROM_CONTROLLER",)])
def test_registration_fails_without_a_node_id(co, types):
    co.register()
    co.respond("NodeGetCapabilities", **capabilities(*types))
    co.respond("NodeGetInfo", node_id="", max_volumes_per_node=8)

    lookup = co.result()
    assert (lookup.result.code, lookup.view) == ("INVALID_ARGUMENT", None)
    assert lookup.result.message == "NodeGetInfo returned an empty node_id"


@pytest.mark.parametrize("types", [(), ("STAGE_UNSTAGE_VOLUME", 77)])
def test_node_without_the_kep_6011_capability_supplies_its_topology_and_limit(co, types):
    co.register()
    co.respond("NodeGetCapabilities", **capabilities(*types))
    topology = {"segments": ZONE}
    request = co.respond("NodeGetInfo", max_volumes_per_node=20, accessible_topology=topology)

    assert not request.controller_get_node_info
    assert co.result().view == NodeView("i-1", 20, ZONE, None, 20)


@pytest.mark.parametrize(
    ("rpc", "code"),
    [
        *product(FLOW, ["UNAVAILABLE", "ABORTED", "DEADLINE_EXCEEDED"]),
        *product(CONTROLLER_RPCS, ["NOT_FOUND", "INTERNAL", "RESOURCE_EXHAUSTED"]),
    ],
)
def test_retryable_errors_are_retried_with_capped_backoff(co, rpc, code):
    co.register(until=rpc)
    for _ in range(MAX_RETRIES):
        co.respond(rpc, code)

    assert co.result(*FLOW[FLOW.index(rpc) :]).result.ok
    assert co.backoff == [1, 2, 4, 8, 16, 30, 30, 30, 30, 30]


@pytest.mark.parametrize("rpc", FLOW)
def test_registration_gives_up_after_ten_retries(co, rpc):
    co.register(until=rpc)
    for _ in range(11):
        co.respond(rpc, "UNAVAILABLE")

    lookup = co.result()
    assert (lookup.result.code, lookup.view) == ("UNAVAILABLE", None)


@pytest.mark.parametrize(
    ("rpc", "code"),
    [*product(NODE_RPCS, ["NOT_FOUND", "INTERNAL"]), *product(FLOW, ["UNIMPLEMENTED"])],
)
def test_permanent_errors_are_not_retried(co, rpc, code):
    co.register(until=rpc)
    co.respond(rpc, code)

    lookup = co.result()
    assert (lookup.result.code, lookup.view, co.backoff) == (code, None, [])


@pytest.mark.parametrize(("reported", "effective"), [(20, 20), (0, None)])
def test_node_side_lookup_uses_the_node_get_info_limit_without_subtracting_volumes(
    co, reported, effective
):
    co.node_side_info()
    request = co.respond("NodeGetInfo", max_volumes_per_node=reported)

    lookup = co.result()
    assert not request.controller_get_node_info
    assert lookup.result.code == "OK"
    assert lookup.view == NodeView("i-1", reported, {}, None, effective)


def test_refreshing_node_info_does_not_retry_after_an_error(co):
    co.refresh()
    co.respond("ControllerGetNodeInfo", "UNAVAILABLE")

    lookup = co.result()
    assert (lookup.result.code, lookup.view) == ("UNAVAILABLE", None)
