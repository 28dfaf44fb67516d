"""A rejected call changes nothing, and work that the cloud has accepted completes."""

import pytest

from mockdriver.cloud import AttachmentState, Quota
from mockdriver.cloud.errors import ChangeNotKept
from mockdriver.driver import in_flight
from tests.driver.slow_cloud import HELD, TWO_SECONDS, racing_driver_with_disks, sequential_driver
from tests.driver.small_driver import Peer, add_shared_disk, assert_ok, capability, request_class
from tests.faults.calls import make_fault

MUTATIONS = {
    "create_disk": ("CreateVolume", {"name": "new", "volume_capabilities": [capability()]}),
    "delete_disk": ("DeleteVolume", {"volume_id": "vol"}),
    "modify_disk": (
        "ControllerExpandVolume",
        {"volume_id": "vol", "capacity_range": {"required_bytes": 2**36}},
    ),
    "create_snapshot": ("CreateSnapshot", {"name": "new", "source_volume_id": "vol"}),
    "attach": (
        "ControllerPublishVolume",
        {"volume_id": "vol", "node_id": "i-1", "volume_capability": capability()},
    ),
}


def records(driver):
    return driver.region.cloud.inspect(lambda store: [list(table) for table in store.tables])


@pytest.fixture
def overloaded(monkeypatch):
    monkeypatch.setattr(in_flight, "MAX_WAITING", 0)


def assert_rejected(driver, call):
    before = records(driver)
    assert call().code == "UNAVAILABLE"
    assert records(driver) == before


@pytest.mark.parametrize("transition", [HELD, TWO_SECONDS])
def test_overloaded_driver_starts_no_attach_or_detach(overloaded, transition):
    driver = sequential_driver(attach=transition)
    assert_rejected(driver, lambda: driver.publish("vol"))
    driver = sequential_driver(detach=transition)
    assert_ok(driver.publish("vol"))
    assert_rejected(driver, lambda: driver.unpublish("vol"))


def test_overload_does_not_unpublish_from_only_some_nodes(overloaded):
    driver = sequential_driver()
    driver.region.add_instance("i-2")
    disk = add_shared_disk(driver.region, "shared")
    for node in ("i-1", "i-2"):
        driver.operator.attach(disk, node)
    driver.region.api.set_quota("detach", Quota(burst=1, per_second=1))
    assert_rejected(driver, lambda: driver.unpublish(disk, ""))


@pytest.mark.parametrize("api", MUTATIONS)
@pytest.mark.parametrize("fault", [{"hold": "gate"}, {"no_answer": True}, {"error": "Throttled"}])
def test_overloaded_driver_rejects_a_call_up_front_if_a_fault_would_block_it_later(
    overloaded, api, fault
):
    driver, (rpc, fields) = sequential_driver(), MUTATIONS[api]
    driver.faults.load([make_fault(cloud_api=api, when="after", **fault)])
    assert_rejected(driver, lambda: driver.call_with_fields(rpc, **fields))


@pytest.mark.parametrize("api", MUTATIONS)
def test_accepted_cloud_operation_completes_after_the_caller_times_out(api):
    driver, peer, (rpc, fields) = racing_driver_with_disks(), Peer(), MUTATIONS[api]
    driver.region.api.set_quota(api, Quota(delay_seconds=4))
    before, during = records(driver), []
    codes = driver.run_for_codes(
        lambda: driver.call(rpc, request_class(rpc)(**fields), peer),
        driver.later_without_result(1, peer.hang_up),
        driver.later(2, lambda: driver.call_with_fields(rpc, **fields)),
        driver.later_without_result(3, lambda: during.extend(records(driver))),
    )
    assert codes == ["CANCELLED", "ABORTED"]
    after = records(driver)
    assert before == during != after
    assert driver.run_for_codes(lambda: driver.call_with_fields(rpc, **fields)) == ["OK"]
    assert records(driver) == after
    driver.assert_idle()


def test_accepted_attach_completes_once_the_state_file_is_writable_again():
    driver = racing_driver_with_disks(attach=TWO_SECONDS)

    def write(store):
        if store.changes() and 1 < store.now_seconds < 10:
            raise ChangeNotKept("database or disk is full")

    driver.region.cloud.core.persist = write
    assert driver.run_for_codes(lambda: driver.publish("vol")) == ["OK"]
    assert driver.runtime.now() >= 10
    attachment = driver.region.cloud.inspect(lambda store: store.attachments["vol", "i-1"])
    assert attachment.state is AttachmentState.ATTACHED
