"""With a state file, a crash changes no finding of the rule checks."""

import sqlite3
from random import Random
from threading import Lock

import pytest

from mockdriver.checks.tables import BoundedDict, StoredTables
from mockdriver.driver.in_flight import RpcContext
from mockdriver.state.state_file import StateFile
from tests.checks.orchestrator import RestartingOrchestrator
from tests.driver.small_driver import assert_ok
from tests.requests import CAPABILITY
from tests.seeds import seeds

REPLIES = {
    "CreateVolume": {"volume.volume_context": '{"a": "b"}'},
    "ControllerPublishVolume": {"publish_context": '{"a": "b"}'},
    "ControllerGetNodeInfo": {"max_volumes_per_node": "1"},
    "NodeGetInfo": {"node_id": '"alias"'},
    "NodeGetCapabilities": {"capabilities": "[]"},
}


def requests(id, directory):
    volume, use = {"volume_id": id}, {"volume_id": id, "volume_capability": CAPABILITY}
    staging, target = {"staging_target_path": str(directory)}, {"target_path": f"{directory}/pod"}
    size = {"capacity_range": {"required_bytes": 2**36}}
    return [
        ("CreateVolume", {"name": "data", "volume_capabilities": [CAPABILITY]}),
        ("CreateVolume", {"name": "data", "volume_capabilities": [CAPABILITY]} | size),
        ("DeleteVolume", volume),
        ("CreateSnapshot", {"name": "s", "source_volume_id": id}),
        ("ControllerGetNodeInfo", {"node_id": "i-1"}),
        ("ControllerGetNodeInfo", {"node_id": "invented"}),
        ("GetCapacity", {}),
        ("NodeGetInfo", {}),
        ("NodeGetCapabilities", {}),
        *[("ControllerPublishVolume", use | {"node_id": "i-1"})] * 3,
        ("ControllerPublishVolume", use | {"node_id": "i-1", "volume_context": {"a": "b"}}),
        ("ControllerUnpublishVolume", volume | {"node_id": "i-1"}),
        ("ControllerExpandVolume", volume | size),
        ("NodeExpandVolume", volume | size | {"volume_path": str(directory)}),
        ("NodeStageVolume", use | staging),
        ("NodeStageVolume", use | staging | {"publish_context": {"a": "b"}}),
        ("NodePublishVolume", use | staging | target),
        ("NodeUnpublishVolume", volume | target),
        ("NodeUnstageVolume", volume | staging),
    ]


def findings_of_random_calls(directory, seed, *, crashes):
    directory.mkdir()
    co, random = RestartingOrchestrator(directory / "db"), Random(seed)
    id = assert_ok(co.create_volume()).volume.volume_id
    if seed % 2:
        id = "old"  # The scenario has published this volume.
    for _ in range(25):
        if random.random() < 0.4 and crashes:
            co.kill_and_restart()
        rpc, fields = random.choice(requests(id, directory))
        code = random.choice(["UNAVAILABLE", "DEADLINE_EXCEEDED", "INVALID_ARGUMENT"])
        actions = [{"code": code}, {"code": code, "when": "after"}, *[None] * 4]
        if action := random.choice([*actions, rpc in REPLIES and {"reply": REPLIES[rpc]}]):
            co.control("Faults.CreateFault", fault={"rpc": rpc, "times": 1, **action})
        co.send(rpc, **fields)
        verdict = co.control("Journal.VerifyRules", enable=["over-limit", "lost-expansion"])
        yield rpc, dict(verdict.violations), dict(verdict.reported_warnings), verdict.restart_gap
        co.control("Journal.ClearCalls")
        if random.random() < 0.1:
            co.control("RebootInstance", id="i-1")


@pytest.mark.parametrize("seed", seeds(15))
def test_findings_are_the_same_with_and_without_crashes(tmp_path, seed):
    expected = list(findings_of_random_calls(tmp_path / "a", seed, crashes=False))
    assert list(findings_of_random_calls(tmp_path / "b", seed, crashes=True)) == expected


