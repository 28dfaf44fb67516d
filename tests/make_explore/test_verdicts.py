"""How `make explore` judges waits, exits and objects. These tests need no cluster."""

from __future__ import annotations

import re
import subprocess
import sys
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace

import pytest

from cluster.builds import node_images
from cluster.exits import Exit
from cluster.processes import Processes
from cluster.waiting import WaitTimeout, wait_until
from e2e.explore.exit_codes import summarize
from e2e.explore.families.actions import ACTIONS
from e2e.explore.families.catalog import FAMILIES
from e2e.explore.run import components, patience
from e2e.explore.run.current_run import has_registered
from e2e.explore.run.patience import Patience
from e2e.explore.run.run_record import RunRecord
from e2e.explore.supervisor.request import KNOWN_FINDINGS
from e2e.explore.workloads import objects as workload_objects
from e2e.explore.workloads.catalog import WORKLOADS, default_names
from e2e.explore.workloads.definition import FamilyName
from mockdriver.explore import known_file
from tools.bootstrap import ROOT


def call(rpc="CreateVolume", code="OK", actions=(), sequence=1, **request):
    return SimpleNamespace(
        rpc=rpc,
        code=code,
        original=SimpleNamespace(applied_faults=[SimpleNamespace(actions=actions)]),
        sequence=sequence,
        request=request,
        node_id="",
        timed_out=False,
    )


@pytest.fixture
def clock(monkeypatch):
    """A clock that only `time.sleep` advances, on a machine whose `slowdown` the test sets."""
    clock = SimpleNamespace(now=0.0, slowdown=1.0)

    def sleep(seconds):
        clock.now += seconds

    monkeypatch.delenv(patience.PATIENCE_VARIABLE, raising=False)
    monkeypatch.setattr(patience, "time", SimpleNamespace(sleep=sleep, monotonic=lambda: clock.now))
    monkeypatch.setattr(patience, "slowdown", lambda: clock.slowdown)
    return clock


