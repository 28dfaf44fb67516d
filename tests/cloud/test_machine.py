"""Random administrator and CO actions keep the cloud consistent and its volume limits exact."""

from __future__ import annotations

import pytest
from hypothesis import settings
from hypothesis.stateful import run_state_machine_as_test

from tests.cloud.operator_machine import OperatorMachine


@pytest.mark.slow
@pytest.mark.parametrize("examples", [30, pytest.param(100, marks=pytest.mark.extended)])
def test_random_actions_keep_the_cloud_consistent(examples):
    limits = settings(derandomize=True, max_examples=examples, stateful_step_count=40)
    run_state_machine_as_test(OperatorMachine, settings=limits)
