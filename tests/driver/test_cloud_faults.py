"""How the driver handles faults that are injected into the cloud API."""

from __future__ import annotations

from typing import Any

import pytest

from mockdriver.cloud import IMMEDIATELY, Transition, errors
from mockdriver.driver.status import CODES
from mockdriver.faults.targets import CLOUD_ERRORS
from tests.driver.faulty_driver import (
    attached,
    call,
    cloud_calls,
    driver_with,
    last_entry,
    populate,
)
from tests.driver.racing_driver import RacingDriver
from tests.faults.calls import make_fault
from tests.seeds import seeds

SEEDS = seeds(6)


@pytest.mark.parametrize(
    ("api", "error"), [(api, error) for api, names in CLOUD_ERRORS.items() for error in names]
)
def test_each_injected_cloud_error_maps_to_its_status_code(api: str, error: str) -> None:
    driver = driver_with(make_fault(name="f", cloud_api=api, error=error))
    driver.operator.take_snapshot("snap", "vol")
    code = call(driver, api)
    expected = CODES[getattr(errors, error)].name
    # Unpublish and delete are idempotent, so they succeed if there is nothing to undo.
    if api == "detach" and error not in ("TransitionUnderWay", "InstanceBusy", "Throttled"):
        expected = "OK"
    if api.startswith("delete_") and error.endswith("NotFound"):
        expected = "OK"
    assert code == expected, last_entry(driver).message
    assert last_entry(driver).faults == ("f",)
    assert cloud_calls(last_entry(driver))[-1] == (api, error)


def test_throttled_cloud_call_is_retried() -> None:
    driver = driver_with(make_fault(name="f", cloud_api="attach", error="Throttled", times=3))
    assert driver.publish("vol").ok
    assert cloud_calls(last_entry(driver)) == [
        ("attach", "Throttled"),
        ("attach", "Throttled"),
        ("attach", "Throttled"),
        ("attach", ""),
    ]
    assert driver.cloud_calls()["attach"] == 4


def test_error_injected_after_an_attach_leaves_the_disk_attached() -> None:
    driver = driver_with(
        make_fault(cloud_api="attach", when="after", times=1, error="SlotsExhausted")
    )
    assert driver.publish("vol").code == "RESOURCE_EXHAUSTED"
    assert attached(driver) == ["vol"]
    assert driver.publish("vol").ok


def test_retry_after_a_lost_attach_response_attaches_only_once() -> None:
    driver = driver_with(make_fault(cloud_api="attach", when="after", times=1, error="Throttled"))
    assert driver.publish("vol").ok
    assert driver.cloud_calls()["attach"] == 2
    assert len(driver.operator.attachments("i-1")) == 1


def test_injected_status_code_reaches_the_client_unchanged() -> None:
    driver = driver_with(
        make_fault(
            cloud_api="describe_instances", code="PERMISSION_DENIED", message="no credentials"
        )
    )
    result = driver.get_controller_info()
    assert (result.code, result.message) == ("PERMISSION_DENIED", "no credentials")
    assert cloud_calls(last_entry(driver)) == [("describe_instances", "PERMISSION_DENIED")]


@pytest.mark.parametrize("when", ["before", "after"])
@pytest.mark.parametrize("seed", SEEDS)
def test_delay_applies_before_or_after_the_attach(seed: int, when: str) -> None:
    driver = populate(
        RacingDriver(seed), make_fault(cloud_api="attach", when=when, delay_seconds=5)
    )
    attached_midway: list[str] = []
    codes = driver.run_for_codes(
        lambda: driver.publish("vol"),
        driver.later_without_result(4, lambda: attached_midway.extend(attached(driver))),
    )
    assert codes == ["OK"]
    assert attached_midway == (["vol"] if when == "after" else [])
    assert driver.runtime.now() == 5


HELD = Transition(held=True)


@pytest.mark.parametrize("seed", seeds(20))
@pytest.mark.parametrize("when", ["before", "after"])
@pytest.mark.parametrize("fault_fields", [{"delay_seconds": 2}, {"hold": "gate", "times": 2}])
def test_transition_that_ends_during_a_slow_poll_is_noticed(
    seed: int, when: str, fault_fields: dict[str, Any]
) -> None:
    driver = populate(
        RacingDriver(seed, attach=HELD, detach=IMMEDIATELY),
        make_fault(cloud_api="describe_disks", when=when, **fault_fields),
    )
    # The attach completes at 1 s, while the fault still delays the poll that began at 0 s. If the
    # driver missed that change, it would wait forever.
    codes = driver.run_for_codes(
        lambda: driver.publish("vol"),
        driver.later_without_result(1, driver.operator.release),
        driver.later_without_result(3, driver.faults.release),
        driver.later_without_result(5, driver.faults.clear),
    )
    assert codes == ["OK"]
    driver.assert_idle()
