"""Random concurrent and repeated CSI calls over sockets, checked against a model of CSI."""

from __future__ import annotations

import pytest
from hypothesis import settings
from hypothesis.stateful import run_state_machine_as_test

from tests.driver.random_calls import RandomCalls


@pytest.mark.slow
@pytest.mark.parametrize("examples", [5, pytest.param(55, marks=pytest.mark.extended)])
def test_random_calls_match_the_model(examples):
    limits = settings(max_examples=examples, stateful_step_count=30)
    run_state_machine_as_test(RandomCalls, settings=limits)
