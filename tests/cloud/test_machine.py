"""Random administrator and CO actions keep the cloud consistent and its volume limits exact."""

from __future__ import annotations

import pytest
from hypothesis import settings

from tests.cloud.operator_machine import OperatorMachine
from tests.seeds import examples

pytestmark = pytest.mark.slow

TestOperatorMachine = OperatorMachine.TestCase
TestOperatorMachine.settings = settings(
    derandomize=True, deadline=None, max_examples=examples(100), stateful_step_count=40
)
