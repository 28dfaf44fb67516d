"""The rules about the contents of a request, given the responses that came before it."""

import pytest

from tests.checks.sequences import (
    ADMIN_ATTACH,
    ADMIN_DELETE,
    ADMIN_DETACH,
    ATTACH,
    CLEAR,
    CONTEXT,
    CREATE,
    DELETE,
    DELETE_SNAPSHOT,
    DETACH,
    FILL_NODE,
    GET,
    GROUP,
    LIST,
    LOOK_UP,
    NO_SLOT,
    NODE_INFO,
    PUBLISH,
    SNAPSHOT,
    STAGE,
    TAKE_SLOT,
    Player,
    Send,
    control,
    hang_up,
    requiring,
    zone,
)
from tests.driver.model_orchestrator import sized
from tests.driver.small_driver import GIB

INVALID = "INVALID_ARGUMENT"
RESTORE = CREATE.fails().using(
    volume_content_source=lambda co: {"snapshot": {"snapshot_id": co.ids["snapshot_id"]}}
)
NO_TOPOLOGY = Send("GetPluginCapabilities").replies(
    {"capabilities": [{"service": {"type": "CONTROLLER_SERVICE"}}]}
)


@pytest.fixture
def co(tmp_path):
    return Player(tmp_path)


def test_fault_does_not_hide_a_negative_number(co):
    assert co.play(LIST.using(max_entries=-1).fails()) == ["field-value"]
    assert co.play(CREATE.using(capacity_range=sized(-1)).fails()) == ["field-value"]


def test_rejected_path_is_a_violation_if_it_is_empty_but_not_if_it_is_occupied(co):
    assert co.play(STAGE.using(staging_target_path="").refused(INVALID)) == ["required-field"]
    co.play(ATTACH, STAGE)
    (co.directory / "v-pod").write_text("data")
    assert co.then(PUBLISH.refused()) == []


def test_co_may_use_a_capability_that_a_response_invented(co):
    co.driver = {"capabilities": {"controller": {"PUBLISH_READONLY": False}}}
    reply = {"capabilities": [{"rpc": {"type": "PUBLISH_READONLY"}}]}
    told = Send("ControllerGetCapabilities").replies(reply)
    assert co.play(told, ATTACH.using(readonly=True)) == []


# IDs and contexts


def test_co_may_use_a_node_id_from_any_response_or_without_node_get_info(co):
    attach = ATTACH.on("alias").refused("NOT_FOUND")
    assert co.play(attach) == []
    assert co.play(NODE_INFO.replies({"node_id": "alias"}), attach) == []
    assert co.play(GET.replies({"status.published_node_ids": ["alias"]}), DETACH.on("alias")) == []


def test_co_may_undo_a_publish_to_an_unknown_node(co):
    assert co.play(ATTACH.on("alias").times_out(), DETACH.on("alias")) == []
    assert co.then(DETACH.on("alias")) == ["unknown-node"]


@pytest.mark.parametrize(
    ("returned", "sent", "change"),
    [
        ({"a": "1"}, {}, "'a' is missing"),
        ({}, {"a": "1"}, "'a' was added"),
        ({"csi.storage.k8s.io/a": "1"}, {"csi.storage.k8s.io/a": "2"}, "/a' was changed"),
    ],
)
def test_message_names_the_change_to_a_context(co, returned, sent, change):
    co.play(CREATE.replies({"volume.volume_context": returned}), ATTACH.using(volume_context=sent))

    assert co.message().endswith(change)


def test_context_counts_although_the_disk_does_not_exist(co):
    invented = CREATE.replies({"volume.volume_id": "invented", "volume.capacity_bytes": 0})
    attach, stage = ATTACH.using(volume_context=CONTEXT), STAGE.using(publish_context=CONTEXT)
    assert co.play(invented, DETACH, attach.fails()) == ["volume-context"]
    assert co.play(ADMIN_DELETE, ATTACH.faked(), stage.fails()) == ["publish-context"]


def test_publish_context_ends_with_its_own_attachment(co):
    stage = STAGE.using(publish_context=CONTEXT).fails()
    assert co.play(ATTACH, DETACH, stage) == ["setup-order"]
    assert co.play(ATTACH, DETACH.on("n2"), stage) == ["publish-context"]


def test_message_names_a_foreign_volume_unless_the_call_is_for_it(co):
    clone = CREATE.using(volume_content_source={"volume": {"volume_id": "v"}})
    co.play(ADMIN_ATTACH, LOOK_UP, clone)
    assert co.message().endswith(": 'v' was attached to node 'n1' out of band")
    co.then(CLEAR, DETACH.of("v"))
    assert co.message().endswith(": the volume was attached to node 'n1' out of band")


