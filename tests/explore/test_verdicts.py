"""What `explore` blames on a CO, and which findings it reports together."""

import time
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace

import grpc
import pytest

from mockdriver.explore import explorer, output, plan, runner
from mockdriver.explore.kinds import KINDS, Injection
from mockdriver.explore.own_faults import displaces_own_fault
from tests.explore import orchestrator
from tests.explore.orchestrator import ACCESS, NODE, Code, Orchestrator
from tests.waiting import wait_until

REVIEW = "--thorough --strict --ignore unreturned-id"


@pytest.fixture
def workload(monkeypatch):
    """Replace what the orchestrator does before its teardown."""
    return lambda use: monkeypatch.setattr(Orchestrator, "use_one_volume", lambda co, _: use(co))


def outcomes(report):
    return [run["outcome"] for run in report["runs"]]


def problems(report):
    return [
        problem for key in ("findings", "suspicious") for g in report[key] for problem in g["new"]
    ]


@pytest.mark.parametrize(
    ("names", "problem"),
    [([["a"], ["b"]], "unreturned-id CreateVolume"), ([["a", "a2"], ["b"]], "leak CreateVolume")],
    ids=["next-claim", "new-name"],
)
def test_failed_command_leaks_only_if_a_retry_used_a_new_name(
    explore_json, workload, names, problem
):
    def provision(co):
        failures = 0
        for attempts in names:
            for name in attempts:
                with suppress(grpc.RpcError):
                    volume = co.send("CreateVolume", name=name, volume_capabilities=[ACCESS]).volume
                    co.send("DeleteVolume", volume_id=volume.volume_id)
                    break
                failures += 1
        assert not failures

    workload(provision)

    assert problems(explore_json("--only CreateVolume:1:lost")) == [problem]


def test_call_of_the_tests_own_fault_gets_no_other(explore_json, mockdriver, workload):
    def try_two_zones(co):
        mockdriver.fail("CreateVolume", code="INTERNAL", request={"name": "a"}, optional=True)
        with suppress(grpc.RpcError):
            co.create(name="a")
        co.create(name="b")

    workload(try_two_zones)

    report = explore_json("--only CreateVolume:1:lost --only CreateVolume:5:lost --strict")

    assert (outcomes(report), report["exit_code"]) == (["passed", "skipped", "passed"], 0)


def test_delay_does_not_move_the_tests_own_fault_to_another_call(
    explore_json, mockdriver, workload
):
    def expect_second_to_fail(co):
        mockdriver.fail("CreateVolume", code="INTERNAL", calls="2")
        co.create()
        with pytest.raises(grpc.RpcError):
            co.send("CreateVolume", name="b", volume_capabilities=[ACCESS])

    workload(expect_second_to_fail)

    report = explore_json(f"{REVIEW} --only CreateVolume:1:slow --only CreateVolume:1:lost")

    assert outcomes(report) == ["passed", "skipped", "passed"]


def test_scenario_latency_does_not_keep_a_call_from_being_explored(explore_json, mockdriver):
    mockdriver.fail("*", delay="1ms")

    report = explore_json(
        f"--endpoint {mockdriver.endpoint} --only CreateVolume:1:lost",
        "orchestrator new-name-on-retry",
    )

    assert problems(report) == ["leak CreateVolume"]


def test_own_and_injected_errors_may_exhaust_the_retries(explore_json, mockdriver, workload):
    workload(lambda co: (mockdriver.fail("DeleteVolume", code="INTERNAL", times=3), co.create()))

    report = explore_json(f"{REVIEW} --only DeleteVolume:4:refused")

    assert outcomes(report) == ["passed", "failed-cleanly"]


def test_resource_that_the_tests_own_fault_keeps_is_no_leak(explore_json, mockdriver, workload):
    def leak_two(co):
        kept = co.create().volume_id
        mockdriver.fail("DeleteVolume", code="INTERNAL")
        with suppress(grpc.RpcError):
            co.send("DeleteVolume", volume_id=kept)
        co.create(name="forgotten")

    workload(leak_two)

    [finding] = explore_json("--max-runs 0", "orchestrator never-deletes")["findings"]

    assert ["forgotten" in detail for detail in finding["details"]] == [True]


