"""`explore --known` fails only on new findings, and `--write-known` records the current ones."""

import json
import shlex
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from xml.etree import ElementTree

import pytest
import yaml

from mockdriver.explore import known_file
from mockdriver.explore.known_findings import Entry, KnownFindings, Observation, RunName
from mockdriver.explore.problems import Category, Problem
from mockdriver.validation.errors import ScenarioErrors
from tests.explore import orchestrator

LEAKY = "orchestrator new-name-on-retry"
LOST = "--only CreateVolume:1:lost"
FILE = Path("known.yaml")
KNOWN = f"--known {FILE}"
ENTRY = "- faults: CreateVolume:1:lost\n  problems: leak CreateVolume\n"


def stuck(count):
    lines = "stuck: x\\n" * count
    check = f"[ -z $MOCKDRIVER_RUN_FAULT ] || printf '{lines}' >$MOCKDRIVER_RUN_REPORT/problems"
    return shlex.quote(f"--check={check}")


def test_written_findings_no_longer_fail_and_take_one_line(run_explore):
    options = "--rpc CreateVolume --kind lost --kind timeout --workload create"
    assert run_explore(f"{options} --write-known {FILE}", LEAKY).exit_code == 0

    result = run_explore(f"{options} {KNOWN}", LEAKY)

    faults = ["CreateVolume:1:lost", "CreateVolume:1:timeout"]
    assert yaml.safe_load(FILE.read_text()) == [
        {"workload": "create", "faults": faults, "problems": ["leak CreateVolume"]}
    ]
    assert result.exit_code == 0
    assert result.stdout == f"Known findings: {', '.join(faults)}\n3 runs: 1 passed, 2 known\n"


def test_json_and_junit_mark_a_known_finding_with_its_reason(explore_json):
    FILE.write_text(f"{ENTRY}  reason: “by design” — see the issue\n")

    report = explore_json(f"{LOST} {KNOWN} --junit junit.xml", LEAKY)

    assert (report["findings"], report["runs"][1]["outcome"]) == ([], "known")
    assert report["known"][0]["reasons"] == ["“by design” — see the issue"]
    skipped = ElementTree.parse("junit.xml").find(".//skipped")
    assert skipped.get("message") == "Known finding: “by design” — see the issue"


@pytest.mark.parametrize(("count", "exit_code"), [(1, 0), (2, 0), (3, 1)])
def test_one_more_problem_under_a_known_fault_is_new(run_explore, count, exit_code):
    run_explore(f"{LOST} {stuck(2)} --write-known {FILE}")

    result = run_explore(f"{LOST} {stuck(count)} {KNOWN}")

    assert result.exit_code == exit_code
    assert ("new: reported stuck; the rest is known" in result.stdout) == bool(exit_code)


@pytest.mark.parametrize(
    ("text", "exit_code"),
    [
        (ENTRY.replace("CreateVolume:1:lost", "Create*:*:lost"), 0),
        (ENTRY.replace("CreateVolume:1:lost", "'*'") + "  workload: '*'", 0),
        (ENTRY.replace("faults", "Fault"), 0),
        (ENTRY.replace(":1:", ":2:"), 1),
        (ENTRY.replace("lost", "lo*t*x"), 1),
        (ENTRY.replace("leak", "unreturned-id"), 1),
        (f"{ENTRY}  workload: other", 1),
        (f"{ENTRY}  test: other", 1),
        ("# nothing yet", 1),
    ],
)
def test_entry_applies_only_to_what_it_names(run_explore, text, exit_code):
    FILE.write_text(text)

    assert run_explore(f"{LOST} {KNOWN}", LEAKY).exit_code == exit_code


def test_entry_matches_although_a_repeated_call_has_moved_its_fault(run_explore, monkeypatch):
    def repeat_a_call(co, directory):
        fields = {"name": "first", "volume_capabilities": [orchestrator.ACCESS]}
        for _ in range(2):
            volume = co.call("CreateVolume", **fields).volume
        co.undo.append(("DeleteVolume", {"volume_id": volume.volume_id}))
        co.create()

    monkeypatch.setattr(orchestrator.Orchestrator, "use_one_volume", repeat_a_call)
    FILE.write_text(ENTRY.replace(":1:", ":2:"))

    result = run_explore(f"--rpc CreateVolume --kind lost {KNOWN}", LEAKY)

    assert result.stdout == "Known findings: CreateVolume:3:lost\n4 runs: 3 passed, 1 known\n"
    assert "calls: CreateVolume:2:lost\n" in run_explore("--only CreateVolume:3:lost", LEAKY).stdout


