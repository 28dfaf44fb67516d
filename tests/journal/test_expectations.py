"""What is expected of calls, and how it is told that it is not so."""

from __future__ import annotations

import pytest

from csi_spec import csi_pb2
from mockdriver.journal.expectations import Verdict, check_count, in_this_order
from mockdriver.journal.filters import CallFilter
from tests.journal.recorded import SmallJournal

DELETE = CallFilter(rpc="DeleteVolume")
PROBE = CallFilter(rpc="Probe")


def delete(volume_id: str) -> csi_pb2.DeleteVolumeRequest:
    return csi_pb2.DeleteVolumeRequest(volume_id=volume_id)


def journal_of(*rpcs: str, capacity: int = 100) -> SmallJournal:
    """Return a journal of calls that were OK, one after the other."""
    small = SmallJournal(capacity)
    for rpc in rpcs:
        small.call(b"", rpc)
    return small


def shown(verdict: Verdict) -> list[int]:
    return [call.sequence for call in verdict.nearest]


# ----------------------------------------------------------------------------------------- counts

BOUNDS = [
    ((2, 2), "exactly 2 calls", [False, False, True, False]),
    ((1, 1), "exactly 1 call", [False, True, False, False]),
    ((2, None), "at least 2 calls", [False, False, True, True]),
    ((0, 1), "at most 1 call", [True, True, False, False]),
    ((0, 0), "no call", [True, False, False, False]),
    ((1, 2), "1 to 2 calls", [False, True, True, False]),
]


@pytest.mark.parametrize(("bounds", "words", "expected"), BOUNDS, ids=[item[1] for item in BOUNDS])
def test_a_count_is_met_within_its_bounds_or_says_what_was_found(
    bounds: tuple[int, int | None], words: str, expected: list[bool]
) -> None:
    for number, met in enumerate(expected):
        small = journal_of(*["Probe"] * number, "DeleteVolume")
        verdict = check_count(small.journal, PROBE, *bounds)
        assert (verdict.met, verdict.count) == (met, number)
        problem = f'expected {words} with rpc="Probe", found {number}; '
        assert verdict.problem.startswith("" if met else problem)


# ----------------------------------------------------------------------------------------- nearest


def test_the_nearest_calls_meet_the_most_conditions_and_then_are_the_newest() -> None:
    small = SmallJournal()
    small.call(delete("vol-1"))
    small.fail("ABORTED", delete("vol-2"))
    small.call(b"", "Probe")
    small.call(delete("vol-3"))
    wanted = CallFilter(rpc="DeleteVolume", code="ABORTED", request={"volume_id": "vol-9"})

    verdict = check_count(small.journal, wanted, at_least=1)

    assert shown(verdict) == [2, 4, 1, 3]
    assert verdict.problem == (
        'expected at least 1 call with rpc="DeleteVolume", code="ABORTED", '
        'request.volume_id="vol-9", found 0; nearest: '
        'call 2, DeleteVolume ABORTED (its request.volume_id is "vol-2"); '
        'call 4, DeleteVolume OK (its request.volume_id is "vol-3"); '
        'call 1, DeleteVolume OK (its request.volume_id is "vol-1")'
    )


def test_where_there_are_too_many_those_are_shown() -> None:
    small = journal_of("Probe", "DeleteVolume", "Probe")
    verdict = check_count(small.journal, PROBE, at_most=0)
    assert shown(verdict) == [3, 1]
    assert verdict.problem.endswith("found 2; nearest: call 3, Probe OK; call 1, Probe OK")


def test_calls_of_before_are_not_near() -> None:
    small = journal_of("Probe", "DeleteVolume", "DeleteVolume")
    verdict = check_count(small.journal, CallFilter(rpc="Probe", after=2), at_least=1)
    assert shown(verdict) == [3]
    verdict = check_count(small.journal, CallFilter(rpc="Probe", after=3), at_least=1)
    assert verdict.problem == (
        'expected at least 1 call with rpc="Probe" after call 3, found 0; there are no other calls'
    )


def test_what_is_not_there_is_told_as_such() -> None:
    small = SmallJournal()
    small.call(csi_pb2.CreateVolumeRequest(name="v"), "CreateVolume")
    wanted = CallFilter(request={"parameters.type": "ssd"}, fault="flaky")
    problem = check_count(small.journal, wanted, at_least=1).problem
    assert (
        "call 1, CreateVolume OK (its fault is not set, its request.parameters.type is not set)"
        in (problem)
    )


# ------------------------------------------------------------------------------------------ order


def order(small: SmallJournal, *rpcs: str) -> Verdict:
    return in_this_order(small.journal, CallFilter(), [CallFilter(rpc=rpc) for rpc in rpcs])


@pytest.mark.parametrize(
    ("wanted", "met", "taken"),
    [
        (["Probe"], True, 1),
        (["Probe", "DeleteVolume"], True, 2),
        (["Probe", "DeleteVolume", "Probe"], True, 3),
        (["Probe", "Probe"], True, 2),
        (["DeleteVolume", "DeleteVolume"], False, 1),
        (["NodeGetInfo", "DeleteVolume"], False, 1),
        (["Probe", "Probe", "Probe"], False, 2),
        (["CreateVolume"], False, 0),
    ],
)
def test_an_order_is_met_by_calls_one_after_the_other_with_others_between(
    wanted: list[str], met: bool, taken: int
) -> None:
    small = journal_of("Probe", "DeleteVolume", "Probe", "NodeGetInfo")
    verdict = order(small, *wanted)
    assert (verdict.met, verdict.count) == (met, taken)


def test_the_problem_of_an_order_says_which_place_is_missing_and_after_what() -> None:
    small = journal_of("NodeGetInfo", "Probe", "DeleteVolume")
    verdict = order(small, "Probe", "NodeGetInfo", "DeleteVolume")
    assert verdict.problem == (
        'expected, at position 2 of 3, a call with rpc="NodeGetInfo", after call 2, Probe: '
        "found none; "
        "1 matching call came earlier; nearest: call 1, NodeGetInfo OK; call 3, DeleteVolume OK; "
        "call 2, Probe OK"
    )
    assert shown(verdict) == [1, 3, 2]


# ------------------------------------------------------------------------------------- lost calls


def test_what_must_not_be_there_cannot_be_told_where_calls_have_been_lost() -> None:
    small = journal_of(*["Probe"] * 5, capacity=3)
    for at_most in (0, 9):
        verdict = check_count(small.journal, DELETE, at_most=at_most)
        assert not verdict.met
        assert (
            "found 0, but the count may be incomplete (the journal dropped 2 older calls"
            in verdict.problem
        )
        assert "--journal-size" in verdict.problem


def test_too_few_calls_may_be_too_few_because_some_have_been_lost() -> None:
    small = journal_of(*["Probe"] * 5, capacity=3)
    assert (
        "found 3 (the journal dropped 2 older calls"
        in check_count(small.journal, PROBE, at_least=5).problem
    )
    verdict = order(small, *["Probe"] * 5)
    assert "found none (the journal dropped 2 older calls" in verdict.problem


def test_lost_calls_of_before_do_not_matter() -> None:
    small = journal_of(*["Probe"] * 5, capacity=3)
    assert check_count(small.journal, CallFilter(rpc="Probe", after=2), at_most=3).met
