"""How --component compares API errors and numbers of attempts under faults."""

import itertools
import json
from pathlib import Path
from types import SimpleNamespace

import pytest

from e2e.explore.families.catalog import ERRORS
from e2e.explore.gate.judge import Judge
from e2e.explore.run import attempts
from e2e.explore.run.run_record import COMPONENTS_VARIABLE, run_record
from e2e.explore.supervisor.session import Job
from e2e.explore.workloads.catalog import WORKLOADS

FAULT = "DeleteVolume:1:lost"
WRITE = "csi-attacher PATCH /pv"
INVALID, CONFLICT = f"{WRITE} rejected with 422", f"{WRITE} rejected with 409"


class Build:
    """A build whose successive runs have these counts of a request, over and over."""

    def __init__(self, request, counts):
        self.request, self.counts, self.jobs = request, itertools.cycle(counts), 0

    def __call__(self, job):
        self.jobs += 1
        repeat = int(dict(option.split("=", 1) for option in job.options).get("--repeat", 1))
        runs = [[FAULT, {self.request: next(self.counts)}] for _ in range(repeat)]
        job.directory.mkdir(parents=True, exist_ok=True)
        Path(job.variables[attempts.FILE_VARIABLE]).write_text("\n".join(map(json.dumps, runs)))
        job.output.write_text(json.dumps({"runs": runs, "findings": [], "error": ""}))
        return 0


def differences(own, pinned, directory, jobs=1):
    judge = Judge(own, pinned, compares=True, excuses=True)
    planned = (Job(WORKLOADS["attach"], ERRORS, directory / str(n), []) for n in range(jobs))
    return [text for job in planned for text in judge.with_faults(job, ["lost"]).differences]


@pytest.mark.parametrize(
    ("name", "own", "pinned", "expected"),
    [
        (INVALID, [1], [0], "1 time instead of 0"),
        (INVALID, [76], [2], "76 times instead of 2"),
        (INVALID, [76, 76, 0, 76, 76], [0], "76 times instead of 0"),
        (CONFLICT, [76], [0], "76 times instead of 0"),
        (WRITE, [20], [5], "20 times instead of 5"),
        (WRITE, [20], [6], None),
        (CONFLICT, [19], [0], None),
        (INVALID, [9], [0] * 7 + [1], None),
        (INVALID, [1, 1, 0, 1, 0], [0], None),
    ],
)
def test_only_a_large_difference_that_recurs_is_reported(tmp_path, name, own, pinned, expected):
    found = differences(Build(name, own), Build(name, pinned), tmp_path, jobs=2)

    assert found == ([f"+ {name}: {expected} ({FAULT})"] if expected else [])


@pytest.mark.parametrize(
    ("counts", "reruns"),
    [
        pytest.param([0], 0, id="no error"),
        pytest.param([1], 2, id="an error of both builds"),
        pytest.param([1, 0], 3, id="a race"),
    ],
)
def test_equal_builds_need_few_reruns(tmp_path, counts, reruns):
    own, pinned = Build(INVALID, counts), Build(INVALID, counts)

    assert differences(own, pinned, tmp_path, jobs=10) == []
    assert own.jobs + pinned.jobs == 10 + reruns


@pytest.mark.parametrize("has_given_up", [False, True])
def test_run_saves_the_highest_count_for_one_object(tmp_path, monkeypatch, has_given_up):
    monkeypatch.setenv(attempts.FILE_VARIABLE, str(tmp_path / "attempts"))
    monkeypatch.setenv(COMPONENTS_VARIABLE, "csi-attacher")
    monkeypatch.setenv("MOCKDRIVER_RUN_DIRECTORY", str(tmp_path))
    monkeypatch.setenv("MOCKDRIVER_RUN_FAULT", FAULT)
    with run_record() as record:
        record.has_given_up = has_given_up
    rpc = "ControllerPublishVolume"
    calls = [SimpleNamespace(rpc=rpc, request={"volume_id": id}, node_id="") for id in "aab"]
    requests = {f"{WRITE}/pvc-11111111": 5, f"{WRITE}/w-22222222": 3, "csi-resizer PATCH /pv": 9}

    attempts.record(
        SimpleNamespace(calls=lambda: calls, namespace="mock-1"), requests, {INVALID: 4}
    )

    retries = {} if has_given_up else {f"{WRITE}/NAME": 5, f"csi-attacher {rpc}": 2}
    assert attempts.read(tmp_path / "attempts") == [(FAULT, {INVALID: 4, **retries})]
