"""Polling does not push other calls out of the journal."""

import random

import pytest

from csi_spec import csi_pb2
from mockdriver.cloud import CallContext
from mockdriver.journal import older_calls
from mockdriver.journal.filters import CallFilter
from mockdriver.journal.older_calls import MIN_CAPACITY
from mockdriver.journal.polling import POLLING_RPCS
from tests.journal.small_journal import SmallJournal

LOOKUP = "ControllerGetNodeInfo"
CAPACITY = 10


@pytest.fixture
def recorder(monkeypatch):
    monkeypatch.setattr(older_calls, "MIN_CAPACITY", CAPACITY)
    return SmallJournal(CAPACITY, max_bytes=4_000)


def poll(recorder, times=3 * CAPACITY):
    return [recorder.call(b"", LOOKUP) for _ in range(times)]


@pytest.mark.parametrize(("capacity", "is_kept"), [(MIN_CAPACITY - 1, False), (MIN_CAPACITY, True)])
def test_only_a_large_journal_keeps_older_calls(capacity, is_kept):
    recorder = SmallJournal(capacity)
    error = recorder.fail("INTERNAL")
    poll(recorder, capacity + 1)

    assert (error in recorder.journal.entries()) == is_kept
    assert bool(recorder.journal.gap(0, CallFilter(rpc="CreateVolume").could_match)) != is_kept


def test_newest_calls_are_kept_however_many_older_calls_there_are(recorder):
    operations = [recorder.call() for _ in range(2 * CAPACITY)]
    assert recorder.journal.entries() == operations[-CAPACITY:]

    lookups = poll(recorder)
    assert recorder.journal.entries() == operations[-CAPACITY:] + lookups[-CAPACITY:]


def test_flood_of_failed_lookups_does_not_displace_other_errors(recorder):
    errors = [recorder.fail("INTERNAL"), recorder.fail("NOT_FOUND", b"", LOOKUP)]
    flood = [recorder.fail("UNAVAILABLE", b"", LOOKUP) for _ in range(5 * CAPACITY)]

    assert recorder.journal.entries() == errors + flood[-(CAPACITY + CAPACITY // 2 - 1) :]


@pytest.mark.parametrize(
    ("name", "value"),
    [("faults", ("f",)), ("notes", ("n",)), ("warnings", ("w",)), ("timed_out", True)],
)
def test_eventful_lookup_is_kept(recorder, name, value):
    lookup = recorder.begin(b"", LOOKUP)
    setattr(lookup, name, value)
    recorder.end(lookup)
    poll(recorder)

    assert lookup in recorder.journal.entries()


def test_large_list_responses_do_not_displace_an_error(recorder):
    error = recorder.fail("INTERNAL")
    for _ in range(3):
        response = csi_pb2.ListVolumesResponse(next_token="x" * 3_000)
        newest = recorder.end(recorder.begin(b"", "ListVolumes"), response=response)

    assert recorder.journal.entries() == [error, newest]


def test_held_call_survives_polling_and_a_clear_and_is_replayed(recorder):
    held, journal = recorder.begin(), recorder.journal
    recorder.fail("INTERNAL")
    poll(recorder)

    assert journal.clear() == CAPACITY + 1
    assert (journal.carried_over, journal.gap(0)) == ({held.sequence}, "")
    recorder.end(held)
    with journal.subscribe(CallContext(recorder.runtime)) as (existing, _):
        assert [(call.sequence, call.code) for call in existing] == [(held.sequence, "OK")]


@pytest.mark.parametrize(
    ("conditions", "has_gap"),
    [
        ({}, True),
        ({"rpc": "*NodeInfo"}, True),
        ({"code": "OK"}, True),
        ({"code": "!NOT_FOUND"}, True),
        ({"node_id": "i-1"}, True),
        ({"request": {"node_id": "i-1"}}, True),
        ({"response": {"max_volumes_per_node": "3"}}, True),
        ({"rpc": "DeleteVolume"}, False),
        ({"service": "Node"}, False),
        ({"code": "!OK"}, False),
        ({"code": "RUNNING"}, False),
        ({"fault": "*"}, False),
        ({"note": "*"}, False),
        ({"message": "full"}, False),
        ({"request": {"volume_id": "vol-1"}}, False),
    ],
)
def test_dropped_lookups_matter_only_if_they_could_match(recorder, conditions, has_gap):
    poll(recorder)

    assert bool(recorder.journal.gap(0, CallFilter(**conditions).could_match)) == has_gap


FILTERS = [
    CallFilter(rpc=rpc, code=code, fault=fault)
    for rpc in ("", LOOKUP, "Probe", "DeleteVolume")
    for code in ("", "OK", "!OK", "RUNNING")
    for fault in ("", "f")
]


@pytest.mark.parametrize("seed", range(5))
def test_random_calls_stay_within_the_limits_and_every_loss_is_reported(recorder, seed):
    choose, journal = random.Random(seed), recorder.journal
    history, running = [], []
    for _ in range(400):
        rpc = choose.choice([LOOKUP, LOOKUP, "Probe", "DeleteVolume"])
        call = recorder.begin(bytes(choose.choice([0, 0, 0, 200])), rpc)
        call.faults = choose.choice([(), (), (), ("f",)])
        history.append(call)
        running.append(call)
        while running and choose.random() < 0.6:
            response = csi_pb2.GetPluginInfoResponse(name="x" * choose.choice([0, 0, 300]))
            call = running.pop(choose.choice([-1, -1, -1, 0]))
            recorder.end(call, choose.choice(["OK", "OK", "INTERNAL"]), response=response)
        if choose.random() < 0.01:
            journal.clear()
            history = journal.entries()

        kept, older = journal.entries(), list(journal._older)
        assert kept == [call for call in history if call in kept]
        assert journal.violations()[1] == len(history)
        assert sum(call.rpc not in POLLING_RPCS for call in kept) <= CAPACITY
        assert sum(call.rpc in POLLING_RPCS for call in older) <= CAPACITY // 2
        assert journal._older._bytes == sum(call.size_bytes for call in older) <= 1_000
        assert journal._bytes == sum(call.size_bytes for call in kept[len(older) :])
        call_filter = choose.choice(FILTERS)
        for call in call_filter.matching(set(history) - set(kept)):
            assert journal.has_dropped(call.sequence - 1, call_filter.could_match)