def test_only_an_entry_that_was_run_is_listed_as_no_longer_occurring(run_explore):
    others = [
        f"{ENTRY}  intermittent: true\n",
        f"{ENTRY}  workload: other\n",
        ENTRY.replace("lost", "timeout"),
        ENTRY.replace(":1:", ":9:"),
    ]
    FILE.write_text("".join([ENTRY, *others]))

    result = run_explore(f"{LOST} --only CreateVolume:9:lost {KNOWN}")

    assert result.exit_code == 0
    assert result.stdout.endswith("no longer occur:\n  CreateVolume:1:lost: leak CreateVolume\n")


def test_allowance_that_no_run_used_is_listed(explore_json):
    FILE.write_text(f"{ENTRY}  intermittent: true\n{ENTRY}  workload: '*'\n{ENTRY}{ENTRY}")

    report = explore_json(f"{LOST} {KNOWN}", LEAKY)

    spare = {"test": "", "fault": "CreateVolume:1:lost", "problems": ["leak CreateVolume"]}
    assert (report["no_longer_occur"], report["unused"]) == ([spare], [spare, spare])


def test_entries_that_cannot_match_get_a_warning(explore_json):
    flawed = {
        ("CreateVolume:1:lost", "leak"): "name one problem",
        ("CreateVolume:1:lost", "reported stuck/*"): "without a wildcard",
        ("CreateVolume:1:lost", "leak DeleteVolume"): 'unknown creating RPC "DeleteVolume"',
        ("CreateVolume:1:lost", "violation second-node"): 'unknown rule "second-node"',
        ("CreateVolume:1:lost", "hang CreateVolume"): 'nothing may follow "hang"',
        ("CreateVolume:1:lost", "warning no-deadline at Create"): 'unknown RPC "Create"',
        ("createvolume:1:lost", "hang"): 'did you mean "CreateVolume"',
        ("CreateVolume:*:refuse", "hang"): 'did you mean "refused"',
        ("DeleteVolume:1:outage", "hang"): "outage does not apply",
        (("CreateVolume:2:slow", "CreateSnapshot:*"), "hang"): "2:slow, CreateSnapshot:* cannot",
    }
    not_selected = ["DeleteVolume:1:slow", "CreateVolume:*:kill-after", "api/pods:1:x", "*-write"]
    entries = [*flawed, (not_selected, "hang"), ("*:slow", "warning no-deadline at Probe")]
    FILE.write_text(json.dumps([{"fault": fault, "problem": text} for fault, text in entries]))

    report = explore_json(f"{LOST} {KNOWN}")

    assert (report["exit_code"], report["no_longer_occur"]) == (0, [])
    for expected, warning in zip(flawed.values(), report["warnings"], strict=True):
        assert expected in warning


@pytest.mark.parametrize("entry", [ENTRY.replace(":1:", ":7:"), f"{ENTRY}  test: old_name\n"])
def test_moved_finding_fails_and_prints_the_entry_to_use(run_explore, entry):
    FILE.write_text(f"{entry}  reason: 'see #1'\n")

    result = run_explore(f"{LOST} {KNOWN}", LEAKY)

    assert result.exit_code == 1
    assert yaml.safe_load(result.stdout.partition("has moved, use this entry:")[2]) == [
        {"faults": ["CreateVolume:1:lost"], "problems": ["leak CreateVolume"], "reason": "see #1"}
    ]
    written = run_explore(f"{LOST} --write-known {FILE}", LEAKY).output
    assert "added 1 known finding" in written
    assert "use this entry" not in written


@pytest.mark.parametrize("options", ["", "--repeat 2"])
def test_finding_that_does_not_recur_is_written_as_intermittent(run_explore, options):
    first_time = "--check '[ -z $MOCKDRIVER_RUN_FAULT ] || ! mkdir seen'"

    run_explore(f"{LOST} {first_time} {options} --write-known {FILE}")

    assert [entry.intermittent for entry in known_file.read(FILE)] == [True]


