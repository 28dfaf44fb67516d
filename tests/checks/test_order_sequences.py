"""The rules about the order of calls, on sequences that just break them or just keep them."""

import pytest

from tests.checks.sequences import (
    ADMIN_DETACH,
    ATTACH,
    CLEAR,
    CLOUD,
    CREATE,
    DELETE,
    DETACH,
    EXPAND,
    GET,
    LIST,
    LOOK_UP,
    NODE_EXPAND,
    PUBLISH,
    REBOOT,
    SETUP,
    STAGE,
    UNPUBLISH,
    UNSTAGE,
    Player,
    control,
    path,
)
from tests.driver.model_orchestrator import sized
from tests.driver.small_driver import GIB, Mode, capability

NO_ATTACH = {"capabilities": {"controller": {"PUBLISH_UNPUBLISH_VOLUME": False}}}
DELETE_IN_USE = DELETE.refused()
TERMINATE = control("Cloud.RemoveInstance", id="n1")


@pytest.fixture
def co(tmp_path):
    return Player(tmp_path)


@pytest.mark.parametrize(
    ("steps", "text"),
    [
        ([ATTACH, PUBLISH.refused()], "NodeStageVolume has not succeeded at '/"),
        ([ATTACH, DELETE_IN_USE], "the volume is still attached to node 'n1'"),
        ([ATTACH, ADMIN_DETACH, DELETE], "no response has shown otherwise"),
        ([*SETUP, DETACH.using(reason="NODE_CLEANUP_SUCCEEDED")], "NODE_CLEANUP_SUCCEEDED, but"),
    ],
)
def test_message_says_what_is_out_of_order(co, steps, text):
    co.play(*steps)

    assert text in co.message()


@pytest.mark.parametrize(
    ("unstage", "name", "is_tolerated"),
    [
        (UNSTAGE.fails("UNAVAILABLE"), "unknown-outcome", True),
        (UNSTAGE.fails("UNAVAILABLE", "after"), "setup-order", False),
        (UNSTAGE.times_out(), "setup-order", False),
    ],
)
def test_publish_after_an_unstage_with_an_unknown_outcome(co, unstage, name, is_tolerated):
    assert co.play(ATTACH, STAGE, unstage, PUBLISH.faked()) == [name]
    assert co.findings("kubernetes") == ([] if is_tolerated else [name])


def test_preset_tolerates_a_timeout_that_cannot_have_left_a_mount(co):
    stop = control("Cloud.StopInstance", id="n1")
    assert co.play(ATTACH, STAGE.times_out(), stop, DETACH) == ["teardown-order"]
    assert co.findings("kubernetes") == []
    assert co.play(ATTACH.times_out(), DELETE) == ["delete-in-use"]
    assert co.findings("kubernetes") == []


def test_preset_expects_no_unstage_after_a_reboot(co):
    co.driver = NO_ATTACH
    assert co.play(STAGE, REBOOT, DELETE) == ["delete-in-use"]
    assert co.findings("kubernetes") == []


def test_volume_that_a_stage_attached_is_in_use_while_it_may_be_staged(co):
    co.driver = {"attach_on_stage": True}
    assert co.play(STAGE.times_out(), DELETE) == ["delete-in-use"]


def test_stage_after_a_publish_is_not_a_second_attach(co):
    co.driver = {"attach_on_stage": True}
    assert co.play(ATTACH.on("n2"), ATTACH.faked(), CLEAR, STAGE.fails()) == []


def test_rejected_call_does_not_resolve_the_attach_that_it_overlaps(co):
    attach = ATTACH.times_out().overlaps(DETACH.refused("ABORTED"))
    assert co.play(attach, CLEAR, DELETE) == ["delete-in-use"]


def test_path_is_taken_if_the_co_was_told_so(co):
    other = STAGE.of("w").using(staging_target_path=path("v"))
    assert co.play(ATTACH, STAGE.faked(), ATTACH.of("w"), other) == ["shared-staging-path"]


def test_node_calls_are_still_checked_after_the_instance_is_terminated(co):
    assert co.play(ATTACH, STAGE, PUBLISH.times_out(), TERMINATE, UNSTAGE) == ["teardown-order"]


def test_terminated_node_needs_no_teardown(co):
    assert co.play(*SETUP, TERMINATE, DETACH) == []


def test_only_a_publish_can_be_for_an_inline_volume(co):
    inline = {"csi.storage.k8s.io/ephemeral": "true"}
    assert co.play(STAGE.using(volume_context=inline).faked()) == ["setup-order"]


def test_target_must_not_be_the_staging_path_of_another_volume(co):
    stage, publish = STAGE.of("w").faked(), PUBLISH.of("w").faked()
    both = *SETUP, ATTACH.of("w")
    assert co.play(*both, stage.using(staging_target_path=path("v-pod"))) == ["unique-path"]
    assert co.play(*both, stage, publish.using(target_path=path("v"))) == ["unique-path"]


def test_multi_writer_may_have_two_targets(co):
    shared = capability(Mode.SINGLE_NODE_MULTI_WRITER)
    setup = [call.using(volume_capability=shared) for call in SETUP]
    assert co.play(*setup, setup[-1].using(target_path=path("second"))) == []


def test_stage_needs_an_attach_that_has_succeeded_and_is_not_being_undone(co):
    assert co.play(ATTACH.fails("INTERNAL", "after"), STAGE) == ["setup-order"]
    assert co.play(ATTACH, DETACH.overlaps(STAGE)) == ["setup-order"]


@pytest.mark.parametrize("order", [list, reversed])
def test_timeout_counts_whatever_another_attempt_returned(co, order):
    attempts = order([STAGE.times_out(), STAGE.fails("UNAVAILABLE")])
    assert co.play(ATTACH, *attempts, DETACH) == ["teardown-order"]


