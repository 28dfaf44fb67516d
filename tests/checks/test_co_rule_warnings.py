"""Behavior that CSI does not forbid is not a violation, and its former rule name still works."""

import pytest

from tests.checks.replays import NOTHING, TIMEOUT, fail, new_volume, succeed
from tests.driver.model_orchestrator import CLOUD, SETUP, TEARDOWN, ZONE_KEY, Client
from tests.driver.small_driver import Mode, assert_ok

ATTACH, STAGE, PUBLISH = SETUP
DETACH, UNSTAGE, UNPUBLISH = TEARDOWN
NO_ATTACH = {"capabilities": {"controller": {"PUBLISH_UNPUBLISH_VOLUME": False}}}
AWS = {"cloud": {"provider": "aws", "instances": [{"id": "n1", "type": "m5.large"}]}}
AWS_ZONE = "topology.kubernetes.io/zone"


def delete_staged(co):
    co.send("DeleteVolume", volume_id=new_volume(co, STAGE).id)


def delete_published(co):
    co.send("DeleteVolume", volume_id=new_volume(co, STAGE, PUBLISH).id)


def skip_node_expansion(co):
    volume = new_volume(co)
    assert_ok(co.expand(volume))
    succeed(co, volume, *SETUP, UNPUBLISH)


def create_with_extra_key(co, zone_key=AWS_ZONE, zone="us-east-1b"):
    topologies = [{"segments": {zone_key: zone, "topology.kubernetes.io/region": "us-east-1"}}]
    requirement = {"requisite": topologies, "preferred": topologies}
    return co.provision("pvc", accessibility_requirements=requirement)


def share_a_staging_path(co):
    path = co.staging_path(new_volume(co, ATTACH, STAGE))
    co.step(STAGE, new_volume(co, ATTACH), staging_target_path=path)


def expand_on_node(**fields):
    return lambda co: co.step("NodeExpandVolume", new_volume(co, *SETUP), **fields)


def repeat_unsupported_modification(co):
    fields = {"volume_id": new_volume(co).id, "mutable_parameters": {"unknown": "1"}}
    for _ in range(2):
        assert co.send("ControllerModifyVolume", **fields).code == "INVALID_ARGUMENT"


@pytest.mark.parametrize(
    ("options", "replay", "warning", "former_rule", "in_preset"),
    [
        (NO_ATTACH, delete_staged, "delete-in-use", "teardown-order", True),
        (NO_ATTACH, delete_published, "delete-in-use", "teardown-order", False),
        ({}, skip_node_expansion, "node-expansion", "node-expansion", True),
        (AWS, create_with_extra_key, "ignored-topology-key", "topology-requirement", True),
        ({}, share_a_staging_path, "shared-staging-path", "unique-path", False),
        ({}, expand_on_node(staging_target_path="/other"), "unusable-path", "field-value", False),
        ({}, expand_on_node(volume_path="relative"), "unusable-path", "absolute-path", False),
        ({}, expand_on_node(volume_path="/" + "a" * 5000), "unusable-path", "size-limit", False),
        ({}, repeat_unsupported_modification, "futile-retry", "unchanged-retry", True),
    ],
)
def test_warning_keeps_the_name_of_its_former_rule(
    tmp_path, options, replay, warning, former_rule, in_preset
):
    co = Client(tmp_path, **options)
    replay(co)

    assert co.findings() == (set(), {warning})
    assert (co.findings(preset="kubernetes") == NOTHING) is in_preset
    for name in warning, former_rule:
        assert co.verdict(ignore=[name]).warnings == []
    for note, count in (former_rule, 1), (f"{former_rule}: ", 1), ("*", 0):
        verdict = co.control("Journal.ExpectCalls", filter={"note": note}, exactly=count)
        assert (verdict.met, verdict.warnings) == (True, [])


def test_former_rule_name_does_not_hide_what_was_always_a_warning(tmp_path):
    co = Client(tmp_path)
    co.send("DeleteVolume", volume_id=new_volume(co, ATTACH).id)

    assert co.findings(ignore=["teardown-order"]) == (set(), {"delete-in-use"})


def test_repeating_a_malformed_request_is_a_violation_for_every_rpc(tmp_path):
    co = Client(tmp_path)
    co.send("DeleteSnapshot"), co.send("DeleteSnapshot")

    assert co.findings() == ({"required-field", "unchanged-retry"}, set())


