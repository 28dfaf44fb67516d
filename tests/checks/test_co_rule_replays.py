"""Replays call sequences of real orchestrators, and checks which rule violations are reported."""

from dataclasses import replace

import pytest

from mockdriver.checks import steps
from mockdriver.validation.errors import InvalidInput
from tests.checks.replays import NOTHING, TIMEOUT, fail, new_volume, succeed
from tests.driver.model_orchestrator import CLOUD, SETUP, TEARDOWN, ZONE_KEY, Client, sized
from tests.driver.small_driver import GIB, Mode, assert_ok

ATTACH, STAGE, PUBLISH = SETUP
DETACH, UNSTAGE, UNPUBLISH = TEARDOWN


@pytest.fixture
def co(tmp_path):
    return Client(tmp_path)


def leaks(co):
    return [(leak.kind, leak.rpc) for leak in co.control("Journal.ExpectNoLeaks").leaks]


# Problems that the Kubernetes preset must still report


def test_unstaging_after_a_publish_timeout_and_a_final_error_is_a_violation(co):
    volume = new_volume(co, ATTACH, STAGE)
    fail(co, volume, PUBLISH, **TIMEOUT)
    fail(co, volume, PUBLISH, code="INTERNAL")
    succeed(co, volume, UNSTAGE, DETACH)

    problem = co.verdict(preset="kubernetes").problem
    assert problem.startswith("teardown-order: call 6, NodeUnstageVolume: the volume may be publ")
    assert problem.endswith("call 4, NodePublishVolume, ended with DEADLINE_EXCEEDED (1 more)")


def test_detaching_after_a_failed_node_unpublish_is_a_violation(co):
    volume = new_volume(co, *SETUP)
    fail(co, volume, UNPUBLISH, code="UNAVAILABLE")
    succeed(co, volume, DETACH)
    assert_ok(co.send("DeleteVolume", volume_id=volume.id))

    assert co.findings(preset="kubernetes") == ({"teardown-order"}, set())


def test_attaching_to_a_second_node_after_a_failed_detach_is_a_warning(co):
    volume = new_volume(co, ATTACH)
    fail(co, volume, DETACH, code="UNAVAILABLE")
    co.step(ATTACH, replace(volume, node="n2"))

    verdict = co.verdict(preset="kubernetes")
    assert verdict.met
    [warning] = verdict.warnings
    assert warning == (
        "second-node: call 4, ControllerPublishVolume: the volume is requested as "
        "SINGLE_NODE_WRITER on 'n2', but it may be attached to node 'n1': "
        "call 3, ControllerUnpublishVolume, ended with UNAVAILABLE"
    )
    assert co.verdict(ignore=["second-node"]).warnings == []
    assert not any(call.notes for call in co.state.journal.entries())


def test_volume_abandoned_after_a_create_timeout_is_reported_as_a_leak(co):
    co.inject("CreateVolume", **TIMEOUT)
    co.inject("CreateVolume", code="INTERNAL")
    assert [co.provision("pvc").code for _ in range(2)] == ["DEADLINE_EXCEEDED", "INTERNAL"]

    assert co.findings() == NOTHING
    assert leaks(co) == [("volume", "CreateVolume")]


@pytest.mark.parametrize("when", ["before", "after"])
def test_detaching_without_unstaging_after_a_stage_timeout_is_a_violation(co, when):
    """Replays kubernetes/kubernetes#82190, and #88086 for block volumes."""
    volume = new_volume(co, ATTACH)
    fail(co, volume, STAGE, code="DEADLINE_EXCEEDED", when=when)
    succeed(co, volume, DETACH)

    assert co.findings(preset="kubernetes") == ({"teardown-order"}, set())


def test_deleting_a_volume_after_a_failed_detach_reports_a_warning_and_leaks(co):
    """Replays kubernetes-csi/external-attacher#164."""
    volume = new_volume(co, ATTACH)
    fail(co, volume, DETACH, code="INTERNAL")
    co.send("DeleteVolume", volume_id=volume.id)

    assert co.findings(preset="kubernetes") == (set(), {"delete-in-use"})
    assert leaks(co) == [("volume", "CreateVolume"), ("attachment", ATTACH)]


def test_snapshot_abandoned_after_a_timeout_is_reported_as_a_leak(co):
    """Replays kubernetes-csi/external-snapshotter#1388."""
    volume = new_volume(co)
    co.inject("CreateSnapshot", **TIMEOUT)
    co.send("CreateSnapshot", name="s", source_volume_id=volume.id)
    co.send("DeleteVolume", volume_id=volume.id)

    assert (co.findings(), leaks(co)) == (NOTHING, [("snapshot", "CreateSnapshot")])


