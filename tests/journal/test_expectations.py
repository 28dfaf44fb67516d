"""Expectations about call counts and order, and their failure messages."""

from __future__ import annotations

import pytest

from csi_spec import csi_pb2
from mockdriver.journal.expectations import Verdict, check_count, in_this_order
from mockdriver.journal.filters import CallFilter
from tests.journal.small_journal import SmallJournal

DELETE = CallFilter(rpc="DeleteVolume")
PROBE = CallFilter(rpc="Probe")


def delete(volume_id: str) -> csi_pb2.DeleteVolumeRequest:
    return csi_pb2.DeleteVolumeRequest(volume_id=volume_id)


def journal_of(*rpcs: str, capacity: int = 100) -> SmallJournal:
    """Return a journal with one successful call for each RPC, in order."""
    recorder = SmallJournal(capacity)
    for rpc in rpcs:
        recorder.call(b"", rpc)
    return recorder


def nearest_sequences(verdict: Verdict) -> list[int]:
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


@pytest.mark.parametrize(
    ("bounds", "description", "expected"), BOUNDS, ids=[item[1] for item in BOUNDS]
)
def test_failed_call_count_expectation_reports_the_actual_count(
    bounds: tuple[int, int | None], description: str, expected: list[bool]
) -> None:
    for number, met in enumerate(expected):
        recorder = journal_of(*["Probe"] * number, "DeleteVolume")
        verdict = check_count(recorder.journal, PROBE, *bounds)
        assert (verdict.met, verdict.count) == (met, number)
        problem = f'expected {description} with rpc="Probe", found {number}; '
        assert verdict.problem == "" if met else verdict.problem.startswith(problem)


# ----------------------------------------------------------------------------------------- nearest


def test_closest_matches_are_ranked_by_conditions_met_then_recency() -> None:
    recorder = SmallJournal()
    recorder.call(delete("vol-1"))
    recorder.fail("ABORTED", delete("vol-2"))
    recorder.call(b"", "Probe")
    recorder.call(delete("vol-3"))
    call_filter = CallFilter(rpc="DeleteVolume", code="ABORTED", request={"volume_id": "vol-9"})

    verdict = check_count(recorder.journal, call_filter, at_least=1)

    assert nearest_sequences(verdict) == [2, 4, 1, 3]
    assert verdict.problem == (
        'expected at least 1 call with rpc="DeleteVolume", code="ABORTED", '
        'request.volume_id="vol-9", found 0; nearest: '
        'call 2, DeleteVolume ABORTED (its request.volume_id is "vol-2"); '
        'call 4, DeleteVolume OK (its request.volume_id is "vol-3"); '
        'call 1, DeleteVolume OK (its request.volume_id is "vol-1")'
    )


def test_exceeding_the_maximum_call_count_lists_the_matching_calls() -> None:
    recorder = journal_of("Probe", "DeleteVolume", "Probe")
    verdict = check_count(recorder.journal, PROBE, at_most=0)
    assert nearest_sequences(verdict) == [3, 1]
    assert verdict.problem.endswith("found 2; nearest: call 3, Probe OK; call 1, Probe OK")


def test_closest_matches_exclude_calls_that_precede_the_filtered_range() -> None:
    recorder = journal_of("Probe", "DeleteVolume", "DeleteVolume")
    verdict = check_count(recorder.journal, CallFilter(rpc="Probe", after=2), at_least=1)
    assert nearest_sequences(verdict) == [3]
    verdict = check_count(recorder.journal, CallFilter(rpc="Probe", after=3), at_least=1)
    assert verdict.problem == (
        'expected at least 1 call with rpc="Probe" after call 3, found 0; there are no other calls'
    )


def test_unset_fields_are_reported_as_not_set() -> None:
    recorder = SmallJournal()
    recorder.call(csi_pb2.CreateVolumeRequest(name="v"), "CreateVolume")
    call_filter = CallFilter(request={"parameters.type": "ssd"}, fault="flaky")
    problem = check_count(recorder.journal, call_filter, at_least=1).problem
    assert (
        "call 1, CreateVolume OK (its fault is not set, its request.parameters.type is not set)"
        in (problem)
    )


# ------------------------------------------------------------------------------------------ order


def order(recorder: SmallJournal, *rpcs: str) -> Verdict:
    return in_this_order(recorder.journal, CallFilter(), [CallFilter(rpc=rpc) for rpc in rpcs])


@pytest.mark.parametrize(
    ("steps", "met", "matched"),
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
def test_order_expectation_allows_other_calls_in_between(
    steps: list[str], met: bool, matched: int
) -> None:
    recorder = journal_of("Probe", "DeleteVolume", "Probe", "NodeGetInfo")
    verdict = order(recorder, *steps)
    assert (verdict.met, verdict.count) == (met, matched)


def test_order_failure_names_the_missing_step_and_its_predecessor() -> None:
    recorder = journal_of("NodeGetInfo", "Probe", "DeleteVolume")
    verdict = order(recorder, "Probe", "NodeGetInfo", "DeleteVolume")
    assert verdict.problem == (
        'expected, at position 2 of 3, a call with rpc="NodeGetInfo", after call 2, Probe: '
        "found none; "
        "1 matching call came earlier; nearest: call 1, NodeGetInfo OK; call 3, DeleteVolume OK; "
        "call 2, Probe OK"
    )
    assert nearest_sequences(verdict) == [1, 3, 2]


# ------------------------------------------------------------------------------------ dropped calls


def test_maximum_call_count_expectation_fails_if_the_journal_dropped_calls() -> None:
    recorder = journal_of(*["Probe"] * 5, capacity=3)
    for at_most in (0, 9):
        verdict = check_count(recorder.journal, DELETE, at_most=at_most)
        assert not verdict.met
        assert (
            "found 0, but the count may be incomplete (the journal dropped 2 older calls"
            in verdict.problem
        )
        assert "--journal-size" in verdict.problem


def test_missing_calls_error_mentions_dropped_calls() -> None:
    recorder = journal_of(*["Probe"] * 5, capacity=3)
    assert (
        "found 3 (the journal dropped 2 older calls"
        in check_count(recorder.journal, PROBE, at_least=5).problem
    )
    verdict = order(recorder, *["Probe"] * 5)
    assert "found none (the journal dropped 2 older calls" in verdict.problem


def test_expectation_ignores_dropped_calls_that_precede_the_filtered_range() -> None:
    recorder = journal_of(*["Probe"] * 5, capacity=3)
    assert check_count(recorder.journal, CallFilter(rpc="Probe", after=2), at_most=3).met