def test_provider_creates_the_volume_in_the_requested_zone_despite_an_extra_key(tmp_path):
    co = Client(tmp_path, **AWS)
    first, repeated = (assert_ok(create_with_extra_key(co)).volume for _ in range(2))

    assert first == repeated
    assert first.accessible_topology[0].segments[AWS_ZONE] == "us-east-1b"


def test_key_that_the_driver_rejects_is_a_violation_that_the_preset_tolerates(tmp_path):
    co = Client(tmp_path)

    assert create_with_extra_key(co, ZONE_KEY, "a").code == "INVALID_ARGUMENT"
    assert co.findings() == ({"topology-requirement"}, set())
    assert co.findings(preset="kubernetes") == NOTHING


def test_extra_key_does_not_hide_a_preferred_topology_that_is_not_requisite(tmp_path):
    co = Client(tmp_path, **AWS)
    requirement = {"requisite": [{"segments": {"a": "1"}}], "preferred": [{"segments": {"a": "2"}}]}

    assert co.provision(accessibility_requirements=requirement).code == "INVALID_ARGUMENT"
    assert co.findings(preset="kubernetes") == ({"topology-requirement"}, set())


def test_retry_after_throttling_is_not_a_violation(tmp_path):
    co = Client(tmp_path, cloud=CLOUD | {"api": {"attach": {"burst": 1, "per_second": 0.001}}})
    scenario = co.control("State.ExportScenario").yaml
    co.control("State.LoadScenario", yaml=f"{scenario}\ndriver: {{error_mapping: gcp}}")
    new_volume(co, ATTACH)
    volume = new_volume(co)

    assert [co.step(ATTACH, volume).code for _ in range(2)] == ["RESOURCE_EXHAUSTED"] * 2
    assert co.findings() == NOTHING


@pytest.mark.parametrize("is_older_than_history", [False, True])
def test_deleting_the_member_of_a_deleted_group_is_a_violation(tmp_path, is_older_than_history):
    co = Client(tmp_path)
    created = co.send("CreateVolumeGroupSnapshot", name="g", source_volume_ids=[new_volume(co).id])
    group = created.response.group_snapshot
    [id] = (member.snapshot_id for member in group.snapshots)
    if is_older_than_history:
        co.checks.rules.reset()
    fields = {"group_snapshot_id": group.group_snapshot_id, "snapshot_ids": [id]}
    assert_ok(co.send("DeleteVolumeGroupSnapshot", **fields))
    for _ in range(2):
        assert_ok(co.send("DeleteSnapshot", snapshot_id=id))

    assert co.verdict().violations == {"group-snapshot": 2}


@pytest.mark.parametrize(
    "fault", [TIMEOUT, {"code": "UNAVAILABLE"}, TIMEOUT | {"code": "INTERNAL"}]
)
@pytest.mark.parametrize(("undone", "state"), list(enumerate(["published", "staged", "attached"])))
def test_message_does_not_claim_an_unconfirmed_state(tmp_path, fault, undone, state):
    co = Client(tmp_path)
    volume = new_volume(co, *SETUP)
    rpcs = [UNPUBLISH, UNSTAGE, DETACH, "DeleteVolume"]
    succeed(co, volume, *rpcs[:undone])
    fail(co, volume, rpcs[undone], **fault)
    co.step(rpcs[undone + 1], volume)

    call = co.state.journal.entries()[-1]
    [text] = call.notes + call.warnings
    assert f"the volume may be {state} " in text


@pytest.mark.parametrize(("before", "after"), [(True, False), (False, True)])
def test_readonly_is_judged_by_the_capabilities_of_the_loaded_scenario(tmp_path, before, after):
    def warnings_for_two_nodes(co):
        co.mode = Mode.MULTI_NODE_SINGLE_WRITER
        volume = co.volume_of(co.provision())
        for node in "n1", "n2":
            co.step("ControllerPublishVolume", volume, node_id=node, readonly=False)
        return co.findings()[1]

    fresh = Client(tmp_path, {"controller": {"PUBLISH_READONLY": after}})
    loaded = Client(tmp_path, {"controller": {"PUBLISH_READONLY": before}})
    loaded.control("State.LoadScenario", yaml=fresh.control_server.loaded.text)

    expected = {"second-node"} if after else set()
    assert warnings_for_two_nodes(loaded) == warnings_for_two_nodes(fresh) == expected
