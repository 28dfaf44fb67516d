"""Each optional check reports its bug on request, and stays quiet for a correct CO."""

import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest

from mockdriver.runtime import WallRuntime
from mockdriver.validation.errors import InvalidInput
from tests.control.small_server import SmallServer
from tests.driver.model_orchestrator import SETUP, TEARDOWN, Client, ModelOrchestrator
from tests.driver.small_driver import Peer, assert_ok, request_class

CLOUD = {
    "instance_types": {"small": {"slots": 3}},
    "instances": [{"id": "n1", "zone": "a", "type": "small"}, {"id": "n2", "zone": "a"}],
    "disks": [{"id": "manual", "zone": "a"}],
}


class GrpcPeer(Peer):
    """A peer with a deadline, as grpc.ServicerContext has."""

    def __init__(self, seconds):
        super().__init__()
        self.seconds, self.active = seconds, True

    def time_remaining(self):
        return self.seconds

    def is_active(self):
        return self.active


@pytest.fixture
def co(tmp_path):
    return Client(tmp_path, cloud=CLOUD)


@pytest.fixture
def real_time_co(tmp_path):
    client = Client(tmp_path, cloud=CLOUD)
    client.control_server = SmallServer(client.control_server.loaded.text, WallRuntime())
    client.state = client.control_server.server.state
    client.driver = client.state.driver
    return client


def found(co, **fields):
    """Return the warning counts that enabling the optional checks adds."""
    always = co.verdict(**fields).reported_warnings
    counts = co.verdict(enable=["all"], **fields).reported_warnings
    return {name: times for name, times in counts.items() if name not in always}


def volume_after(co, *rpcs):
    volume = co.volume_of(co.provision())
    for rpc in rpcs:
        assert_ok(co.step(rpc, volume))
    return volume


def look_up(co):
    return co.send("ControllerGetNodeInfo", node_id="n1")


def retry(co, pauses, code="UNAVAILABLE"):
    co.inject("ControllerGetNodeInfo", times=len(pauses) + 1, code=code)
    look_up(co)
    for seconds in pauses:
        co.state.runtime.advance(seconds)
        look_up(co)


# Selecting and counting


def test_finding_appears_only_where_it_is_enabled(co):
    retry(co, [0] * 3)

    assert not co.verdict().warnings
    assert not co.verdict(enable=["over-limit"]).warnings
    assert not co.verdict(enable=["all"], ignore=["no-backoff"]).warnings
    assert not any(call.warnings or call.notes for call in co.state.journal.calls())
    assert co.state.journal.violations()[0] == []
    verdict = co.verdict(enable=["no-backoff"])
    assert verdict.met
    [warning] = verdict.warnings
    assert warning == (
        "no-backoff: call 4, ControllerGetNodeInfo: "
        "the request has failed 4 times since call 1, and the retries do not slow down"
    )


def test_unknown_check_is_rejected_with_a_suggestion(co):
    with pytest.raises(InvalidInput, match=r"enable\[1\].*no-backof.*no-backoff"):
        co.verdict(enable=["all", "no-backof"])


def test_findings_outlast_dropped_calls_and_a_driver_restart_but_not_a_clear(co):
    co.state.journal.capacity = 2
    retry(co, [0] * 5)
    for _ in range(3):
        co.send("Probe")
    co.control("State.RestartDriver")
    assert found(co) == {"no-backoff": 3}

    co.control("Journal.ClearCalls")
    assert found(co) == {}


# no-backoff


@pytest.mark.parametrize("pauses", [[0] * 3, [0.1] * 10, [0.1] * 7 + [3, 0.1, 0.1]])
def test_retries_that_do_not_slow_down_are_reported(co, pauses):
    retry(co, pauses)

    assert found(co) == {"no-backoff": 1}


@pytest.mark.parametrize(
    "pauses",
    [
        [0, 0],
        [0.0011 * 2**n for n in range(20)],
        [min(0.01 * 2**n, 0.05) for n in range(50)],
        [0.6] * 50,
    ],
    ids=["two-quick-retries", "exponential", "capped", "slow"],
)
def test_backoff_is_not_reported(co, pauses):
    retry(co, pauses)

    assert found(co) == {}


def test_success_and_reset_end_a_streak_of_failures(co):
    retry(co, [0, 0])
    assert_ok(look_up(co))
    retry(co, [0, 0])
    co.control("State.Reset", parts=["cloud"])
    retry(co, [0, 0])

    assert found(co) == {}


