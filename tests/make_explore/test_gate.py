"""How --component tells a regression from a race, and a difference from noise."""

import itertools
import json
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from cluster.objects.events import event_lines
from e2e.explore.families.catalog import ERRORS
from e2e.explore.gate.causes import cause_lines
from e2e.explore.gate.comparison import differences, read_runs
from e2e.explore.gate.gate import exit_code, report_lines, verdict_lines
from e2e.explore.gate.jobs import interruptible
from e2e.explore.gate.judge import Judge, Verdict
from e2e.explore.run import facts
from e2e.explore.supervisor.session import Job
from e2e.explore.verdicts import sidecar_checks
from e2e.explore.workloads.catalog import WORKLOADS

FAULT, LEAK, EXIT = "CreateVolume:1:lost", "leak CreateVolume", "reported exited/csi-provisioner"
STALL = "the workload fails without faults"


@pytest.fixture
def job(tmp_path):
    return Job(WORKLOADS["provision"], ERRORS, tmp_path, ["--reproduce-as=make {}"])


def build(problems):
    """Return a build whose successive runs have these problems, and then none."""
    runs = itertools.chain(problems, itertools.repeat(None))

    def run(job):
        count = int(dict(option.split("=", 1) for option in job.options).get("--repeat", 1))
        seen = list(filter(None, itertools.islice(runs, count)))
        findings = [
            {
                "faults": [FAULT],
                "new": [each],
                "confirmed": False,
                "frequency": {FAULT: {"seen": seen.count(each)}},
            }
            for each in set(seen)
        ]
        error = STALL if STALL in seen else ""
        job.directory.mkdir(parents=True, exist_ok=True)
        job.report.write_text(error)
        job.output.write_text(json.dumps({"runs": [FAULT], "findings": findings, "error": error}))
        return 2 if error else int(bool(seen))

    return run


@pytest.mark.parametrize(
    ("own", "pinned", "code"),
    [
        pytest.param([], [LEAK] * 9, 0, id="a fix"),
        pytest.param([LEAK] * 9, [], 1, id="a regression"),
        pytest.param([LEAK] * 9, [EXIT] * 9, 1, id="a regression beside another bug"),
        pytest.param([LEAK] * 9, [None] * 7 + [LEAK], 0, id="a race of the pinned build"),
        pytest.param([LEAK, None, LEAK], [], 0, id="a rare race"),
        pytest.param([EXIT], [], 1, id="one crash"),
        pytest.param([EXIT], [EXIT], 0, id="a crash of both builds"),
        pytest.param([STALL], [], 0, id="a race in the first run"),
        pytest.param([STALL] * 9, [], 1, id="a broken workload"),
        pytest.param([STALL] * 9, [STALL] * 9, 2, id="a broken setup"),
        pytest.param([LEAK] + [STALL] * 9, [], 2, id="no rerun of the user's build"),
        pytest.param([LEAK] * 9, [STALL] * 9, 2, id="no rerun of the pinned build"),
        pytest.param([EXIT], [None] * 2 + [STALL] * 99, 2, id="too few pinned reruns"),
    ],
)
def test_only_what_the_build_causes_is_a_finding(job, own, pinned, code):
    judge = Judge(build(own), build(pinned), compares=True, excuses=True)

    assert exit_code([judge.with_faults(job, ["lost"])], fails_on_difference=False) == code


def test_broken_workload_is_proven_once_and_never_compared(job):
    own, pinned = Mock(wraps=build([STALL] * 99)), Mock(wraps=build([]))
    judge = Judge(own, pinned, compares=True, excuses=True)

    first = judge.without_faults(job, ["foreign-metadata"])
    second = judge.with_faults(job, ["lost"])

    assert (own.call_count, pinned.call_count) == (3, 1)
    assert [finding["new"] for finding in first.findings] == [["failure"]]
    assert second == Verdict(job, is_skipped=True)