def test_intermittent_problem_without_faults_does_not_hide_that_of_a_fault(run_explore):
    FILE.write_text("- {faults: without faults, problems: check 1, intermittent: true}")

    result = run_explore(f"{LOST} --check false {KNOWN}")

    assert result.stdout.startswith("FINDING: CreateVolume:1:lost\n")


def test_gate_that_reaches_no_fault_fails(run_explore):
    FILE.write_text(ENTRY)

    assert run_explore(f"--only CreateVolume:9:lost {KNOWN}").exit_code == 2


def observed(fault, *subjects):
    problems = [Problem(Category.LEAK, subject) for subject in subjects]
    return Observation(RunName("", fault, fault), problems, bool(problems), is_doubtful=False)


def warned(name, rpcs, fault="without faults"):
    problems = [Problem(Category.WARNING, name, rpc) for rpc in rpcs]
    return Observation(RunName("", fault, fault), problems, is_finding=True, is_doubtful=False)


@pytest.mark.parametrize(
    ("allowed", "run", "new_at"),
    [
        (["no-deadline at A"], warned("no-deadline", "AAAB"), "B"),
        (["second-node at A"], warned("second-node", "AAAB"), "B"),
        (["no-deadline at A"], warned("no-deadline", "AB", "A:1:lost"), "B"),
        (["second-node at A"], warned("second-node", "A", "A:1:lost"), "A"),
        # As 0.4.0 wrote them.
        (["no-deadline"], warned("no-deadline", "AAB"), ""),
        (["no-deadline"], warned("no-deadline", "C", "A:1:lost"), ""),
        # As 0.5.0 wrote them.
        (["no-deadline"] * 3, warned("no-deadline", "AAB"), ""),
        (["second-node"] * 2, warned("second-node", "AAB"), "B"),
    ],
)
def test_known_warning_excuses_the_rpcs_that_it_names(allowed, run, new_at):
    entry = Entry(faults="without faults", problems=[f"warning {name}" for name in allowed])
    known = KnownFindings([entry])

    assert [problem.rpc for problem in known.new_problems(run.name, run.problems)] == list(new_at)
    assert known.unused([run]) == []


@pytest.mark.parametrize("text", ["", "- {faults: without faults, problems: warning no-deadline}"])
def test_update_writes_a_warning_once_for_each_rpc(tmp_path, text):
    (path := tmp_path / FILE).write_text(text)

    known_file.update(path, "", [warned("no-deadline", "AAAB")])

    [entry] = known_file.read(path)
    assert entry.problems == ("warning no-deadline at A", "warning no-deadline at B")
    assert known_file.update(path, "", [warned("no-deadline", "ABB")]) == (0, 0)


@pytest.mark.parametrize(
    ("second", "is_moved"),
    [
        (observed("A:2:lost", "A"), True),
        (observed("A:2:lost", "B"), False),
        (observed("A:2:lost", "A")._replace(is_doubtful=True), False),
    ],
)
def test_update_removes_an_intermittent_entry_only_if_it_has_moved(tmp_path, second, is_moved):
    path = tmp_path / FILE
    path.write_text("- {faults: 'A:1:lost', problems: leak A, intermittent: true}")

    changes = known_file.update(path, "", [observed("A:1:lost"), second])

    assert changes == (1, int(is_moved))


ANNOTATED = """\
# Ours.

- faults: A:1:lost
  problems: [leak A]
  reason: |
    Two lines,
    and a #.
# Gone soon?
- faults: B:1:lost
  problems: leak B
- {workload: other, faults: "C:1:lost", problems: leak C}
"""


@pytest.mark.parametrize("newline", ["\n", "\r\n"])
def test_update_keeps_what_people_wrote(tmp_path, newline):
    path = tmp_path / FILE
    plain = "- faults:\n  - C:1:lost\n  - D:1:lost\n  problems:\n  - leak C\n# The end."
    path.write_text(ANNOTATED + plain, newline=newline)
    runs = [observed("A:1:lost", "A", "A"), observed("B:1:lost"), observed("C:1:lost")]

    changes = known_file.update(path, "", runs)

    expected = (
        f"{ANNOTATED}# The end.\n\n"
        "- faults:\n  - D:1:lost\n  problems:\n  - leak C\n\n"
        "- faults:\n  - A:1:lost\n  problems:\n  - leak A\n"
    )
    assert changes == (1, 1)
    assert path.read_bytes().decode() == expected.replace("\n", newline)
    assert known_file.update(path, "", runs) == (0, 0)


