"""Random sequences of CSI calls and out-of-band changes, checked against a small model."""

from __future__ import annotations

import pytest
from hypothesis import settings
from hypothesis.stateful import run_state_machine_as_test

from tests.driver.publish_cycle import PublishCycle


@pytest.mark.slow
@pytest.mark.parametrize("examples", [5, pytest.param(55, marks=pytest.mark.extended)])
def test_random_publish_cycles_match_the_model(examples):
    limits = settings(max_examples=examples, stateful_step_count=30)
    run_state_machine_as_test(PublishCycle, settings=limits)
