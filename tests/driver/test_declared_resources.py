"""A resource from a scenario behaves like one that a CO created."""

import pytest

from tests.driver.scenario_driver import ScenarioDriver
from tests.driver.small_driver import Mode, assert_ok, in_zone

MODES = [mode for mode in Mode.Mode.values() if mode]
SHARED = Mode.MULTI_NODE_MULTI_WRITER


def with_published_disk(max_attachments=3, **cloud):
    instances = [{"id": "i-1", "published": ["vol"]}, {"id": "i-2"}, {"id": "i-3"}]
    disks = [{"id": "vol", "max_attachments": max_attachments}]
    return ScenarioDriver(instances=instances, disks=disks, **cloud)


def exported(driver):
    return ScenarioDriver(text=driver.control("State.ExportScenario").yaml)


@pytest.mark.parametrize("readonly", [False, True])
@pytest.mark.parametrize("mode", MODES)
def test_first_publish_sets_the_access_of_a_published_disk(mode, readonly):
    first = exported(with_published_disk())

    assert_ok(first.publish("vol", mode=mode, readonly=readonly))

    for driver in first, exported(first):
        assert driver.publish("vol", mode=mode, readonly=not readonly).code == "ALREADY_EXISTS"
        accepted = [m for m in MODES if driver.publish("vol", mode=m, readonly=readonly).ok]
        assert accepted == [mode]


def test_single_node_disk_rejects_a_shared_mode_as_its_first():
    driver = with_published_disk(max_attachments=1)

    assert driver.publish("vol", mode=SHARED).code == "ALREADY_EXISTS"
    assert_ok(driver.publish("vol", mode=Mode.SINGLE_NODE_MULTI_WRITER))


def test_published_disk_can_be_shared_without_a_warning():
    driver = with_published_disk()

    assert_ok(driver.publish("vol", "i-2", mode=SHARED))

    assert not driver.control("Journal.ListCalls").calls[0].warnings
    assert driver.publish("vol", "i-3").code == "FAILED_PRECONDITION"


def test_first_mode_must_agree_with_the_other_nodes():
    driver = with_published_disk()
    driver.publish("vol", "i-2", mode=SHARED)

    assert driver.publish("vol", mode=Mode.SINGLE_NODE_MULTI_WRITER).code == "ALREADY_EXISTS"
    assert_ok(driver.publish("vol", mode=SHARED))


def test_access_mode_in_the_tags_of_an_attachment_must_match():
    tags = {"csi-access-mode": "MULTI_NODE_READER_ONLY"}
    attachment = {"disk": "vol", "instance": "i-2", "published": True, "tags": tags}
    driver = with_published_disk(attachments=[attachment])

    assert driver.publish("vol", "i-2", mode=SHARED).code == "ALREADY_EXISTS"


def test_new_ids_differ_from_those_that_an_export_mentions():
    def create_and_delete_sources(driver, name):
        def volume(role, **source):
            created = driver.create(name + role, volume_content_source=source or None)
            return assert_ok(created).volume.volume_id

        cloned, grouped = volume("cloned"), volume("grouped")
        volume("clone", volume={"volume_id": cloned})
        call = driver.call_with_fields
        group = call("CreateVolumeGroupSnapshot", name=name, source_volume_ids=[grouped]).response
        snapshot = call("CreateSnapshot", name=name, source_volume_id=grouped).response.snapshot
        volume("restored", snapshot={"snapshot_id": snapshot.snapshot_id})
        call("DeleteSnapshot", snapshot_id=snapshot.snapshot_id)
        driver.delete(cloned)
        driver.delete(grouped)
        return {cloned, grouped, snapshot.snapshot_id, group.group_snapshot.group_snapshot_id}

    driver = ScenarioDriver()
    mentioned = create_and_delete_sources(driver, "old")

    for kind in "vol", "snap", "group":
        client = exported(driver).driver.client
        assert not mentioned & {client.new_id(kind) for _ in range(10)}


@pytest.mark.parametrize(
    ("requisite", "code"),
    [("b", "OK"), ("ab", "OK"), ("abx", "OK"), ("bx", "RESOURCE_EXHAUSTED")],
)
def test_regional_disk_never_replaces_a_requisite_zone(requisite, code):
    driver = ScenarioDriver(zones=["a", "b"], disk_types={"regional": {"replicas": 2}})

    result = driver.create(
        "v", parameters={"type": "regional"}, accessibility_requirements=in_zone(*requisite)
    )

    assert result.code == code
