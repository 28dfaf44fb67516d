"""Random concurrent and repeated CSI calls over sockets, checked against a model of CSI."""

from __future__ import annotations

import pytest
from hypothesis import settings

from tests.driver.random_calls import RandomCalls
from tests.seeds import examples

TestRandomCalls = pytest.mark.slow(RandomCalls.TestCase)
TestRandomCalls.settings = settings(
    max_examples=examples(60), stateful_step_count=30, deadline=None
)
