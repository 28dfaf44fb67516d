"""Deadlines and cancellation of unary RPCs, on the fake time of grpc_testing."""

import grpc
import grpc_testing
import pytest

from csi_spec import csi_pb2
from mockdriver.cloud import Transition
from tests.cloud.small_region import SmallRegion
from tests.driver.small_driver import SmallDriver, capability
from tests.waiting import wait_until


@pytest.fixture
def driver():
    region = SmallRegion(attach=Transition(held=True))
    region.add_instance(slots=3)
    region.add_disk("vol")
    region.runtime.stop_clock()
    return SmallDriver(region)


@pytest.fixture
def time():
    return grpc_testing.strict_fake_time(0)


@pytest.fixture
def publish(driver, time):
    """A ControllerPublishVolume call with a 60-second deadline that is waiting for the cloud."""
    request = csi_pb2.ControllerPublishVolumeRequest(
        volume_id="vol", node_id="i-1", volume_capability=capability()
    )
    rpc = driver.invoke("ControllerPublishVolume", request.SerializeToString(), time, 60)
    wait_until(lambda: driver.operator.attachments("i-1"), "the attach to start")
    return rpc


def test_call_succeeds_just_before_its_deadline(driver, time, publish):
    time.sleep_for(59)
    driver.operator.release()

    assert publish.termination()[2] is grpc.StatusCode.OK


def test_retry_after_the_deadline_reuses_the_attachment(driver, time, publish):
    time.sleep_for(60)

    assert publish.termination()[2] is grpc.StatusCode.DEADLINE_EXCEEDED
    wait_until(lambda: not driver.journal.in_flight(), "the handler to return")
    driver.operator.release()
    assert driver.publish("vol").ok
    assert [item.number for item in driver.operator.attachments("i-1")] == [1]


def test_canceling_a_publish_releases_its_volume_lock(driver, publish):
    assert driver.publish("vol").code == "ABORTED"

    publish.cancel()

    wait_until(lambda: not driver.journal.in_flight(), "the handler to return")
    assert driver.codes() == ["CANCELLED", "ABORTED"]
    assert driver.keys_in_flight() == 0
