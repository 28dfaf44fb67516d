"""A violation of each rule that a CO must follow is reported, and correct calls are not."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from mockdriver.cloud import Disk
from mockdriver.driver import capabilities as can
from mockdriver.faults.fault_model import FaultModel
from mockdriver.journal.older_calls import OlderCalls
from mockdriver.journal.violations import Rule, merge
from tests.driver.small_driver import GIB, assert_ok, capability
from tests.driver.small_node import SmallNode


@pytest.fixture
def node(tmp_path):
    """A node to which the CO has published vol-1 and vol-2."""
    node = SmallNode(tmp_path)
    for volume in "vol-1", node.attach("vol-2"):
        assert_ok(node.driver.publish(volume))
    return node


def violation_counts(node):
    return {item.rule.value: item.times for item in merge(node.driver.journal.violations()[0])}


def inject(node, rpc, **fault):
    node.driver.faults.create(FaultModel(rpc=rpc, times=1, **fault))


def detach(node, node_id="i-1", **fields):
    return node.driver.call_with_fields(
        "ControllerUnpublishVolume", volume_id="vol-1", node_id=node_id, **fields
    )


def expand(node):
    size = {"required_bytes": 9 * GIB}
    return node.driver.call_with_fields(
        "ControllerExpandVolume", volume_id="vol-1", capacity_range=size
    )


def expand_on_node(node):
    return node.driver.call_with_fields(
        "NodeExpandVolume", volume_id="vol-1", volume_path=str(node.target)
    )


def publish_in_another_zone(node):
    node.driver.operator.add_disk(Disk(id="far", zone="elsewhere"))
    return node.driver.publish("far")


def delete_group_member(node):
    group = assert_ok(
        node.driver.call_with_fields(
            "CreateVolumeGroupSnapshot", name="g", source_volume_ids=["vol-1"]
        )
    )
    [member] = group.group_snapshot.snapshots
    return node.driver.call_with_fields("DeleteSnapshot", snapshot_id=member.snapshot_id)


def restore_too_small(node):
    snapshot = assert_ok(
        node.driver.call_with_fields("CreateSnapshot", name="s", source_volume_id="vol-1")
    ).snapshot
    source = {"snapshot": {"snapshot_id": snapshot.snapshot_id}}
    return node.driver.create(
        "v", volume_content_source=source, capacity_range={"limit_bytes": GIB}
    )


def drop_publish_context(node):
    inject(node, "ControllerPublishVolume", reply={"publish_context": {"device": "sdb"}})
    node.driver.publish("vol-1")
    node.stage(publish_context={"device": "sdb"})
    return node.publish()


def drop_volume_context(node):
    inject(node, "CreateVolume", when="after", reply={"volume.volume_context.pool": "a"})
    return node.driver.publish(node.driver.new_volume())


def ignore_failed_attach(node):
    detach(node)
    inject(node, "ControllerPublishVolume", when="after", code="UNAVAILABLE")
    node.driver.publish("vol-1")
    return node.stage()


def ignore_failed_stage(node):
    inject(node, "NodeStageVolume", when="after", code="UNAVAILABLE")
    node.stage()
    return node.publish()


def ignore_failed_unpublish(node):
    inject(node, "NodeUnpublishVolume", when="after", code="UNAVAILABLE")
    node.stage_and_publish().unpublish()
    return node.unstage()


def retry_unimplemented(node):
    inject(node, "Probe", code="UNIMPLEMENTED")
    node.driver.call("Probe")
    return node.driver.call("Probe")


def retry_on_full_node(node):
    node.driver.publish_new(7)
    volume = node.driver.new_volume()
    node.driver.publish(volume)
    return node.driver.publish(volume)


INVALID, PRECONDITION = "INVALID_ARGUMENT", "FAILED_PRECONDITION"
UNKNOWN_KEY = {"requisite": [{"segments": {"rack": "1"}}]}
VIOLATIONS = [
    ("required-field", INVALID, lambda n: n.driver.delete("")),
    ("required-field", PRECONDITION, lambda n: n.publish(staging="")),
    (
        "required-field",
        "OK",
        lambda n: n.driver.call_with_fields("ControllerModifyVolume", volume_id="vol-1"),
    ),
    ("size-limit", INVALID, lambda n: n.driver.create("x" * 129)),
    ("field-value", INVALID, lambda n: n.driver.call_with_fields("ListVolumes", max_entries=-1)),
    ("field-value", "OK", lambda n: detach(n, "", reason=77)),
    ("field-value", "OUT_OF_RANGE", restore_too_small),
    ("absolute-path", INVALID, lambda n: n.stage(path="relative")),
    ("directory-exists", PRECONDITION, lambda n: n.stage(path=n.pods / "missing")),
    ("directory-exists", PRECONDITION, lambda n: n.stage() and n.publish(path=n.pods / "a/b")),
    ("empty-topology", "OK", lambda n: n.driver.create("v", accessibility_requirements={})),
    (
        "topology-requirement",
        INVALID,
        lambda n: n.driver.create("v", accessibility_requirements=UNKNOWN_KEY),
    ),
    ("accessibility", PRECONDITION, publish_in_another_zone),
    (
        "node-id",
        "NOT_FOUND",
        lambda n: n.driver.node_info() and n.driver.publish(n.driver.new_volume(), "host"),
    ),
    ("volume-context", "OK", drop_volume_context),
    ("publish-context", "OK", drop_publish_context),
    ("publish-context", "OK", lambda n: n.stage(publish_context={"made": "up"})),
    ("setup-order", PRECONDITION, lambda n: n.stage(node="i-2")),
    ("setup-order", PRECONDITION, lambda n: n.publish()),
    ("setup-order", "OK", lambda n: n.stage(n.attach("out-of-band"))),
    ("setup-order", "OK", ignore_failed_attach),
    ("setup-order", "OK", ignore_failed_stage),
    ("setup-order", "NOT_FOUND", expand_on_node),
    ("teardown-order", "OK", lambda n: n.stage_and_publish().unstage()),
    ("teardown-order", "OK", lambda n: n.stage() and detach(n, "")),
    (
        "teardown-order",
        "OK",
        lambda n: detach(n.stage_and_publish(), reason="NODE_CLEANUP_SUCCEEDED"),
    ),
    ("teardown-order", "OK", lambda n: detach(n.stage_and_publish(), reason="NODE_OUT_OF_SERVICE")),
    ("teardown-order", "OK", ignore_failed_unpublish),
    ("unique-path", "OK", lambda n: n.stage() and n.stage(path=n.pods)),
    (
        "unique-path",
        "ALREADY_EXISTS",
        lambda n: (
            n.stage_and_publish().stage("vol-2", n.pods) and n.publish("vol-2", staging=n.pods)
        ),
    ),
    ("foreign-volume", "OK", lambda n: n.driver.unpublish(n.attach("out-of-band"))),
    ("group-snapshot", INVALID, delete_group_member),
    ("unchanged-retry", "OK", retry_unimplemented),
    ("exhausted-retry", "RESOURCE_EXHAUSTED", retry_on_full_node),
]
WITHOUT_CAPABILITY = [
    ("capability", can.PUBLISH_READONLY, lambda n: n.driver.publish("vol-1", readonly=True)),
    ("capability", can.NODE_INFO_FROM_CONTROLLER, lambda n: n.driver.node_info(flagged=True)),
    ("capability", can.PUBLISH_UNPUBLISH_VOLUME, lambda n: n.stage(publish_context={"a": "b"})),
    ("unchanged-retry", can.EXPAND_VOLUME, lambda n: expand(n) and expand(n)),
]


@pytest.mark.parametrize(("rule", "code", "misbehave"), VIOLATIONS)
def test_violation_is_recorded_in_the_journal(node, rule, code, misbehave):
    assert misbehave(node).code == code
    assert violation_counts(node) == {rule: 1}
    assert node.driver.journal.entries()[-1].notes[0].startswith(f"{rule}: ")


@pytest.mark.parametrize("online", [True, False])
@pytest.mark.parametrize("offline", [True, False])
def test_expanding_an_attached_volume_is_a_violation_only_with_offline_alone(
    tmp_path, online, offline
):
    node = SmallNode(tmp_path, switches={can.ONLINE: online, can.OFFLINE: offline})
    node.driver.publish("vol-1")
    expand(node)
    assert violation_counts(node) == ({"offline-expansion": 1} if offline and not online else {})


@pytest.mark.parametrize(("rule", "off", "misbehave"), WITHOUT_CAPABILITY)
def test_using_a_disabled_capability_is_a_violation(tmp_path, rule, off, misbehave):
    node = SmallNode(tmp_path, switches={off: False})
    misbehave(node)
    assert violation_counts(node) == {rule: 1}


def test_every_co_rule_has_an_example_violation():
    with_own_test = {Rule.OFFLINE_EXPANSION}

    assert {rule for rule, *_ in VIOLATIONS + WITHOUT_CAPABILITY} | with_own_test == set(Rule)


def test_correct_lifecycle_with_retries_has_no_violations(node):
    steps = [expand, SmallNode.stage, SmallNode.publish, expand_on_node, expand]
    steps += [SmallNode.unpublish, SmallNode.unstage, detach, lambda n: n.driver.delete("vol-1")]
    for step in steps:
        inject(node, "*", when="after", code="UNAVAILABLE")
        assert [step(node).code for _ in range(3)] == ["UNAVAILABLE", "OK", "OK"]
    node.driver.publish("no-such-volume")
    assert violation_counts(node) == {}
    assert list(node.driver.checks.rules._history.volumes) == ["vol-2"]


@pytest.mark.parametrize("reason", ["NODE_CLEANUP_TIMEOUT", 77])
def test_forced_detach_with_a_reason_is_only_a_warning(node, reason):
    assert_ok(detach(node.stage_and_publish(), reason=reason))
    assert_ok(node.driver.delete("vol-1"))
    assert violation_counts(node) == {"forced-detach": 1}
    assert not any(entry.notes for entry in node.driver.journal.entries())


def test_cloud_errors_and_injected_faults_are_not_co_violations(node):
    node.driver.node_info()
    node.driver.operator.detach("vol-2", "i-1")
    assert node.stage("vol-2").code == PRECONDITION
    inject(node, "NodeStageVolume", code="OK")
    assert_ok(node.stage())
    assert node.publish().code == PRECONDITION
    node.driver.operator.terminate_instance("i-1")
    assert node.driver.get_controller_info().code == "NOT_FOUND"
    assert_ok(detach(node))
    assert violation_counts(node) == {}


def test_retry_after_fixing_the_cause_of_an_error_is_not_a_violation(node):
    assert node.driver.publish("vol-1", readonly=True).code == "ALREADY_EXISTS"
    detach(node)
    assert_ok(node.driver.publish("vol-1", readonly=True))
    assert violation_counts(node) == {}


def test_context_keys_added_by_kubernetes_are_allowed(node):
    added = {"storage.kubernetes.io/csiProvisionerIdentity": "1", "csi.storage.k8s.io/pod.uid": "2"}
    fields = {"node_id": "i-1", "volume_capability": capability(), "volume_context": added}
    assert_ok(
        node.driver.call_with_fields(
            "ControllerPublishVolume", volume_id=node.driver.new_volume(), **fields
        )
    )
    assert violation_counts(node) == {}


def test_violations_outlive_their_journal_entries(node):
    journal = node.driver.journal
    journal.capacity, journal._older = 1, OlderCalls(1, max_bytes=0)
    node.publish()
    node.driver.call("Probe")
    assert [entry.notes for entry in journal.entries()] == [()]
    [violation], calls = journal.violations()
    assert (violation.sequence, violation.rpc, calls) == (3, "NodePublishVolume", 4)
    journal.clear()
    assert violation_counts(node) == {}


def test_inline_volume_needs_no_attach_or_stage(node):
    assert_ok(node.publish("csi-" + "a" * 64, staging=""))
    assert violation_counts(node) == {}


def test_rule_checks_do_not_block_on_a_stuck_node_operation(node):
    def other_calls():
        results = [node.stage(node="i-2"), detach(node, ""), node.driver.delete("vol-1")]
        return [result.code for result in results]

    with (
        ThreadPoolExecutor() as pool,
        node.stage_and_publish().driver.driver.mounts.of_node("i-1").lock,
    ):
        pool.submit(node.unpublish)
        assert pool.submit(other_calls).result(timeout=60) == [PRECONDITION, "OK", "OK"]
