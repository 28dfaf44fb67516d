"""ExpectNoLeaks reports the resources that CSI calls created and that still exist."""

import pytest

from mockdriver.checks import origins
from mockdriver.message_text import single_quoted
from mockdriver.validation.errors import InvalidInput
from tests.checks.orchestrator import Orchestrator
from tests.driver.small_driver import assert_ok
from tests.requests import CAPABILITY


@pytest.fixture
def co():
    return Orchestrator()


def test_each_resource_is_a_leak_until_it_is_removed(co, tmp_path):
    volume = {"volume_id": assert_ok(co.create_volume()).volume.volume_id}
    staging = volume | {"staging_target_path": str(tmp_path)}
    target = volume | {"target_path": f"{tmp_path}//target/"}
    access = {"volume_capability": CAPABILITY}
    co.send("ControllerPublishVolume", node_id="i-1", **volume, **access)
    co.send("NodeStageVolume", **staging, **access)
    co.send("NodePublishVolume", **staging | target, **access)
    snapshot = co.send("CreateSnapshot", name="s", source_volume_id=volume["volume_id"]).response
    expected = [
        ("volume", 1, "CreateVolume"),
        ("attachment", 2, "ControllerPublishVolume"),
        ("mount", 3, "NodeStageVolume"),
        ("mount", 4, "NodePublishVolume"),
        ("snapshot", 5, "CreateSnapshot"),
    ]
    mounts = co.control("State.ListMounts").mounts
    assert [(mount.state, mount.path) for mount in mounts] == [
        ("published", f"{tmp_path}/target"),
        ("staged", str(tmp_path)),
    ]
    assert co.leaks(ignore=["mount", "volume"]) == [expected[1], expected[4]]
    assert co.check().leaks[2].description == (
        f"mount of volume '{volume['volume_id']}' on node 'i-1' at {single_quoted(str(tmp_path))}: "
        "created by call 3, NodeStageVolume"
    )

    for rpc, fields in [
        ("DeleteSnapshot", {"snapshot_id": snapshot.snapshot.snapshot_id}),
        ("NodeUnpublishVolume", target),
        ("NodeUnstageVolume", staging),
        ("ControllerUnpublishVolume", volume),
        ("DeleteVolume", volume),
    ]:
        assert (co.check().met, co.leaks()) == (False, expected)
        assert_ok(co.send(rpc, **fields))
        expected.pop()

    assert (co.check().met, co.check().warnings) == (True, [])


def test_each_member_of_a_group_snapshot_is_a_leak(co):
    co.send("CreateVolumeGroupSnapshot", name="group", source_volume_ids=["old", "manual"])

    assert co.leaks() == [("snapshot", 1, "CreateVolumeGroupSnapshot")] * 2


def test_preexisting_and_out_of_band_resources_are_not_leaks(co):
    co.create_volume()
    co.create_volume()
    co.send("ControllerPublishVolume", volume_id="old", node_id="i-1", volume_capability=CAPABILITY)
    co.send("ControllerPublishVolume", volume_id="new", node_id="i-1", volume_capability=CAPABILITY)
    co.control("Attach", instance="i-1", disk="new")

    assert co.check(after=1).met


@pytest.mark.parametrize("target", [{"rpc": "CreateVolume"}, {"cloud_api": "create_disk"}])
def test_leak_is_marked_unacknowledged_after_a_lost_response_until_a_retry_succeeds(co, target):
    co.control(
        "Faults.CreateFault", fault=target | {"when": "after", "code": "ABORTED", "times": 1}
    )
    co.create_volume()
    assert co.check().problem.endswith(
        " named 'data': created by call 1, CreateVolume, which did not return OK"
    )

    assert_ok(co.create_volume())

    assert [(leak.sequence, leak.acknowledged) for leak in co.check().leaks] == [(1, True)]


def test_leak_survives_journal_overflow_pruning_and_a_driver_restart(monkeypatch):
    monkeypatch.setattr(origins, "_MIN_RECORDS_TO_PRUNE", 4)
    co = Orchestrator()
    co.control_server.server.state.journal.capacity = 2
    co.create_volume()
    for number in range(10):
        co.send("DeleteVolume", volume_id=co.create_volume(f"v{number}").response.volume.volume_id)
    co.control("State.RestartDriver")

    assert co.leaks() == [("volume", 1, "CreateVolume")]
    assert len(co.checks.origins._records) <= 4


def test_leak_check_fails_after_a_reset_deletes_a_leaked_resource_until_the_journal_is_cleared(co):
    co.create_volume()
    co.control("State.Reset", parts=["cloud"])

    assert not co.check().met
    assert "the cloud was replaced while a resource from call 1" in co.check().problem

    co.control("Journal.ClearCalls")
    assert (co.check().met, co.check().warnings) == (True, ["no calls were checked for leaks"])


@pytest.mark.parametrize(("after", "reason"), [(1, "was cleared"), (9, "there is no call 9")])
def test_leak_check_fails_if_its_starting_sequence_number_is_outside_the_retained_journal(
    co, after, reason
):
    co.send("ListVolumes")
    co.send("ListVolumes")
    co.control("Journal.ClearCalls")

    assert not co.check(after=after).met
    assert reason in co.check(after=after).problem


@pytest.mark.parametrize(("timeout", "met"), [("10s", False), ("1m", True)])
def test_leak_check_waits_for_resources_to_be_cleaned_up(co, timeout, met):
    co.send(
        "ControllerPublishVolume", volume_id="manual", node_id="i-1", volume_capability=CAPABILITY
    )
    co.control("SetTransitions", detach="after 30s")
    co.control("Detach", instance="i-1", disk="manual")

    with co.control_server.runtime.working():
        assert co.check(timeout=timeout).met is met


def test_leak_check_rejects_an_unknown_resource_kind_with_a_suggestion(co):
    with pytest.raises(InvalidInput, match='did you mean "volume"'):
        co.check(ignore=["volumes"])
