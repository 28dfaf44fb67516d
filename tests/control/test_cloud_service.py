"""The Cloud service: what it shows and what it changes."""

from __future__ import annotations

from typing import Any

import pytest

from mockdriver.cloud import API_NAMES
from mockdriver.cloud.errors import (
    BootDiskInUse,
    DiskInUse,
    DiskNotFound,
    DiskSnapshotNotFound,
    InstanceNotFound,
    InstanceTypeNotFound,
    NotAttached,
    SlotsExhausted,
    TransitionUnderWay,
    ZoneFull,
    ZoneInUse,
    ZoneMismatch,
    ZoneNotFound,
)
from mockdriver.control.errors import AttachmentGone
from mockdriver.scenario.build import PUBLISHED_TAGS
from mockdriver.validation.errors import InvalidInput, path_text
from tests.control.small_server import SmallServer
from tests.seeded_runtime import SeededRuntime


@pytest.fixture
def world() -> SmallServer:
    return SmallServer()


def problems(world: SmallServer, rpc: str, **fields: Any) -> list[tuple[str, str]]:
    with pytest.raises(InvalidInput) as refusal:
        world.call(rpc, **fields)
    return [(path_text(place), str(text)) for place, text in refusal.value.problems]


# ---------------------------------------------------------------------------------- at a glance


def test_the_cloud_at_a_glance(world: SmallServer) -> None:
    assert world.data("Cloud.GetCloud") == {
        "provider": "generic",
        "region": "region-1",
        "zones": ["zone-a", "zone-b"],
        "capacity_gib": "1048576",
        "instance_types": "2",
        "instances": "3",
        "network_interfaces": "4",
        "disks": "4",
        "attachments": "3",
    }


# ------------------------------------------------------------------------------ zones and types


def test_zones_come_and_go(world: SmallServer) -> None:
    world.call("Cloud.AddZone", name="zone-c")
    names = [zone.name for zone in world.call("Cloud.ListZones").zones]
    assert names == ["zone-a", "zone-b", "zone-c"]
    world.call("Cloud.RemoveZone", name="zone-c")
    with pytest.raises(ZoneNotFound):
        world.call("Cloud.RemoveZone", name="zone-c")
    with pytest.raises(ZoneInUse):
        world.call("Cloud.RemoveZone", name="zone-b")
    world.call("Cloud.RemoveZone", name="zone-b", force=True)
    assert world.call("Cloud.GetInstance", id="i-3").zone == "zone-b"


def test_types_come_change_and_go(world: SmallServer) -> None:
    added = world.data("Cloud.AddInstanceType", instance_type={"name": "new", "slots": 9})
    shares = {"network_interfaces_share_slots": False, "gpus": "0", "local_disks": "0"}
    assert added == {"name": "new", "slots": "9", "boot_disk_uses_slot": True, **shares}
    changed = world.data("Cloud.ChangeInstanceType", name="new", boot_disk_uses_slot=False)
    assert changed == {"name": "new", "slots": "9", "boot_disk_uses_slot": False, **shares}
    assert "slots" not in world.data("Cloud.ChangeInstanceType", name="new", no_slots=True)
    assert world.call("Cloud.ChangeInstanceType", name="new", slots=0).HasField("slots")
    assert world.data("Cloud.GetInstanceType", name="new")["slots"] == "0"
    listed = world.call("Cloud.ListInstanceTypes").instance_types
    assert [item.name for item in listed] == ["small", "shared", "new"]
    world.call("Cloud.RemoveInstanceType", name="new")
    with pytest.raises(InstanceTypeNotFound):
        world.call("Cloud.GetInstanceType", name="new")


# ---------------------------------------------------------------------------------- instances