@pytest.mark.parametrize(("is_retried", "expected"), [(False, {"setup-order": 1}), (True, {})])
def test_call_that_waited_during_a_crash_has_not_succeeded(
    tmp_path, monkeypatch, is_retried, expected
):
    co, left = RestartingOrchestrator(tmp_path / "db"), []
    use = {
        "volume_id": assert_ok(co.create_volume()).volume.volume_id,
        "volume_capability": CAPABILITY,
    }
    wait = RpcContext.wait

    def crash_and_wait(caller, until_seconds):
        left.append(co.control_server.crash())
        wait(caller, until_seconds)

    monkeypatch.setattr(RpcContext, "wait", crash_and_wait)
    fault = {"rpc": "ControllerPublishVolume", "when": "after", "delay": "1s"}
    co.control("Faults.CreateFault", fault=fault)
    co.send("ControllerPublishVolume", node_id="i-1", **use)
    co.resume(left[0])
    assert [leak.acknowledged for leak in co.check().leaks] == [True, False]
    if is_retried:
        co.send("ControllerPublishVolume", node_id="i-1", **use)
    co.send("NodeStageVolume", staging_target_path=str(tmp_path), **use)

    verdict = co.control("Journal.VerifyRules")
    assert (verdict.violations, verdict.warnings) == (expected, [])


def test_limit_of_a_first_lookup_survives_several_crashes(tmp_path):
    co = RestartingOrchestrator(tmp_path / "db")
    co.control("AddInstanceType", instance_type={"name": "small", "slots": 1})
    co.control("ChangeInstance", id="i-1", type="small")
    id = assert_ok(co.create_volume()).volume.volume_id
    co.send("ControllerGetNodeInfo", node_id="i-1")
    for _ in range(2):
        co.kill_and_restart()
        co.send(
            "ControllerPublishVolume", volume_id=id, node_id="i-1", volume_capability=CAPABILITY
        )

    verdict = co.control("Journal.VerifyRules", enable=["over-limit"])
    assert verdict.reported_warnings == {"over-limit": 2}
    assert verdict.violations == {"exhausted-retry": 1}


def test_publish_context_of_a_scenario_volume_survives_a_crash(tmp_path):
    co = RestartingOrchestrator(tmp_path / "db")
    use = {"volume_id": "old", "volume_capability": CAPABILITY}
    assert_ok(co.send("ControllerPublishVolume", node_id="i-1", **use))
    co.kill_and_restart()

    co.send("NodeStageVolume", staging_target_path=str(tmp_path), publish_context={"a": "b"}, **use)

    assert co.control("Journal.VerifyRules").violations == {"publish-context": 1}


def test_warning_about_a_successful_call_survives_a_crash(tmp_path):
    co = RestartingOrchestrator(tmp_path / "db")
    id = assert_ok(co.create_volume()).volume.volume_id
    use = {"volume_id": id, "volume_capability": CAPABILITY}
    assert_ok(co.send("ControllerPublishVolume", node_id="i-1", **use))
    co.control("Detach", instance="i-1", disk=id)
    assert_ok(co.send("DeleteVolume", volume_id=id))

    co.kill_and_restart()

    assert co.control("Journal.VerifyRules").reported_warnings == {"delete-in-use": 1}


@pytest.mark.parametrize(("deleted", "expected"), [("data", {}), ("other", {"unchanged-retry": 1})])
def test_only_deleting_the_same_name_permits_a_retry_after_a_crash(tmp_path, deleted, expected):
    co = RestartingOrchestrator(tmp_path / "db")
    ids = {
        name: assert_ok(co.create_volume(name)).volume.volume_id
        for name in ("data", "other", "earlier")
    }
    assert_ok(co.send("DeleteVolume", volume_id=ids["earlier"]))
    co.control("Faults.CreateFault", fault={"rpc": "CreateVolume", "code": "ALREADY_EXISTS"})
    co.create_volume("data")
    assert_ok(co.send("DeleteVolume", volume_id=ids[deleted]))
    co.kill_and_restart()
    co.kill_and_restart()

    co.create_volume("data")

    assert co.control("Journal.VerifyRules").violations == expected


def test_co_is_not_blamed_for_mounts_that_were_cleared_before_a_crash(tmp_path):
    co = RestartingOrchestrator(tmp_path / "db")
    use = {"volume_id": assert_ok(co.create_volume()).volume.volume_id}
    use["volume_capability"] = CAPABILITY
    assert_ok(co.send("ControllerPublishVolume", node_id="i-1", **use))
    use["staging_target_path"] = str(tmp_path)
    assert_ok(co.send("NodeStageVolume", **use))
    co.control("State.ClearMounts")
    co.kill_and_restart()

    co.send("NodePublishVolume", target_path=f"{tmp_path}/pod", **use)

    assert co.control("Journal.VerifyRules").violations == {}