def test_concurrent_jobs_share_the_proof_of_a_broken_workload(job):
    parts = [job._replace(directory=job.directory / f"part-{number}") for number in range(7)]
    all_started, pinned = threading.Barrier(len(parts), timeout=60), Mock(wraps=build([]))

    def own(started):
        if started.directory.name.startswith("part-"):
            all_started.wait()
        return build([STALL])(started)

    judge = Judge(own, pinned, compares=True, excuses=True)
    with ThreadPoolExecutor(len(parts)) as pool:
        verdicts = list(pool.map(lambda part: judge.with_faults(part, ["lost"]), parts))

    assert sum(len(verdict.findings) for verdict in verdicts) == pinned.call_count == 1


def test_interrupt_keeps_the_results_and_starts_nothing(job):
    stop, started = threading.Event(), []

    def leak_until_stopped(job):
        started.append(job)
        build([LEAK])(job)
        stop.set()
        return 130

    stopped = interruptible(leak_until_stopped, stop)
    judge = Judge(stopped, stopped, compares=True, excuses=True)
    running = judge.with_faults(job, ["lost"])
    queued = judge.with_faults(job._replace(directory=job.directory / "queued"), ["lost"])
    verdicts = [Verdict(job, 5), running, queued]

    assert (len(started), running.runs, queued.runs) == (1, 1, 0)
    assert [finding["new"] for _, finding in running.excused] == [[LEAK]]
    assert list(verdict_lines(verdicts, exit_code(verdicts, fails_on_difference=False)))[-2:] == [
        "1 of 3 jobs finished",
        "INTERRUPTED: the results are incomplete (exit code 130)",
    ]


@pytest.mark.parametrize(
    ("fails", "code", "verdict"), [(False, 0, "PASSED"), (True, 3, "FAILED: the builds differ")]
)
def test_difference_fails_only_on_request(job, fails, code, verdict):
    verdicts = [Verdict(job, differences=["+ a"])]

    assert exit_code(verdicts, fails_on_difference=fails) == code
    ending = list(verdict_lines(verdicts, code))[-2:]
    assert ending == ["Differences in: provision", f"{verdict} (exit code {code})"]


@pytest.mark.parametrize(
    ("fact", "own", "pinned", "signs"),
    [
        ("object a", 6, 0, "+"),
        ("object a", 0, 6, "-"),
        ("object a", 5, 0, ""),
        ("object a", 6, 1, ""),
        ("request a", 3, 6, "-"),
        ("request a", 2, 0, ""),
        ("request a", 0, 5, ""),
    ],
)
def test_fact_that_depends_on_timing_is_no_difference(fact, own, pinned, signs):
    runs = ([{fact}] * count + [set()] * (6 - count) for count in (own, pinned))

    assert differences(*runs) == [f"{sign} {fact}" for sign in signs]


def recording_build(run_facts):
    """Return a build whose successive runs each have one of these facts, over and over."""
    runs = enumerate(itertools.cycle(run_facts))

    def run(job):
        # The first job has the run without faults, and that with foreign metadata.
        count = int(dict(option.split("=", 1) for option in job.options).get("--repeat", 2))
        for number, fact in itertools.islice(runs, count):
            Path(job.variables[facts.DIRECTORY_VARIABLE], f"{number}.txt").write_text(fact)
        return build([])(job)

    return run


@pytest.mark.parametrize(
    ("own", "pinned", "runs", "expected"),
    [
        pytest.param("a", "a", [2, 1], [], id="equal builds"),
        pytest.param("a", "ba", [2, 3], [], id="a race of the pinned build"),
        pytest.param("aab", "b", [6, 6], [], id="a race of the user's build"),
        pytest.param("a", "b", [6, 6], ["+ a", "- b"], id="a change"),
    ],
)
def test_comparison_continues_only_while_a_difference_remains(job, own, pinned, runs, expected):
    judge = Judge(recording_build(own), recording_build(pinned), compares=True, excuses=True)

    assert judge.without_faults(job, ["foreign-metadata"]).differences == expected
    assert [len(read_runs(job.directory / name)) for name in ("facts", "pinned-facts")] == runs


def test_facts_keep_sizes_but_not_ids_or_times():
    item = {"id": "vol-1a2b3c-00000007", "class": "mock-12", "size": 2**30, "creationTime": 5}

    found = [facts.without_ids(fact, "mock-12") for fact in facts.flatten("v", item)]

    assert found == [
        'v.id = "vol-ID"',
        'v.class = "mock"',
        "v.size = 1073741824",
        "v.creationTime is set",
    ]


