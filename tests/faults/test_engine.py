"""The fault engine: choosing a fault, counting calls and changing the fault list."""

from __future__ import annotations

import pytest

from mockdriver.faults.call_numbers import draw, parse
from mockdriver.faults.engine import FaultEngine
from mockdriver.faults.errors import (
    FaultNotFound,
    TooManyFaults,
)
from mockdriver.faults.fault_model import MAX_FAULTS
from mockdriver.faults.unused_keys import unused_keys
from mockdriver.runtime import VirtualRuntime
from mockdriver.validation.errors import InvalidInput
from tests.faults.calls import (
    cloud_call,
    counters,
    engine,
    fault,
    publish,
    rpc_call,
    triggered_fault,
)


def names(faults: FaultEngine) -> list[str]:
    return [state.fault.name or "" for state in faults.snapshot().faults]


def triggered_calls(faults: FaultEngine, calls: int) -> list[int]:
    """Submit `calls` calls, and return the numbers of those that triggered a fault."""
    return [number for number in range(1, calls + 1) if triggered_fault(faults, publish())]


# ----------------------------------------------------------------------------------------- matching


def test_fault_node_id_matches_the_request_field_or_the_serving_node() -> None:
    faults = engine(
        fault("controller", rpc="ControllerGetNodeInfo", node_id="i-1"),
        fault("node", rpc="NodeGetInfo", node_id="i-*"),
    )
    assert triggered_fault(faults, rpc_call("ControllerGetNodeInfo", node_id="i-1")) == "controller"
    assert triggered_fault(faults, rpc_call("ControllerGetNodeInfo", node_id="i-2")) is None
    assert triggered_fault(faults, rpc_call("NodeGetInfo", at_node="i-2")) == "node"
    assert triggered_fault(faults, rpc_call("NodeGetInfo", at_node="j-2")) is None
    assert triggered_fault(faults, rpc_call("NodeGetInfo")) is None


def test_node_wildcard_does_not_match_a_call_without_a_node() -> None:
    assert triggered_fault(engine(fault(node_id="*")), publish(node="")) is None


def test_cloud_api_fault_matches_api_instance_and_disk() -> None:
    faults = engine(
        fault("a", cloud_api="attach", node_id="i-1", request={"disk": "vol-*"}, error="Throttled")
    )
    assert triggered_fault(faults, cloud_call("attach", disk="vol-1", instance="i-1")) == "a"
    assert triggered_fault(faults, cloud_call("attach", disk="boot", instance="i-1")) is None
    assert triggered_fault(faults, cloud_call("attach", disk="vol-1", instance="i-2")) is None
    assert triggered_fault(faults, cloud_call("detach", disk="vol-1", instance="i-1")) is None


def test_empty_pattern_matches_a_cloud_call_without_that_field() -> None:
    faults = engine(
        fault("all", cloud_api="describe_disks", request={"disk": ""}, error="Throttled"),
        fault("some", cloud_api="describe_disks", request={"disk": "*"}, error="Throttled"),
    )
    assert triggered_fault(faults, cloud_call("describe_disks")) == "all"
    assert triggered_fault(faults, cloud_call("describe_disks", disk="vol")) == "some"


# --------------------------------------------------------------------- calls, times and probability


@pytest.mark.parametrize(
    ("keys", "numbers"),
    [
        ({}, [1, 2, 3, 4, 5, 6]),
        ({"calls": "3"}, [3]),
        ({"calls": " 3 - 5"}, [3, 4, 5]),
        ({"calls": "4-4"}, [4]),
        ({"calls": "first 2"}, [1, 2]),
        ({"calls": "from 5"}, [5, 6]),
        ({"calls": "every 1"}, [1, 2, 3, 4, 5, 6]),
        ({"calls": "every  2 "}, [2, 4, 6]),
        ({"times": 2}, [1, 2]),
        ({"calls": "every 2", "times": 2}, [2, 4]),
        ({"calls": "from 3", "times": 1}, [3]),
        ({"probability": 1.0}, [1, 2, 3, 4, 5, 6]),
    ],
)
def test_calls_and_times_fields_select_which_calls_trigger_a_fault(
    keys: dict[str, object], numbers: list[int]
) -> None:
    faults = engine(fault("a", **keys))
    assert triggered_calls(faults, 6) == numbers
    assert counters(faults) == {"a": (6, len(numbers))}


@pytest.mark.parametrize(
    "text",
    [
        *("", " ", "0", "-1", "1.5", "3rd", "three", "5-3", "0-3", "3-", "-3", "1,2", "1-2-3"),
        *("first", "first 0", "every 0", "last 2", "every -2", "First 2", "first2", "1 2", "٣"),
        *("9" * 40, "every " + "9" * 40, "1" * 1_000, "first 1\nfirst 2"),
    ],
)
def test_invalid_call_numbers_are_rejected(text: str) -> None:
    assert parse(text) is None


@pytest.mark.parametrize(
    ("earlier", "notices"),
    [
        ({}, 1),
        ({"optional": True}, 0),
        ({"enabled": False}, 0),
        ({"calls": "2"}, 0),
        ({"node_id": "i-1"}, 0),
    ],
)
def test_calls_field_gets_a_notice_if_an_earlier_fault_takes_the_first_calls(
    earlier: dict[str, object], notices: int
) -> None:
    assert len(list(unused_keys(fault(calls="2"), [fault("a", **earlier)]))) == notices