def test_volume_is_not_foreign_if_the_co_has_tried_to_publish_or_create_it(co):
    assert co.play(ADMIN_ATTACH, ATTACH.times_out(), DETACH) == []
    co.play(CREATE.times_out("after"))
    [volume] = co.leaks()
    attach = control("Cloud.Attach", instance="n1", disk=volume.id)
    assert co.then(attach, DETACH.of(volume.id)) == []


# Snapshots


def test_restore_is_judged_by_the_reported_size_of_an_existing_snapshot(co):
    larger = SNAPSHOT.replies({"snapshot.size_bytes": 3 * GIB})
    assert co.play(larger, RESTORE) == ["small-restore"]
    assert co.then(CLEAR, DELETE_SNAPSHOT, RESTORE) == []


def test_co_need_not_read_a_listing_that_corrects_the_size_of_a_snapshot(co):
    smaller = SNAPSHOT.replies({"snapshot.size_bytes": GIB})
    assert co.play(smaller, Send("ListSnapshots"), RESTORE.using(capacity_range=sized(GIB))) == []


def test_snapshot_must_be_restored_where_it_is_usable(co):
    in_zone_b = SNAPSHOT.replies({"snapshot.accessible_topology": [zone("b")]})
    assert co.play(in_zone_b, RESTORE) == ["accessibility"]
    assert co.play(in_zone_b, NO_TOPOLOGY, RESTORE) == []


def test_snapshot_is_in_the_group_that_a_response_named_or_else_in_its_actual_one(co):
    entry = {"snapshot": {"snapshot_id": "s", "group_snapshot_id": "g"}}
    listing = Send("ListSnapshots").replies({"entries": [entry]})
    assert co.play(listing, DELETE_SNAPSHOT.using(snapshot_id="s")) == ["group-snapshot"]

    co.play(GROUP.times_out("after"))
    member = {"snapshot_id": co.leaks()[0].id}
    delete = DELETE_SNAPSHOT.using(**member).fails()
    without_group = Send("GetSnapshot", member).replies({"snapshot.group_snapshot_id": ""})
    assert co.then(delete) == ["group-snapshot"]
    assert co.then(CLEAR, without_group, delete) == []


# Topologies


def test_requirement_may_have_only_preferred_topologies(co):
    assert co.play(CREATE.using(accessibility_requirements={"preferred": [zone("a")]})) == []


@pytest.mark.parametrize(("listed", "expected"), [([], []), ([zone("c")], ["accessibility"])])
def test_volume_that_was_listed_without_a_topology_is_accessible_everywhere(co, listed, expected):
    listing = GET.replies({"volume.accessible_topology": listed})
    assert co.play(listing, ATTACH.on("far").refused()) == expected


def test_co_may_use_any_recent_topology_of_a_node(co):
    lookups = [LOOK_UP.on("far").replies({"accessible_topology": zone(name)}) for name in "bac"]
    assert co.play(*lookups, ATTACH.on("far").refused()) == []


def test_attach_is_not_judged_by_a_topology_that_the_co_was_not_told(co):
    moved = control("Cloud.ChangeInstance", id="n2", zone="b", force=True)
    assert co.play(NO_TOPOLOGY, ATTACH.on("far").refused()) == []
    assert co.play(LOOK_UP.replies({"accessible_topology": zone("b")}), ATTACH) == []
    assert co.play(moved, ATTACH.of("old").on("n2").fails()) == []


def test_message_names_the_first_topology_of_an_inaccessible_volume(co):
    regional = CREATE.replies({"volume.accessible_topology": [zone("b"), zone("c")]})
    co.play(regional, LOOK_UP, ATTACH)
    assert co.message().endswith("is 'b' for the volume, but 'a' for node 'n1'")


def test_requirement_is_checked_only_with_the_capability_of_its_rpc(co):
    co.driver = {"capabilities": {"plugin": {"SNAPSHOT_ACCESSIBILITY_CONSTRAINTS": False}}}
    rack = {"segments": {"rack": "1"}}
    assert co.play(requiring(CREATE, rack).fails()) == ["topology-requirement"]
    assert co.play(requiring(SNAPSHOT, rack).fails()) == ["capability"]


def capacity_in(segments):
    return Send("GetCapacity").using(accessible_topology={"segments": segments}).fails()


