"""The optional checks, on sequences that just trigger them or just pass."""

import shutil

import pytest

from mockdriver.driver.in_flight import RpcContext
from mockdriver.mounts.directory_targets import DirectoryTargets
from tests.checks.sequences import (
    ADMIN_ATTACH,
    ADMIN_DELETE,
    ADMIN_DETACH,
    ATTACH,
    CLEAR,
    DELETE,
    DETACH,
    EXPAND,
    FILL_NODE,
    GET,
    LIST,
    LOOK_UP,
    NO_SLOT,
    NODE_INFO,
    PUBLISH,
    SETUP,
    STAGE,
    TAKE_SLOT,
    UNPUBLISH,
    UNSTAGE,
    Player,
    Send,
    hang_up,
    limit,
    path,
    pause,
)

FAILURE = LOOK_UP.fails()
LOST = EXPAND.times_out("after")


@pytest.fixture
def co(tmp_path):
    return Player(tmp_path)


# no-backoff


def test_polling_needs_no_backoff(co):
    assert co.play(*[LIST.fails()] * 4) == []


def test_timeout_ends_a_series_of_retries(co):
    timeout = LOOK_UP.overlaps(hang_up).refused("CANCELLED")
    assert co.play(*[FAILURE] * 3, timeout) == []
    assert co.play(*[FAILURE] * 4, timeout, pause(1), FAILURE) == ["no-backoff"]


def test_success_ends_a_series_although_another_request_succeeded_first(co):
    assert co.play(*[FAILURE] * 3, LOOK_UP.on("n2"), LOOK_UP, FAILURE) == []


def test_each_resource_exhausted_excuses_one_lookup(co):
    full = [ATTACH.fails("RESOURCE_EXHAUSTED")] * 2
    assert co.play(*full, *[FAILURE] * 5) == []
    assert co.play(*full, LOOK_UP, LOOK_UP, *[FAILURE] * 4) == ["no-backoff"]
    assert co.play(*[FAILURE] * 3, full[0], FAILURE, pause(0.1), FAILURE) == []


def test_no_other_error_excuses_a_lookup(co):
    assert co.play(ATTACH.fails(), *[LOOK_UP.fails("RESOURCE_EXHAUSTED")] * 4) == ["no-backoff"]


def test_slow_responses_make_retries_slow(co):
    assert co.play(*[FAILURE.overlaps(pause(1))] * 4) == []


def test_long_pause_before_the_success_shows_a_backoff_that_had_begun(co):
    assert co.play(*[FAILURE] * 4, pause(0.01), FAILURE, pause(1), LOOK_UP) == []


def test_loop_is_reported_again_after_a_clear(co):
    assert co.play(*[FAILURE] * 4, CLEAR, FAILURE) == ["no-backoff"]


# concurrent-calls


def test_each_overlap_counts_whether_the_first_call_succeeds_or_fails(co):
    aborted = EXPAND.refused("ABORTED")
    assert co.play(EXPAND.overlaps(aborted, aborted), hang_up) == ["concurrent-calls"] * 2
    failed = DELETE.fails().overlaps(ATTACH.refused("ABORTED"))
    assert co.play(failed, hang_up) == ["concurrent-calls"]


@pytest.mark.parametrize("unrelated", [DETACH.of("w"), DETACH.on("n2")])
def test_message_names_the_conflicting_call(co, unrelated):
    co.play(unrelated.overlaps(ATTACH.overlaps(ATTACH.refused("ABORTED"))))

    assert "waits for call 2, ControllerPublishVolume" in co.message()


# over-limit


def test_higher_limit_or_none_replaces_an_earlier_one(co):
    assert co.play(limit(1), LOOK_UP, *FILL_NODE) == []
    assert co.play(limit(1), limit(0), *FILL_NODE) == []


def test_empty_lookup_response_means_no_limit(co):
    assert co.play(NODE_INFO, LOOK_UP.faked(), *FILL_NODE, NO_SLOT) == []


@pytest.mark.parametrize("call", [EXPAND, DETACH.on("n2").fails()])
def test_any_call_for_a_published_volume_shows_that_the_co_knows_it(co, call):
    fill = [item.on("n2") for item in (ATTACH.of("w"), NO_SLOT, NODE_INFO, NO_SLOT)]
    assert co.play(call.of("old"), *fill) == ["exhausted-retry", "over-limit"]


