"""The engine knows which faults never fired, across amendments and server restarts."""

import pytest
from pydantic import TypeAdapter

from csi_spec import csi_pb2
from mockdriver.faults.engine import FaultEngine
from mockdriver.faults.fault_model import FaultModel
from mockdriver.faults.targets import rpc_call
from mockdriver.faults.usage import UsageRecord
from mockdriver.runtime import VirtualRuntime


def fault(name, **fields):
    fields.setdefault("request", {"volume_id": name})
    return FaultModel(name=name, rpc="DeleteVolume", code="INTERNAL", **fields)


def fires(engine, volume):
    request = csi_pb2.DeleteVolumeRequest(volume_id=volume)
    return engine.choose(rpc_call("DeleteVolume", request, None)) is not None


def unfired(engine, **options):
    return [(item.name, item.removed) for item in engine.check_unfired(**options)]


def start(records):
    """Start an engine with two scenario faults that continues from the last of `records`."""
    engine = FaultEngine(VirtualRuntime(), [fault("fired"), fault("idle")])
    adapter = TypeAdapter(UsageRecord)
    earlier = adapter.validate_json(records[-1]) if records else None
    engine.keep_usage(earlier, lambda record: records.append(adapter.dump_json(record)))
    return engine


def test_faults_with_the_same_name_have_different_numbers():
    engine = FaultEngine(VirtualRuntime(), [fault("a")])
    engine.delete("a")
    engine.create(fault("a"))

    assert unfired(engine) == [("a", True), ("a", False)]
    assert len({item.number for item in engine.check_unfired()}) == 2


def test_removing_the_faults_of_the_previous_test_causes_no_warning():
    engine = start([])
    engine.create(fault("previous"))
    assert fires(engine, "previous")
    engine.check_unfired(forget=True)
    engine.create(fault("current"))

    for name in ("previous", "current", "idle"):
        engine.delete(name)

    assert unfired(engine) == [("current", True), ("idle", True), ("fired", False)]


def test_restarts_keep_the_verdict_until_a_new_period_starts():
    records = []
    engine = start(records)
    engine.create(fault("lost"))
    engine.create(fault("used"))
    assert fires(engine, "fired")
    assert fires(engine, "used")

    start(records)
    assert unfired(start(records), forget=True) == [("lost", True), ("idle", False)]
    assert unfired(start(records)) == [("fired", False), ("idle", False)]


def test_restart_reports_an_added_fault_until_it_is_forgotten():
    records = []
    start(records).create(fault("lost"), owner="test")
    engine = start(records)
    assert unfired(engine, added_only=True) == [("lost", True)]

    engine.forget_removed(lambda item: item.owner == "test")

    assert unfired(start(records), added_only=True) == []


def test_record_of_an_earlier_release_has_no_owners():
    assert unfired(start(['{"unfired": [["old", "text"]]}']), added_only=True) == [("old", True)]


def test_fault_of_a_reloaded_scenario_must_fire_again_even_after_a_restart():
    records = []
    engine = start(records)
    assert fires(engine, "fired")

    engine.load([fault("fired")])

    assert ("fired", False) in unfired(start(records))


def test_only_the_most_recently_removed_faults_are_reported(monkeypatch):
    monkeypatch.setattr("mockdriver.faults.usage.MAX_REMOVED", 2)
    engine = FaultEngine(VirtualRuntime(), map(fault, "abc"))
    engine.clear()

    assert unfired(engine) == [("b", True), ("c", True)]


@pytest.mark.parametrize(("key", "target"), [("rpc", "Probe"), ("cloud_api", "attach")])
def test_warning_names_the_target_of_the_fault(key, target):
    engine = FaultEngine(VirtualRuntime(), [FaultModel(code="INTERNAL", **{key: target})])

    assert f"on {target} never fired" in engine.check_unfired()[0].warning


def test_disabled_fault_must_fire_only_if_it_was_ever_enabled():
    engine = FaultEngine(VirtualRuntime(), [fault(name, enabled=False) for name in "abc"])

    engine.enable("a", True)
    engine.enable("a", False)
    engine.amend(fault("b"))

    assert unfired(engine) == [("a", False), ("b", False)]


def test_only_the_first_firing_is_persisted():
    records = []
    engine = start(records)
    records.clear()  # The start persists the warnings about both faults.

    assert all(fires(engine, "fired") for _ in range(3))
    assert len(records) == 1


def test_amended_fault_keeps_its_counters_and_expiry():
    runtime = VirtualRuntime()
    engine = FaultEngine(runtime, [fault("a", times=2, lifetime="10s")])
    assert fires(engine, "a")
    runtime.advance(8)

    engine.amend(fault("a", times=2, lifetime="10s", request={"volume_id": "b"}))

    assert unfired(engine) == []
    assert [fires(engine, volume) for volume in "abb"] == [False, True, False]
    runtime.advance(3)
    assert engine.snapshot().faults == ()