def test_node_expansion_with_the_wrong_staging_path_is_a_warning(co):
    """Replays hashicorp/nomad#24465."""
    volume = new_volume(co, *SETUP)
    assert_ok(co.expand(volume))
    assert_ok(co.step("NodeExpandVolume", volume, staging_target_path="/elsewhere"))

    assert "staging_target_path is '/elsewhere', but" in co.verdict(preset="kubernetes").warnings[0]


def test_node_expansion_after_a_controller_expansion_timeout_is_a_violation(co):
    volume = new_volume(co, *SETUP)
    co.inject("ControllerExpandVolume", **TIMEOUT)
    co.expand(volume)
    assert_ok(co.step("NodeExpandVolume", volume, capacity_range=sized(2 * GIB)))

    assert co.findings(preset="kubernetes") == ({"setup-order"}, set())


# Known deviations of a healthy Kubernetes cluster


def retry_every_error(co):
    volume = new_volume(co)
    for rpc in (*SETUP, *reversed(TEARDOWN)):
        for code in "INVALID_ARGUMENT", "DEADLINE_EXCEEDED", "INTERNAL", "UNAVAILABLE":
            fail(co, volume, rpc, code=code, when="before")
            fail(co, volume, rpc, code=code, when="after")
        succeed(co, volume, rpc)


def retry_on_a_full_node(co):
    new_volume(co, ATTACH), new_volume(co, ATTACH)
    volume = new_volume(co)
    co.step(ATTACH, volume), co.step(ATTACH, volume)


def force_detach(co):
    volume = new_volume(co, *SETUP)
    co.control("StopInstance", id="n1")
    succeed(co, volume, DETACH)
    succeed(co, replace(volume, node="n2"), *SETUP)
    co.control("StartInstance", id="n1")
    succeed(co, volume, UNPUBLISH, UNSTAGE)


def give_up_after_a_final_error(co, code="DEADLINE_EXCEEDED"):
    volume = new_volume(co, ATTACH, STAGE)
    fail(co, volume, PUBLISH, code=code)
    fail(co, volume, PUBLISH, code="INTERNAL")
    succeed(co, volume, UNSTAGE, DETACH)


def move_after_a_lost_detach_response(co):
    volume = new_volume(co, ATTACH)
    fail(co, volume, DETACH, **TIMEOUT)
    succeed(co, replace(volume, node="n2"), ATTACH)


def share_a_volume_between_pods(co):
    co.step(PUBLISH, replace(new_volume(co, *SETUP), target="second"))


def expand_to_a_declared_size(co):
    co.step("NodeExpandVolume", new_volume(co, *SETUP), capacity_range=sized(2 * GIB))


def get_capacity_with_unknown_mode(co):
    capabilities = [{"mount": {}, "access_mode": {"mode": "UNKNOWN"}}]
    assert assert_ok(co.send("GetCapacity", volume_capabilities=capabilities)).available_capacity


@pytest.mark.parametrize(
    ("replay", "name"),
    [
        (retry_every_error, "unchanged-retry"),
        (retry_on_a_full_node, "exhausted-retry"),
        (force_detach, "teardown-order"),
        (give_up_after_a_final_error, "teardown-order"),
        (lambda co: give_up_after_a_final_error(co, "UNAVAILABLE"), "unknown-outcome"),
        (move_after_a_lost_detach_response, "second-node"),
        (share_a_volume_between_pods, "second-target"),
        (expand_to_a_declared_size, "setup-order"),
        (get_capacity_with_unknown_mode, "required-field"),
    ],
)
def test_kubernetes_preset_tolerates_known_kubernetes_violations(co, replay, name):
    replay(co)

    assert set.union(*co.findings()) == {name}
    verdict = co.verdict(preset="kubernetes")
    assert (verdict.met, verdict.warnings) == (True, [])


def test_tolerated_violation_does_not_hide_another_of_the_same_rule(co):
    force_detach(co)
    succeed(co, new_volume(co, ATTACH, STAGE), DETACH)

    verdict = co.verdict(preset="kubernetes")
    assert verdict.problem.startswith("teardown-order: call 14, ")
    assert (verdict.violations, verdict.reported_violations) == (
        {"teardown-order": 2},
        {"teardown-order": 1},
    )


# Correct behavior that resembles a violation


def test_node_calls_repeated_by_a_restarted_kubelet_are_not_violations(co):
    volume = new_volume(co, *SETUP)
    fail(co, volume, STAGE, code="UNAVAILABLE")
    succeed(co, volume, STAGE, PUBLISH, UNPUBLISH, UNPUBLISH, UNSTAGE, UNSTAGE, DETACH)

    assert co.findings() == NOTHING