def test_mount_that_a_forced_detach_left_may_be_reused_if_its_stage_had_succeeded(co):
    reuse = DETACH, DETACH, CLEAR, ATTACH, PUBLISH
    assert co.play(ATTACH, STAGE, *reuse) == []
    assert co.play(ATTACH, STAGE.times_out("after"), *reuse) == ["setup-order"]


def test_attach_that_timed_out_is_judged_by_its_access_mode(co):
    shared = ATTACH.using(volume_capability=capability(Mode.MULTI_NODE_MULTI_WRITER))
    assert co.play(ATTACH.times_out(), shared.on("n2").fails()) == ["second-node"]
    assert co.play(shared.times_out(), shared.on("n2").fails()) == []


# Listings


def test_listing_resolves_nothing_during_a_call_or_a_transition(co):
    assert co.play(ATTACH, LOOK_UP.overlaps(DETACH.times_out()), STAGE) == ["setup-order"]
    hides = LOOK_UP.replies({"published_volumes": []})
    assert co.play(ATTACH, DETACH.fails().overlaps(hides), DELETE_IN_USE) == ["delete-in-use"]
    assert co.play(ATTACH, DETACH.times_out().overlaps(LOOK_UP), STAGE) == ["setup-order"]
    co.cloud = CLOUD | {"transitions": {"detach": "held"}}
    assert co.play(ATTACH, ADMIN_DETACH, hides, DELETE.fails()) == ["delete-in-use"]


@pytest.mark.parametrize(
    ("call", "expected"),
    [(ATTACH.times_out(), ["delete-in-use"]), (ATTACH.fails(), []), (DETACH.times_out(), [])],
)
def test_unlisted_volume_stays_detached_unless_a_publish_may_have_happened(co, call, expected):
    assert co.play(ATTACH, ADMIN_DETACH, LOOK_UP, call, DELETE) == expected


def test_co_need_not_read_a_listing_that_omits_its_attachment(co):
    assert co.play(ATTACH, ADMIN_DETACH, LOOK_UP, STAGE.refused()) == []


def test_published_volume_of_a_scenario_may_be_staged_and_listed(co):
    assert co.play(STAGE.of("old").on("n2"), LIST) == []


def test_list_without_published_nodes_shows_no_detach(co):
    co.driver = {"capabilities": {"controller": {"LIST_VOLUMES_PUBLISHED_NODES": False}}}
    assert co.play(ATTACH, LIST, DELETE_IN_USE) == ["delete-in-use"]
    assert co.play(ATTACH, ADMIN_DETACH, GET, DELETE) == []


def test_lookup_shows_a_detach_only_if_it_has_a_volume_list(co):
    co.driver = {"report_published_volumes": False}
    with_list = LOOK_UP.replies({"published_volumes": [{"volume_id": "w"}]})
    assert co.play(ATTACH, LOOK_UP, DELETE_IN_USE) == ["delete-in-use"]
    assert co.play(ATTACH, with_list, DELETE_IN_USE) == []


# Expansion


def test_finished_offline_expansion_may_be_repeated_online(co):
    co.driver = {"capabilities": {"plugin": {"ONLINE": False, "OFFLINE": True}}}
    assert co.play(EXPAND, ATTACH, EXPAND) == []


def test_node_expansion_is_limited_to_the_size_that_the_co_was_told(co):
    lost, told_more = EXPAND.times_out("after"), CREATE.replies({"volume.capacity_bytes": 3 * GIB})
    assert co.play(told_more, *SETUP, NODE_EXPAND.faked()) == []
    assert co.play(*SETUP, lost, lost, NODE_EXPAND) == ["setup-order"]
    assert co.play(lost, DETACH, *SETUP, NODE_EXPAND) == ["setup-order"]
    assert co.play(NODE_EXPAND.faked()) == ["setup-order"] * 2


def test_skipped_node_expansion_is_reported_once_for_each_new_writable_target(co):
    larger = EXPAND.using(capacity_range=sized(4 * GIB))
    assert co.play(EXPAND, *SETUP, larger, UNPUBLISH, UNPUBLISH) == ["node-expansion"]
    assert co.play(*SETUP, EXPAND, PUBLISH, UNPUBLISH) == []
    assert co.play(EXPAND, *SETUP, UNPUBLISH.using(target_path=path("other"))) == []


def test_read_only_target_needs_no_node_expansion(co):
    reader = capability(Mode.SINGLE_NODE_READER_ONLY)
    setup = [call.using(volume_capability=reader) for call in SETUP]
    assert co.play(EXPAND, *setup, UNPUBLISH) == []
    assert co.play(EXPAND, ATTACH.using(readonly=True), STAGE, PUBLISH, UNPUBLISH) == []
    assert co.play(EXPAND, ATTACH, STAGE, PUBLISH.using(readonly=True).faked(), UNPUBLISH) == []
    assert co.play(EXPAND, ATTACH, STAGE, PUBLISH.faked(), UNPUBLISH) == ["node-expansion"]


def test_node_expansion_is_due_only_if_it_is_required_and_possible(co):
    assert co.play(EXPAND.replies({"node_expansion_required": False}), *SETUP, UNPUBLISH) == []
    assert co.play(EXPAND, ATTACH, STAGE, NODE_EXPAND, EXPAND, PUBLISH, UNPUBLISH) == []
    co.driver = {"capabilities": {"node": {"EXPAND_VOLUME": False}}}
    assert co.play(EXPAND.replies({"node_expansion_required": True}), *SETUP, UNPUBLISH) == []
