"""Batched ControllerGetNodeInfo lookups, on virtual time with seeded thread schedules."""

from functools import partial

import pytest

from mockdriver.cloud import Quota
from mockdriver.cloud.api import CloudApi
from mockdriver.cloud.errors import ChangeNotKept
from mockdriver.driver import in_flight
from mockdriver.driver.cloud_client.backoff import FIRST_PAUSE_SECONDS
from mockdriver.faults.fault_model import FaultModel
from tests.driver.racing_driver import RacingDriver
from tests.driver.small_driver import Peer, add_untyped_instance, assert_ok
from tests.seeds import seeds

NODES = [f"i-{number}" for number in range(1, 21)]


@pytest.fixture(params=seeds(4))
def fleet(request):
    drivers = []

    def make(**quota):
        drivers.append(RacingDriver(request.param, quotas={"describe_instances": Quota(**quota)}))
        for node in NODES:
            add_untyped_instance(drivers[-1].region, node, boot_disk=f"boot-{node}")
        return drivers[-1]

    yield make
    for driver in drivers:
        driver.assert_idle()
        client = driver.driver.client
        for batcher in (client._instance_batcher, client._type_batcher):
            assert (len(batcher._queue), batcher._calls_in_flight) == (0, 0)


def lookups(driver, nodes=NODES, *, at=0, peer=None):
    return [driver.later(at, partial(driver.get_controller_info, node, peer)) for node in nodes]


def volumes(result):
    return [volume.volume_id for volume in assert_ok(result).published_volumes]


def test_single_lookup_is_sent_without_delay(fleet):
    driver = fleet(delay_seconds=1)
    assert driver.run_for_codes(*lookups(driver, ["i-1"])) == ["OK"]
    assert (driver.runtime.now(), driver.cloud_calls()) == (1, {"describe_instances": 1})


def test_waiting_lookups_share_a_call_and_get_their_own_results(fleet, monkeypatch):
    monkeypatch.setattr(in_flight, "MAX_WAITING", 2)
    driver = fleet(delay_seconds=1)
    _, *results = driver.run(*lookups(driver, ["i-1"]), *lookups(driver, NODES * 2, at=0.5))
    assert list(map(volumes, results)) == [[f"boot-{node}"] for node in NODES * 2]
    assert driver.cloud_calls() == {"describe_instances": 2}
    records = [call for entry in driver.journal.entries() for call in entry.cloud_calls]
    assert len(records) == 41
    assert [len(call.ids) for call in records if not call.sent_by] == [1, 20]
    assert {call.duration_seconds for call in records} == {1}


def test_full_batches_are_sent_in_parallel(fleet):
    driver = fleet(delay_seconds=1, max_ids=5)
    codes = driver.run_for_codes(*lookups(driver, ["i-1"]), *lookups(driver, at=0.5))
    assert set(codes) == {"OK"}
    assert (driver.runtime.now(), driver.cloud_calls()) == (1.5, {"describe_instances": 5})


def test_batched_lookups_succeed_under_a_rate_limit(fleet):
    driver = fleet(burst=1, per_second=0.5, max_ids=5)
    assert set(driver.run_for_codes(*lookups(driver))) == {"OK"}


def test_each_lookup_gives_up_after_its_own_retry_period(fleet):
    driver = fleet(burst=0, per_second=0)
    codes = driver.run_for_codes(*lookups(driver, ["i-1"]), *lookups(driver, ["i-2"], at=15))
    assert codes == ["UNAVAILABLE"] * 2
    assert all(19 <= entry.duration_seconds <= 21 for entry in driver.journal.entries())


def test_unknown_ids_fail_only_their_own_callers(fleet):
    driver = fleet(delay_seconds=1)
    unknown = [lookups(driver, [f"gone-{n}"], at=n / 2)[0] for n in range(20)]
    results = driver.run(*unknown, *lookups(driver, at=0.7))
    assert [result.code for result in results] == ["NOT_FOUND"] * 20 + ["OK"] * 20
    assert all(result.message.count("gone-") == 1 for result in results[:20])
    assert max(e.duration_seconds for e in driver.journal.entries() if e.code == "OK") < 3


def test_lookup_never_joins_a_call_that_started_before_it(fleet):
    driver = fleet(delay_seconds=1)
    publish = partial(driver.publish, driver.region.add_disk("new"))
    _, late = driver.run(
        *lookups(driver, ["i-1"]), driver.later(0.5, publish, driver.get_controller_info)
    )
    assert volumes(late) == ["boot-i-1", "new"]
    assert driver.cloud_calls()["describe_instances"] == 2


@pytest.mark.parametrize("cancel_at", [0.8, 1.5], ids=["queued", "sending"])
def test_canceling_the_lookup_that_sends_a_batch_does_not_delay_the_other_lookups(fleet, cancel_at):
    driver, peer = fleet(delay_seconds=1), Peer()
    codes = driver.run_for_codes(
        *lookups(driver, ["i-1"]),
        *lookups(driver, ["i-2"], at=0.2, peer=peer),
        *lookups(driver, ["i-3"], at=0.4),
        driver.later_without_result(cancel_at, peer.hang_up),
    )
    assert (codes, driver.runtime.now()) == (["OK", "CANCELLED", "OK"], 2)


@pytest.mark.parametrize("order", [(2, 3), (3, 2)], ids=["sender first", "sender last"])
def test_batch_is_abandoned_once_all_its_callers_are_canceled(fleet, order):
    driver, peers = fleet(delay_seconds=600), {number: Peer() for number in (1, 2, 3)}
    codes = driver.run_for_codes(
        *(lookups(driver, [f"i-{n}"], at=n / 10, peer=peer)[0] for n, peer in peers.items()),
        *(driver.later_without_result(at, peers[n].hang_up) for at, n in enumerate((1, *order), 1)),
        *lookups(driver, ["i-4"], at=5),
    )
    assert (codes, driver.runtime.now()) == (["CANCELLED"] * 3 + ["OK"], 605)