@pytest.mark.parametrize(
    "calls_at",
    [
        pytest.param(lambda now: [call(code="RUNNING")], id="a call in flight"),
        pytest.param(lambda now: [call(name=str(now // 10))], id="new calls succeed"),
    ],
)
def test_slow_step_is_not_stuck(clock, calls_at):
    waiting = Patience(lambda: calls_at(clock.now))

    assert waiting.wait_until(lambda: clock.now > 100, "the step")


def test_step_is_not_stuck_while_a_controller_works_through_its_objects(clock):
    waiting = Patience(list, lambda: [f"snapshot-{clock.now // 10}"])

    assert waiting.wait_until(lambda: clock.now > 100, "the step")


def test_object_that_alternates_between_states_is_no_progress(clock):
    waiting = Patience(list, lambda: [int(clock.now) % 2])

    with pytest.raises(WaitTimeout, match="no progress"):
        waiting.wait_until(lambda: clock.now > 30, "the step")


@pytest.mark.parametrize(
    "calls_at",
    [
        pytest.param(lambda now: [], id="no calls"),
        pytest.param(lambda now: [call(code="INTERNAL")] * int(now), id="retries fail"),
        pytest.param(
            lambda now: [call(code="ABORTED", actions=["delay"])] * int(now), id="delayed"
        ),
        pytest.param(lambda now: [call(name="same")] * int(now + 1), id="a call is repeated"),
    ],
)
@pytest.mark.parametrize("slowdown", [1, 4])
def test_step_without_progress_is_stuck_later_on_a_busy_machine(clock, calls_at, slowdown):
    clock.slowdown = slowdown

    with pytest.raises(WaitTimeout, match="no progress in 15 s waiting for: the step"):
        Patience(lambda: calls_at(clock.now)).wait_until(lambda: False, "the step")

    assert clock.now == pytest.approx(15 * slowdown, abs=2 * slowdown)


def test_backoff_of_a_correct_component_extends_the_wait(clock):
    with pytest.raises(WaitTimeout, match="no progress in 25 s"):
        Patience(list).wait_until(lambda: False, "the step", backoff_seconds=10)

    assert clock.now == pytest.approx(25, abs=1)


def test_step_gives_up_on_a_fault_that_fails_five_calls(clock):
    def calls():
        return [call(code="INTERNAL", actions=["code"])] * int(clock.now)

    with pytest.raises(WaitTimeout, match="the fault keeps failing calls"):
        Patience(calls).wait_until(lambda: False, "the step")

    assert int(clock.now) == 5


def test_forked_command_has_the_arguments_variables_output_and_exit_code_of_its_client(tmp_path):
    (tmp_path / "greeting.py").write_text(
        "import os, sys\ndef main(): print(os.environ['WORD'], *sys.argv[1:]); sys.exit('failed')"
    )
    socket, processes = str(tmp_path / "s"), Processes(tmp_path)
    server = [sys.executable, "-m", "e2e.explore.run.fork_server", socket, "greeting"]
    processes.start("server", server, {"PYTHONPATH": f"{ROOT}:{tmp_path}"})
    client = [sys.executable, ROOT / "e2e/explore/run/fork_client.py", socket, "greeting", "a b"]
    try:
        wait_until(Path(socket).exists, "the server is listening")
        result = subprocess.run(
            client, env={"WORD": "hi"}, capture_output=True, text=True, check=False
        )
    finally:
        processes.stop()

    assert (result.returncode, result.stdout, result.stderr) == (1, "hi a b\n", "failed\n")


def test_restart_notes_the_exit_in_the_log(tmp_path):
    processes = Processes(tmp_path)
    process = processes.start("csi-resizer", ["sh", "-c", "printf unfinished; exit 3"])
    wait_until(processes.unexpected_exits, "the exit")

    process.restart()
    wait_until(processes.unexpected_exits, "the second exit")

    assert components.exits({process.log: process.log.read_bytes()}) == [Exit("csi-resizer", 3)]
    assert process.log_tail().count("unfinished") == 2


@pytest.mark.parametrize(
    ("record", "codes", "unexpected"),
    [
        (RunRecord(), [-9], [-9]),
        (RunRecord(), [0], [0]),
        (RunRecord(killed=["csi-attacher"]), [-9], []),
        (RunRecord(killed=["csi-attacher"]), [-9, -9], [-9]),
        (RunRecord(killed=["csi-attacher"]), [-9, 2], [2]),
        (RunRecord(killed=["kubelet"]), [-9], [-9]),
        (RunRecord(disconnected=["csi-attacher"]), [1, 1], []),
    ],
)
def test_only_the_exits_that_a_fault_asked_for_are_excused(record, codes, unexpected):
    exits = [Exit("csi-attacher", code) for code in codes]

    assert [exit.code for exit in components.unexpected(exits, record)] == unexpected


def test_only_a_registration_that_began_after_the_removal_counts():
    calls = [
        call("GetInfo", sequence=1),
        call("NotifyRegistrationStatus", sequence=2, plugin_registered=True),
        call("GetInfo", sequence=3),
        call("NotifyRegistrationStatus", sequence=4, error="unavailable"),
        call("GetInfo", sequence=5),
        call("NotifyRegistrationStatus", sequence=6, plugin_registered=True),
    ]

    assert not has_registered(calls[:-1], "", after=1)
    assert has_registered(calls, "", after=1)
    assert not has_registered(calls, "another-node", after=1)


def test_data_race_is_charged_to_the_component_that_logged_it():
    report = b"==================\nWARNING: DATA RACE\nWrite at 0x00c0004f by goroutine 7:\n"
    logs = {"csi-resizer.log": report, "mount-on-i-1.log": report, "csi-attacher.log": b"WARNING\n"}

    found = components.with_data_races({Path(name): log for name, log in logs.items()})

    assert found == {"csi-resizer", "kubelet"}


@pytest.mark.parametrize(
    ("codes", "code", "text"),
    [
        ({"mount": 0}, 0, "No new findings"),
        ({"mount": 1, "block": 0}, 1, "New findings in: mount"),
        ({"mount": 1, "block": 2}, 2, "Could not explore: block"),
        ({"mount": 0, "block": 130}, 2, "Could not explore: block"),
    ],
)
def test_workload_that_was_not_explored_fails_the_command(capsys, codes, code, text):
    assert summarize(codes) == code
    assert text in capsys.readouterr().out


@pytest.mark.parametrize(
    ("name", "faults", "expected"),
    [
        ("modify", FamilyName.API, ["csi-resizer"]),
        ("restore", FamilyName.API, ["csi-provisioner", "snapshot-controller"]),
        ("refresh", FamilyName.STARTUP, ["csi-attacher", "kubelet", "node-info-sidecar"]),
        ("mount", FamilyName.CONTROLLERS, ["kube-controller-manager"]),
    ],
)
def test_components_that_call_the_explored_rpcs_get_faults(name, faults, expected):
    workload = WORKLOADS[name]

    assert FAMILIES[faults].faulted_components(workload, workload.rpcs) == expected


def test_everything_or_a_component_explores_each_workload_and_the_page_describes_each():
    page = (ROOT / "e2e/explore/workloads.md").read_text(encoding="utf-8")

    explored = {name for faults in FamilyName for name in default_names(faults, everything=True)}

    assert explored | {name for name in WORKLOADS if WORKLOADS[name].gates} == set(WORKLOADS)
    assert [name for name in (*WORKLOADS, *ACTIONS) if f"`{name}`" not in page] == []


@pytest.mark.parametrize(("rpc", "stalls"), [("CreateVolume", []), ("DeleteVolume", ["stalled"])])
def test_stall_counts_unless_the_errors_persist(monkeypatch, rpc, stalls):
    reported, record = [], SimpleNamespace(created=[])
    monkeypatch.setenv("MOCKDRIVER_RUN_FAULT", f"{rpc}:1:timeout-then-refused")
    monkeypatch.setattr(workload_objects.evidence, "save_objects", lambda *_: None)
    monkeypatch.setattr(workload_objects, "run_record", lambda: nullcontext(record))
    monkeypatch.setattr(workload_objects, "report_problem", lambda name, _: reported.append(name))
    objects = SimpleNamespace(run=SimpleNamespace(objects=list))

    workload_objects.Objects._report_stall(objects, "stalled", "")

    assert reported == stalls


def test_each_known_finding_links_to_a_section_of_the_upstream_bugs_page():
    page = (ROOT / "e2e/explore/upstream-bugs.md").read_text(encoding="utf-8")
    links = {
        "e2e/explore/upstream-bugs.md#" + re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-")
        for heading in re.findall(r"^#+ (.*)", page, re.MULTILINE)
    }

    reasons = {entry.reason for entry in known_file.read(KNOWN_FINDINGS)}

    assert reasons
    assert reasons <= links


def test_debian_image_is_rebuilt_only_if_it_may_be_stale(tmp_path, monkeypatch):
    builds, unpacked, settings = [], {}, tmp_path / "etc"
    settings.mkdir()
    (tmp_path / "debian.tar").write_text("one")
    for name, value in {
        "IMAGES": tmp_path,
        "_DEBIAN_ETC": settings,
        "_bootstrap_debian": lambda archive: None,
        "_copy_settings": lambda etc: None,
        "_build": lambda *arguments: builds.append(arguments) or str(len(builds)),
        "_unpack": lambda built, aliases: unpacked.update(built),
        "_unpacked_ids": lambda: unpacked,
    }.items():
        monkeypatch.setattr(node_images, name, value)
    changes = [
        lambda: None,
        lambda: Path(settings, "pip.conf").write_text("changed"),
        lambda: Path(tmp_path, "debian.tar").write_text("another"),
        lambda: monkeypatch.setattr(node_images, "_DEBIAN_FILE", "FROM scratch"),
        lambda: unpacked.update({node_images.DEBIAN: "built by another checkout"}),
        unpacked.clear,
    ]

    for count, change in enumerate(changes, start=1):
        change()
        node_images.debian_only()
        node_images.debian_only()
        assert len(builds) == count
