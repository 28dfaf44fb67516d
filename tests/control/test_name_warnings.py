"""Faults and filters that name something unknown return a warning with a suggestion."""

import pytest

from csi_spec import csi_pb2
from mockdriver.testing import start
from tests.driver.scenario_driver import ScenarioDriver
from tests.requests import create

pytestmark = pytest.mark.usefixtures("forked_drivers")


@pytest.fixture
def new_driver():
    """Start a server that has received no calls. Other fixtures reuse servers between tests."""
    with start() as driver:
        yield driver


@pytest.fixture
def driver():
    driver = ScenarioDriver(
        instances=[{"id": "i-worker-1"}],
        disks=[{"id": "vol-data"}, {"id": "vol-gone"}],
        snapshots=[{"id": "snap-daily", "disk": "vol-data"}],
    )
    driver.control("Faults.CreateFault", fault={"name": "flaky", "rpc": "Probe", "delay": "1s"})
    driver.call("DeleteVolume", csi_pb2.DeleteVolumeRequest(volume_id="vol-gone"))
    return driver


@pytest.mark.parametrize(
    ("filter", "suggestion"),
    [
        ({"node_id": "worker-1"}, "i-worker-1"),
        ({"node_id": "worker-*"}, "i-worker-1"),
        ({"request": {"volume_id": "vol-dta"}}, "vol-data"),
        ({"request": {"volumeId": "vol-gon"}}, "vol-gone"),
        ({"response": {"volume.volume_id": "vol-dta"}}, "vol-data"),
        ({"request": {"snapshot_id": "snap-dayly"}}, "snap-daily"),
        ({"fault": "flakey"}, "flaky"),
        ({"note": "teardown_order"}, "teardown-order"),
    ],
)
@pytest.mark.parametrize(
    ("rpc", "fields"), [("ExpectCalls", {"never": True}), ("CountCalls", {}), ("ListCalls", {})]
)
def test_misspelled_name_in_a_filter_gets_a_suggestion(driver, rpc, fields, filter, suggestion):
    [warning] = driver.control(f"Journal.{rpc}", filter=filter, **fields).warnings

    assert warning.endswith(f'did you mean "{suggestion}"?')


@pytest.mark.parametrize(
    "filter",
    [
        {"node_id": "i-*"},
        {"request": {"volume_id": "vol-gone"}},
        {"fault": "flaky"},
        {"fault": "*"},
        {"note": "*"},
        {"note": "teardown-order"},
    ],
)
def test_filter_with_a_known_name_gets_no_warning(driver, filter):
    assert driver.control("Journal.ExpectCalls", filter=filter, never=True).warnings == []


def test_fault_on_an_unknown_node_gets_a_notice(driver):
    fault = {"rpc": "ControllerGetNodeInfo", "node_id": "worker-1", "code": "INTERNAL"}

    assert driver.control("Faults.CreateFault", fault=fault).notices == [
        'fault.node_id: unknown node "worker-1", did you mean "i-worker-1"?'
    ]


def test_mount_filter_on_an_unknown_volume_gets_a_warning(driver):
    [warning] = driver.control("State.ListMounts", volume_id="vol-dta").warnings

    assert warning.endswith('did you mean "vol-data"?')


@pytest.mark.extended_except(every=2)
@pytest.mark.parametrize("with_state", [False, True])
@pytest.mark.slow
def test_maximum_call_count_assertion_fails_with_a_sequence_number_from_before_a_restart(
    mockdriver_factory, tmp_path, with_state
):
    driver = mockdriver_factory(serve_options=[f"--state={tmp_path}/state.db"] * with_state)
    driver.csi.identity.Probe()
    mark = driver.calls().last().sequence

    driver.restart()
    for _ in range(3):
        driver.csi.identity.Probe()

    driver.calls("Probe").expect(exactly=3)
    with pytest.raises(AssertionError, match="the server restarted after call 1"):
        driver.calls("DeleteVolume", after=mark).expect(never=True)


@pytest.mark.slow
def test_server_that_resumes_a_state_file_reuses_no_sequence_number(mockdriver_factory, tmp_path):
    sequences = []
    for _ in range(3):
        driver = mockdriver_factory(serve_options=[f"--state={tmp_path}/state.db"])
        driver.csi.identity.Probe()
        sequences.append(driver.calls().last().sequence)
        driver.stop()

    assert sequences == [1, 1_000_001, 2_000_001]


def test_node_filter_on_an_rpc_without_a_node_gets_a_warning(driver):
    filter = {"rpc": "DeleteVolume", "node_id": "i-worker-1"}

    [warning] = driver.control("Journal.ExpectCalls", filter=filter, never=True).warnings

    assert "DeleteVolume calls have no node" in warning


def test_misspelled_csi_name_in_a_filter_gets_a_suggestion(driver):
    driver.call("CreateVolume", create("data"))
    driver.control("Journal.ClearCalls")

    correct = driver.control("Journal.CountCalls", filter={"request": {"name": "data"}})
    misspelled = driver.control("Journal.CountCalls", filter={"request": {"name": "datta"}})

    assert not correct.warnings
    [warning] = misspelled.warnings
    assert warning.endswith('did you mean "data"?')


@pytest.mark.parametrize("lose_calls", ["reset", "restart"])
@pytest.mark.slow
def test_assertions_after_a_mark_on_an_empty_journal_fail_once_the_journal_is_cleared(
    new_driver, lose_calls
):
    driver = new_driver
    mark = driver.mark()
    driver.csi.controller.CreateVolume(create("data"))
    driver.calls("CreateVolume", after=mark).expect(exactly=1)
    with pytest.raises(AssertionError, match="named 'data'"):
        driver.expect_no_leaks(after=mark)

    driver.reset("journal") if lose_calls == "reset" else driver.restart()

    with pytest.raises(AssertionError, match="cleared or the server restarted"):
        driver.calls("CreateVolume", after=mark).expect(never=True)
    with pytest.raises(AssertionError, match="cleared or the server restarted"):
        driver.expect_no_leaks(after=mark)