def test_retry_after_a_crash_withdraws_lost_expansion(tmp_path):
    co = RestartingOrchestrator(tmp_path / "db")
    volume = {"volume_id": assert_ok(co.create_volume()).volume.volume_id}
    use, size = volume | {"volume_capability": CAPABILITY}, {"required_bytes": 2**38}
    staging, target = use | {"staging_target_path": str(tmp_path)}, f"{tmp_path}/pod"
    fault = {"rpc": "ControllerExpandVolume", "code": "UNAVAILABLE", "when": "after"}
    co.control("Faults.CreateFault", fault=fault)
    co.send("ControllerExpandVolume", capacity_range=size, **volume)
    co.send("ControllerPublishVolume", node_id="i-1", **use)
    co.send("NodeStageVolume", **staging)
    co.send("NodePublishVolume", target_path=target, **staging)
    co.send("NodeUnpublishVolume", target_path=target, **volume)

    def warnings_after_a_crash():
        co.kill_and_restart()
        return co.control("Journal.VerifyRules", enable=["lost-expansion"]).reported_warnings

    assert warnings_after_a_crash() == {"lost-expansion": 1}
    assert_ok(co.send("ControllerExpandVolume", capacity_range=size, **volume))
    assert warnings_after_a_crash() == {}


def test_violation_during_a_failed_write_is_stored_by_the_next_write(tmp_path, monkeypatch):
    def disk_is_full(*arguments):
        raise sqlite3.OperationalError("database or disk is full")

    co = RestartingOrchestrator(tmp_path / "db")
    assert_ok(co.create_volume("first"))
    with monkeypatch.context() as patch:
        patch.setattr("mockdriver.state.state_file._with_checksum", disk_is_full)
        co.send("ControllerGetNodeInfo")
    assert_ok(co.create_volume("second"))
    co.kill_and_restart()

    co.send("ControllerGetNodeInfo")

    violations = co.control("Journal.VerifyRules").violations
    assert violations == {"required-field": 2, "unchanged-retry": 1}


@pytest.mark.parametrize(("name", "needs_write"), [("volumes", False), ("of a new rule", True)])
def test_new_row_needs_a_write_unless_its_table_is_inferred(name, needs_write):
    table, stored = BoundedDict[str, int](1), StoredTables((), lambda _, rows: rows, Lock())
    stored.follow({name: table})

    table["vol-1"] = 1

    assert stored.is_outdated_by() == needs_write


def test_full_table_drops_the_least_recently_assigned_row():
    table = BoundedDict[str, int](2)
    for key in "abac":
        table[key] = 1

    assert list(table) == ["a", "c"]


def test_names_of_the_stored_tables_do_not_change(tmp_path):
    tables = RestartingOrchestrator(tmp_path / "db").state.checks.rules.tables()
    assert {name for name in tables if not name.startswith("failed ")} == {
        *("volumes", "steps", "paths", "expansions", "due_unstages", "told_topologies"),
        *("node_ids", "listed_node_ids", "_other_ids", "lookups", "limits", "node_topologies"),
        *(
            "snapshots",
            "snapshot_groups",
            "topology_keys",
            "capabilities",
            "remedies",
            "capacities",
            "deletions",
        ),
    }


@pytest.mark.parametrize(
    "record",
    [{("rules/renamed", '"a"'): "1"}, {("rules/limits", '"i-1"'): '{"new_field": 1}'}],
    ids=["table", "field"],
)
def test_tables_of_another_version_cost_only_a_warning(tmp_path, record):
    co = RestartingOrchestrator(tmp_path / "db")
    id = assert_ok(co.create_volume()).volume.volume_id
    co.send("ControllerGetNodeInfo", node_id="i-1")
    file = StateFile(co.control_server.crash(), co.state.runtime.lock())
    file.open()
    file.write(record)
    file.close()

    co.resume(file.path.rename(tmp_path / "upgraded"))
    co.kill_and_restart()
    assert co.control("GetDisk", id=id).id == id
    assert "CreateVolume" in co.control("Journal.VerifyRules").restart_gap

    co.control("Journal.ClearCalls")
    assert_ok(co.send("DeleteVolume", volume_id=id))
    co.kill_and_restart()
    verdict = co.control("Journal.VerifyRules")
    assert (verdict.met, verdict.warnings) == (True, [])


def test_reset_removes_what_the_checks_have_stored(tmp_path):
    co = RestartingOrchestrator(tmp_path / "db")
    co.send("ControllerGetNodeInfo")
    co.control("State.Reset")
    co.kill_and_restart()
    co.send("ControllerGetNodeInfo")
    assert co.control("Journal.VerifyRules").violations == {"required-field": 1}
