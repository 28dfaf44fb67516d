"""A state machine that exports and reloads the cloud after every operation."""

from __future__ import annotations

from hypothesis import strategies as st
from hypothesis.stateful import invariant, rule

from mockdriver.cloud import Cloud, Quota
from mockdriver.cloud.api import API_NAMES
from mockdriver.runtime import VirtualRuntime
from mockdriver.scenario.build import build
from mockdriver.scenario.cloud_data import cloud_data
from mockdriver.scenario.document.writer import format_yaml
from mockdriver.scenario.loader import loads
from tests.cloud.operator_machine import OperatorMachine
from tests.scenario.exportable_state import exportable_state

quotas = st.builds(
    Quota,
    burst=st.just(3),
    per_second=st.sampled_from((0.5, 1e-05, 7.0)),
    max_ids=st.none() | st.integers(1, 5),
    delay_seconds=st.sampled_from((0.0, 0.05, 90.0, 0.123456789)),
)


class ExportMachine(OperatorMachine):
    """Applies administrator operations, and checks after each that an export round-trips."""

    @rule(name=st.sampled_from(API_NAMES), quota=quotas)
    def set_quota(self, name: str, quota: Quota) -> None:
        self.region.api.set_quota(name, quota)

    @invariant()
    def export_round_trips(self) -> None:
        notes: list[str] = []
        text = export(self.region.cloud, notes)
        assert exportable_state(load_cloud(text)) == exportable_state(self.region.cloud), text


def export(cloud: Cloud, notes: list[str]) -> str:
    return format_yaml({"scenario": "x", "cloud": cloud_data(cloud.snapshot(), notes)})


def load_cloud(text: str) -> Cloud:
    return build(loads(text), VirtualRuntime())