def test_only_a_call_that_attaches_needs_a_slot(co):
    assert co.play(LOOK_UP, *FILL_NODE, STAGE.refused()) == ["setup-order"]
    co.driver = {"attach_on_stage": True}
    assert co.play(LOOK_UP, *FILL_NODE, UNSTAGE) == []


def test_repeated_publish_needs_no_further_slot(co):
    assert co.play(ATTACH, ATTACH.of("w"), limit(1), ATTACH) == []
    assert co.play(limit(1), ATTACH, DETACH.times_out("after"), TAKE_SLOT, ATTACH) == []


@pytest.mark.parametrize(
    "steps",
    [
        [ATTACH.times_out()],
        [ATTACH, ADMIN_DETACH],
        [ATTACH, DETACH.times_out("after"), DETACH.fails()],
    ],
)
def test_detached_volume_uses_no_slot_unless_its_unpublish_is_open(co, steps):
    assert co.play(LOOK_UP, *steps, *FILL_NODE) == []


def test_volume_uses_its_slot_during_its_unpublish(co):
    co.play(limit(1), ATTACH, DETACH.overlaps(ATTACH.of("w")))
    assert co.message().endswith("limit of 1; the CO has not finished unpublishing 1 of them")


def test_message_has_no_formula_for_a_higher_limit_from_node_get_info(co):
    co.play(TAKE_SLOT, NODE_INFO, limit(1), ATTACH.of("w"), NO_SLOT)
    assert co.message().endswith("a limit of 1")


def test_disk_is_deducted_once_the_co_has_seen_that_its_own_attach_failed(co):
    foreign = ATTACH.times_out(), GET, ADMIN_ATTACH, LOOK_UP
    assert co.play(*foreign, ATTACH.of("w"), NO_SLOT.of("x")) == ["over-limit"]


def test_disk_that_replaced_a_deducted_one_is_not_deducted(co):
    swap = ADMIN_ATTACH, LOOK_UP, ADMIN_DETACH, TAKE_SLOT, LOOK_UP
    assert co.play(*swap, ATTACH.of("w"), NO_SLOT.of("x")) == []


# lost-expansion


@pytest.mark.parametrize(
    "steps",
    [
        [EXPAND.fails("INTERNAL", "after"), *SETUP, UNPUBLISH],
        [LOST, EXPAND.fails("OUT_OF_RANGE"), *SETUP, UNPUBLISH],
        [LOST, *SETUP, UNPUBLISH, Send("NodeExpandVolume").fails()],
        [LOST, *SETUP, PUBLISH],
        [LOST, *SETUP, ADMIN_DELETE, UNPUBLISH],
        [EXPAND.of("unknown").times_out()],
    ],
    ids=["final error", "no retry", "attempted", "still running", "deleted", "unknown"],
)
def test_no_expansion_was_skipped(co, steps):
    assert co.play(*steps) == []


def test_lost_expansion_names_the_first_workload(co):
    co.play(LOST, *SETUP, UNPUBLISH, PUBLISH, UNPUBLISH)
    assert co.message().startswith("lost-expansion: call 5, ")


def test_unpublish_at_the_target_of_another_volume_ends_no_workload(co):
    other = [call.of("w") for call in SETUP]
    assert co.play(LOST, EXPAND, *other, UNPUBLISH.using(target_path=path("w-pod")).fails()) == []


# removed-target


def remove_target(co):
    shutil.rmtree(co.directory / "v-pod")


def test_co_may_remove_a_target_after_a_final_error_and_publish_again(co):
    failed = PUBLISH.fails("INTERNAL", "after")
    assert co.play(ATTACH, STAGE, failed, remove_target, PUBLISH) == []
    assert co.play(ATTACH, STAGE, PUBLISH.times_out(), failed, remove_target) == []


def test_removed_target_counts_only_for_the_volume_that_was_published_there(co):
    other = PUBLISH.of("w").using(target_path=path("v-pod")).faked()
    assert co.play(*SETUP, other, remove_target, other).count("removed-target") == 1


def test_target_on_the_file_system_of_an_agent_is_not_checked(co, monkeypatch):
    monkeypatch.setattr(RpcContext, "targets", DirectoryTargets())
    assert co.play(*SETUP, remove_target, UNPUBLISH) == []