@pytest.mark.parametrize(
    ("fault", "explored"),
    [
        ({"hold": "race"}, "refused"),
        ({"hold": "race", "when": "after"}, "refused lost"),
        ({"reply": {"max_volumes_per_node": 5}}, "refused lost outage full-node"),
        ({"delay": "250ms"}, "refused lost outage full-node"),
        ({"delay": "1ms"}, "refused lost outage slow full-node"),
        ({"code": "OK"}, ""),
    ],
    ids=str,
)
def test_injection_leaves_a_removed_fault_of_the_test_its_effect(mockdriver, fault, explored):
    rpc = "ControllerGetNodeInfo"
    mockdriver.csi.controller.ControllerGetNodeInfo(**NODE)
    mockdriver.fail(rpc, name="own", **fault)
    lookup = mockdriver.csi.controller.ControllerGetNodeInfo.begin(**NODE)
    wait_until(lambda: mockdriver.calls(fault="own").count, "the fault")
    mockdriver.control.faults.DeleteFault(name="own")
    lookup.result()
    baseline = SimpleNamespace(calls=mockdriver.calls(rpc).list())
    kinds = ["refused", "lost", "outage", "slow", "full-node"]

    def allowed(position):
        injections = [Injection(rpc, position, KINDS[name]) for name in kinds]
        return [item.kind.name for item in injections if not displaces_own_fault(item, baseline)]

    assert (allowed(1), allowed(2)) == (kinds, explored.split())


@pytest.mark.parametrize(
    ("fault", "leaks"),
    [
        ({"code": "INTERNAL"}, ["ControllerPublishVolume", "CreateVolume"]),
        ({"delay": "1ms"}, ["ControllerPublishVolume", "CreateVolume", "CreateVolume"]),
    ],
)
def test_own_fault_on_the_last_call_excuses_only_what_it_keeps(
    explore_json, mockdriver, workload, fault, leaks
):
    def delete_without_detaching(co):
        co.create(name="forgotten")
        co.attach(volume := co.create())
        co.undo.clear()
        mockdriver.fail("DeleteVolume", **fault)
        with suppress(grpc.RpcError):
            co.send("DeleteVolume", volume_id=volume.volume_id)

    workload(delete_without_detaching)

    assert problems(explore_json("--max-runs 0")) == [f"leak {rpc}" for rpc in leaks]


@pytest.mark.parametrize(
    ("names", "expected"), [("ab", "finding"), ("a", "passed"), ("aab", "passed")]
)
def test_own_lost_response_excuses_giving_up_but_not_a_new_name(
    explore_json, mockdriver, workload, names, expected
):
    def create_each(co):
        mockdriver.fail("CreateVolume", code="UNAVAILABLE", when="after", request={"name": "a"})
        for name in names:
            with suppress(grpc.RpcError):
                created = co.send("CreateVolume", name=name, volume_capabilities=[ACCESS])
                co.send("DeleteVolume", volume_id=created.volume.volume_id)

    workload(create_each)

    assert outcomes(explore_json("--max-runs 0")) == [expected]


def test_own_fault_also_keeps_the_sources_of_a_volume(explore_json, mockdriver, workload):
    def stop_at_the_first_failed_delete(co):
        co.create(volume_content_source=co.snapshot(co.create()))
        mockdriver.fail("DeleteVolume", code="INTERNAL")
        with pytest.raises(grpc.RpcError):
            co.tear_down()
        co.undo.clear()

    workload(stop_at_the_first_failed_delete)

    assert outcomes(explore_json("--max-runs 0")) == ["passed"]


def test_own_errors_do_not_excuse_giving_up_on_a_later_request(explore_json, mockdriver, workload):
    def refresh_without_retrying(co):
        mockdriver.fail("ControllerGetNodeInfo", code="INTERNAL", times=2)
        co.node_info()
        co.send("ControllerGetNodeInfo", **NODE)

    workload(refresh_without_retrying)

    assert problems(explore_json(f"{REVIEW} --only ControllerGetNodeInfo:4:refused")) == ["failure"]


