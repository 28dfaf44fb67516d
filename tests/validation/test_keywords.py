"""Keywords work in any letter case. IDs and user text do not."""

from typing import Literal

import pytest
from click.testing import CliRunner

from mockdriver.cli import main
from mockdriver.driver.capabilities import LIST_VOLUMES, parse_switch
from mockdriver.scenario.loader import loads
from mockdriver.validation.errors import ScenarioErrors
from mockdriver.validation.keys import keyword
from mockdriver.validation.models import validate
from tests.control.small_server import SmallServer

TEMPLATE = """
scenario: s
driver: {{error_mapping: {}, node_info_reply: {}}}
cloud:
  provider: {}
  instances: [{{id: I-1, state: {}, health: {{Slow: "{}: Mixed Case"}}}}]
  attachments: [{{disk: Vol, instance: I-1, state: {}, waits_for: {}}}]
  transitions: {{attach: {} 2s, detach: {}}}
faults:
  - {{name: f, cloud_api: attach, error: {}, when: {}}}
  - {{name: g, rpc: Probe, code: {}}}
"""
WORDS = (
    *("gcp", "full", "aws", "stopped", "STORAGE_DEGRADED", "busy", "3 reads", "after", "held"),
    *("SlotsExhausted", "after", "NotFound"),
)


@pytest.mark.parametrize("spell", [str.upper, str.lower, str.title])
def test_scenario_means_the_same_in_any_case(spell):
    def exported(words):
        return SmallServer(TEMPLATE.format(*words)).call("State.ExportScenario").yaml

    assert exported(map(spell, WORDS)) == exported(WORDS)
    assert "STORAGE_DEGRADED: Mixed Case" in exported(map(spell, WORDS))


@pytest.mark.parametrize(
    "cloud",
    [
        "{zones: [a], instances: [{id: i, zone: A}]}",
        "{instance_types: {t: {}}, instances: [{id: i, type: T}]}",
        "{transitions: {attach: after 1M}}",
    ],
)
def test_ids_and_units_stay_case_sensitive(cloud):
    with pytest.raises(ScenarioErrors):
        loads(f"{{scenario: s, cloud: {cloud}}}")


def test_ambiguous_spelling_is_left_alone():
    assert [keyword(text, ("ab", "AB")) for text in ("Ab", "AB")] == ["Ab", "AB"]


def test_single_value_is_returned_in_its_canonical_spelling():
    assert validate(Literal["keep", "lose"], "Lose") == "lose"
    assert parse_switch("Controller.list_volumes=OFF") == (LIST_VOLUMES, False)


def test_control_api_accepts_any_case():
    server = SmallServer()
    assert server.call("Cloud.SetQuota", api="ATTACH", quota={"delay": "1s"}).name == "attach"
    assert server.cloud.api.quota("attach").delay_seconds == 1
    assert server.call("Cloud.ChangeInstance", id="i-1", state="Stopped").state == "stopped"
    changed = server.call("Cloud.ChangeAttachment", instance="i-1", disk="pvc", state="BUSY")
    assert changed.state == "busy"


def test_choice_of_an_option_works_in_any_case():
    result = CliRunner().invoke(main, ["play", "--output", "JSON", "three-zones"])
    assert (result.exit_code, result.stdout[0]) == (0, "{")
