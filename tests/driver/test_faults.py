"""RPC faults: their responses, side effects and journal entries."""

from __future__ import annotations

from typing import Annotated, Any

import pytest

from csi_spec import csi_pb2
from mockdriver.cloud import CallContext
from mockdriver.driver import fault_layer
from mockdriver.driver.driver import Driver
from mockdriver.driver.rpcs import RPCS
from mockdriver.faults.engine import FaultState
from mockdriver.faults.errors import ERROR_DETAILS_KEY
from mockdriver.faults.fault_model import ActionKind, FaultModel, fault_to_dict
from mockdriver.validation.errors import InvalidInput
from tests.cloud.small_region import SmallRegion
from tests.driver.faulty_driver import attached, last_entry, populate
from tests.driver.racing_driver import RacingDriver
from tests.driver.small_driver import Peer, SmallDriver, assert_ok
from tests.faults.calls import decode_status, make_fault
from tests.requests import volume_ids_in, volumes
from tests.seeds import seeds

PUBLISH, GET_INFO = "ControllerPublishVolume", "ControllerGetNodeInfo"
SEEDS = seeds(6)


def driver_with(*faults: FaultModel, **region_options: Any) -> Any:
    """Return a driver with the given faults, the disk `vol` and the instance `i-1`."""
    return populate(SmallDriver(SmallRegion(**region_options)), *faults)


# ----------------------------------------------------------------------------------- status codes


def test_fault_fails_only_the_configured_number_of_calls() -> None:
    driver = driver_with(make_fault(rpc=GET_INFO, node_id="i-1", times=2, code="UNAVAILABLE"))
    codes = [driver.get_controller_info().code for _ in range(3)]
    assert codes == ["UNAVAILABLE", "UNAVAILABLE", "OK"]


@pytest.mark.parametrize("rpc", [rpc.name for rpc in RPCS if not rpc.required])
def test_fault_can_fail_any_rpc(rpc: str) -> None:
    driver = driver_with(make_fault(name="f", rpc="*", code="DATA_LOSS"))
    result = driver.call(rpc)
    assert (result.code, result.message) == ("DATA_LOSS", "fault f")


def test_fault_before_the_handler_prevents_the_operation() -> None:
    driver = driver_with(make_fault(rpc=PUBLISH, code="INTERNAL"))
    assert driver.publish("vol").code == "INTERNAL"
    assert attached(driver) == []
    assert driver.cloud_calls() == {}


def test_fault_after_the_handler_loses_only_the_response() -> None:
    driver = driver_with(make_fault(rpc=PUBLISH, when="after", times=1, code="UNAVAILABLE"))
    assert driver.publish("vol").code == "UNAVAILABLE"
    assert attached(driver) == ["vol"]
    number = driver.operator.attachments("i-1")[0].number
    assert driver.publish("vol").ok
    assert [item.number for item in driver.operator.attachments("i-1")] == [number]


def test_fault_after_the_handler_replaces_its_error() -> None:
    driver, peer = driver_with(make_fault(rpc=PUBLISH, when="after", code="INTERNAL")), Peer()
    assert driver.publish("missing", peer=peer).code == "INTERNAL"
    assert peer.trailing_metadata == ()


@pytest.mark.parametrize(
    ("when", "volume", "outcome"),
    [("before", "vol", ""), ("after", "vol", "succeeded"), ("after", "missing", "failed")],
)
def test_journal_tells_what_a_canceled_call_has_done(when: str, volume: str, outcome: str) -> None:
    driver = populate(RacingDriver(0), make_fault(rpc=PUBLISH, when=when, hold="gate"))
    peer = Peer()
    driver.run(
        lambda: driver.publish(volume, peer=peer), driver.later_without_result(1, peer.hang_up)
    )
    _, _, result = last_entry(driver).message.partition(", after the operation ")
    assert result.split(":")[0] == outcome


def test_call_that_is_held_after_its_operation_is_unavailable_if_the_driver_stops() -> None:
    driver = populate(RacingDriver(0), make_fault(rpc=PUBLISH, when="after", hold="gate"))
    stop = driver.later_without_result(1, lambda: driver.driver.stop(CallContext(driver.runtime)))
    assert driver.run_for_codes(lambda: driver.publish("vol"), stop) == ["UNAVAILABLE"]


