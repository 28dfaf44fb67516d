"""Property tests of the rules that a CO must follow, under random faults and cloud changes."""

from dataclasses import replace

import pytest

from mockdriver.journal.violations import Hazard, Rule
from tests.driver.model_orchestrator import (
    SETUP,
    SPARE,
    TEARDOWN,
    UNCERTAIN,
    ZONE_KEY,
    ModelOrchestrator,
    Volume,
    sized,
)
from tests.driver.small_driver import GIB
from tests.seeds import seeds


@pytest.mark.parametrize("seed", seeds(30))
def test_correct_orchestrator_causes_no_reported_violations(tmp_path, seed):
    co = ModelOrchestrator(tmp_path, seed, latency=True, offline=seed % 2 == 1)

    co.run(400)

    verdict = co.verdict()
    assert (verdict.problem, verdict.warnings) == ("", [])
    assert verdict.count > 100


@pytest.mark.parametrize("seed", seeds(15))
def test_latency_does_not_change_the_reported_violations(tmp_path, seed):
    def findings_by_call(latency):
        co = ModelOrchestrator(tmp_path / str(latency), seed, latency=latency)
        co.run(250, blunders=0.3)
        return [
            (call.rpc, call.code, [text.partition(":")[0] for text in call.notes + call.warnings])
            for call in co.state.journal.entries()
        ]

    fast = findings_by_call(latency=False)

    assert findings_by_call(latency=True) == fast
    assert any(findings for _, _, findings in fast)


def until(code, call, *arguments, **fields):
    """Retry a call until it returns `code`, because random faults can fail any attempt."""
    for _ in range(100):
        if (result := call(*arguments, **fields)).code == code:
            return result
    raise AssertionError(f"never got {code}: {result}")


def new_volume(co, steps=0, **fields):
    name = f"broken-{next(co.numbers)}"
    volume = co.volume_of(until("OK", co.provision, name, **fields), SPARE)
    for rpc in SETUP[:steps]:
        until("OK", co.step, rpc, volume)
    return volume


def new_snapshot(co):
    source = new_volume(co, capacity_range=sized(2 * GIB)).id
    return until("OK", co.send, "CreateSnapshot", name="s", source_volume_id=source)


# Each rule violation below has two phases. `prepare(co)` does the setup and returns a function
# that makes the offending call. Between the two, a test can check that nothing has been reported.


def on_new_volume(steps, rpc, **overrides):
    def prepare(co):
        volume = new_volume(co, steps)
        return lambda: co.step(rpc, volume, **overrides)

    return prepare


def create_with(**fields):
    return lambda co: lambda: co.provision(**fields)


def missing_directory(co):
    volume = new_volume(co, 1)
    path = f"{co.directory}/missing"
    return lambda: until(
        "FAILED_PRECONDITION", co.step, "NodeStageVolume", volume, staging_target_path=path
    )


def small_restore(**capacity_range):
    def prepare(co):
        source = {"snapshot": {"snapshot_id": new_snapshot(co).response.snapshot.snapshot_id}}
        return lambda: co.provision(volume_content_source=source, capacity_range=capacity_range)

    return prepare


def file_as_staging_path(co):
    volume = new_volume(co, 1)
    path = co.directory / "file"
    path.touch()
    return lambda: until(
        "FAILED_PRECONDITION", co.step, "NodeStageVolume", volume, staging_target_path=str(path)
    )


def create_in(**segments):
    return create_with(accessibility_requirements={"requisite": [{"segments": segments}]})


def other_zone(co):
    until("OK", co.send, "NodeGetInfo", SPARE)
    volume = new_volume(co, zone="b")
    return lambda: co.step("ControllerPublishVolume", volume)


def host_name(co):
    until("OK", co.send, "NodeGetInfo", SPARE)
    return on_new_volume(0, "ControllerPublishVolume", node_id="host")(co)


def after_timeout(steps, timed_out, rpc):
    def prepare(co):
        volume = new_volume(co, steps)
        co.next_fault = {"code": "DEADLINE_EXCEEDED", "when": co.random.choice(["before", "after"])}
        co.step(timed_out, volume)
        return lambda: co.step(rpc, volume)

    return prepare


