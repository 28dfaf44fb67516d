"""With a state file, the checks know after a crash what they knew before it."""

import pytest

from mockdriver.checks import origins
from mockdriver.cloud.errors import ChangeNotKept
from mockdriver.state.evidence import keep_evidence_in_directory
from tests.checks.sequences import (
    ADMIN_DETACH,
    ATTACH,
    CLEAR,
    CLOUD,
    CONTEXT,
    CRASH,
    CREATE,
    DELETE,
    DETACH,
    EXPAND,
    FILL_NODE,
    LIST,
    LOOK_UP,
    NO_SLOT,
    NODE_INFO,
    SETUP,
    STAGE,
    UNPUBLISH,
    Player,
    Send,
    control,
    limit,
    pause,
    zone,
)
from tests.control.small_server import SmallServer

WRONG_STAGE = STAGE.using(publish_context=CONTEXT)
NEXT_TEST = control("State.Reset", next_test={})


@pytest.fixture
def co(tmp_path):
    return Player(tmp_path, has_state=True)


def test_volume_context_is_known_only_if_create_volume_returned_it(co):
    attach = ATTACH.using(volume_context=CONTEXT)
    with_context = CREATE.replies({"volume.volume_context": CONTEXT})
    assert co.play(CREATE, CRASH, attach) == ["volume-context"]
    assert co.play(CREATE, EXPAND, with_context, CRASH, attach) == []
    assert co.play(with_context, CRASH, attach) == []
    assert co.play(with_context, CREATE, CRASH, ATTACH) == []
    co.play(CREATE.times_out("after"), CRASH)
    assert co.then(attach.of(co.leaks()[0].id)) == []


def test_successful_attach_is_remembered(co):
    assert co.play(ATTACH, CRASH, ADMIN_DETACH, WRONG_STAGE.refused()) == ["publish-context"]


def test_stage_that_attaches_returns_no_publish_context(co):
    co.driver = {"attach_on_stage": True}
    assert co.play(WRONG_STAGE, CRASH, WRONG_STAGE) == []


def test_due_node_expansion_is_remembered(co):
    assert co.play(EXPAND, CRASH, *SETUP, UNPUBLISH) == ["node-expansion"]


@pytest.mark.parametrize("reason", ["UNKNOWN", "NODE_CLEANUP_TIMEOUT"])
def test_mounts_that_a_detach_left_behind_need_no_teardown(co, reason):
    assert co.play(ATTACH, STAGE, DETACH.using(reason=reason), CRASH, CLEAR, DETACH) == []


def test_call_in_flight_has_an_unknown_outcome_that_a_lookup_resolves(co):
    assert co.play(ATTACH, DETACH.overlaps(CRASH), STAGE) == ["unknown-outcome"]
    assert co.then(CLEAR, LOOK_UP, STAGE) == []


def test_call_in_flight_may_have_failed(co):
    co.cloud = CLOUD | {"transitions": {"attach": "5s"}}
    co.play(Send(ATTACH.rpc, overlapping=(CRASH,)))
    assert co.server.call("Journal.CountCalls", filter={"code": "!OK"}).restart_gap


def test_reported_topologies_and_limits_are_remembered(co):
    moved = LOOK_UP.on("far").replies({"accessible_topology": zone("a")})
    assert co.play(moved, CRASH, ATTACH.on("far").refused()) == []
    assert co.play(LOOK_UP, limit(1), CRASH, *FILL_NODE) == []
    assert co.play(NODE_INFO, CRASH, *FILL_NODE, NO_SLOT) == ["over-limit"]


def test_hidden_capability_is_remembered(co):
    hidden = Send("ControllerGetCapabilities").replies({"capabilities": []})
    assert co.play(hidden, CRASH, STAGE.refused()) == []


def test_detach_that_a_lookup_showed_is_remembered(co):
    assert co.play(ATTACH, ADMIN_DETACH, LOOK_UP, CRASH, DELETE) == []


def test_error_stays_forgotten_after_a_successful_retry(co):
    assert co.play(LIST.fails("INVALID_ARGUMENT"), LIST, CRASH, CLEAR, LIST) == []


def test_freed_slot_is_remembered(co):
    full, freed = NO_SLOT.on("n2"), DETACH.of("old").on("n2")
    refill = ATTACH.of("x").on("n2")
    assert co.play(ATTACH.of("w").on("n2"), full, freed, CRASH, refill, full) == []