@pytest.mark.parametrize(
    "fault",
    [
        {"rpc": PUBLISH, "code": "RESOURCE_EXHAUSTED"},
        {"cloud_api": "attach", "error": "SlotsExhausted"},
    ],
)
def test_co_may_retry_an_injected_lack_of_slots(fault: dict[str, str]) -> None:
    driver = driver_with(make_fault(**fault))
    assert [driver.publish("vol").code for _ in range(2)] == ["RESOURCE_EXHAUSTED"] * 2
    assert not last_entry(driver).notes
    assert not last_entry(driver).warnings


def test_fault_after_the_handler_does_not_repeat_the_operation() -> None:
    driver = driver_with(make_fault(rpc=PUBLISH, when="after", code="UNAVAILABLE"))
    driver.publish("vol")
    assert driver.cloud_calls() == {"attach": 1}


def test_ok_fault_reports_success_without_attaching() -> None:
    driver = driver_with(make_fault(rpc=PUBLISH, code="OK"))
    assert assert_ok(driver.publish("vol")) == csi_pb2.ControllerPublishVolumeResponse()
    assert attached(driver) == []


def test_fault_sets_the_error_message_and_details() -> None:
    detail = {"@type": "google.rpc.ErrorInfo", "reason": "FULL"}
    fault = make_fault(
        rpc=PUBLISH, code="RESOURCE_EXHAUSTED", message="disk full", details=(detail,)
    )
    driver, peer = driver_with(fault), Peer()
    result = driver.publish("vol", peer=peer)
    assert (result.code, result.message) == ("RESOURCE_EXHAUSTED", "disk full")
    ((key, encoded),) = peer.trailing_metadata
    assert key == ERROR_DETAILS_KEY
    kind = "type.googleapis.com/google.rpc.ErrorInfo"
    assert decode_status(encoded) == {
        "code": 8,
        "message": "disk full",
        "details": [{"@type": kind, "reason": "FULL"}],
    }


# -------------------------------------------------------------------------------------- replies


def test_reply_fault_overrides_fields_of_the_real_response() -> None:
    driver = driver_with(make_fault(rpc=GET_INFO, reply={"max_volumes_per_node": 1}))
    driver.publish("vol")
    info = driver.controller_info()
    assert info.max_volumes_per_node == 1
    assert volume_ids_in(info) == ["vol"]


def test_reply_fault_before_the_handler_replaces_the_whole_response() -> None:
    driver = driver_with(
        make_fault(
            rpc=GET_INFO,
            node_id="ghost",
            when="before",
            reply={"published_volumes": [{"volume_id": "a"}]},
        )
    )
    assert driver.controller_info("ghost") == csi_pb2.ControllerGetNodeInfoResponse(
        published_volumes=volumes("a")
    )


# ----------------------------------------------------------------------------------------- matching


def test_fault_with_a_node_id_applies_only_to_node_rpcs_served_by_that_node() -> None:
    driver = driver_with(make_fault(rpc="NodeGetInfo", node_id="i-2", code="ABORTED"))
    driver.region.add_instance("i-2", slots=3)
    assert driver.call_with_bytes("NodeGetInfo", b"", at_node="i-1").ok
    assert driver.call_with_bytes("NodeGetInfo", b"", at_node="i-2").code == "ABORTED"


@pytest.mark.parametrize(
    "call",
    [
        lambda driver: driver.publish(""),
        lambda driver: driver.call_with_bytes(PUBLISH, b"\xff"),
        lambda driver: driver.call("GetSnapshot"),
    ],
)
def test_invalid_request_does_not_count_as_a_fault_match(call: Any) -> None:
    driver = driver_with(make_fault(name="f", rpc="*", code="DATA_LOSS"))
    assert call(driver).code == "INVALID_ARGUMENT"
    assert driver.faults.get("f").matched == 0
    assert last_entry(driver).faults == ()