def test_backoff_in_real_time_counts_while_the_clock_is_stopped(real_time_co):
    co, sleeper = real_time_co, WallRuntime()
    co.state.runtime.stop_clock()
    co.inject("ControllerGetNodeInfo", times=5, code="UNAVAILABLE")
    for _ in range(5):
        look_up(co)
        sleeper.wait(sleeper.event(), sleeper.now() + 0.005)

    assert found(co) == {}


def test_lookups_after_resource_exhausted_are_not_retries(co):
    co.inject("ControllerPublishVolume", times=5, code="RESOURCE_EXHAUSTED")
    for _ in range(5):
        co.step("ControllerPublishVolume", volume_after(co))
    retry(co, [0] * 4)

    assert found(co) == {}


# no-deadline


@pytest.mark.parametrize(
    ("rpc", "seconds", "expected"),
    [("NodeGetInfo", 9e18, {"no-deadline": 1}), ("NodeGetInfo", 86_400, {}), ("Probe", 9e18, {})],
)
def test_call_without_a_deadline(co, rpc, seconds, expected):
    assert_ok(co.deliver(rpc, request_class(rpc)(), "n1", GrpcPeer(seconds)))

    assert found(co) == expected


# concurrent-calls


@contextmanager
def held(co, rpc, volume):
    """Hold a call during the block, and yield its peer."""
    peer = GrpcPeer(60)
    co.inject(rpc, hold="gate")
    co.send = lambda rpc, at, **fields: co.deliver(rpc, request_class(rpc)(**fields), at, peer)
    with ThreadPoolExecutor() as pool:
        call = pool.submit(co.step, rpc, volume)
        try:
            co.control("Faults.WaitForHeld", barrier="gate", timeout="1m")
            del co.send
            yield peer
        finally:
            co.state.faults.release()
        call.result()


@pytest.mark.parametrize("second", ["ControllerPublishVolume", "ControllerUnpublishVolume"])
def test_call_while_the_co_waits_for_another_is_reported(real_time_co, second):
    co = real_time_co
    volume = volume_after(co)
    with held(co, "ControllerPublishVolume", volume):
        assert co.step(second, volume).code == "ABORTED"
        assert found(co) == {"concurrent-calls": 1}

    assert found(co) == {"concurrent-calls": 1}


@pytest.mark.parametrize("change", [("active", False), ("seconds", 0)])
def test_retry_after_a_timeout_that_the_server_notices_late_is_not_concurrent(real_time_co, change):
    co = real_time_co
    volume = volume_after(co)
    with held(co, "ControllerPublishVolume", volume) as peer:
        assert co.step("ControllerPublishVolume", volume).code == "ABORTED"
        setattr(peer, *change)
        assert found(co) == {}

    assert found(co) == {}


def test_calls_that_kubernetes_makes_independently_may_overlap(real_time_co):
    co = real_time_co
    volume = volume_after(co)
    with held(co, "ControllerPublishVolume", volume):
        assert co.expand(volume).code == "ABORTED"
        assert_ok(co.step("ControllerUnpublishVolume", volume, node_id="n2"))

    assert found(co) == {}


# over-limit


def publish(co, count):
    return [volume_after(co, "ControllerPublishVolume") for _ in range(count)]


def publish_too_many(co):
    assert co.step("ControllerPublishVolume", volume_after(co)).code == "RESOURCE_EXHAUSTED"


def test_limit_is_reduced_by_the_listed_volumes_that_the_co_does_not_manage(co):
    co.control("Attach", instance="n1", disk="manual")
    [first] = publish(co, 1)
    look_up(co)
    publish(co, 1)
    assert_ok(co.step("ControllerPublishVolume", first))
    assert found(co) == {}

    publish_too_many(co)
    [warning] = co.verdict(enable=["all"]).warnings
    assert warning.endswith(
        "node 'n1' already has 2 CSI volumes, "
        "and the CO was told a limit of 2 (3 reported - 1 non-CSI)"
    )


def test_limit_that_drops_after_the_co_was_told_does_not_count(co):
    look_up(co)
    co.control("Attach", instance="n1", disk="manual")
    publish(co, 2)
    publish_too_many(co)
    look_up(co)
    publish_too_many(co)

    assert found(co) == {}


def test_limit_that_rises_counts(co):
    co.control("Attach", instance="n1", disk="manual")
    look_up(co)
    co.control("Detach", instance="n1", disk="manual")
    look_up(co)
    publish(co, 3)
    assert found(co) == {}

    publish_too_many(co)
    assert found(co) == {"over-limit": 1}


