from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from mockdriver.cloud import Quota, Transition
from mockdriver.runtime import VirtualRuntime
from mockdriver.scenario.build import build
from mockdriver.story.load import load, loads
from mockdriver.validation.errors import ScenarioErrors
from tests.scenario.exportable_state import exportable_state
from tests.scenario.samples import EVERY_VERB, WORKED_EXAMPLE


def cloud_of(text: str) -> dict[str, Any]:
    return exportable_state(build(loads(text), VirtualRuntime()))


def test_only_the_scenario_name_is_required() -> None:
    loaded = loads("scenario: x\n")
    assert loaded.name == "x"
    assert (loaded.about, loaded.story, loaded.warnings) == ("", (), ())
    assert loaded.driver.name == "mock.csi.example.com"
    assert loaded.driver.node_info_reply == "omit"
    assert list(loaded.driver.capabilities.switches()) == []
    assert (loaded.instances, loaded.faults) == ((), ())


@pytest.mark.parametrize("key", ["about", "driver", "cloud", "story"])
def test_null_section_is_treated_as_omitted(key: str) -> None:
    assert cloud_of(f"scenario: x\n{key}:\n") == cloud_of("scenario: x\n")


@pytest.mark.parametrize("key", ["type", "zone", "id", "boot_disk", "attached", "count"])
def test_null_instance_key_is_treated_as_omitted(key: str) -> None:
    with_key = cloud_of(f"scenario: x\ncloud: {{instances: [{{{key}: }}]}}\n")
    assert with_key == cloud_of("scenario: x\ncloud: {instances: [{}]}\n")


def test_sample_scenarios_load_with_expected_values() -> None:
    loaded = loads(WORKED_EXAMPLE)
    assert loaded.name == "kep-6011-worked-example"
    assert list(loaded.driver.capabilities.switches()) == [
        ("controller", "GET_NODE_INFO", True),
        ("node", "NODE_INFO_FROM_CONTROLLER", True),
    ]
    assert loaded.start.store.region.transitions.detach == Transition(after_seconds=2.0)
    quotas = loaded.start.store.region.quotas
    assert quotas["describe_instances"] == Quota(100, 20, 1000, 0.05)
    assert quotas["attach"] == Quota(burst=50, per_second=5)
    quotas = loads(EVERY_VERB).start.store.region.quotas
    assert quotas["create_disk"] == Quota(max_ids=1)
    assert quotas["delete_disk"] == Quota(delay_seconds=90.0)


def test_errors_use_the_file_name_as_given(tmp_path: Path) -> None:
    path = tmp_path / "a.yaml"
    path.write_text("scenario: []\n")
    with pytest.raises(ScenarioErrors) as caught:
        load(str(path))
    assert str(caught.value).startswith(f"{path}:1:1: scenario: a list is not allowed")


def test_control_characters_in_file_names_are_escaped() -> None:
    with pytest.raises(ScenarioErrors) as caught:
        loads("", "a\nb\x1b[2J")
    assert str(caught.value).startswith("a\\nb\\x1b[2J:1:1: scenario: this key is required")
    with pytest.raises(ScenarioErrors) as caught:
        loads("scenario: !x y", "a\nb")
    assert str(caught.value).startswith("a\\nb:1:11: scenario: unsupported tag")


def test_aliases_and_numeric_keys_are_accepted() -> None:
    loaded = loads(
        "scenario: x\n"
        "cloud:\n"
        "  instance_types: {a: &type {slots: 3}, 4: *type}\n"
        "  instances: [{id: i, type: a}, {id: j, type: '4'}]\n"
    )
    assert loaded.instances == ("i", "j")
