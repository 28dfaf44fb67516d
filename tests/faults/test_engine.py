"""The list of faults: which one acts, what is counted, and how the list is changed."""

from __future__ import annotations

import pytest

from mockdriver.faults.call_numbers import draw, parse
from mockdriver.faults.engine import FaultEngine
from mockdriver.faults.errors import (
    FaultNotFound,
    TooManyFaults,
)
from mockdriver.faults.fault_model import MAX_FAULTS
from mockdriver.runtime import VirtualRuntime
from mockdriver.validation.errors import InvalidInput
from tests.faults.calls import (
    cloud_call,
    counters,
    engine,
    fault,
    publish,
    rpc_call,
    who_acts,
)


def names(faults: FaultEngine) -> list[str]:
    return [state.fault.name or "" for state in faults.snapshot().faults]


def acts_on(faults: FaultEngine, calls: int) -> list[int]:
    """Make calls; return the numbers of those that a fault acted on."""
    return [number for number in range(1, calls + 1) if who_acts(faults, publish())]


# ------------------------------------------------------------------------------ which fault acts


def test_a_fault_is_about_the_node_that_the_request_names_or_that_is_asked() -> None:
    faults = engine(
        fault("controller", rpc="ControllerGetNodeInfo", node_id="i-1"),
        fault("node", rpc="NodeGetInfo", node_id="i-*"),
    )
    assert who_acts(faults, rpc_call("ControllerGetNodeInfo", node_id="i-1")) == "controller"
    assert who_acts(faults, rpc_call("ControllerGetNodeInfo", node_id="i-2")) is None
    assert who_acts(faults, rpc_call("NodeGetInfo", at_node="i-2")) == "node"
    assert who_acts(faults, rpc_call("NodeGetInfo", at_node="j-2")) is None
    assert who_acts(faults, rpc_call("NodeGetInfo")) is None


def test_a_fault_of_a_cloud_api_is_about_what_its_calls_name() -> None:
    faults = engine(
        fault("a", cloud_api="attach", node_id="i-1", request={"disk": "vol-*"}, error="Throttled")
    )
    assert who_acts(faults, cloud_call("attach", disk="vol-1", instance="i-1")) == "a"
    assert who_acts(faults, cloud_call("attach", disk="boot", instance="i-1")) is None
    assert who_acts(faults, cloud_call("attach", disk="vol-1", instance="i-2")) is None
    assert who_acts(faults, cloud_call("detach", disk="vol-1", instance="i-1")) is None


def test_a_call_that_names_no_disk_has_none() -> None:
    faults = engine(
        fault("all", cloud_api="describe_disks", request={"disk": ""}, error="Throttled"),
        fault("some", cloud_api="describe_disks", request={"disk": "*"}, error="Throttled"),
    )
    assert who_acts(faults, cloud_call("describe_disks")) == "all"
    assert who_acts(faults, cloud_call("describe_disks", disk="vol")) == "some"


# ---------------------------------------------------------------------- which of those that match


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
def test_a_fault_acts_on_these_of_six_calls(keys: dict[str, object], numbers: list[int]) -> None:
    faults = engine(fault("a", **keys))
    assert acts_on(faults, 6) == numbers
    assert counters(faults) == {"a": (6, len(numbers))}


@pytest.mark.parametrize(
    "text",
    [
        *("", " ", "0", "-1", "1.5", "3rd", "three", "5-3", "0-3", "3-", "-3", "1,2", "1-2-3"),
        *("first", "first 0", "every 0", "last 2", "every -2", "First 2", "first2", "1 2", "٣"),
        *("9" * 40, "every " + "9" * 40, "1" * 1_000, "first 1\nfirst 2"),
    ],
)
def test_nothing_else_says_which_calls(text: str) -> None:
    assert parse(text) is None


def test_chance_is_the_same_for_the_same_seed_and_order_of_calls() -> None:
    def acting(seed: int, name: str = "a") -> list[int]:
        faults = engine(fault(name, probability=0.5, seed=seed))
        return acts_on(faults, 200)

    assert acting(7) == acting(7, "another name")
    assert acting(7) != acting(8)
    assert 60 < len(acting(7)) < 140


# --------------------------------------------------------------------------- the list is changed


def test_a_made_up_name_is_none_that_a_later_fault_of_the_list_has() -> None:
    faults = engine(fault(), fault("fault-1"), fault("fault-2"))
    assert names(faults) == ["fault-3", "fault-1", "fault-2"]


def test_a_fault_with_flaws_changes_nothing() -> None:
    faults = engine(fault("a"))
    with pytest.raises(InvalidInput, match='unknown RPC "Prob"'):
        faults.create(fault(rpc="Prob"))
    with pytest.raises(InvalidInput):
        faults.update(fault("a", rpc="Prob"))
    with pytest.raises(InvalidInput):
        faults.load([fault("b"), fault("c", rpc="Prob")])
    assert names(faults) == ["a"]
    assert faults.create(fault()).fault.name == "fault-1"


def test_an_unknown_name_is_told_with_those_that_there_are() -> None:
    faults = engine(fault("a"), fault("b"))
    for ask in (faults.get, faults.delete, lambda name: faults.enable(name, True)):
        with pytest.raises(FaultNotFound, match="fault 'x' not found; existing: 'a', 'b'"):
            ask("x")
    with pytest.raises(FaultNotFound):
        faults.update(fault("x"))
    with pytest.raises(FaultNotFound):
        faults.create(fault("c"), before="x")
    assert names(faults) == ["a", "b"]


def test_there_is_a_most_of_faults() -> None:
    faults = engine(*[fault() for _ in range(MAX_FAULTS)])
    with pytest.raises(TooManyFaults, match=f"limit of {MAX_FAULTS} faults"):
        faults.create(fault())
    faults.delete("fault-1")
    faults.create(fault())


# -------------------------------------------------------------------------------------- snapshots


def test_a_snapshot_keeps_what_is_left_of_lifetimes() -> None:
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


def test_explain_says_of_each_fault_what_it_would_do() -> None:
    faults = engine(
        fault("off", enabled=False),
        fault("other rpc", rpc="Node*"),
        fault("lacking", rpc="*", request={"name": "*"}),
        fault("node", node_id="i-2"),
        fault("field", request={"volume_id": "x*"}),
        fault("empty", request={"volume_context.a": "b"}),
        fault("third", calls="3"),
        fault("done", times=1),
        fault("never", probability=1e-12),
        fault("acts"),
        fault("later"),
    )
    who_acts(faults, publish())
    assert [(item.fault, item.acts, item.reason) for item in faults.explain(publish())] == [
        ("off", False, "the fault is disabled"),
        ("other rpc", False, "the fault matches only Node*"),
        (
            "lacking",
            False,
            "ControllerPublishVolume lacks a field that the fault uses",
        ),
        ("node", False, "node_id is 'i-1', expected 'i-2'"),
        ("field", False, "volume_id is 'vol-1', expected 'x*'"),
        ("empty", False, "volume_context.a is not set, expected 'b'"),
        ("third", False, "this is matching call 2; the fault has calls: 3"),
        ("done", False, "the fault has reached its limit of 1 call"),
        ("never", False, f"call 1 drew {draw(0, 1):.3f}; the fault triggers below 1e-12"),
        ("acts", True, "the call matches"),
        ("later", False, "fault acts comes first"),
    ]