def test_cloud_fault_affects_only_the_lookup_it_matches(fleet):
    driver = fleet(delay_seconds=1)
    driver.faults.create(FaultModel(cloud_api="describe_instances", node_id="i-1", code="INTERNAL"))
    assert driver.run_for_codes(*lookups(driver)) == ["INTERNAL"] + ["OK"] * 19


def test_node_get_info_lookups_are_not_batched(fleet):
    driver = fleet(delay_seconds=1)
    driver.region.add_instance("typed", slots=3)
    driver.region.api.set_quota("describe_types", Quota(delay_seconds=1))
    driver.run(*[partial(driver.node_info, "typed")] * 5)
    assert driver.cloud_calls() == {"describe_instances": 5, "describe_types": 5}


def test_instance_type_lookups_are_batched_too(fleet):
    driver = fleet()
    driver.region.add_instance("typed", slots=3)
    driver.region.api.set_quota("describe_types", Quota(delay_seconds=1))
    assert set(driver.run_for_codes(*lookups(driver, ["typed"] * 20))) == {"OK"}
    assert driver.cloud_calls()["describe_types"] <= 2


def test_lookups_are_not_batched_without_a_delay_or_a_rate_limit(fleet):
    driver = fleet()
    nodes = [driver.region.add_instance(f"typed-{number}") for number in range(10)]
    driver.run(*lookups(driver, nodes))
    assert driver.cloud_calls() == {"describe_instances": 10, "describe_types": 10}


def set_quota(driver, at, **quota):
    change = partial(driver.region.api.set_quota, "describe_instances", Quota(**quota))
    return driver.later_without_result(at, change)


@pytest.mark.parametrize("code", ["OK", "CANCELLED"])
def test_lookup_does_not_inherit_the_backoff_of_an_earlier_one(fleet, code):
    driver, peer = fleet(burst=0, per_second=0), Peer()
    end = set_quota(driver, 2) if code == "OK" else driver.later_without_result(2, peer.hang_up)
    codes = driver.run_for_codes(
        *lookups(driver, ["i-1"], peer=peer),
        end,
        set_quota(driver, 4, burst=0, per_second=0),
        *lookups(driver, ["i-2"], at=5),
        set_quota(driver, 5.01),
    )
    assert codes == [code, "OK"]
    assert driver.runtime.now() <= 5 + FIRST_PAUSE_SECONDS


def test_next_lookup_takes_over_the_retries_of_a_canceled_one(fleet):
    driver, peer = fleet(burst=0, per_second=0), Peer()
    codes = driver.run_for_codes(
        *lookups(driver, ["i-1"], peer=peer),
        *lookups(driver, ["i-2"], at=0.01),
        driver.later_without_result(0.02, peer.hang_up),
        set_quota(driver, 0.03),
    )
    assert codes == ["CANCELLED", "OK"]


@pytest.mark.parametrize(("max_ids", "code"), [(1, "OK"), (0, "INTERNAL")])
def test_batch_is_split_if_max_ids_drops_as_it_is_sent(fleet, monkeypatch, max_ids, code):
    describe = CloudApi.describe_instances

    def lower_the_limit(api, ids, caller):
        if len(ids) > 1:
            api.set_quota("describe_instances", Quota(max_ids=max_ids))
        return describe(api, ids, caller)

    monkeypatch.setattr(CloudApi, "describe_instances", lower_the_limit)
    driver = fleet(delay_seconds=1)
    codes = driver.run_for_codes(*lookups(driver, ["i-1"]), *lookups(driver, NODES[:2], at=0.5))
    assert codes == ["OK", code, code]


def test_error_of_a_whole_batch_fails_all_its_lookups(fleet, monkeypatch):
    def fail_slowly(api, ids, caller):
        driver.pause(1)
        raise ChangeNotKept("database or disk is full")

    monkeypatch.setattr(CloudApi, "describe_instances", fail_slowly)
    driver = fleet(delay_seconds=1)
    codes = driver.run_for_codes(*lookups(driver, ["i-1"]), *lookups(driver, NODES[:2], at=0.5))
    assert codes == ["UNAVAILABLE"] * 3


def test_removed_instance_type_fails_only_its_own_lookup(fleet):
    driver = fleet()
    first, *others = [driver.region.add_instance(name) for name in "abc"]
    driver.region.api.set_quota("describe_types", Quota(delay_seconds=1))
    remove = partial(driver.operator.remove_instance_type, "type-of-b", force=True)
    codes = driver.run_for_codes(
        *lookups(driver, [first]),
        *lookups(driver, others, at=0.5),
        driver.later_without_result(0.7, remove),
    )
    assert codes == ["OK", "NOT_FOUND", "OK"]


def test_lookup_notices_a_result_that_arrives_before_it_starts_to_wait(fleet, monkeypatch):
    driver, slow, prepare = fleet(delay_seconds=1), Peer(), in_flight.RpcContext.prepare

    def prepare_late(caller):
        if caller.peer is slow:
            driver.pause(5)
        prepare(caller)

    monkeypatch.setattr(in_flight.RpcContext, "prepare", prepare_late)
    codes = driver.run_for_codes(
        *lookups(driver, ["i-1"]),
        *lookups(driver, ["i-2"], at=0.2),
        *lookups(driver, ["i-3"], at=0.4, peer=slow),
    )
    assert codes == ["OK"] * 3
