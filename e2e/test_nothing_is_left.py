"""`make cluster` and the e2e tests leave nothing behind, however they are stopped.

A run's child processes always exit with it. Its files are removed when it exits or, if it was
killed, by the next run.
"""

from __future__ import annotations

import signal
import time
from pathlib import Path

import pytest

from cluster.local_cluster import FIRST_POD
from cluster.processes import Processes
from cluster.waiting import TIMEOUT_SECONDS, wait_until
from e2e.running import (
    API_SERVER,
    CONTAINERD,
    ETCD,
    NODE,
    SIDECAR,
    TESTS,
    Run,
    Starter,
    cluster_command,
    needs_containers,
)

HOLLOW_CLUSTER = cluster_command("three-zones", "--hollow")
REAL_CLUSTER = cluster_command("three-zones")


@pytest.mark.parametrize(
    ("program", "number"),
    [
        (ETCD, signal.SIGINT),
        (API_SERVER, signal.SIGTERM),
        (SIDECAR, signal.SIGHUP),
        (NODE, signal.SIGINT),
    ],
)
def test_signal_during_startup_stops_cluster_and_cleans_up(
    start: Starter, program: str, number: signal.Signals
) -> None:
    run = start(HOLLOW_CLUSTER)
    run.wait_for(program)

    assert run.stop(number) == 0

    assert run.output().endswith("stopped\n")
    assert run.programs() == []
    assert run.leftovers() == []


@pytest.mark.parametrize(
    ("program", "number"), [(API_SERVER, signal.SIGTERM), (NODE, signal.SIGINT)]
)
def test_signal_stops_pytest_session_and_cleans_up(
    start: Starter, program: str, number: signal.Signals
) -> None:
    run = start(TESTS)
    run.wait_for(program)

    assert run.stop(number) == pytest.ExitCode.INTERRUPTED

    assert run.programs() == []
    assert run.leftovers() == []


@needs_containers
@pytest.mark.parametrize(
    ("stage", "number"), [(CONTAINERD, signal.SIGINT), ("Ctrl-C here", signal.SIGTERM)]
)
def test_signal_stops_containers_and_cleans_up(
    start: Starter, stage: str, number: signal.Signals
) -> None:
    run = start(REAL_CLUSTER)
    if stage == CONTAINERD:
        run.wait_for(CONTAINERD)
    else:
        run.wait_for_output(stage)

    assert run.stop(number) == 0

    assert run.programs() == []
    assert run.leftovers() == []


BLOCK_POD = FIRST_POD.replace("accessModes:", "volumeMode: Block\n  accessModes:").replace(
    "volumeMounts: [{name: data, mountPath: /data}]",
    "volumeDevices: [{name: data, devicePath: /dev/data}]",
)


def start_with_block_volume(start: Starter) -> Run:
    """Start a cluster with a pod that has a block volume."""
    run = start(REAL_CLUSTER)
    run.wait_for_output("Ctrl-C here")
    shell = run.run_script(
        f"kubectl apply -f - <<'END'\n{BLOCK_POD}END\n"
        "kubectl wait pod/first --timeout=60s --for=condition=Ready"
    )
    assert shell.returncode == 0, shell.stdout
    return run


@needs_containers
def test_interrupted_run_releases_block_volumes_in_use(start: Starter) -> None:
    run = start_with_block_volume(start)

    assert run.stop(signal.SIGINT) == 0

    assert run.leftovers() == []


@needs_containers
def test_next_run_cleans_up_after_killed_run_with_containers(
    start: Starter, work_directory: Path
) -> None:
    killed = start_with_block_volume(start)

    killed.stop(signal.SIGKILL)

    wait_until(lambda: killed.programs() == [], "the processes have exited")
    assert killed.leftovers()
    assert start_broken(start, work_directory, ETCD).process.wait(3 * TIMEOUT_SECONDS) == 1
    assert killed.leftovers() == []


def test_sigint_stops_a_cluster_started_as_a_background_job(
    start: Starter,
) -> None:
    # A shell script starts background jobs with SIGINT ignored.
    run = start(("sh", "-c", 'trap "" INT; exec "$@"', "sh", *HOLLOW_CLUSTER))
    run.wait_for(ETCD)

    assert run.stop(signal.SIGINT) == 0

    assert run.programs() == []
    assert run.leftovers() == []


@pytest.mark.parametrize("command", [HOLLOW_CLUSTER, TESTS])
def test_repeated_sigint_does_not_interrupt_cleanup(
    start: Starter, command: tuple[str, ...]
) -> None:
    run = start(command)
    run.wait_for(NODE)

    run.process.send_signal(signal.SIGINT)
    while run.process.poll() is None:
        run.process.send_signal(signal.SIGINT)
        time.sleep(0.02)

    assert run.programs() == []
    assert run.leftovers() == []


@pytest.mark.parametrize("command", [HOLLOW_CLUSTER, TESTS])
def test_killed_run_leaves_no_processes_and_next_run_removes_its_files(
    start: Starter, work_directory: Path, command: tuple[str, ...]
) -> None:
    killed = start(command)
    killed.wait_for(NODE)

    killed.stop(signal.SIGKILL)

    wait_until(lambda: killed.programs() == [], "the processes have exited")
    assert len(killed.leftovers()) == 1
    assert start_broken(start, work_directory, ETCD).process.wait(3 * TIMEOUT_SECONDS) == 1
    assert killed.leftovers() == []


def test_new_run_keeps_the_files_of_an_active_run(start: Starter, work_directory: Path) -> None:
    active = start(HOLLOW_CLUSTER)
    active.wait_for(API_SERVER)

    assert start_broken(start, work_directory, ETCD).process.wait(3 * TIMEOUT_SECONDS) == 1

    assert len(active.leftovers()) == 1
    assert API_SERVER in active.programs()


@pytest.mark.parametrize("program", [ETCD, API_SERVER, NODE])
def test_startup_failure_is_reported_with_exit_code_and_log(
    start: Starter, work_directory: Path, program: str
) -> None:
    run = start_broken(start, work_directory, program)

    assert run.process.wait(3 * TIMEOUT_SECONDS) == 1

    output = run.output()
    assert "exited with code 3" in output
    assert "no such flag" in output
    (logs,) = (work_directory / "cache" / "kubernetes" / "logs").iterdir()
    assert f"logs of all programs: {logs}" in output
    assert [path for path in logs.rglob("*.log") if "no such flag" in path.read_text()]
    assert run.programs() == []
    assert run.leftovers() == []


def test_process_that_ignores_sigterm_is_killed(work_directory: Path) -> None:
    processes = Processes(work_directory / "logs")
    stubborn = processes.start(
        "stubborn", ["/bin/sh", "-c", "trap '' TERM; echo trapped; while :; do sleep 1; done"]
    )
    stubborn.wait_for_log("trapped")

    assert stubborn.stop(timeout_seconds=0.2) == -signal.SIGKILL


def start_broken(start: Starter, work_directory: Path, program: str) -> Run:
    """Start a cluster in which `program` fails at startup."""
    directory = work_directory / "programs"
    directory.mkdir()
    (directory / program).write_text("#!/bin/sh\necho no such flag\nexit 3\n")
    (directory / program).chmod(0o755)
    return start(HOLLOW_CLUSTER, programs=directory, cache=work_directory / "cache")
