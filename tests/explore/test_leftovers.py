"""No process or directory of a run outlives `explore`."""

import shlex
import signal
import subprocess
import sys
import tempfile
from contextlib import suppress
from pathlib import Path

import psutil
import pytest

from mockdriver.cli.shutdown import interrupt_on_signals
from mockdriver.explore import leftovers
from mockdriver.explore.command import started
from tests.serving import environment
from tests.waiting import TIMEOUT_SECONDS, wait_until

EXPLORE = [sys.executable, "-m", "mockdriver", "explore"]


def process_in(file):
    return psutil.Process(int(wait_until(lambda: file.exists() and file.read_text(), "a PID")))


def has_ended(process):
    with suppress(psutil.NoSuchProcess):
        return process.status() == psutil.STATUS_ZOMBIE
    return True


def test_background_process_gets_time_to_clean_up(tmp_path, monkeypatch):
    monkeypatch.setattr(leftovers, "GRACE_SECONDS", TIMEOUT_SECONDS)
    sidecar = "trap 'sleep .2; touch cleaned; exit' TERM; echo $$ >pid; while :; do sleep .1; done"

    with started(["sh", "-c", f"sh -c {shlex.quote(sidecar)} &"], {}, tmp_path):
        process_in(tmp_path / "pid")

    assert (tmp_path / "cleaned").exists()


def test_process_in_another_group_that_ignores_sigterm_is_killed(tmp_path, monkeypatch):
    monkeypatch.setattr(leftovers, "GRACE_SECONDS", 0.1)
    script = "timeout 600 sh -c 'trap \"\" TERM; echo $$ >pid; exec sleep 600' &"

    with started(["sh", "-c", script], {}, tmp_path):
        process = process_in(tmp_path / "pid")

    wait_until(lambda: has_ended(process), "the process is killed")


@pytest.mark.parametrize("has_ps", [True, False])
def test_background_process_is_ended_without_proc(tmp_path, monkeypatch, has_ps):
    monkeypatch.setattr(leftovers, "GRACE_SECONDS", 0.1)
    monkeypatch.setattr(leftovers, "_PROC", tmp_path / "no-proc")
    # Only ps reveals a process in another group, such as the child of timeout(1).
    script = f"{'timeout 600' * has_ps} sh -c 'echo $$ >pid; exec sleep 600' &"

    with started(["sh", "-c", script], {}, tmp_path):
        process = process_in(tmp_path / "pid")
        monkeypatch.setenv("PATH", str(tmp_path))
        if has_ps:
            (tmp_path / "ps").write_text(f"#!/bin/sh\necho '  1 Ss'; echo '{process.pid} S+'")
            (tmp_path / "ps").chmod(0o755)

    wait_until(lambda: has_ended(process), "the process is killed")


@pytest.mark.extended
def test_killed_explore_leaves_no_process_or_directory(tmp_path):
    command = [*EXPLORE, "--", "sh", "-c", "echo $$ >pid; exec sleep 600"]
    with tempfile.TemporaryDirectory() as temporary:
        variables = environment({"TMPDIR": temporary})
        with subprocess.Popen(command, cwd=tmp_path, env=variables) as explore:
            process = process_in(tmp_path / "pid")
            explore.kill()

        wait_until(lambda: has_ended(process), "the command ends")
        wait_until(lambda: not any(Path(temporary).iterdir()), "the directories are removed")


@pytest.mark.slow
def test_sighup_stays_ignored_under_nohup(tmp_path):
    script = "echo $$ >pid; until [ -e sent ]; do sleep .1; done; exit 3"
    command = ["nohup", *EXPLORE, "--", "sh", "-c", script]

    with subprocess.Popen(command, cwd=tmp_path, env=environment()) as explore:
        process_in(tmp_path / "pid")
        explore.send_signal(signal.SIGHUP)
        (tmp_path / "sent").touch()

    assert explore.returncode == 2


def test_second_sigterm_does_not_interrupt_the_cleanup():
    interrupted = []
    with interrupt_on_signals():
        for attempt in (1, 2):
            try:
                signal.raise_signal(signal.SIGTERM)
            except KeyboardInterrupt:
                interrupted.append(attempt)

    assert interrupted == [1]
