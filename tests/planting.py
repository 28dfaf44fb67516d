"""Patches deliberate bugs into mockdriver, to check that the tests detect them.

The tests being checked are stories and Hypothesis state machines. A `Plant` is a function that
applies one bug with pytest's monkeypatch.
"""

from __future__ import annotations

from collections.abc import Callable

import pytest
from hypothesis import Phase, settings
from hypothesis.errors import Flaky
from hypothesis.stateful import RuleBasedStateMachine, run_state_machine_as_test

Plant = Callable[[pytest.MonkeyPatch], object]


def patch_attribute(owner: object, name: str, replacement: object) -> Plant:
    """Return a Plant that replaces a function or a constant."""
    return lambda monkeypatch: monkeypatch.setattr(owner, name, replacement)


def assert_caught_by(machine: type[RuleBasedStateMachine]) -> None:
    """Assert that a deterministic run of the state machine detects the planted bug."""
    quick = settings(
        max_examples=200,
        stateful_step_count=30,
        deadline=None,
        derandomize=True,
        database=None,
        report_multiple_bugs=False,
        phases=[Phase.generate],
    )
    # A planted race may not reproduce on replay, which Hypothesis reports as Flaky.
    with pytest.raises((AssertionError, pytest.fail.Exception, Flaky)):
        run_state_machine_as_test(machine, settings=quick)