def test_an_instance_shows_who_uses_its_slots(world: SmallServer) -> None:
    shown = world.data("Cloud.GetInstance", id="i-1")
    attachments = shown.pop("attachments")
    assert shown == {
        "id": "i-1",
        "state": "running",
        "type": "small",
        "zone": "zone-a",
        "network_interfaces": ["i-1-eni-1"],
        "boot_disk": "boot-1",
        "slots": "3",
        "slot_users": "3",
    }
    assert [item["disk"] for item in attachments] == ["boot-1", "manual", "pvc"]
    assert attachments[0]["boot"] is True
    assert [item.get("out_of_band", False) for item in attachments] == [True, True, False]
    assert attachments[2]["tags"] == dict(PUBLISHED_TAGS)
    assert all(item["uses_slot"] for item in attachments)


@pytest.mark.parametrize(
    ("wanted", "found"),
    [
        ({}, ["i-1", "i-2", "i-3"]),
        ({"id": "i-2"}, ["i-2"]),
        ({"id": "*-?"}, ["i-1", "i-2", "i-3"]),
        ({"id": "*3"}, ["i-3"]),
        ({"id": "i"}, []),
        ({"id": "[i]-1"}, []),
        ({"type": "shared"}, ["i-2"]),
        ({"zone": "zone-a", "type": "small"}, ["i-1"]),
    ],
)
def test_instances_are_found(world: SmallServer, wanted: dict[str, Any], found: list[str]) -> None:
    answer = world.call("Cloud.ListInstances", **wanted)
    assert [item.id for item in answer.instances] == found
    assert (answer.total, answer.next_page_token) == (len(found), "")


def test_instances_come_in_pages(world: SmallServer) -> None:
    first = world.call("Cloud.ListInstances", page_size=2)
    assert ([item.id for item in first.instances], first.total) == (["i-1", "i-2"], 3)
    second = world.call("Cloud.ListInstances", page_size=2, page_token=first.next_page_token)
    assert ([item.id for item in second.instances], second.next_page_token) == (["i-3"], "")