# ------------------------------------------------------------------------------------- waiting


@pytest.mark.parametrize("seed", SEEDS)
def test_delay_applies_before_or_after_the_handler(seed: int) -> None:
    for when, expected in (("before", []), ("after", ["vol"])):
        driver = populate(RacingDriver(seed), make_fault(rpc=PUBLISH, when=when, delay_seconds=5))
        actual: list[str] = []
        codes = driver.run_for_codes(
            lambda driver=driver: driver.publish("vol"),
            driver.later_without_result(
                4, lambda driver=driver, actual=actual: actual.extend(attached(driver))
            ),
        )
        assert (codes, actual) == (["OK"], expected)
        assert driver.runtime.now() == 5


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("when", ["before", "after"])
def test_no_answer_fault_blocks_until_the_client_cancels(seed: int, when: str) -> None:
    driver = populate(RacingDriver(seed), make_fault(rpc=PUBLISH, when=when, no_answer=True))
    peer = Peer()
    codes = driver.run_for_codes(
        lambda: driver.publish("vol", peer=peer), driver.later_without_result(100, peer.hang_up)
    )
    assert codes == ["CANCELLED"]
    assert attached(driver) == (["vol"] if when == "after" else [])
    driver.assert_idle()


# ------------------------------------------------------------------------------------- process exit


class Crash(BaseException):
    """Raised instead of exiting the process."""


@pytest.mark.parametrize("code", [0, 137])
def test_exit_fault_journals_the_call_before_exiting(code: int) -> None:
    driver = driver_with()
    ended: list[tuple[str, int]] = []

    def crash(fault: str, exit_code: int) -> None:
        ended.append((fault, exit_code))
        raise Crash

    config, cloud = driver.driver.config, driver.region.cloud
    faults = driver.faults
    driver.driver = Driver(config, cloud, driver.runtime, driver.journal, faults, crash)
    assert driver.publish("missing").code == "NOT_FOUND"
    faults.load([make_fault(name="die", rpc=PUBLISH, when="after", exit=code)])
    with pytest.raises(Crash):
        driver.publish("vol", peer=Peer())
    assert ended == [("die", code)]
    assert attached(driver) == ["vol"]
    entry = last_entry(driver)
    assert (entry.code, entry.faults) == ("UNAVAILABLE", ("die",))
    assert entry.message == f"fault die ends the process with exit code {code}"


# ------------------------------------------------------------------------------------------ journal


def test_journal_lists_the_faults_that_were_applied() -> None:
    driver = driver_with(
        make_fault(name="late", rpc=PUBLISH, delay_seconds=0.01, times=1),
        make_fault(name="throttled", cloud_api="attach", error="Throttled", times=3),
        make_fault(name="never", rpc=PUBLISH, calls="9", code="ABORTED"),
    )
    assert driver.publish("vol").ok
    assert last_entry(driver).faults == ("late", "throttled")
    assert driver.publish("vol").ok
    assert last_entry(driver).faults == ()


# ----------------------------------------------------------------------------- a new kind of fault


class Shouting(FaultModel):
    """A fault model with an additional action."""

    shout: Annotated[bool, ActionKind.RESPONSE] = False


def test_new_fault_action_needs_only_a_field_and_a_handler(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def shout(acting: FaultState, reply: Any, caller: CallContext) -> Any:
        return type(reply)(name=reply.name.upper())

    monkeypatch.setitem(fault_layer.RESPONSE_ACTIONS, "shout", shout)
    data = {"name": "f", "rpc": "GetPluginInfo", "when": "after", "shout": True}
    driver = driver_with(Shouting.model_validate(data))
    assert assert_ok(driver.call("GetPluginInfo")).name == "MOCK.CSI.EXAMPLE.COM"
    assert last_entry(driver).faults == ("f",)
    # Like the built-in actions, the new one is serialized and cannot be combined with `code`.
    assert fault_to_dict(driver.faults.get("f").fault) == data
    with pytest.raises(InvalidInput, match=r"at most one of .*, shout$"):
        driver.faults.update(Shouting.model_validate({**data, "code": "ABORTED"}))
