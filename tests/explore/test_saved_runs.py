"""What `explore` saves in --findings, and what it replaces there."""

from pathlib import Path

import pytest
import yaml

LEAKY = "orchestrator new-name-on-retry"
LOST = "--only CreateVolume:1:lost"
SAVED = Path("findings/CreateVolume-1-lost")


def saved():
    return sorted(path.name for path in SAVED.parent.iterdir())


def test_repeating_a_run_replaces_only_its_own_files(run_explore):
    run_explore(f"{LOST} --only CreateVolume:1:outage", LEAKY)
    first = (SAVED / "calls.txt").read_text()

    result = run_explore(LOST, LEAKY)

    assert saved() == ["CreateVolume-1-lost", "CreateVolume-1-outage"]
    assert (SAVED / "calls.txt").read_text() != first
    assert "Kept from earlier explorations: findings/CreateVolume-1-outage\n" in result.stderr


def test_finding_that_is_fixed_is_removed(run_explore):
    run_explore(f"{LOST} --workload w", LEAKY)

    run_explore(f"{LOST} --workload w", "orchestrator correct")

    assert saved() == []


@pytest.mark.parametrize(
    ("options", "command", "added"),
    [
        ("", "orchestrator correct", []),
        ("", f"{LEAKY} full", ["CreateVolume-1-lost.2"]),
        ("--ignore volume", LEAKY, []),
    ],
)
def test_findings_of_another_command_are_kept(run_explore, options, command, added):
    run_explore(LOST, LEAKY)
    calls = (SAVED / "calls.txt").read_text()

    run_explore(f"--rpc CreateVolume --kind lost --max-runs 1 {options}", command)

    assert saved() == [SAVED.name, *added]
    assert (SAVED / "calls.txt").read_text() == calls


@pytest.mark.parametrize("name", ["timeline.txt", "notes.txt", ".sha256sums"])
def test_directory_that_the_user_changed_is_kept(run_explore, name):
    run_explore(LOST, LEAKY)
    (SAVED / name).write_text("mine")
    before = {path: path.read_text() for path in SAVED.iterdir()}

    run_explore(LOST, LEAKY)
    result = run_explore(LOST, LEAKY)

    assert {path: path.read_text() for path in SAVED.iterdir()} == before
    assert f"saved in:  {SAVED}.2\n" in result.stdout
    assert saved() == [SAVED.name, f"{SAVED.name}.2"]


def test_scenario_of_a_shared_driver_is_its_state_before_the_run(run_explore, mockdriver):
    disks = len(mockdriver.cloud.ListDisks().disks)

    run_explore(f"{LOST} --endpoint {mockdriver.endpoint}", LEAKY)

    text = (SAVED / "scenario.yaml").read_text()
    assert [fault["rpc"] for fault in yaml.safe_load(text)["faults"]] == ["CreateVolume"]
    mockdriver.load(text)
    assert len(mockdriver.cloud.ListDisks().disks) == disks