@pytest.mark.parametrize(
    "text",
    [
        json.dumps([{"faults": "A:1:lost", "problems": "leak A", "reason": "why"}]),
        "  - faults: A:1:lost\n    problems: leak A\n    reason: why",
        "---\n- {faults: A:1:lost, problems: leak A, reason: why}\n...\n",
        '# Ours.\n[{faults: "A:1:lost", problems: leak A, reason: why}]',
    ],
)
def test_update_handles_other_layouts(tmp_path, text):
    (path := tmp_path / FILE).write_text(text)

    known_file.update(path, "", [observed("B:1:lost", "B")])

    entries = [(entry.faults, entry.reason) for entry in known_file.read(path)]
    assert entries == [(("A:1:lost",), "why"), (("B:1:lost",), "")]


@pytest.mark.parametrize(
    "ending",
    [
        "  reason: |\n    no final newline",
        "  reason: >\n    a trailing space \n",
        "  reason: |+ # kept\n    blank lines\n\n\n",
        "  reason: see issue #123\n... # the end\n# after the end\n",
        "- fault: B:1:lost  # an alias\n  problems: *p\n",
        "- fault: B:1:lost\n  problems: &q [hang]\n- fault: D:1:lost\n  problems: *q\n",
    ],
)
def test_update_only_adds_lines_to_an_annotated_file(tmp_path, ending):
    text = f"- fault: A:1:lost  # only on the old backend\n  problems: &p [hang]\n{ending}"
    (path := tmp_path / FILE).write_text(text)

    known_file.update(path, "", [observed("B:1:lost"), observed("C:1:lost", "C")])

    before, after = path.read_text().split("\n- faults:\n  - C:1:lost\n  problems:\n  - leak C\n")
    assert (before + after).splitlines() == text.splitlines()


def test_update_that_would_lose_a_comment_is_refused(tmp_path):
    text = '[\n  {faults: "A:1:lost", problems: hang},  # why\n]\n'
    (path := tmp_path / FILE).write_text(text)

    with pytest.raises(ScenarioErrors, match="without losing its comments"):
        known_file.update(path, "", [observed("B:1:lost", "B")])

    assert path.read_text() == text


def test_parallel_explorations_can_update_one_file(tmp_path):
    path, workloads = tmp_path / FILE, list("abcdefgh")

    with ThreadPoolExecutor(8) as threads:
        for name in workloads:
            threads.submit(known_file.update, path, name, [observed("A:1:lost", "A")])

    assert sorted(entry.workload for entry in known_file.read(path)) == workloads


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("scenario: mine", "known.yaml:1:1: file: expected a list of known findings"),
        ("- text", "[0]: expected a mapping"),
        ("- faults: A:1:b", "[0].problems: this key is required"),
        (f"{ENTRY}  reasn: x", 'known.yaml:3:3: [0]: unknown key "reasn", did you mean "reason"?'),
        (f"{ENTRY}  faults: A:1:b", 'duplicate key "faults"'),
        (f"{ENTRY}  intermittent: maybe", '"maybe" is not allowed; expected true or false'),
        (ENTRY.replace("leak", "leek"), 'unknown kind of problem "leek"'),
        (ENTRY.replace("leak", "leak volume at"), "expected one problem"),
        (ENTRY.replace(":1:", " "), "expected RPC:POSITION:KIND"),
        ("- faults: *:1:lost", "quote a value that starts with *"),
        ("- faults: &a [*a]", "invalid YAML"),
        ("[" * 5000, "nested too deeply"),
        (f"{ENTRY}<<<<<<< HEAD\n=======\n>>>>>>> b\n", ":3:1: file: unresolved merge conflict"),
        ("\0", "invalid YAML"),
    ],
    ids=lambda value: value[:20],
)
def test_invalid_file_is_explained_and_not_overwritten(run_explore, text, error):
    FILE.write_text(text)

    result = run_explore(f"--write-known {FILE}", LEAKY)

    assert (result.exit_code, FILE.read_text()) == (2, text)
    assert error in result.stderr


def test_missing_file_is_an_error(run_explore):
    result = run_explore(KNOWN)

    assert result.exit_code == 2
    assert "cannot read the file: No such file" in result.stderr