def shared_staging_path(co):
    path = co.staging_path(new_volume(co, 2))
    return on_new_volume(1, "NodeStageVolume", staging_target_path=path)(co)


def foreign(rpc):
    def prepare(co):
        co.control("Attach", instance=SPARE, disk="foreign")
        if rpc == "CreateSnapshot":
            until("OK", co.send, "ControllerGetNodeInfo", node_id=SPARE)
            return lambda: co.send(rpc, name="s", source_volume_id="foreign")
        return lambda: co.step(rpc, Volume("foreign", node=SPARE))

    return prepare


def expand_in_use(co):
    volume = new_volume(co, 1)
    return lambda: co.expand(volume)


def skip_node_expansion(co):
    volume = new_volume(co, 0)
    until("OK", co.expand, volume)
    for rpc in SETUP:
        until("OK", co.step, rpc, volume)
    return lambda: co.step("NodeUnpublishVolume", volume)


def delete_group_member(co):
    fields = {"name": "group", "source_volume_ids": [new_volume(co).id]}
    group = until("OK", co.send, "CreateVolumeGroupSnapshot", **fields).response.group_snapshot
    return lambda: co.send("DeleteSnapshot", snapshot_id=group.snapshots[0].snapshot_id)


def repeat_refused_request(co):
    volume = new_volume(co, 1)
    co.next_fault = {"code": "INVALID_ARGUMENT"}
    co.step("NodeStageVolume", volume)
    co.forget_errors()
    return lambda: co.step("NodeStageVolume", volume)


def repeat_refused_expansion(co):
    volume = new_volume(co)
    co.next_fault = {"code": "INVALID_ARGUMENT"}
    co.expand(volume)
    co.forget_errors()
    return lambda: co.expand(volume)


def retry_on_full_node(co):
    new_volume(co, 1), new_volume(co, 1)
    arguments = "RESOURCE_EXHAUSTED", co.step, "ControllerPublishVolume", new_volume(co)
    until(*arguments)
    return lambda: until(*arguments)


def attach_twice(co):
    co.control("AddInstance", id="second", zone="a")
    volume = new_volume(co, 1)
    return lambda: co.step("ControllerPublishVolume", replace(volume, node="second"))


def publish_twice(co):
    volume = new_volume(co, 3)
    return lambda: co.step("NodePublishVolume", replace(volume, target="second"))


def delete_attached(co):
    volume = new_volume(co, 1)
    return lambda: co.send("DeleteVolume", volume_id=volume.id)


def ignore_unavailable(co):
    volume = new_volume(co, 1)
    co.next_fault = {"code": "UNAVAILABLE"}
    co.step("NodeStageVolume", volume)
    return lambda: co.step("ControllerUnpublishVolume", volume)