def test_what_goes_while_a_page_is_made_is_not_on_it(
    world: SmallServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    cloud = world.cloud
    look = cloud.inspect

    def look_and_remove(see: Any) -> Any:
        found = look(see)
        monkeypatch.setattr(cloud, "inspect", look)
        cloud.operator.terminate_instance("i-2")
        return found

    monkeypatch.setattr(cloud, "inspect", look_and_remove)
    assert [item.id for item in world.call("Cloud.ListInstances").instances] == ["i-1", "i-3"]


@pytest.mark.parametrize("token", ["x", "-1", "0", "01", "5", "99999999999999999999", "²"])
def test_a_made_up_page_token_is_refused(world: SmallServer, token: str) -> None:
    for rpc in ("Cloud.ListInstances", "Cloud.ListDisks"):
        ((field, problem),) = problems(world, rpc, page_token=token)
        assert field == "page_token"
        assert "not a page token from this server" in problem


def test_an_instance_has_one_interface_and_the_regions_default_zone(world: SmallServer) -> None:
    added = world.data("Cloud.AddInstance", id="i-9")
    assert added == {
        "id": "i-9", "type": "", "zone": "zone-a", "network_interfaces": ["i-9-eni-1"],
        "state": "running",
    }  # fmt: skip
    none = world.data("Cloud.AddInstance", id="i-8", network_interface_count=0)
    assert "network_interfaces" not in none


def test_an_instance_changes_its_type_and_its_zone(world: SmallServer) -> None:
    changed = world.call("Cloud.ChangeInstance", id="i-2", type="small", zone="zone-b")
    assert (changed.type, changed.zone, changed.slots) == ("small", "zone-b", 3)
    untyped = world.call("Cloud.ChangeInstance", id="i-2", type="")
    assert (untyped.type, untyped.HasField("slots"), untyped.zone) == ("", False, "zone-b")
    with pytest.raises(InstanceTypeNotFound):
        world.call("Cloud.ChangeInstance", id="i-2", type="none")
    with pytest.raises(ZoneMismatch):
        world.call("Cloud.ChangeInstance", id="i-1", zone="zone-b")
    assert world.call("Cloud.ChangeInstance", id="i-1", zone="zone-b", force=True).zone == "zone-b"


def test_node_info_is_what_the_driver_would_answer_and_counts_nothing(world: SmallServer) -> None:
    world.call("Cloud.SetTransitions", attach="after 1 read")
    world.call("Cloud.Attach", instance="i-2", disk="vol")
    shown = world.data("Cloud.GetNodeInfo", node_id="i-2")
    assert shown == {
        "node_id": "i-2",
        "max_volumes_per_node": "3",
        "published_volumes": ["vol"],
        "accessible_topology": {
            "topology.mock.csi.example.com/region": "region-1",
            "topology.mock.csi.example.com/zone": "zone-a",
        },
    }
    attachment = world.call("Cloud.GetAttachment", instance="i-2", disk="vol")
    assert (attachment.state, attachment.waits_for) == ("attaching", "1 read")
    assert all(api.calls == 0 for api in world.call("Cloud.ListApis").apis)


# --------------------------------------------------------------------------------- interfaces


def test_interfaces_come_and_go(world: SmallServer) -> None:
    def ids(**fields: Any) -> list[str]:
        found = world.call("Cloud.ListNetworkInterfaces", **fields).network_interfaces
        return [item.id for item in found]

    added = world.call("Cloud.AddNetworkInterface", instance="i-1", count=2)
    assert [item.id for item in added.network_interfaces] == ["i-1-eni-2", "i-1-eni-3"]
    world.call("Cloud.AddNetworkInterface", instance="i-1", id="eni-x")
    assert ids(instance="i-1") == ["i-1-eni-1", "i-1-eni-2", "i-1-eni-3", "eni-x"]
    world.call("Cloud.RemoveNetworkInterface", instance="i-1", id="i-1-eni-1")
    world.call("Cloud.RemoveNetworkInterface", instance="i-1", count=2)
    assert ids(instance="i-1") == ["i-1-eni-2"]
    assert ids() == ["i-2-eni-1", "i-2-eni-2", "i-3-eni-1", "i-1-eni-2"]
    assert problems(world, "Cloud.AddNetworkInterface", instance="i-1", id="a", count=2) == [
        ("count", "must be 1 when id is set, got 2")
    ]


# -------------------------------------------------------------------------------------- disks


def test_disks_come_change_and_go(world: SmallServer) -> None:
    added = world.data("Cloud.AddDisk", id="vol", zone="zone-b", size_gib=5, tags={"a": "b"})
    assert added == {
        "id": "vol", "zone": "zone-b", "size_gib": "5", "max_attachments": "1", "tags": {"a": "b"},
        "boot": False,
    }  # fmt: skip
    changed = world.data(
        "Cloud.ChangeDisk",
        id="vol",
        zone="zone-a",
        size_gib=6,
        max_attachments=3,
        set_tags={"c": "d"},
        remove_tags=["a"],
    )
    assert changed == {
        "id": "vol", "zone": "zone-a", "size_gib": "6", "max_attachments": "3", "tags": {"c": "d"},
        "boot": False,
    }  # fmt: skip
    assert world.data("Cloud.GetDisk", id="vol") == changed
    world.call("Cloud.RemoveDisk", id="vol")
    with pytest.raises(DiskNotFound):
        world.call("Cloud.GetDisk", id="vol")


def test_disks_are_found(world: SmallServer) -> None:
    def ids(**fields: Any) -> list[str]:
        return [disk.id for disk in world.call("Cloud.ListDisks", **fields).disks]

    assert ids() == ["free", "boot-1", "manual", "pvc"]
    assert ids(instance="i-1") == ["boot-1", "manual", "pvc"]
    assert ids(id="*n*", instance="i-1") == ["manual"]
    assert ids(zone="zone-b") == []
    page = world.call("Cloud.ListDisks", page_size=3)
    assert ids(page_token=page.next_page_token) == ["pvc"]
    assert page.total == 4
    assert list(page.disks[2].instances) == ["i-1"]


def test_a_disk_that_is_attached_or_has_no_room_is_refused(world: SmallServer) -> None:
    with pytest.raises(DiskInUse):
        world.call("Cloud.RemoveDisk", id="pvc")
    with pytest.raises(DiskInUse):
        world.call("Cloud.ChangeDisk", id="pvc", zone="zone-b")
    for n in range(16):
        world.call("Cloud.AddDisk", id=f"large-{n}", zone="zone-b", size_gib=65536)
    with pytest.raises(ZoneFull):
        world.call("Cloud.AddDisk", id="more", zone="zone-b", size_gib=65536)
    world.call("Cloud.AddDisk", id="more", zone="zone-b", size_gib=65536, force=True)
    world.call("Cloud.RemoveDisk", id="pvc", force=True)
    assert [item.disk for item in world.call("Cloud.GetInstance", id="i-1").attachments] == [
        "boot-1", "manual",
    ]  # fmt: skip


# --------------------------------------------------------------------------------- snapshots


def test_snapshots_come_and_go(world: SmallServer) -> None:
    world.call("Cloud.SetTransitions", snapshot="held")
    taken = world.data("Cloud.AddDiskSnapshot", id="snap", disk="free", tags={"a": "b"})
    assert taken.pop("created")
    assert taken == {
        "id": "snap", "disk": "free", "size_gib": "20", "waits_for": "held", "tags": {"a": "b"},
    }  # fmt: skip
    assert world.call("Cloud.Release", disk="free").released == 1
    assert "waits_for" not in world.data("Cloud.GetDiskSnapshot", id="snap")
    world.call("Cloud.RemoveDisk", id="free")
    assert world.call("Cloud.GetDiskSnapshot", id="snap").disk == "free"
    world.call("Cloud.RemoveDiskSnapshot", id="snap")
    with pytest.raises(DiskSnapshotNotFound):
        world.call("Cloud.GetDiskSnapshot", id="snap")


def test_a_snapshot_can_be_of_a_disk_that_has_gone(world: SmallServer) -> None:
    with pytest.raises(DiskNotFound):
        world.call("Cloud.AddDiskSnapshot", id="old", disk="gone")
    made = {"size_gib": 3, "created": "2020-01-31T12:00:00Z", "zones": ["zone-b"]}
    taken = world.data("Cloud.AddDiskSnapshot", id="old", disk="gone", **made)
    assert taken == {**made, "id": "old", "disk": "gone", "size_gib": "3"}
    ((field, problem),) = problems(
        world, "Cloud.AddDiskSnapshot", id="x", disk="gone", created="yesterday"
    )
    assert (field, "2026-01-31T12:00:00Z" in problem) == ("created", True)


def test_snapshots_are_found(world: SmallServer) -> None:
    for id, disk in (("s-1", "free"), ("s-2", "pvc"), ("t-1", "free")):
        world.call("Cloud.AddDiskSnapshot", id=id, disk=disk)

    def ids(**fields: Any) -> list[str]:
        found = world.call("Cloud.ListDiskSnapshots", **fields)
        return [snapshot.id for snapshot in found.snapshots]

    assert ids() == ["s-1", "s-2", "t-1"]
    assert ids(disk="free") == ["s-1", "t-1"]
    assert ids(disk="free", id="s-*") == ["s-1"]
    page = world.call("Cloud.ListDiskSnapshots", page_size=2)
    assert ids(page_token=page.next_page_token) == ["t-1"]


# ------------------------------------------------------------------------------------ health


@pytest.mark.parametrize(
    ("kind", "id", "status"),
    [("Disk", "free", "DATA_LOSS: two drives"), ("Instance", "i-1", "STORAGE_UNREACHABLE")],
)
def test_what_ails_something_comes_and_goes_by_its_reason(
    world: SmallServer, kind: str, id: str, status: str
) -> None:
    def health(**given: str) -> Any:
        return world.data(f"Cloud.Change{kind}", id=id, health=given).get("health", {})

    assert health(Drives=status) == {"Drives": status}
    assert health(Other=status) == {"Drives": status, "Other": status}
    assert health(Drives="OK") == {"Other": status}
    assert problems(world, f"Cloud.Change{kind}", id=id, health={"Drives": "BROKEN"})[0][0] == (
        "health.Drives"
    )


# -------------------------------------------------------------------------------- attachments


def test_an_attach_makes_the_disk_and_answers_with_the_attachment(world: SmallServer) -> None:
    made = world.data("Cloud.Attach", instance="i-3", disk="new", wait=True)
    number = made.pop("number")
    assert made == {
        "disk": "new", "instance": "i-3", "state": "attached", "out_of_band": True,
        "uses_slot": True,
    }  # fmt: skip
    assert int(number) == 4
    assert world.call("Cloud.GetDisk", id="new").zone == "zone-b"


def test_an_attach_waits_for_its_transition_or_does_without(world: SmallServer) -> None:
    world.call("Cloud.SetTransitions", attach="after 2s", detach="after 3s")
    begun = world.call("Cloud.Attach", instance="i-2", disk="a")
    assert (begun.state, begun.waits_for) == ("attaching", "2s")
    world.runtime.advance(0.5)
    waiting = world.call("Cloud.GetAttachment", instance="i-2", disk="a")
    assert waiting.waits_for == "1.5s"
    with world.runtime.working():
        settled = world.call("Cloud.Attach", instance="i-2", disk="b", wait=True)
    assert settled.state == "attached"
    assert world.call("Cloud.Attach", instance="i-2", disk="c", immediately=True).state == (
        "attached"
    )
    leaving = world.call("Cloud.Detach", instance="i-2", disk="c").attachment
    assert (leaving.state, leaving.waits_for) == ("detaching", "3s")
    with world.runtime.working():
        answer = world.call("Cloud.Detach", instance="i-2", disk="b", wait=True)
    assert not answer.HasField("attachment")
    world.call("Cloud.Attach", instance="i-2", disk="d", immediately=True)
    answer = world.call("Cloud.Detach", instance="i-2", disk="d", immediately=True)
    assert not answer.HasField("attachment")


@pytest.mark.parametrize("seed", range(10))
def test_a_waiting_attach_ends_when_somebody_detaches(seed: int) -> None:
    runtime = SeededRuntime(seed)
    world = SmallServer(runtime=runtime)
    world.call("Cloud.SetTransitions", attach="held")
    ends: list[str] = []

    def attach() -> None:
        with pytest.raises(AttachmentGone) as refusal:
            world.call("Cloud.Attach", instance="i-2", disk="vol", wait=True)
        ends.append(str(refusal.value))

    def detach() -> None:
        while not ends:
            try:
                world.call("Cloud.Detach", instance="i-2", disk="vol")
            except (NotAttached, DiskNotFound):
                continue

    runtime.run(attach, detach)
    assert ends == ["disk 'vol' was detached from instance 'i-2' while this call waited for it"]


def test_what_the_cloud_refuses_is_refused_and_made_by_force(world: SmallServer) -> None:
    with pytest.raises(SlotsExhausted):
        world.call("Cloud.Attach", instance="i-1", disk="free")
    assert world.call("Cloud.Attach", instance="i-1", disk="free", force=True).state == "attached"
    with pytest.raises(BootDiskInUse):
        world.call("Cloud.Detach", instance="i-1", disk="boot-1")
    world.call("Cloud.Detach", instance="i-1", disk="boot-1", force=True)
    world.call("Cloud.ChangeAttachment", instance="i-1", disk="pvc", state="busy")
    with pytest.raises(TransitionUnderWay):
        world.call("Cloud.Detach", instance="i-1", disk="pvc")
    world.call("Cloud.Detach", instance="i-1", disk="pvc", force=True)
    assert [item.disk for item in world.call("Cloud.GetInstance", id="i-1").attachments] == [
        "manual", "free",
    ]  # fmt: skip


def test_an_attachment_is_put_into_a_state_by_hand_and_released(world: SmallServer) -> None:
    changed = world.call(
        "Cloud.ChangeAttachment",
        instance="i-1",
        disk="manual",
        state="detaching",
        set_tags={"a": "b"},
    )
    assert (changed.state, changed.waits_for, dict(changed.tags)) == (
        "detaching", "held", {"a": "b"},
    )  # fmt: skip
    assert world.call("Cloud.Release", instance="i-1", disk="manual").released == 1
    with pytest.raises(NotAttached):
        world.call("Cloud.GetAttachment", instance="i-1", disk="manual")
    assert world.call("Cloud.Release").released == 0


def test_attachments_are_listed_by_instance_by_disk_and_all(world: SmallServer) -> None:
    def listed(**fields: Any) -> list[tuple[str, str]]:
        found = world.call("Cloud.ListAttachments", **fields).attachments
        return [(item.disk, item.instance) for item in found]

    world.call("Cloud.Attach", instance="i-2", disk="free")
    assert listed(instance="i-2") == [("free", "i-2")]
    assert listed(disk="free") == [("free", "i-2")]
    assert listed(instance="i-1", disk="free") == []
    assert listed(instance="i-1", disk="pvc") == [("pvc", "i-1")]
    assert len(listed()) == 4
    with pytest.raises(DiskNotFound):
        listed(instance="i-1", disk="none")
    with pytest.raises(InstanceNotFound):
        listed(instance="none")


def test_what_only_answers_have_is_refused_in_requests(world: SmallServer) -> None:
    assert problems(world, "Cloud.ChangeInstance", id="i-1", slots=3, attached=["d"]) == [
        ("slots", "cannot be changed"), ("attached", "cannot be changed"),
    ]  # fmt: skip
    assert problems(world, "Cloud.AddInstance", id="i-9", slot_users=3)[0][0] == "slot_users"
    assert problems(world, "Cloud.AddDisk", id="d", instances=["i-1"])[0][0] == "instances"


# ----------------------------------------------------------------------------- transitions, APIs


def test_transitions_change_one_by_one(world: SmallServer) -> None:
    at_once = dict.fromkeys(("attach", "detach", "snapshot"), "immediately")
    assert world.data("Cloud.GetTransitions") == at_once
    changed = world.data("Cloud.SetTransitions", detach="after 3 reads")
    assert changed == {**at_once, "detach": "after 3 reads"}
    assert world.data("Cloud.SetTransitions", attach="held")["detach"] == "after 3 reads"
    assert world.data("Cloud.SetTransitions", detach="immediately")["attach"] == "held"


def test_a_quota_takes_the_place_of_all_of_the_old_one(world: SmallServer) -> None:
    world.call("Cloud.SetQuota", api="attach", quota={"max_ids": 5, "delay": "1m"})
    set_now = world.data("Cloud.SetQuota", api="attach", quota={"burst": 2, "per_second": 0.5})
    assert set_now == {"name": "attach", "quota": {"burst": "2", "per_second": 0.5}}
    apis = {api.name: api for api in world.call("Cloud.ListApis").apis}
    assert tuple(apis) == API_NAMES
    assert not apis["detach"].quota.ListFields()


def test_a_wrong_quota_is_refused_as_in_a_file(world: SmallServer) -> None:
    assert problems(world, "Cloud.SetQuota", api="attach", quota={"burst": 2}) == [
        ("quota", "burst and per_second must be set together")
    ]
    ((field, problem),) = problems(world, "Cloud.SetQuota", api="attatch", quota={})
    assert field == "api"
    assert 'did you mean "attach"?' in problem
