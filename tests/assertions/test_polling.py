"""After polling has filled the journal, assertions fail or warn only if it could affect them."""

import pytest

from csi_spec import csi_pb2
from mockdriver.client import ControlClient, ControlError, EvidenceMissing, StrictModeError
from mockdriver.journal.older_calls import MIN_CAPACITY
from tests.assertions.outcomes import assert_outcomes
from tests.driver.small_driver import Aborted, Peer
from tests.requests import create, publish
from tests.server.in_process import make

LOOKUP = "ControllerGetNodeInfo"
VOLUME = "vol-00000001"
SCENARIO = "{scenario: s, cloud: {instances: [{id: i-1}, {id: i-2}]}}"


@pytest.fixture(scope="module")
def endpoint(tmp_path_factory):
    server = make(SCENARIO, journal_size=MIN_CAPACITY)
    services = server.state.driver.handlers("i-1")
    controller = services["Controller"]

    def lookup(node_id):
        request = csi_pb2.ControllerGetNodeInfoRequest(node_id=node_id)
        controller[LOOKUP](request.SerializeToString(), Peer())

    controller["CreateVolume"](create("pvc-1").SerializeToString(), Peer())
    with pytest.raises(Aborted):
        controller["ControllerPublishVolume"](publish(VOLUME, "gone").SerializeToString(), Peer())
    with pytest.raises(Aborted):
        lookup("gone")
    request = csi_pb2.ControllerGetVolumeHealthRequest(volume_id=VOLUME)
    controller["ControllerGetVolumeHealth"](request.SerializeToString(), Peer())
    for _ in range(MIN_CAPACITY + 1):
        lookup("i-2")
    path = tmp_path_factory.mktemp("polling") / "s"
    server.listen_for_control(path)
    yield path
    server.stop(0)


@pytest.fixture
def client(endpoint):
    with ControlClient(endpoint, strict=True) as client:
        yield client


def test_error_and_its_timeline_are_complete(client):
    assert [event.call.code for event in client.timeline("pvc-1").events] == ["OK", "NOT_FOUND"]
    problems = client.diagnostics.ListProblems()
    assert [(group.rpc, group.volume_name) for group in problems.problems] == [
        (LOOKUP, ""),
        ("ControllerPublishVolume", "pvc-1"),
    ]
    assert problems.incomplete == client.diagnostics.SearchCalls(only="errors").incomplete == ""
    assert client.calls(code="!OK").count == 2
    assert client.calls(code="!OK").last().rpc == LOOKUP


def test_only_assertions_that_dropped_calls_could_change_fail_or_warn(endpoint):
    assert_outcomes(
        endpoint,
        {
            "expect ControllerPublishVolume exactly=1": "passes",
            "expect DeleteVolume never": "passes",
            f"expect {LOOKUP} code=NOT_FOUND exactly=1": "passes",
            f"expect {LOOKUP} node_id=i-1 never": "fails",
            f"expect request.volume_id={VOLUME} exactly=1": "fails",
            "call WaitForCalls ControllerPublishVolume timeout=10ms": "passes",
            f"timeline {VOLUME}": "passes",
            f"timeline {VOLUME} polling": "warns",
            "timeline i-2": "warns",
            f"calls {LOOKUP} limit=1": "passes",
            f"calls request.volume_id={VOLUME} limit=1": "warns",
        },
    )


def test_older_call_is_not_taken_for_the_newest_if_a_later_one_was_dropped(endpoint, client):
    with pytest.raises(StrictModeError, match="dropped 2 older calls"):
        client.calls(request={"volume_id": VOLUME}).list(1)

    with ControlClient(endpoint, strict=False) as lenient:
        lenient.warnings.report = lambda *_, **__: None
        calls = lenient.calls(request={"volume_id": VOLUME})
        with pytest.raises(LookupError, match="may be missing"):
            calls.last()
        newest = calls.list(1)
        with pytest.raises(EvidenceMissing):
            assert newest == list(newest)


def test_dropped_call_between_retained_calls_is_not_found(client):
    with pytest.raises(ControlError, match="retained calls: some of 1 to 1005"):
        client.journal.GetCall(sequence=4)