def test_distinct_generated_names_stay_distinct():
    identities = [("Claim", "w-bbbbbbbb", "1-1"), ("Claim", "w-aaaaaaaa", "2-2")]
    response = {"volume": {"volume_id": "vol-00000007"}}
    names = facts.stable_names(
        identities, [SimpleNamespace(request={"name": "pvc-2-2"}, response=response)]
    )
    noted = ["a w-aaaaaaaa", "b w-bbbbbbbb", "c vol-00000007", "d csi-11111111", "d csi-22222222"]

    assert list(facts.comparable(noted * 2, names, "mock-1")) == [
        "a Claim-2",
        "b Claim-1",
        "c id-of-pvc-uid-of-Claim-2",
        "d csi-ID",
        "2 different IDs in d csi-ID",
    ]


@pytest.mark.parametrize(("seconds", "count"), [(5, 3), (100, 0)])
def test_repeats_are_a_loop_only_in_a_short_time(seconds, count):
    logs = {"csi-resizer": b"I1227 1 controller.go:12] syncing\n" * 2000}
    requests = {"csi-resizer PATCH /a": 200, "kubelet PATCH /b": 200}
    calls = [SimpleNamespace(rpc="ControllerExpandVolume", request={})] * 60

    found = sidecar_checks.repetitions(logs, requests, calls, seconds)

    assert [name for name, _ in found] == ["csi-resizer"] * count


def test_modified_cache_is_reported_with_its_kind():
    logs = {Path("csi-resizer.log"): b"panic: cache *v1.PersistentVolume modified\n"}

    assert sidecar_checks.mutated_caches(logs) == {"csi-resizer": "PersistentVolume"}


def test_finding_names_the_missing_permission(job):
    message = 'User "csi-resizer" cannot list resource "pods" in API group ""'
    (job.directory / "logs").mkdir()
    (job.directory / "logs/csi-resizer.log").write_text(f"err={json.dumps(message)}\n" * 2)
    judge = Judge(build([STALL] * 9), build([]), compares=True, excuses=True)

    lines = report_lines([judge.with_faults(job, ["lost"])])

    assert [line for line in lines if "RBAC" in line] == [f"  RBAC: {message}"]


@pytest.mark.parametrize(
    ("log", "cause"),
    [
        ("started\n", "Warning Event of Pod web: Reason: message 1"),
        ("started\npanic: nil map\n\ngoroutine 1\n", "csi-resizer: panic: nil map"),
    ],
)
def test_finding_names_its_panic_or_newest_warning(job, log, cause):
    about = {"involvedObject": {"kind": "Pod", "name": "web"}, "reason": "Reason"}
    events = [
        about | {"eventTime": f"12:0{minute}", "type": kind, "message": f"message {minute}"}
        for minute, kind in enumerate(["Warning", "Warning", "Normal"])
    ]
    (evidence := job.directory / "run/evidence").mkdir(parents=True)
    (evidence / "events-before-cleanup.txt").write_text("\n".join(event_lines(events)))
    (evidence / "csi-resizer.log").write_text(log)
    judge = Judge(build([STALL] * 9), build([]), compares=True, excuses=True)

    assert f"  likely cause: {cause}" in report_lines([judge.with_faults(job, ["lost"])])


@pytest.mark.parametrize(
    ("saved", "cause"),
    [
        ([], "the step"),
        (["objects-at-stall", "stuck-objects"], "the step"),
        (["stuck-objects"], "the cleanup"),
    ],
)
def test_event_of_the_cleanup_explains_only_a_stuck_cleanup(tmp_path, saved, cause):
    (tmp_path / "events-before-cleanup.txt").write_text("12:00 Warning the step\n")
    (tmp_path / "events.txt").write_text("12:00 Warning the step\n12:01 Warning the cleanup\n")
    for name in saved:
        (tmp_path / f"{name}.yaml").touch()

    assert list(cause_lines(tmp_path, tmp_path)) == [f"likely cause: Warning Event of {cause}"]