def test_fault_probability_is_deterministic_for_a_seed() -> None:
    def triggered(seed: int, name: str = "a") -> list[int]:
        faults = engine(fault(name, probability=0.5, seed=seed))
        return triggered_calls(faults, 200)

    assert triggered(7) == triggered(7, "another name")
    assert triggered(7) != triggered(8)
    assert 60 < len(triggered(7)) < 140


# -------------------------------------------------------------------------------- changing the list


def test_generated_fault_name_differs_from_explicit_names_later_in_the_list() -> None:
    faults = engine(fault(), fault("fault-1"), fault("fault-2"))
    assert names(faults) == ["fault-3", "fault-1", "fault-2"]


def test_invalid_fault_leaves_the_existing_faults_unchanged() -> None:
    faults = engine(fault("a"))
    with pytest.raises(InvalidInput, match='unknown RPC "Prob"'):
        faults.create(fault(rpc="Prob"))
    with pytest.raises(InvalidInput):
        faults.update(fault("a", rpc="Prob"))
    with pytest.raises(InvalidInput):
        faults.load([fault("b"), fault("c", rpc="Prob")])
    assert names(faults) == ["a"]
    assert faults.create(fault()).fault.name == "fault-1"


def test_unknown_fault_error_lists_existing_faults() -> None:
    faults = engine(fault("a"), fault("b"))
    for operation in (faults.get, faults.delete, lambda name: faults.enable(name, True)):
        with pytest.raises(FaultNotFound, match="fault 'x' not found; existing: 'a', 'b'"):
            operation("x")
    with pytest.raises(FaultNotFound):
        faults.update(fault("x"))
    with pytest.raises(FaultNotFound):
        faults.create(fault("c"), before="x")
    assert names(faults) == ["a", "b"]


@pytest.mark.parametrize(("count", "end"), [(20, "'fault-20'$"), (22, "'fault-20' and 2 more$")])
def test_unknown_fault_error_lists_at_most_twenty_faults(count: int, end: str) -> None:
    with pytest.raises(FaultNotFound, match=end):
        engine(*[fault()] * count).get("x")


def test_each_fault_expires_alone_and_its_name_is_known_until_a_reset() -> None:
    runtime = VirtualRuntime()
    short, long = fault("short", lifetime_seconds=1), fault("long", lifetime_seconds=2)
    faults = engine(short, long, fault("lasting"), runtime=runtime)
    runtime.advance(1)
    assert names(faults) == ["long", "lasting"]
    assert "short" in faults.names()
    faults.load([])
    assert faults.names() == []


def test_number_of_faults_is_limited() -> None:
    faults = engine(*[fault() for _ in range(MAX_FAULTS)])
    with pytest.raises(TooManyFaults, match=f"limit of {MAX_FAULTS} faults"):
        faults.create(fault())
    faults.delete("fault-1")
    faults.create(fault())


# -------------------------------------------------------------------------------------- snapshots


def test_state_snapshot_preserves_the_remaining_lifetime_of_each_fault() -> None:
    runtime = VirtualRuntime()
    faults = engine(fault("a", lifetime_seconds=10), runtime=runtime)
    runtime.advance(4)
    snapshot = faults.snapshot()
    runtime.advance(100)
    assert names(faults) == []
    faults.restore(snapshot)
    runtime.advance(5.9)
    assert names(faults) == ["a"]
    runtime.advance(0.2)
    assert names(faults) == []


# --------------------------------------------------------------------------------------- explain


def test_explain_gives_a_reason_for_each_fault() -> None:
    faults = engine(
        fault("off", enabled=False),
        fault("other rpc", rpc="Node*"),
        fault("api", cloud_api="attach"),
        fault("lacking", rpc="*", request={"name": "*"}),
        fault("node", node_id="i-2"),
        fault("field", request={"volume_id": "x*"}),
        fault("empty", request={"volume_context.a": "b"}),
        fault("flag", request={"volume_capability.mount.mount_flags[0]": "ro"}),
        fault("third", calls="3"),
        fault("done", times=1),
        fault("never", probability=1e-12),
        fault("acts"),
        fault("later"),
    )
    triggered_fault(faults, publish())
    assert [(item.fault, item.acts, item.reason) for item in faults.explain(publish())] == [
        ("off", False, "the fault is disabled"),
        ("other rpc", False, "the fault matches only Node*"),
        ("api", False, "the fault matches only attach"),
        (
            "lacking",
            False,
            "ControllerPublishVolume lacks a field that the fault uses",
        ),
        ("node", False, "node_id is 'i-1', expected 'i-2'"),
        ("field", False, "volume_id is 'vol-1', expected 'x*'"),
        ("empty", False, "volume_context.a is not set, expected 'b'"),
        ("flag", False, "volume_capability.mount.mount_flags[0] is not set, expected 'ro'"),
        ("third", False, "this is matching call 2; the fault has calls: 3"),
        ("done", False, "the fault has reached its limit of 1 call"),
        ("never", False, f"call 1 drew {draw(0, 1):.3f}; the fault triggers below 1e-12"),
        ("acts", True, "the call matches"),
        ("later", False, "fault acts comes first"),
    ]
