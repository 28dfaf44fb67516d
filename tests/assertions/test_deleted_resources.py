"""The ID or name of a deleted resource is not a typo, even after the journal is cleared."""

import pytest

from tests.assertions.outcomes import assert_outcomes
from tests.requests import create


@pytest.fixture
def deleted(mockdriver):
    """Create and delete one resource of each kind, and return their IDs."""
    controller, groups = mockdriver.csi.controller, mockdriver.csi.group_controller
    volume = controller.CreateVolume(create("pvc-1")).volume.volume_id
    snapshot = controller.CreateSnapshot(name="daily", source_volume_id=volume).snapshot.snapshot_id
    group = groups.CreateVolumeGroupSnapshot(name="all", source_volume_ids=[volume]).group_snapshot
    groups.DeleteVolumeGroupSnapshot(
        group_snapshot_id=group.group_snapshot_id,
        snapshot_ids=[item.snapshot_id for item in group.snapshots],
    )
    controller.DeleteSnapshot(snapshot_id=snapshot)
    controller.DeleteVolume(volume_id=volume)
    mockdriver.cloud.AddInstance(id="i-gone")
    mockdriver.cloud.RemoveInstance(id="i-gone")
    mockdriver.cloud.AddDisk(id="vol-gone")
    mockdriver.cloud.RemoveDisk(id="vol-gone")
    mockdriver.fail("Probe", name="flaky", code="ABORTED", optional=True).remove()
    return volume, snapshot, group.group_snapshot_id


@pytest.mark.parametrize(
    ("reset", "expected"),
    [("clock", "passes"), ("journal", "passes"), ("driver journal", "passes"), ("", "warns")],
)
def test_deleted_resources_are_known_until_the_cloud_is_reset(mockdriver, deleted, reset, expected):
    volume, snapshot, group = deleted
    mockdriver.reset(*reset.split())
    commands = [
        f"expect ControllerPublishVolume request.volume_id={volume} never",
        "expect ControllerPublishVolume request.volume_id=vol-gone never",
        "expect ControllerPublishVolume node_id=i-gon? never",
        f"expect GetSnapshot request.snapshot_id={snapshot} never",
        *(f"expect request.name={name} code=ABORTED never" for name in ("pvc-1", "daily", "all")),
        f"expect GetVolumeGroupSnapshot request.group_snapshot_id={group} never",
        "expect fault=flaky never",
        f"mounts i-gone {volume}",
        *(f"timeline {name}" for name in (volume, snapshot, group, "pvc-1", "vol-gone", "i-gone")),
    ]

    assert_outcomes(mockdriver.endpoint, dict.fromkeys(commands, expected))


@pytest.mark.parametrize(
    ("condition", "expected"),
    [
        ("request.group_snapshot_id=typo", "warns"),
        ("request.source_volume_ids.0=typo", "warns"),
        ("request.parameters.disk=fast", "passes"),
    ],
)
def test_only_id_fields_are_checked_for_typos(mockdriver, deleted, condition, expected):
    assert_outcomes(mockdriver.endpoint, {f"expect {condition} never": expected})


def test_timeline_of_a_deleted_name_has_the_later_calls_with_its_id(mockdriver, deleted):
    volume, snapshot, group = deleted
    mockdriver.reset("journal")
    mockdriver.csi.controller.DeleteVolume(volume_id=volume)

    for name in ("pvc-1", snapshot, group):
        assert "DeleteVolume" in [event.rpc for event in mockdriver.timeline(name).events]
