"""Compares the fault engine with a reference model under random operations."""

from __future__ import annotations

from hypothesis import settings

from tests.faults.fault_machine import FaultMachine
from tests.seeds import examples

FaultMachine.TestCase.settings = settings(
    max_examples=examples(60), stateful_step_count=30, deadline=None
)
TestFaultEngineMatchesModel = FaultMachine.TestCase
