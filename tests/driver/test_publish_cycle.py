"""Random sequences of CSI calls and out-of-band changes, checked against a small model."""

from __future__ import annotations

import pytest
from hypothesis import settings

from tests.driver.publish_cycle import PublishCycle
from tests.seeds import examples

TestPublishCycle = pytest.mark.slow(PublishCycle.TestCase)
TestPublishCycle.settings = settings(
    max_examples=examples(60), stateful_step_count=30, deadline=None
)
