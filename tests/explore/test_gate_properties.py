"""Properties of the verdicts and the known findings, over generated runs of a simulated CO."""

from collections import Counter
from random import Random
from typing import NamedTuple

import pytest

from mockdriver.client import Call
from mockdriver.control.v1 import journal_pb2 as pb
from mockdriver.explore.call_identity import stable_fault_name
from mockdriver.explore.command import Exit
from mockdriver.explore.kinds import KINDS, Injection, run_name
from mockdriver.explore.known_findings import KnownFindings, Observation, RunName
from mockdriver.explore.problems import Criteria
from mockdriver.explore.run import Run
from tests.seeds import seeds

pytestmark = pytest.mark.parametrize("seed", seeds(20))

GATE = Criteria(strict=True, thorough=True)
LOOKUP = "ControllerGetNodeInfo"
HABITS = ("field-value", "no-deadline")
"""Bugs that show in every attempt of an operation."""
REACTIONS = ("leaks", "fails")
"""Bugs that show when an operation gets an error."""


class Operation(NamedTuple):
    rpc: str
    request: dict
    sent: int = 1
    """How often the CO sends it, because its cache lags."""


def workload(random):
    """Use two volumes, which may have the same name, and look the node up at random moments."""
    operations = []
    for volume_id in ("vol-1", "vol-2"):
        attachment = {"volume_id": volume_id, "node_id": "node"}
        for rpc, request in (
            ("CreateVolume", {"name": random.choice("ab")}),
            ("ControllerPublishVolume", attachment),
            ("ControllerUnpublishVolume", attachment),
            ("DeleteVolume", {"volume_id": volume_id}),
        ):
            operations += [Operation(LOOKUP, {"node_id": "node"})] * random.choice([0, 0, 1, 2])
            operations.append(Operation(rpc, request, random.choice([1, 1, 2])))
    return operations


def random_bugs(random, operations, names):
    return {(random.randrange(len(operations)), random.choice(names)) for _ in range(6)}


def simulate(operations, bugs, faulted=None, repeat=0):
    """Return a run in which one call of the operation with the index `faulted` fails twice."""
    calls, occurrences, injection, created = [], [], None, 0
    for index, (rpc, request, sent) in enumerate(operations):
        codes = ["OK"] * sent
        created += rpc == "CreateVolume"
        if index == faulted:
            position = sum(call.rpc == rpc for call in calls) + repeat + 1
            injection = Injection(rpc, position, KINDS["twice"])
            codes[repeat:repeat] = ["INTERNAL"] * 2
        for code in codes:
            message = pb.Call(sequence=len(calls) + 1, rpc=rpc, code=code)
            message.request.update(request)
            if (rpc, code) == ("CreateVolume", "OK"):
                message.response.update({"volume": {"volume_id": f"vol-{created}"}})
            calls.append(Call(message))
            names = [name for name in HABITS if (index, name) in bugs]
            occurrences += [pb.Occurrence(name=name, sequence=len(calls)) for name in names]
    leak = pb.Leak(kind="volume", rpc="CreateVolume", acknowledged=True)
    return Run(
        injection=injection,
        exit=Exit(int((faulted, "fails") in bugs), "", 0),
        after=0,
        calls=calls,
        faulted=[call for call in calls if call.code != "OK"],
        taken=[],
        was_reached=injection is not None,
        held=None,
        check=None,
        leaks=[leak] if (faulted, "leaks") in bugs else [],
        violations=Counter(item.name for item in occurrences if item.name == "field-value"),
        warnings=Counter(item.name for item in occurrences if item.name == "no-deadline"),
        optional_warnings={},
        occurrences=occurrences,
    )


def explore(operations, bugs):
    """Return each run's observation, with the index of the operation that got its fault."""
    baseline = simulate(operations, bugs)
    faults = [(index, n) for index, item in enumerate(operations) for n in range(item.sent)]
    observations = []
    for index, repeat in [(None, 0), *faults]:
        run = simulate(operations, bugs, index, repeat)
        problems = GATE.problems(run, baseline if run.injection else None)
        name = RunName("", run_name(run.injection), stable_fault_name(run))
        observations.append((index, Observation(name, problems, bool(problems), is_doubtful=False)))
    return observations


def accept(operations, bugs):
    observations = [item for _, item in explore(operations, bugs)]
    return KnownFindings(KnownFindings().missing_entries(observations))


def failing(known, operations, bugs):
    """Return the operations whose faults fail the gate. None is the run without faults."""
    runs = explore(operations, bugs)
    return {index for index, item in runs if known.new_problems(item.name, item.problems)}


def test_correct_retry_adds_no_problem(seed):
    operations = workload(random := Random(seed))

    assert failing(KnownFindings(), operations, random_bugs(random, operations, HABITS)) == {None}


def test_entry_excuses_exactly_one_operation_however_the_calls_repeat(seed):
    operations = workload(Random(seed))
    without_repeats = [operation._replace(sent=1) for operation in operations]
    runs = explore(operations, {(index, "leaks") for index in range(len(operations))})[1:]

    for index in range(len(operations)):
        known = accept(without_repeats, {(index, "leaks")})

        assert {n for n, run in runs if not known.new_problems(run.name, run.problems)} == {index}


def test_one_more_bug_fails_the_gate(seed):
    operations = workload(random := Random(seed))
    bugs = random_bugs(random, operations, HABITS + REACTIONS)
    known = accept(operations, bugs)
    # An entry allows a habit in all calls of its RPC, so that it fits a test of any size.
    habits = [(operations[index].rpc, name) for index, name in bugs if name in HABITS]

    assert not failing(known, operations, bugs)
    for index, name in random_bugs(random, operations, HABITS + REACTIONS) - bugs:
        if (operations[index].rpc, name) not in habits:
            assert failing(known, operations, {*bugs, (index, name)}), (operations[index], name)