def test_optional_warning_counts_once_for_each_request(explore_json, workload):
    workload(lambda co: co.create())

    report = explore_json(f"{REVIEW} --only CreateVolume:1:twice", "orchestrator no-deadline")

    assert outcomes(report) == ["finding", "passed"]
    assert problems(report) == ["warning no-deadline"] * 2
    assert "DeleteVolume: the call has no deadline" in report["findings"][0]["details"][1]


def test_calls_that_are_lost_under_a_custom_fault_are_an_error(explore_json, mockdriver, workload):
    endings = iter([lambda: None, mockdriver.control.journal.ClearCalls])
    workload(lambda co: (co.node_info(), next(endings)()))

    report = explore_json("--custom-kind crash --only driver:1:crash")

    assert report["exit_code"] == 2
    assert "cleared" in report["error"]


@pytest.mark.parametrize(
    ("options", "exit_code"), [("--strict", 0), ("--thorough", 0), (REVIEW, 1)]
)
def test_warning_without_faults_fails_a_thorough_review(explore_json, workload, options, exit_code):
    def delete_too_early(co):
        co.attach(volume := co.create())
        with suppress(grpc.RpcError):
            co.send("DeleteVolume", volume_id=volume.volume_id)

    workload(delete_too_early)

    assert explore_json(f"{options} --max-runs 0")["exit_code"] == exit_code


def test_warning_counts_once_however_often_the_call_is_retried(explore_json):
    report = explore_json(
        "--only ControllerPublishVolume:1:outage", "orchestrator forgets-failed-attach"
    )

    assert problems(report).count("warning delete-in-use") == 1


@pytest.mark.parametrize(("is_ignored", "outcome"), [(True, "finding"), (False, "failed-cleanly")])
def test_failed_precondition_in_teardown(explore_json, workload, is_ignored, outcome):
    def delete(co):
        try:
            co.send("DeleteVolume", volume_id=co.create().volume_id)
        except grpc.RpcError as error:
            if not (is_ignored and error.code() == Code.FAILED_PRECONDITION):
                raise

    workload(delete)

    report = explore_json(f"{REVIEW} --kind failed-precondition", "orchestrator never-deletes")

    assert outcomes(report) == ["passed", outcome]


@pytest.mark.slow
def test_only_a_short_deadline_is_left_to_expire(explore_json, workload):
    def attach_briefly(co):
        ids = {"volume_id": co.create().volume_id, **NODE}
        request = orchestrator.csi_pb2.ControllerPublishVolumeRequest(
            **ids, volume_capability=ACCESS
        )
        stub = orchestrator.csi_pb2_grpc.ControllerStub(co.channel)
        stub.ControllerPublishVolume(request, timeout=2)
        co.undo.append(("ControllerUnpublishVolume", ids))

    workload(attach_briefly)

    report = explore_json("--kind expired")

    assert [run["fault"] for run in report["runs"][1:]] == ["ControllerPublishVolume:1:expired"]
    assert "leak ControllerPublishVolume" in problems(report)


def test_failure_names_the_injected_fault_and_not_one_that_the_co_handled(
    explore_json, mockdriver, workload
):
    def fail_at_the_end(co):
        mockdriver.fail("CreateVolume", code="INTERNAL", times=1)
        try:
            co.send("ControllerGetNodeInfo", **NODE)
        finally:
            co.create()

    workload(fail_at_the_end)

    [finding] = explore_json("--thorough --only ControllerGetNodeInfo:1:refused")["findings"]

    assert finding["details"][0].endswith("ControllerGetNodeInfo")


def test_leak_of_a_restore_is_not_grouped_with_that_of_an_empty_volume(explore_json):
    options = "--rpc CreateVolume --kind lost --kind timeout"

    report = explore_json(options, "orchestrator new-name-on-retry full")

    assert [finding["faults"] for finding in report["findings"]] == [
        [f"CreateVolume:{position}:lost", f"CreateVolume:{position}:timeout"] for position in (1, 2)
    ]