def test_skipping_unpublish_after_a_final_publish_error_is_not_a_violation(co):
    co.mode = Mode.SINGLE_NODE_MULTI_WRITER
    volume = new_volume(co, ATTACH, STAGE)
    fail(co, volume, PUBLISH, code="INTERNAL", when="after")
    succeed(co, volume, UNSTAGE, DETACH)
    succeed(co, replace(volume, target="next"), *SETUP, *reversed(TEARDOWN))

    assert co.findings() == NOTHING


@pytest.mark.parametrize("rpc", ["StopInstance", "RebootInstance", "RemoveInstance"])
def test_out_of_service_detach_from_a_node_that_is_down_is_not_a_violation(co, rpc):
    volume = new_volume(co, *SETUP)
    co.control(rpc, id="n1")
    assert_ok(co.step(DETACH, volume, reason="NODE_OUT_OF_SERVICE"))

    assert co.findings() == NOTHING


def test_volume_may_attach_elsewhere_once_list_volumes_shows_it_detached(co):
    volume = new_volume(co, ATTACH)
    co.control("Detach", instance="n1", disk=volume.id)
    co.send("ListVolumes")
    succeed(co, replace(volume, node="n2"), ATTACH)

    assert co.findings() == NOTHING


def test_publish_retry_is_not_a_violation_if_another_disk_took_the_freed_slot(co):
    first, _, waiting = new_volume(co, ATTACH), new_volume(co, ATTACH), new_volume(co)
    co.step(ATTACH, waiting)
    succeed(co, first, DETACH)
    co.control("Attach", instance="n1", disk="manual")

    assert co.step(ATTACH, waiting).code == "RESOURCE_EXHAUSTED"
    assert co.findings() == NOTHING


def test_publish_retry_after_hitting_a_disk_type_limit_is_not_a_violation(tmp_path):
    types = {"instance_types": {"small": {"slots": 16, "disk_types": {"ssd": 1}}}}
    disk_types = {"disk_types": {"ssd": {}}, "default_disk_type": "ssd"}
    co = Client(tmp_path, cloud=CLOUD | types | disk_types)
    new_volume(co, ATTACH)
    volume = new_volume(co)

    assert {co.step(ATTACH, volume).code for _ in range(2)} == {"RESOURCE_EXHAUSTED"}
    assert co.findings() == NOTHING


def test_requesting_a_topology_key_that_the_driver_returned_is_not_a_violation(co):
    co.inject("NodeGetInfo", when="after", reply={"accessible_topology.segments.rack": "1"})
    topology = assert_ok(co.send("NodeGetInfo", "n1")).accessible_topology
    assert set(topology.segments) >= {"rack", ZONE_KEY}

    assert not co.provision(accessibility_requirements={"requisite": [topology]}).ok
    assert co.findings() == NOTHING


# Verdict options, warnings and history limits


def test_violation_check_passes_with_a_warning_if_there_were_no_calls(co):
    assert (co.verdict().met, co.verdict().warnings) == (True, ["no calls were checked"])


def test_unknown_preset_is_rejected_with_a_suggestion(co):
    with pytest.raises(InvalidInput, match='did you mean "kubernetes"'):
        co.verdict(preset="kubernets")


def test_violation_is_reported_although_a_fault_replaces_its_error(co):
    fail_after = {"code": "INTERNAL", "when": "after"}
    volume = new_volume(co, ATTACH)
    co.inject(STAGE, **fail_after)
    co.step(STAGE, volume, staging_target_path=f"{co.directory}/missing")

    assert co.verdict().violations == {"directory-exists": 1}


def test_filtering_violations_by_a_warning_name_returns_a_hint(co):
    verdict = co.control("Journal.ExpectCalls", filter={"note": "second-node"}, never=True)

    assert "is a warning, and warnings are not notes" in verdict.warnings[0]


def test_rule_checker_keeps_no_state_for_a_volume_deleted_after_retried_calls(co):
    volume = new_volume(co)
    for rpc in (*SETUP, *reversed(TEARDOWN)):
        fail(co, volume, rpc, **TIMEOUT)
        succeed(co, volume, rpc)
    co.send("DeleteVolume", volume_id=volume.id)
    co.step(ATTACH, replace(volume, id="unknown"))

    history = co.checks.rules._history
    assert (history.volumes, history.steps._volumes, history.steps._volume_by_path) == ({}, {}, {})


def test_rule_checker_remembers_a_limited_number_of_abandoned_operations(co, monkeypatch):
    monkeypatch.setattr(steps, "MAX_STEPS", 5)
    volume = new_volume(co, ATTACH, STAGE)
    for number in range(20):
        fail(co, replace(volume, target=f"pod-{number}"), PUBLISH, code="DEADLINE_EXCEEDED")

    assert len(co.checks.rules._history.steps._volumes[volume.id]["n1"]) == 5
