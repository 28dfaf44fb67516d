"""A termination signal interrupts a run exactly once, wherever it arrives."""

from __future__ import annotations

import subprocess
import sys

import pytest

from cluster.waiting import TIMEOUT_SECONDS
from tools.bootstrap import ROOT

PROGRAM = """
import signal, time, weakref
from cluster.signals import handle_termination_signals

def terminate(*_):
    signal.raise_signal(signal.SIGTERM)

class Finalized:
    __del__ = terminate

class Plain:
    pass

handle_termination_signals()
try:
    {statement}
    time.sleep(30)
except KeyboardInterrupt as interrupt:
    terminate()
    print("cleaned up after", interrupt)
"""


@pytest.mark.parametrize(
    "statement", ["terminate()", "Finalized()", "weakref.finalize(Plain(), terminate)"]
)
def test_signal_interrupts_the_run_but_not_its_cleanup(statement: str) -> None:
    result = subprocess.run(
        [sys.executable, "-c", PROGRAM.format(statement=statement)],
        cwd=ROOT,
        capture_output=True,
        text=True,
        timeout=TIMEOUT_SECONDS,
        check=False,
    )

    assert (result.stdout, result.stderr) == ("cleaned up after SIGTERM\n", "")