UNKNOWN_KEY = {"requisite": [{"segments": {"rack": "1"}}]}
MISTAKES = [
    ("required-field", on_new_volume(2, "NodePublishVolume", staging_target_path="")),
    ("size-limit", create_with(name="x" * 129)),
    ("field-value", create_with(capacity_range=sized(-1))),
    ("field-value", small_restore(limit_bytes=GIB)),
    ("small-restore", small_restore(required_bytes=GIB)),
    ("field-value", create_in(**{ZONE_KEY: "a", ZONE_KEY.upper(): "a"})),
    ("field-value", create_in(**{ZONE_KEY: "not a zone"})),
    ("field-value", create_in(**{"a/b/c": "a"})),
    ("unknown-node", on_new_volume(1, "ControllerUnpublishVolume", node_id="host")),
    ("unusable-path", on_new_volume(3, "NodeExpandVolume", staging_target_path="/elsewhere")),
    ("absolute-path", on_new_volume(1, "NodeStageVolume", staging_target_path="relative")),
    ("capability", on_new_volume(0, "ControllerPublishVolume", readonly=True)),
    ("empty-topology", create_with(accessibility_requirements={})),
    ("topology-requirement", create_with(accessibility_requirements=UNKNOWN_KEY)),
    ("accessibility", other_zone),
    ("node-id", host_name),
    ("volume-context", on_new_volume(0, "ControllerPublishVolume", volume_context={"a": "b"})),
    ("publish-context", on_new_volume(1, "NodeStageVolume", publish_context={"a": "b"})),
    ("setup-order", on_new_volume(0, "NodeStageVolume")),
    ("setup-order", on_new_volume(1, "NodePublishVolume")),
    ("setup-order", on_new_volume(2, "NodeExpandVolume", capacity_range=sized(9 * GIB))),
    ("setup-order", after_timeout(0, "ControllerPublishVolume", "NodeStageVolume")),
    ("setup-order", after_timeout(1, "ControllerUnpublishVolume", "NodeStageVolume")),
    ("setup-order", after_timeout(2, "NodeUnstageVolume", "NodePublishVolume")),
    ("teardown-order", on_new_volume(3, "NodeUnstageVolume")),
    ("teardown-order", on_new_volume(2, "ControllerUnpublishVolume")),
    ("teardown-order", after_timeout(1, "NodeStageVolume", "ControllerUnpublishVolume")),
    ("teardown-order", after_timeout(2, "NodePublishVolume", "NodeUnstageVolume")),
    ("teardown-order", after_timeout(3, "NodeUnpublishVolume", "NodeUnstageVolume")),
    ("unique-path", on_new_volume(2, "NodeStageVolume", staging_target_path="/elsewhere")),
    ("shared-staging-path", shared_staging_path),
    ("offline-expansion", expand_in_use),
    ("node-expansion", skip_node_expansion),
    ("group-snapshot", delete_group_member),
    ("unchanged-retry", repeat_refused_request),
    ("futile-retry", repeat_refused_expansion),
    ("second-node", attach_twice),
    ("second-target", publish_twice),
    ("delete-in-use", delete_attached),
    ("forced-detach", on_new_volume(3, TEARDOWN[0], reason="NODE_CLEANUP_TIMEOUT")),
    ("unknown-outcome", ignore_unavailable),
]
# The driver can detect these violations only while the disk exists, so the test does not delete the
# disks before it makes these calls.
MISTAKES_ON_EXISTING_DISKS = [
    ("directory-exists", missing_directory),
    ("directory-exists", file_as_staging_path),
    ("foreign-volume", foreign("ControllerUnpublishVolume")),
    ("foreign-volume", foreign("CreateSnapshot")),
    ("exhausted-retry", retry_on_full_node),
]


def test_every_co_rule_and_warning_has_a_test_case():
    covered = {name for name, _ in MISTAKES + MISTAKES_ON_EXISTING_DISKS}
    # This warning needs a provider, so test_co_rule_warnings.py covers it.
    assert covered == {*Rule, *Hazard} - {Hazard.IGNORED_TOPOLOGY_KEY}


def remove_disks(co):
    for disk in co.state.cloud.inspect(lambda store: list(store.disks)):
        co.control("RemoveDisk", id=disk.id, force=True)


@pytest.mark.extended_except(every=6)
@pytest.mark.parametrize(("name", "prepare"), MISTAKES + MISTAKES_ON_EXISTING_DISKS)
def test_deliberate_co_rule_violation_is_always_reported(tmp_path, name, prepare):
    for seed in seeds(6):
        co = ModelOrchestrator(
            tmp_path / str(seed),
            f"{name} {seed}",
            latency=True,
            offline=True,
            capabilities={"controller": {"PUBLISH_READONLY": False}},
        )
        co.run(30)
        co.codes_to_inject, co.lies = (*UNCERTAIN, "INTERNAL"), False
        make_mistake = prepare(co)
        assert co.findings() == (set(), set())

        if seed % 2 and (name, prepare) in MISTAKES:
            remove_disks(co)
        make_mistake()
        remove_disks(co)
        co.control("RemoveInstance", id=SPARE)

        violations, warnings = co.findings()
        assert name in (warnings if name in list(Hazard) else violations), f"seed {seed}"
