"""Plants bugs in the export code, to check that the tests in test_cloud_data.py detect them."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from hypothesis import Phase, seed, settings
from hypothesis.stateful import run_state_machine_as_test

from mockdriver.scenario import cloud_data
from mockdriver.scenario.cloud_data import _CloudData
from mockdriver.validation.errors import ScenarioErrors
from tests.scenario.export_machine import ExportMachine

pytestmark = pytest.mark.slow

SETTINGS = settings(
    deadline=None,
    max_examples=60,
    stateful_step_count=25,
    database=None,
    phases=[Phase.generate],
    report_multiple_bugs=False,
)

Plant = Callable[[pytest.MonkeyPatch], None]


def omit_force(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(_CloudData, "_is_rejected", lambda self, item: False)


def omit_remaining_wait(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(cloud_data, "format_wait", lambda transition: "held")


def mark_all_attachments_published(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(
        _CloudData, "_instance_key", lambda self, item: "boot_disk" if item.boot else "published"
    )


def omit_zones(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(_CloudData, "_zones", lambda self: {})


@pytest.mark.parametrize(
    "plant",
    [
        omit_force,
        omit_remaining_wait,
        mark_all_attachments_published,
        omit_zones,
    ],
)
def test_export_round_trip_test_detects_planted_bug(
    plant: Plant, monkeypatch: pytest.MonkeyPatch
) -> None:
    plant(monkeypatch)

    def run_machine() -> None:
        for number in range(4):
            machine = seed(number)(type("SeededMachine", (ExportMachine,), {}))
            run_state_machine_as_test(machine, settings=SETTINGS)

    # A wrong export either loads as a different cloud or does not load.
    with pytest.raises((AssertionError, ScenarioErrors)):
        run_machine()
