"""Runs explorations in this process, with the sample orchestrator in a thread."""

import json
import shlex
import threading
import traceback
from contextlib import contextmanager, nullcontext

import pytest
from click.testing import CliRunner

from mockdriver import testing
from mockdriver.cli.explore import explore as explore_command
from mockdriver.explore import execution
from mockdriver.explore.command import Exit, started
from tests.explore import orchestrator
from tests.waiting import TIMEOUT_SECONDS


class OrchestratorThread(threading.Thread):
    """Stands in for the orchestrator's process, which would take far longer to start."""

    pid = "none"

    def __init__(self, *arguments):
        super().__init__(daemon=True)
        self.arguments, self.code, self.output = arguments, None, ""

    def run(self):
        try:
            orchestrator.main(*self.arguments)
        except Exception:
            self.code, self.output = 1, traceback.format_exc()
        else:
            self.code = 0

    def wait(self, seconds):
        self.join(seconds)
        return not self.is_alive()

    def result(self, seconds):
        return Exit(self.code, self.output, seconds)


@contextmanager
def started_in_thread(command, variables):
    if command[0] != "orchestrator":
        with started(command, variables) as process:
            yield process
        return
    thread = OrchestratorThread(variables["CSI_ENDPOINT"], *command[1:])
    thread.start()
    yield thread
    thread.join(TIMEOUT_SECONDS)


@pytest.fixture
def run_explore(forked_drivers, mockdriver, monkeypatch, tmp_path):
    """Run `mockdriver explore`. Its first private driver is that of the `mockdriver` fixture."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(execution, "started", started_in_thread)
    start = testing.start

    def run(options, command="orchestrator correct"):
        unused = [nullcontext(mockdriver)]
        monkeypatch.setattr(
            testing, "start", lambda *a, **k: unused.pop() if unused else start(*a, **k)
        )
        arguments = [*shlex.split(options), "--", *shlex.split(command)]
        return CliRunner().invoke(explore_command, arguments, catch_exceptions=False)

    return run


@pytest.fixture
def explore_json(run_explore):
    def run(options, command="orchestrator correct"):
        result = run_explore(f"-o json {options}", command)
        return json.loads(result.stdout) | {"exit_code": result.exit_code}

    return run