@pytest.mark.parametrize(
    ("segments", "problem"),
    [
        ({"rack": "1", "Rack": "1"}, "the topology keys 'Rack' and 'rack' differ only in case"),
        ({"a/b/c": "1"}, "'a/b/c' is not a valid topology key"),
        ({"rack": "1", "row": "?"}, "'?' is not a valid value for 'row'"),
    ],
)
def test_malformed_topology_is_a_violation(co, segments, problem):
    assert co.play(ATTACH, capacity_in(segments)) == ["field-value"]
    assert co.message().endswith(problem)


def test_co_may_repeat_the_malformed_topology_of_a_volume(co):
    created = CREATE.replies({"volume.accessible_topology": [{"segments": {"a/b/c": "?"}}]})
    assert co.play(created, capacity_in({"a/b/c": "?"})) == []


def test_node_keys_of_the_scenario_may_have_any_value(co):
    co.driver = {"topology_keys": {"zone": "zone", "instance": "host"}}
    add = control("Cloud.AddInstance", id="n3", topology={"rack": "1"})
    assert co.play(add, requiring(CREATE, {"segments": {"host": "?", "rack": "?"}}).fails()) == []


# Retries

NO_SPACE = CREATE.using(capacity_range=sized(200 * GIB)).refused("RESOURCE_EXHAUSTED")


def capacity(gib):
    return Send("GetCapacity").replies({"available_capacity": gib * GIB})


def test_oversized_requests_that_differ_only_at_the_end_are_not_retries(co):
    requests = [CREATE.using(name="x" * 70_000 + end).refused(INVALID) for end in "ab"]
    assert co.play(*requests) == ["size-limit"] * 2


def test_retry_of_an_injected_error_is_reported_once_whatever_it_returns(co):
    throttle = control("Faults.CreateFault", fault={"cloud_api": "attach", "error": "Throttled"})
    refused = ATTACH.fails(INVALID)
    assert co.play(refused, ATTACH.fails(), ATTACH) == ["unchanged-retry"]
    assert co.play(refused, throttle, ATTACH.refused("UNAVAILABLE")) == ["unchanged-retry"]


def test_injected_resource_exhausted_may_be_retried(co):
    assert co.play(ATTACH.fails("RESOURCE_EXHAUSTED"), ATTACH) == []


def test_remedy_counts_if_it_ends_after_the_error(co):
    conflict = CREATE.fails("ALREADY_EXISTS")
    assert co.play(CREATE, DELETE.overlaps(conflict), CREATE) == []
    assert co.play(*FILL_NODE, DETACH.of("w").overlaps(NO_SLOT), TAKE_SLOT, NO_SLOT) == []
    assert co.play(capacity(200).overlaps(NO_SPACE), NO_SPACE) == []


@pytest.mark.parametrize(
    "call",
    [
        ATTACH.fails(),
        DETACH.of("w").on("n2"),
        ATTACH.overlaps(hang_up).refused("CANCELLED"),
        NODE_INFO.using(controller_get_node_info=True),
    ],
)
def test_response_that_shows_no_free_slot_permits_no_retry(co, call):
    assert co.play(*FILL_NODE, NO_SLOT, call, NO_SLOT) == ["exhausted-retry"]


def test_other_real_result_shows_that_the_cause_was_fixed(co):
    free = control("Cloud.Detach", instance="n1", disk="w")
    assert co.play(*FILL_NODE, NO_SLOT, free, ATTACH, ADMIN_DETACH, TAKE_SLOT, NO_SLOT) == []


def test_co_may_believe_a_response_that_shows_a_free_slot(co):
    assert co.play(*FILL_NODE, NO_SLOT, LOOK_UP.replies({"published_volumes": []}), NO_SLOT) == []
    assert co.play(*FILL_NODE, NO_SLOT.overlaps(DETACH.of("w").faked()), NO_SLOT) == []


def test_out_of_band_disk_does_not_count_against_the_limit_of_node_get_info(co):
    told = NODE_INFO.replies({"max_volumes_per_node": 2})
    assert co.play(TAKE_SLOT, LOOK_UP, ATTACH.of("w"), told, NO_SLOT, told, NO_SLOT) == []


def test_create_may_be_retried_once_get_capacity_has_shown_enough_space(co):
    assert co.play(NO_SPACE, capacity(200), NO_SPACE) == []
    assert co.play(NO_SPACE, capacity(199), NO_SPACE) == ["exhausted-retry"]
    assert co.play(capacity(200), NO_SPACE, NO_SPACE) == ["exhausted-retry"]