def test_retry_loop_is_remembered_unless_it_slowed_down(co):
    loop = [LOOK_UP.fails()] * 4
    assert co.play(*loop, CRASH) == ["no-backoff"]
    assert co.play(*loop, pause(0.1), LOOK_UP, CRASH) == []
    assert co.play(*loop, control("State.Reset", parts=["cloud"]), CRASH) == ["no-backoff"]


def start_without_state(restarts):
    def step(co):
        co.server = SmallServer(co.server.loaded.text)
        co.server.server.state.journal.skip_earlier_processes(restarts)
        keep_evidence_in_directory(co.server.server.state, co.directory)

    return step


def test_restart_without_a_state_file_warns_about_a_lost_expansion_unless_it_was_retried(co):
    def gap(*steps):
        co.play(start_without_state(0), EXPAND.times_out("after"), *SETUP, *steps)
        return co.server.call("Journal.VerifyRules", enable=["lost-expansion"]).restart_gap

    assert gap(UNPUBLISH.overlaps(start_without_state(1)))
    assert not gap(UNPUBLISH, EXPAND, start_without_state(1))


# State files of other releases


def lose_all_tables(co):
    co.crash(lambda _: {("rules/unknown", '"a"'): "1"})


def lose_deletions(co):
    co.crash(lambda records: {key: None for key in records if key[0] == "rules/deletions"})


def test_attachment_that_is_older_than_the_tables_still_counts(co):
    assert co.play(ATTACH, lose_all_tables, ATTACH, CRASH, WRONG_STAGE) == ["publish-context"]
    assert co.play(*FILL_NODE, lose_all_tables, NODE_INFO, NO_SLOT) == ["over-limit"]


def test_mount_that_is_older_than_the_tables_still_counts(co):
    assert co.play(ATTACH, STAGE, lose_all_tables, DETACH) == ["teardown-order"]


def test_lost_expansion_that_is_also_in_the_summary_counts_once(co):
    co.play(EXPAND.times_out("after"), *SETUP, UNPUBLISH)
    state = co.server.server.state
    state.journal.count(*state.checks.rules.optional.findings([]))  # As release 0.5.0 did.
    assert co.then(CRASH) == ["lost-expansion"]


def test_deletion_of_an_unknown_name_may_have_fixed_a_conflict(co):
    conflict = CREATE.fails("ALREADY_EXISTS")
    assert co.play(CREATE, DELETE.overlaps(conflict), lose_deletions, CREATE) == []


def test_unpublish_of_another_volume_fixes_no_conflict(co):
    conflict = ATTACH.fails("ALREADY_EXISTS")
    assert co.play(conflict, DETACH.of("w"), CRASH, ATTACH) == ["unchanged-retry"]


# Leaks


def acknowledged(co, *steps):
    co.play(*steps)
    return [leak.acknowledged for leak in co.leaks()]


def test_leak_is_acknowledged_once_any_call_for_it_has_returned_ok(co):
    assert acknowledged(co, CREATE.times_out("after"), CREATE, CREATE.fails(), CRASH) == [True]


def test_attachment_is_acknowledged_with_the_stage_that_made_it(co):
    co.driver = {"attach_on_stage": True}
    assert acknowledged(co, CREATE, STAGE) == [True] * 3
    assert acknowledged(co, STAGE, ADMIN_DETACH, STAGE.times_out("after"), CRASH) == [True, False]


def test_leak_stays_unacknowledged_when_old_records_are_dropped(co, monkeypatch):
    monkeypatch.setattr(origins, "_MIN_RECORDS_TO_PRUNE", 2)
    assert acknowledged(co, CREATE.times_out("after"), ATTACH, CRASH) == [False, True]


@pytest.mark.parametrize("earlier", [[CREATE], [ATTACH.times_out("after"), DETACH, CRASH]])
def test_earlier_test_does_not_affect_the_leaks_of_the_next(co, earlier):
    assert acknowledged(co, *earlier, NEXT_TEST, CREATE, CRASH) == [True]


def test_resource_of_a_restored_snapshot_is_not_a_leak(co):
    save, restore = (control(f"State.{verb}Snapshot", name="s") for verb in ("Save", "Restore"))
    co.play(CREATE, save, restore, CRASH)
    assert not co.server.call("Journal.ExpectNoLeaks", after=-1).leaks


def test_reset_that_fails_keeps_the_leaks(co):
    co.play(CREATE)
    with pytest.raises(ChangeNotKept), co.server.server.state.checks.replacing_cloud():
        raise ChangeNotKept("the disk is full")
    co.crash()
    assert [leak.name for leak in co.leaks()] == ["pvc"]
