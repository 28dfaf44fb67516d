"""Input that was written for a real driver works, or its error names the setting."""

import pytest

from csi_spec import csi_pb2
from mockdriver.mounts.targets import Targets
from mockdriver.scenario.loader import loads
from mockdriver.validation.errors import ScenarioErrors
from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import Mode, assert_ok
from tests.driver.small_node import SmallNode


@pytest.mark.parametrize("copies", [1, 2])
def test_a_kubernetes_object_is_not_a_scenario(copies):
    with pytest.raises(ScenarioErrors, match="a Kubernetes object, not a scenario"):
        loads("---\napiVersion: storage.k8s.io/v1\nkind: StorageClass\n" * copies)


def test_a_snapshot_with_a_size_needs_no_disk():
    driver = ScenarioDriver(snapshots=[{"id": "s", "size_gib": 3}])
    driver.control("AddDiskSnapshot", id="t", size_gib=3)
    exported = ScenarioDriver(text=driver.control("State.ExportScenario").yaml)
    for id in "st":
        result = exported.create(id, volume_content_source={"snapshot": {"snapshot_id": id}})
        assert assert_ok(result).volume.capacity_bytes == 3 << 30


@pytest.mark.parametrize("snapshot", ["{id: s}", "{id: s, disk: gone}"])
def test_the_error_for_a_snapshot_without_a_size_names_the_key(snapshot):
    with pytest.raises(ScenarioErrors, match="size_gib"):
        loads(f"{{scenario: s, cloud: {{snapshots: [{snapshot}]}}}}")


@pytest.mark.parametrize("key", ["attached", "published"])
def test_the_error_for_a_second_node_names_max_attachments(key):
    driver = ScenarioDriver(instances=[{"id": "i-1", key: ["d"]}, {"id": "i-2"}])
    result = driver.publish("d", "i-2", mode=Mode.MULTI_NODE_MULTI_WRITER)
    assert result.code == "FAILED_PRECONDITION"
    assert "max_attachments" in result.message


def test_ignored_mount_options_never_reach_the_mount(tmp_path, monkeypatch):
    driver = ScenarioDriver(
        {"ignored_mount_options": ["tls", "accesspoint"]},
        instances=[{"id": "i-1", "published": ["vol-1"]}],
    )
    staged = []
    targets: Targets = driver.driver.targets
    monkeypatch.setattr(targets, "stage", staged.append)
    capability = csi_pb2.VolumeCapability(
        mount={"mount_flags": ["tls", 'noatime,accesspoint="a,b"', "tlsx"]},
        access_mode={"mode": Mode.SINGLE_NODE_WRITER},
    )
    node = SmallNode(tmp_path, driver=driver, with_volume=False)
    assert_ok(node.stage(volume_capability=capability))
    mounted = csi_pb2.VolumeCapability.FromString(staged[0].use.capability)
    assert mounted.mount.mount_flags == ["noatime", "tlsx"]


@pytest.mark.parametrize(
    ("start", "offsets"), [(0, [0, 8192]), (4095, [0, 8192]), (4096, [8192]), (12288, [])]
)
def test_block_ranges_from_a_reply_fault_honor_the_starting_offset(start, offsets):
    driver = ScenarioDriver(
        text="""
        scenario: s
        cloud: {snapshots: [{id: s, size_gib: 1}]}
        faults:
          - rpc: GetMetadataAllocated
            reply: {block_metadata: [{size_bytes: 4096}, {byte_offset: 8192, size_bytes: 4096}]}
        """
    )
    result = driver.call_with_fields("GetMetadataAllocated", snapshot_id="s", starting_offset=start)
    assert [item.byte_offset for item in assert_ok(result).block_metadata] == offsets