def test_different_actions_are_not_grouped(explore_json):
    options = "--while-held a=true --while-held b=true --kind a --kind b --rpc DeleteVolume"

    report = explore_json(f"{options} --check '[ -z $MOCKDRIVER_RUN_FAULT ]'")

    assert [len(finding["faults"]) for finding in report["findings"]] == [3, 3]


@pytest.mark.extended
def test_slow_command_that_still_makes_calls_is_no_hang(explore_json, workload, monkeypatch):
    def create_two_volumes(co):
        for seconds in next(pauses_of_each_run):
            time.sleep(seconds)
            co.create()

    # The second run exceeds its three seconds, but its first call has earned it five more.
    pauses_of_each_run = iter([(0, 0), (1.0, 2.5)])
    workload(create_two_volumes)
    monkeypatch.setattr(explorer, "Timeout", lambda _, **flags: runner.Timeout(3, **flags))

    assert outcomes(explore_json("--only CreateVolume:9:lost")) == ["passed", "not-reached"]


class TestLateCalls:
    """The orchestrator keeps working for an earlier run, as a sidecar does."""

    @pytest.fixture
    def explore(self, explore_json, mockdriver):
        return lambda options: explore_json(f"--endpoint {mockdriver.endpoint} {options}")

    def test_violation_belongs_to_the_run_that_caused_it(self, explore, workload):
        def delete_the_previous_volume_wrongly(co):
            if volumes:
                with suppress(grpc.RpcError):
                    co.send("ControllerPublishVolume", volume_id=volumes[-1], **NODE)
            volumes.append(co.create().volume_id)

        volumes = []
        workload(delete_the_previous_volume_wrongly)

        report = explore("--rpc CreateVolume --kind lost --kind refused")

        assert outcomes(report) == ["finding", "passed", "passed"]

    def test_leak_belongs_to_the_run_that_named_the_volume(self, explore, workload):
        def recreate_the_second_volume(co):
            names.append(f"pvc-abc123-{len(names)}")
            co.create(name=names[-1])
            if len(names) == 3:
                co.send("CreateVolume", name=names[1], volume_capabilities=[ACCESS])

        names = []
        workload(recreate_the_second_volume)

        log = "--check 'echo $MOCKDRIVER_RUN_FAULT >\"$MOCKDRIVER_RUN_REPORT/evidence/log\"'"

        report = explore(f"--only CreateVolume:1:lost --only CreateVolume:1:refused {log}")

        assert outcomes(report) == ["passed", "finding", "passed"]
        saved = Path(report["findings"][0]["directory"])
        assert names[1] in (saved / "calls.txt").read_text()
        assert (saved / "evidence/log").read_text() == "CreateVolume:1:lost\n"

    @pytest.mark.parametrize("name", ["data", "pvc-abc123"])
    def test_name_that_every_run_uses_is_not_late(self, explore, workload, name):
        workload(lambda co: co.create(name=name))

        assert outcomes(explore("--rpc *Volume --kind lost")) == ["passed"] * 3

    def test_call_after_the_last_run_is_noticed(self, explore, mockdriver, monkeypatch):
        def call_late(self):
            name = mockdriver.calls("CreateVolume").list()[0].request["name"]
            mockdriver.csi.controller.CreateVolume(name=name, volume_capabilities=[ACCESS])
            return wait(self)

        wait = runner.SharedRunner.wait_for_late_calls
        monkeypatch.setattr(runner.SharedRunner, "wait_for_late_calls", call_late)

        assert problems(explore("--max-runs 0 --settle 10ms")) == ["leak CreateVolume"]


@pytest.mark.parametrize("function", [(plan.Plan, "injections"), (output, "text_lines")])
def test_internal_error_does_not_look_like_a_finding(run_explore, monkeypatch, function):
    monkeypatch.setattr(*function, lambda *_: 1 / 0)

    result = run_explore("--max-runs 0")

    assert result.exit_code == 2
    assert "ZeroDivisionError" in result.stderr
