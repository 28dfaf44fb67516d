"""The control API's Cloud service."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from mockdriver.cloud import API_NAMES
from mockdriver.cloud.errors import (
    BootDiskInUse,
    DiskInUse,
    DiskNotFound,
    DiskSnapshotNotFound,
    DiskTypeNotFound,
    InstanceNotFound,
    InstanceTypeNotFound,
    NetworkInterfaceNotFound,
    NotAttached,
    SlotsExhausted,
    TooManyAttachments,
    TooManyFreeSlots,
    TransitionUnderWay,
    ZoneFull,
    ZoneInUse,
    ZoneMismatch,
    ZoneNotFound,
)
from mockdriver.control.errors import AttachmentGone
from mockdriver.scenario.build import PUBLISHED_TAGS
from mockdriver.validation.errors import InvalidInput, format_path
from tests.control.persisted_server import PersistedServer
from tests.control.small_server import SmallServer
from tests.seeded_runtime import SeededRuntime
from tests.seeds import seeds


@pytest.fixture
def server() -> SmallServer:
    return SmallServer()


def problems(server: SmallServer, rpc: str, **fields: Any) -> list[tuple[str, str]]:
    with pytest.raises(InvalidInput) as error:
        server.call(rpc, **fields)
    return [(format_path(location), str(text)) for location, text in error.value.problems]


# ------------------------------------------------------------------------------------------ summary


def test_get_cloud_returns_region_and_resource_counts(server: SmallServer) -> None:
    assert server.data("Cloud.GetCloud") == {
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


def test_add_list_and_remove_zones(server: SmallServer) -> None:
    server.call("Cloud.AddZone", name="zone-c")
    names = [zone.name for zone in server.call("Cloud.ListZones").zones]
    assert names == ["zone-a", "zone-b", "zone-c"]
    server.call("Cloud.RemoveZone", name="zone-c")
    with pytest.raises(ZoneNotFound):
        server.call("Cloud.RemoveZone", name="zone-c")
    with pytest.raises(ZoneInUse):
        server.call("Cloud.RemoveZone", name="zone-b")
    server.call("Cloud.RemoveZone", name="zone-b", force=True)
    assert server.call("Cloud.GetInstance", id="i-3").zone == "zone-b"


def test_rejected_change_does_not_reach_the_state_file(tmp_path: Path) -> None:
    server = PersistedServer(tmp_path / "state")
    with pytest.raises(ZoneInUse):
        server.call("Cloud.RemoveZone", name="zone-b")
    assert "zone-b" in PersistedServer(server.crash()).call("Cloud.GetCloud").zones


def test_add_change_and_remove_instance_types(server: SmallServer) -> None:
    added = server.data("Cloud.AddInstanceType", instance_type={"name": "new", "slots": 9})
    defaults = {"network_interfaces_share_slots": False, "gpus": "0", "local_disks": "0"}
    defaults["first_interface_uses_slot"] = True
    assert added == {"name": "new", "slots": "9", "boot_disk_uses_slot": True, **defaults}
    changed = server.data("Cloud.ChangeInstanceType", name="new", boot_disk_uses_slot=False)
    assert changed == {"name": "new", "slots": "9", "boot_disk_uses_slot": False, **defaults}
    assert "slots" not in server.data("Cloud.ChangeInstanceType", name="new", no_slots=True)
    assert server.call("Cloud.ChangeInstanceType", name="new", slots=0).HasField("slots")
    assert server.data("Cloud.GetInstanceType", name="new")["slots"] == "0"
    listed = server.call("Cloud.ListInstanceTypes").instance_types
    assert [item.name for item in listed] == ["small", "shared", "new"]
    server.call("Cloud.RemoveInstanceType", name="new")
    with pytest.raises(InstanceTypeNotFound):
        server.call("Cloud.GetInstanceType", name="new")


# ---------------------------------------------------------------------------------- instances


def test_instance_lists_its_attachments_and_slot_usage(server: SmallServer) -> None:
    instance = server.data("Cloud.GetInstance", id="i-1")
    attachments = instance.pop("attachments")
    assert instance == {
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
    ("filters", "expected"),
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
def test_list_instances_filters_by_id_type_and_zone(
    server: SmallServer, filters: dict[str, Any], expected: list[str]
) -> None:
    response = server.call("Cloud.ListInstances", **filters)
    assert [item.id for item in response.instances] == expected
    assert (response.total, response.next_page_token) == (len(expected), "")


def test_list_instances_is_paginated(server: SmallServer) -> None:
    first = server.call("Cloud.ListInstances", page_size=2)
    assert ([item.id for item in first.instances], first.total) == (["i-1", "i-2"], 3)
    second = server.call("Cloud.ListInstances", page_size=2, page_token=first.next_page_token)
    assert ([item.id for item in second.instances], second.next_page_token) == (["i-3"], "")


def test_list_instances_omits_an_instance_deleted_during_the_request(
    server: SmallServer, monkeypatch: pytest.MonkeyPatch
) -> None:
    cloud = server.cloud
    inspect = cloud.inspect

    def inspect_then_terminate(read: Any) -> Any:
        result = inspect(read)
        monkeypatch.setattr(cloud, "inspect", inspect)
        cloud.operator.terminate_instance("i-2")
        return result

    monkeypatch.setattr(cloud, "inspect", inspect_then_terminate)
    assert [item.id for item in server.call("Cloud.ListInstances").instances] == ["i-1", "i-3"]


@pytest.mark.parametrize("token", ["x", "-1", "0", "01", "5", "99999999999999999999", "²"])
def test_invalid_page_token_is_rejected(server: SmallServer, token: str) -> None:
    for rpc in ("Cloud.ListInstances", "Cloud.ListDisks"):
        ((field, problem),) = problems(server, rpc, page_token=token)
        assert field == "page_token"
        assert "not a page token from this server" in problem


def test_new_instance_defaults_to_one_interface_and_the_default_zone(server: SmallServer) -> None:
    added = server.data("Cloud.AddInstance", id="i-9")
    assert added == {
        "id": "i-9", "type": "", "zone": "zone-a", "network_interfaces": ["i-9-eni-1"],
        "state": "running",
    }  # fmt: skip
    without_interfaces = server.data("Cloud.AddInstance", id="i-8", network_interface_count=0)
    assert "network_interfaces" not in without_interfaces


def test_change_instance_updates_type_and_zone(server: SmallServer) -> None:
    changed = server.call("Cloud.ChangeInstance", id="i-2", type="small", zone="zone-b")
    assert (changed.type, changed.zone, changed.slots) == ("small", "zone-b", 3)
    untyped = server.call("Cloud.ChangeInstance", id="i-2", type="")
    assert (untyped.type, untyped.HasField("slots"), untyped.zone) == ("", False, "zone-b")
    with pytest.raises(InstanceTypeNotFound):
        server.call("Cloud.ChangeInstance", id="i-2", type="none")
    with pytest.raises(ZoneMismatch):
        server.call("Cloud.ChangeInstance", id="i-1", zone="zone-b")
    assert server.call("Cloud.ChangeInstance", id="i-1", zone="zone-b", force=True).zone == "zone-b"


def test_moving_an_instance_adds_its_zone() -> None:
    server = SmallServer("cloud: {instances: [{id: n, zone: old}]}")
    server.call("Cloud.ChangeInstance", id="n", zone="new")
    assert server.call("Cloud.GetCloud").zones == ["old", "new"]


def test_instance_without_a_limit_cannot_be_filled(server: SmallServer) -> None:
    with pytest.raises(TooManyFreeSlots):
        server.call("Cloud.FillInstance", id="i-3")


def test_get_node_info_does_not_count_as_a_cloud_read(server: SmallServer) -> None:
    server.call("Cloud.SetTransitions", attach="after 1 read")
    server.call("Cloud.Attach", instance="i-2", disk="vol")
    info = server.data("Cloud.GetNodeInfo", node_id="i-2")
    assert info == {
        "node_id": "i-2",
        "max_volumes_per_node": "3",
        "published_volumes": ["vol"],
        "accessible_topology": {
            "topology.mock.csi.example.com/region": "region-1",
            "topology.mock.csi.example.com/zone": "zone-a",
        },
    }
    attachment = server.call("Cloud.GetAttachment", instance="i-2", disk="vol")
    assert (attachment.state, attachment.waits_for) == ("attaching", "1 read")
    assert all(api.calls == 0 for api in server.call("Cloud.ListApis").apis)


# --------------------------------------------------------------------------------- interfaces


def test_add_list_and_remove_network_interfaces(server: SmallServer) -> None:
    def ids(**fields: Any) -> list[str]:
        items = server.call("Cloud.ListNetworkInterfaces", **fields).network_interfaces
        return [item.id for item in items]

    added = server.call("Cloud.AddNetworkInterface", instance="i-1", count=2)
    assert [item.id for item in added.network_interfaces] == ["i-1-eni-2", "i-1-eni-3"]
    server.call("Cloud.AddNetworkInterface", instance="i-1", id="eni-x")
    assert ids(instance="i-1") == ["i-1-eni-1", "i-1-eni-2", "i-1-eni-3", "eni-x"]
    server.call("Cloud.RemoveNetworkInterface", instance="i-1", id="i-1-eni-1")
    server.call("Cloud.RemoveNetworkInterface", instance="i-1", count=2)
    assert ids(instance="i-1") == ["i-1-eni-2"]
    assert ids() == ["i-2-eni-1", "i-2-eni-2", "i-3-eni-1", "i-1-eni-2"]
    assert problems(server, "Cloud.AddNetworkInterface", instance="i-1", id="a", count=2) == [
        ("count", "must be 1 when id is set, got 2")
    ]


# -------------------------------------------------------------------------------------- disks


def test_add_change_and_remove_disks(server: SmallServer) -> None:
    added = server.data("Cloud.AddDisk", id="vol", zone="zone-b", size_gib=5, tags={"a": "b"})
    assert added == {
        "id": "vol", "zone": "zone-b", "size_gib": "5", "max_attachments": "1", "tags": {"a": "b"},
        "boot": False,
    }  # fmt: skip
    changed = server.data(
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
    assert server.data("Cloud.GetDisk", id="vol") == changed
    server.call("Cloud.RemoveDisk", id="vol")
    with pytest.raises(DiskNotFound):
        server.call("Cloud.GetDisk", id="vol")


def test_list_disks_supports_filters_and_pagination(server: SmallServer) -> None:
    def ids(**fields: Any) -> list[str]:
        return [disk.id for disk in server.call("Cloud.ListDisks", **fields).disks]

    assert ids() == ["free", "boot-1", "manual", "pvc"]
    assert ids(instance="i-1") == ["boot-1", "manual", "pvc"]
    assert ids(id="*n*", instance="i-1") == ["manual"]
    assert ids(zone="zone-b") == []
    page = server.call("Cloud.ListDisks", page_size=3)
    assert ids(page_token=page.next_page_token) == ["pvc"]
    assert page.total == 4
    assert list(page.disks[2].instances) == ["i-1"]


def test_max_attachments_cannot_be_lowered_below_the_attachments(server: SmallServer) -> None:
    for instance in ("i-1", "i-2", "i-3"):
        server.call("Cloud.Attach", instance=instance, disk="free", force=True)
    for limit in (2, 4, 3):  # The disk starts with 2.
        changed = server.call("Cloud.ChangeDisk", id="free", max_attachments=limit)
        assert changed.max_attachments == limit
    with pytest.raises(TooManyAttachments):
        server.call("Cloud.ChangeDisk", id="free", max_attachments=2)


def test_force_overrides_disk_in_use_and_zone_full_errors(server: SmallServer) -> None:
    with pytest.raises(DiskInUse):
        server.call("Cloud.RemoveDisk", id="pvc")
    with pytest.raises(DiskInUse):
        server.call("Cloud.ChangeDisk", id="pvc", zone="zone-b")
    for n in range(16):
        server.call("Cloud.AddDisk", id=f"large-{n}", zone="zone-b", size_gib=65536)
    with pytest.raises(ZoneFull):
        server.call("Cloud.AddDisk", id="more", zone="zone-b", size_gib=65536)
    server.call("Cloud.AddDisk", id="more", zone="zone-b", size_gib=65536, force=True)
    server.call("Cloud.RemoveDisk", id="pvc", force=True)
    assert [item.disk for item in server.call("Cloud.GetInstance", id="i-1").attachments] == [
        "boot-1", "manual",
    ]  # fmt: skip


# --------------------------------------------------------------------------------- snapshots


def test_add_release_and_remove_disk_snapshots(server: SmallServer) -> None:
    server.call("Cloud.SetTransitions", snapshot="held")
    snapshot = server.data("Cloud.AddDiskSnapshot", id="snap", disk="free", tags={"a": "b"})
    assert snapshot.pop("created")
    assert snapshot == {
        "id": "snap", "disk": "free", "size_gib": "20", "waits_for": "held", "tags": {"a": "b"},
    }  # fmt: skip
    assert server.call("Cloud.Release", disk="free").released == 1
    assert "waits_for" not in server.data("Cloud.GetDiskSnapshot", id="snap")
    server.call("Cloud.RemoveDisk", id="free")
    assert server.call("Cloud.GetDiskSnapshot", id="snap").disk == "free"
    server.call("Cloud.RemoveDiskSnapshot", id="snap")
    with pytest.raises(DiskSnapshotNotFound):
        server.call("Cloud.GetDiskSnapshot", id="snap")


def test_snapshot_of_a_missing_disk_requires_a_size(server: SmallServer) -> None:
    with pytest.raises(DiskNotFound):
        server.call("Cloud.AddDiskSnapshot", id="old", disk="gone")
    fields = {"size_gib": 3, "created": "2020-01-31T12:00:00Z", "zones": ["zone-b"]}
    snapshot = server.data("Cloud.AddDiskSnapshot", id="old", disk="gone", **fields)
    assert snapshot == {**fields, "id": "old", "disk": "gone", "size_gib": "3"}
    ((field, problem),) = problems(
        server, "Cloud.AddDiskSnapshot", id="x", disk="gone", created="yesterday"
    )
    assert (field, "2026-01-31T12:00:00Z" in problem) == ("created", True)


def test_list_disk_snapshots_supports_filters_and_pagination(server: SmallServer) -> None:
    for id, disk in (("s-1", "free"), ("s-2", "pvc"), ("t-1", "free")):
        server.call("Cloud.AddDiskSnapshot", id=id, disk=disk)

    def ids(**fields: Any) -> list[str]:
        items = server.call("Cloud.ListDiskSnapshots", **fields)
        return [snapshot.id for snapshot in items.snapshots]

    assert ids() == ["s-1", "s-2", "t-1"]
    assert ids(disk="free") == ["s-1", "t-1"]
    assert ids(disk="free", id="s-*") == ["s-1"]
    page = server.call("Cloud.ListDiskSnapshots", page_size=2)
    assert ids(page_token=page.next_page_token) == ["t-1"]


# ------------------------------------------------------------------------------------ health


@pytest.mark.parametrize(
    ("kind", "id", "status"),
    [("Disk", "free", "DATA_LOSS: two drives"), ("Instance", "i-1", "STORAGE_UNREACHABLE")],
)
def test_health_conditions_are_set_and_cleared_by_reason(
    server: SmallServer, kind: str, id: str, status: str
) -> None:
    def health(**conditions: str) -> Any:
        return server.data(f"Cloud.Change{kind}", id=id, health=conditions).get("health", {})

    assert health(Drives=status) == {"Drives": status}
    assert health(Other=status) == {"Drives": status, "Other": status}
    assert health(Drives="OK") == {"Other": status}
    assert problems(server, f"Cloud.Change{kind}", id=id, health={"Drives": "BROKEN"})[0][0] == (
        "health.Drives"
    )


# -------------------------------------------------------------------------------- attachments


def test_attach_creates_a_missing_disk_and_returns_the_attachment(server: SmallServer) -> None:
    attachment = server.data("Cloud.Attach", instance="i-3", disk="new", wait=True)
    number = attachment.pop("number")
    assert attachment == {
        "disk": "new", "instance": "i-3", "state": "attached", "out_of_band": True,
        "uses_slot": True,
    }  # fmt: skip
    assert int(number) == 4
    assert server.call("Cloud.GetDisk", id="new").zone == "zone-b"


def test_attach_and_detach_can_wait_for_or_skip_the_transition(server: SmallServer) -> None:
    server.call("Cloud.SetTransitions", attach="after 2s", detach="after 3s")
    attaching = server.call("Cloud.Attach", instance="i-2", disk="a")
    assert (attaching.state, attaching.waits_for) == ("attaching", "2s")
    server.runtime.advance(0.5)
    waiting = server.call("Cloud.GetAttachment", instance="i-2", disk="a")
    assert waiting.waits_for == "1.5s"
    with server.runtime.working():
        settled = server.call("Cloud.Attach", instance="i-2", disk="b", wait=True)
    assert settled.state == "attached"
    assert server.call("Cloud.Attach", instance="i-2", disk="c", immediately=True).state == (
        "attached"
    )
    detaching = server.call("Cloud.Detach", instance="i-2", disk="c").attachment
    assert (detaching.state, detaching.waits_for) == ("detaching", "3s")
    with server.runtime.working():
        response = server.call("Cloud.Detach", instance="i-2", disk="b", wait=True)
    assert not response.HasField("attachment")
    server.call("Cloud.Attach", instance="i-2", disk="d", immediately=True)
    response = server.call("Cloud.Detach", instance="i-2", disk="d", immediately=True)
    assert not response.HasField("attachment")


@pytest.mark.parametrize("seed", seeds(10))
def test_waiting_attach_fails_if_the_disk_is_detached(seed: int) -> None:
    runtime = SeededRuntime(seed)
    server = SmallServer(runtime=runtime)
    server.call("Cloud.SetTransitions", attach="held")
    errors: list[str] = []

    def attach() -> None:
        with pytest.raises(AttachmentGone) as error:
            server.call("Cloud.Attach", instance="i-2", disk="vol", wait=True)
        errors.append(str(error.value))

    def detach() -> None:
        while not errors:
            try:
                server.call("Cloud.Detach", instance="i-2", disk="vol")
            except (NotAttached, DiskNotFound):
                continue

    runtime.run(attach, detach)
    assert errors == ["disk 'vol' was detached from instance 'i-2' while this call waited for it"]


def test_force_overrides_attach_and_detach_errors(server: SmallServer) -> None:
    with pytest.raises(SlotsExhausted):
        server.call("Cloud.Attach", instance="i-1", disk="free")
    assert server.call("Cloud.Attach", instance="i-1", disk="free", force=True).state == "attached"
    with pytest.raises(BootDiskInUse):
        server.call("Cloud.Detach", instance="i-1", disk="boot-1")
    server.call("Cloud.Detach", instance="i-1", disk="boot-1", force=True)
    server.call("Cloud.ChangeAttachment", instance="i-1", disk="pvc", state="busy")
    with pytest.raises(TransitionUnderWay):
        server.call("Cloud.Detach", instance="i-1", disk="pvc")
    server.call("Cloud.Detach", instance="i-1", disk="pvc", force=True)
    assert [item.disk for item in server.call("Cloud.GetInstance", id="i-1").attachments] == [
        "manual", "free",
    ]  # fmt: skip


def test_forced_attachment_state_lasts_until_released(server: SmallServer) -> None:
    changed = server.call(
        "Cloud.ChangeAttachment",
        instance="i-1",
        disk="manual",
        state="detaching",
        set_tags={"a": "b"},
    )
    assert (changed.state, changed.waits_for, dict(changed.tags)) == (
        "detaching", "held", {"a": "b"},
    )  # fmt: skip
    assert server.call("Cloud.Release", instance="i-1", disk="manual").released == 1
    with pytest.raises(NotAttached):
        server.call("Cloud.GetAttachment", instance="i-1", disk="manual")
    assert server.call("Cloud.Release").released == 0


def test_list_attachments_filters_by_instance_and_disk(server: SmallServer) -> None:
    def listed(**fields: Any) -> list[tuple[str, str]]:
        items = server.call("Cloud.ListAttachments", **fields).attachments
        return [(item.disk, item.instance) for item in items]

    server.call("Cloud.Attach", instance="i-2", disk="free")
    assert listed(instance="i-2") == [("free", "i-2")]
    assert listed(disk="free") == [("free", "i-2")]
    assert listed(instance="i-1", disk="free") == []
    assert listed(instance="i-1", disk="pvc") == [("pvc", "i-1")]
    assert len(listed()) == 4
    with pytest.raises(DiskNotFound):
        listed(instance="i-1", disk="none")
    with pytest.raises(InstanceNotFound):
        listed(instance="none")


@pytest.mark.parametrize(
    ("rpc", "fields", "error"),
    [
        ("Release", {"disk": "typo"}, DiskNotFound),
        ("RemoveNetworkInterface", {"instance": "i-1", "id": "typo"}, NetworkInterfaceNotFound),
        ("ChangeCloudSettings", {"default_disk_type": "typo"}, DiskTypeNotFound),
        (
            "AddInstanceType",
            {"instance_type": {"name": "new", "disk_types": {"typo": 1}}},
            DiskTypeNotFound,
        ),
        ("ChangeInstanceType", {"name": "small", "disk_types": {"typo": 1}}, DiskTypeNotFound),
    ],
)
def test_error_names_the_unknown_resource(
    server: SmallServer, rpc: str, fields: dict[str, Any], error: type[Exception]
) -> None:
    with pytest.raises(error, match="'typo'"):
        server.call(f"Cloud.{rpc}", **fields)


def test_response_only_fields_are_rejected_in_requests(server: SmallServer) -> None:
    assert problems(server, "Cloud.ChangeInstance", id="i-1", slots=3, attached=["d"]) == [
        ("slots", "cannot be changed"), ("attached", "cannot be changed"),
    ]  # fmt: skip
    assert problems(server, "Cloud.AddInstance", id="i-9", slot_users=3)[0][0] == "slot_users"
    assert problems(server, "Cloud.AddDisk", id="d", instances=["i-1"])[0][0] == "instances"


# ----------------------------------------------------------------------------- transitions, APIs


def test_set_transitions_changes_only_the_given_fields(server: SmallServer) -> None:
    immediate = dict.fromkeys(("attach", "detach", "snapshot"), "immediately")
    assert server.data("Cloud.GetTransitions") == immediate
    changed = server.data("Cloud.SetTransitions", detach="after 3 reads")
    assert changed == {**immediate, "detach": "after 3 reads"}
    assert server.data("Cloud.SetTransitions", attach="held")["detach"] == "after 3 reads"
    assert server.data("Cloud.SetTransitions", detach="immediately")["attach"] == "held"


def test_set_quota_replaces_the_whole_rate_limit(server: SmallServer) -> None:
    server.call("Cloud.SetQuota", api="attach", quota={"max_ids": 5, "delay": "1m"})
    updated = server.data("Cloud.SetQuota", api="attach", quota={"burst": 2, "per_second": 0.5})
    assert "removed max_ids, delay" in updated.pop("notices")[0]
    assert updated == {"name": "attach", "quota": {"burst": "2", "per_second": 0.5}}
    apis = {api.name: api for api in server.call("Cloud.ListApis").apis}
    assert tuple(apis) == API_NAMES
    assert not apis["detach"].quota.ListFields()


def test_invalid_quota_is_rejected_with_a_reason(server: SmallServer) -> None:
    assert problems(server, "Cloud.SetQuota", api="attach", quota={"burst": 2}) == [
        ("quota", "burst and per_second must be set together")
    ]
    ((field, problem),) = problems(server, "Cloud.SetQuota", api="attatch", quota={})
    assert field == "api"
    assert 'did you mean "attach"?' in problem
