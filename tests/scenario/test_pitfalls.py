"""YAML that is easy to misread gets a message or a helpful error."""

from __future__ import annotations

import pytest

from mockdriver.scenario.document.reader import read_document
from mockdriver.scenario.document.writer import format_yaml
from mockdriver.story.load import loads
from mockdriver.validation.errors import ScenarioErrors


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("cloud: {instances: [{id: no}]}", 'single string "no"'),
        ("cloud: {instances: [{id: null}]}", "null selects the default ID"),
        ("cloud: {instances: [{zone: true}]}", 'single string "true"'),
        ("cloud: {instances: [{boot_disk: None}]}", 'single string "None"'),
        ("cloud: {instances: [{attached: [a b]}]}", 'single string "a b"'),
        ("cloud:\n  instances:\n    id: ${NODE}", 'single string "${NODE}"'),
        ("cloud:\n  zones:\n  - a\n    - b", 'one value, "a - b"'),
        ("cloud: {instance_types: {t: {slots: }}}", "blank"),
        ("faults: [{rpc: Probe, hold: false}]", 'single string "false"'),
        ("cloud:\n  disks:\n  # - vol-1", ""),
        ("cloud: {instances: [{id: 'no', boot_disk: null, attached: ['a b']}]}", ""),
        ("cloud: {disks: [{id: d, tags: {name: yes}}]}", ""),
        ("about: two\n  lines\nfaults:\nstory:\n- release:", ""),
    ],
)
def test_easily_misread_yaml_gets_only_a_notice(text, expected):
    loaded = loads(f"scenario: s\n{text}")

    assert loaded.warnings == ()
    assert expected in str(loaded.notices[0]) if expected else loaded.notices == ()


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("cloud: {instances: [{id: 'i-{n}'}]}", "only if the instance has a count"),
        ("story:\n- calls:\n    code: ! OK\n    never: true", 'write "!OK" in quotes'),
        ("faults: [{rpc: NodeGetInfo, node_id: , code: INTERNAL}]", "the condition is ignored"),
    ],
)
def test_ignored_yaml_gets_a_warning(text, expected):
    assert expected in str(loads(text).warnings[0])


@pytest.mark.parametrize(
    ("instance", "value"),
    [
        ("{id: i-{n}, count: 2}", "i-{n}"),
        ("{id: {n}, count: 2}", "{n}"),
        ("{id: {n}-node, count: 2}", "{n}"),
        ("{count: 2, attached: [vol-{n}-a]}", "vol-{n}-a"),
        ("{boot_disk: {node}-boot}", "{node}"),
    ],
)
def test_unquoted_placeholder_gets_a_helpful_error(instance, value):
    with pytest.raises(ScenarioErrors) as raised:
        loads(f"scenario: s\ncloud: {{instances: [{instance}]}}")

    assert str(raised.value).endswith(f"in {value} as a mapping; put the whole value in quotes")


def test_yaml_writer_output_loads_without_a_warning():
    data = {"cloud": {"zones": ["a b", "none", "${X}"], "region": "nil", "default_zone": ""}}

    assert read_document(format_yaml(data), "file") == (data, ())
