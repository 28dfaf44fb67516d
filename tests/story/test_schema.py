from __future__ import annotations

import json
import re
from typing import Any

import pytest
import yaml
from jsonschema import Draft202012Validator

from mockdriver.scenario.shipped import directory
from mockdriver.story.reader import VERBS
from mockdriver.story.schema import DIALECT, json_schema
from tests.scenario.samples import EVERY_VERB, WORKED_EXAMPLE

SCHEMA = json_schema()


def problems(value, schema):
    return [error.message for error in Draft202012Validator(schema).iter_errors(value)]


def data_of(text: str) -> Any:
    """Parse a scenario with a plain YAML parser, for validation against the JSON schema.

    A null value becomes {}. The exceptions are `effective_limit`, `slots` and `type`, where null
    means no limit, so the key is dropped.
    """

    def normalize(value: Any) -> Any:
        if isinstance(value, dict):
            nullable = {"effective_limit", "slots", "type"}
            return {
                key: {} if item is None else normalize(item)
                for key, item in value.items()
                if item is not None or key not in nullable
            }
        return [normalize(item) for item in value] if isinstance(value, list) else value

    return normalize(yaml.safe_load(text))


def test_schema_is_valid_and_declares_its_dialect() -> None:
    assert SCHEMA["$schema"] == DIALECT == "https://json-schema.org/draft/2020-12/schema"
    Draft202012Validator.check_schema(SCHEMA)
    assert SCHEMA["title"] == "mockdriver scenario"
    assert "required" not in SCHEMA
    assert json.loads(json.dumps(SCHEMA)) == SCHEMA


def test_every_scenario_key_has_a_description_in_the_json_schema() -> None:
    for definition in (SCHEMA, *SCHEMA["$defs"].values()):
        for name, part in definition.get("properties", {}).items():
            assert len(part.get("description", "")) > 3 or "$ref" in part, name


def test_json_schema_references_match_its_definitions() -> None:
    names = set(re.findall(r'"#/\$defs/([A-Za-z]+)"', json.dumps(SCHEMA)))
    assert names == set(SCHEMA["$defs"])


def test_json_schema_allows_every_story_verb_as_a_step() -> None:
    step = SCHEMA["$defs"]["Step"]
    assert [part["required"] for part in step["oneOf"]] == [[verb] for verb in VERBS]
    assert set(step["properties"]) == {*VERBS, "name", "expect"}


@pytest.mark.parametrize("text", [WORKED_EXAMPLE, EVERY_VERB], ids=["worked example", "every verb"])
def test_the_samples_follow_the_schema(text: str) -> None:
    assert problems(data_of(text), SCHEMA) == []


def test_the_shipped_scenarios_follow_the_schema() -> None:
    for file in directory().glob("*.yaml"):
        assert (file, problems(data_of(file.read_text(encoding="utf-8")), SCHEMA)) == (file, [])


@pytest.mark.parametrize(
    "text",
    [
        "scenario: x\nstories: []",
        "scenario: x\ndriver: {name: -a}",
        "scenario: x\ndriver: {capabilities: {node: {NODE_INFO: true}}}",
        "scenario: x\ndriver: {capabilities: {controller: {LIST_SNAPSHOT: true}}}",
        "scenario: x\ncloud: {provider: nope}",
        "scenario: x\ncloud: {instance_types: {a: {slots: -1}}}",
        "scenario: x\ncloud: {instances: [{attached: x}]}",
        "scenario: x\ncloud: {instances: {cnt: 5}}",
        "scenario: x\ncloud: {transitions: {attach: after 2}}",
        "scenario: x\ncloud: {api: {attach: {delay: 5}}}",
        "scenario: x\nfaults: {}",
        "scenario: x\nfaults: [{code: NOPE}]",
        "scenario: x\nfaults: [{when: later}]",
        "scenario: x\nfaults: [{times: 0}]",
        "scenario: x\nfaults: [{probability: 2}]",
        "scenario: x\nfaults: [{calls: 0}]",
        "scenario: x\nfaults: [{calls: second}]",
        "scenario: x\nfaults: [{request: {volume_id: [a]}}]",
        "scenario: x\nfaults: [{exit: 256}]",
        "scenario: x\nfaults: [{delay: 5}]",
        "scenario: x\nstory: [{attach: {instances: i}}]",
        "scenario: x\nstory: [{edit_instance_type: {type: t, slots: x}}]",
        "scenario: x\nstory: [{}]",
        "scenario: x\nstory: [{release: {}, advance: 1s}]",
        "scenario: x\nstory: [{publish: {volume: a}}]",
        "scenario: x\nstory: [{release: {}, expect: {OKAY: 1}}]",
        "scenario: x\nstory: [{release: {}, expect: {cloud_calls: {attach: about 5}}}]",
    ],
)
def test_schema_rejects_invalid_scenarios(text: str) -> None:
    assert problems(data_of(text), SCHEMA) != []