@pytest.mark.parametrize(
    ("limit", "ignored", "expected"),
    [(1, False, {"over-limit": 1}), (1, True, {}), (0, False, {})],
)
def test_limit_from_node_get_info(co, limit, ignored, expected):
    co.inject("NodeGetInfo", reply={"max_volumes_per_node": limit})
    assert_ok(co.send("NodeGetInfo", "n1", controller_get_node_info=ignored))
    publish(co, 2)

    assert found(co) == expected


def test_volume_that_the_co_believes_to_be_detached_uses_no_slot(co):
    look_up(co)
    first, *_ = publish(co, 3)
    co.inject("ControllerUnpublishVolume", code="OK")
    co.step("ControllerUnpublishVolume", first)
    publish_too_many(co)

    assert found(co) == {}


# lost-expansion


def lose_expansion(co, *rpcs, when="after"):
    volume = volume_after(co, *rpcs)
    co.inject("ControllerExpandVolume", when=when, code="UNAVAILABLE")
    co.expand(volume)
    return volume


def use(co, volume, **fields):
    assert_ok(co.step("NodePublishVolume", volume, **fields))
    assert_ok(co.step("NodeUnpublishVolume", volume))


def test_using_a_volume_after_a_lost_expansion_is_reported_until_the_co_finishes_it(co):
    volume = lose_expansion(co, *SETUP[:2])
    use(co, volume)
    assert found(co) == {"lost-expansion": 1}
    assert found(co, preset="kubernetes") == {}

    co.inject("ControllerExpandVolume", code="INTERNAL")
    co.expand(volume)
    assert found(co) == {}

    assert_ok(co.expand(volume))
    assert_ok(co.step("NodeExpandVolume", volume))
    use(co, volume)
    assert found(co) == {}


def test_skipped_expansion_outlasts_its_volume(co):
    volume = lose_expansion(co, *SETUP)
    assert_ok(co.expand(volume))
    for rpc in reversed(TEARDOWN):
        assert_ok(co.step(rpc, volume))
    assert_ok(co.send("DeleteVolume", volume_id=volume.id))
    co.control("State.Reset", parts=["cloud"])

    assert found(co) == {"lost-expansion": 1}


def test_no_expansion_is_skipped_if_the_co_gives_up_or_no_workload_needs_it(co):
    assert_ok(co.step("NodeUnpublishVolume", lose_expansion(co, *SETUP)))
    use(co, lose_expansion(co, *SETUP[:2], when="before"))
    use(co, lose_expansion(co, *SETUP[:2]), readonly=True)

    assert found(co) == {}


def test_expansion_that_was_canceled_before_it_began_is_not_lost(co):
    volume, peer, rpc = volume_after(co, *SETUP[:2]), GrpcPeer(60), "ControllerExpandVolume"
    peer.active = False
    request = request_class(rpc)(volume_id=volume.id, capacity_range={"required_bytes": 2**32})
    assert co.deliver(rpc, request, None, peer).code == "CANCELLED"
    use(co, volume)

    assert found(co) == {}


# removed-target


def remove_target(co, volume):
    shutil.rmtree(Path(co.staging_path(volume)).with_name(volume.target))


def test_removed_target_is_reported_once_whether_or_not_the_co_unpublishes_it(co):
    volume = volume_after(co, *SETUP)
    assert found(co) == {}

    remove_target(co, volume)
    assert found(co) == {"removed-target": 1}
    assert_ok(co.step("NodeUnpublishVolume", volume))
    assert found(co) == {"removed-target": 1}


@pytest.mark.parametrize(
    ("code", "expected"), [("UNAVAILABLE", {"removed-target": 1}), ("INTERNAL", {})]
)
def test_co_may_remove_a_target_only_after_a_final_error(co, code, expected):
    volume = volume_after(co, *SETUP[:2])
    co.inject("NodePublishVolume", when="after", code=code)
    co.step("NodePublishVolume", volume)
    remove_target(co, volume)

    assert found(co) == expected


def test_target_that_a_reboot_removed_is_not_reported(co):
    volume = volume_after(co, *SETUP)
    co.control("RebootInstance", id="n1")
    assert found(co) == {}

    co.step("NodeUnpublishVolume", volume)
    assert found(co) == {}


@pytest.mark.parametrize("seed", range(5))
def test_random_workload_of_a_correct_co_removes_no_target_and_overlaps_no_calls(tmp_path, seed):
    co = ModelOrchestrator(tmp_path, seed)
    co.run(150)

    assert not found(co).keys() & {"removed-target", "concurrent-calls", "no-deadline"}
