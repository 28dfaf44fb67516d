"""The error of a typical first attempt says what to write instead."""

import shlex

import pytest
from click.testing import CliRunner

from mockdriver.cli import COMMANDS, main
from mockdriver.story.load import loads
from mockdriver.validation.errors import ScenarioErrors


def error_of(*arguments):
    result = CliRunner().invoke(main, arguments)
    assert result.exit_code == 2, result.output
    return result.stderr


def scenario_error(keys):
    with pytest.raises(ScenarioErrors) as raised:
        loads(f"{{scenario: s, {keys}}}", "cloud.yaml")
    return str(raised.value)


@pytest.mark.parametrize(
    ("keys", "hint"),
    [
        ("cloud: {instances: [{type: m5.large}]}", "set `provider: aws`"),
        ("cloud: {instances: [{type: m5.large}]}", "`instance_types`"),
        ("cloud: {instance_template: {type: n2-standard-4}}", "set `provider: gcp`"),
        ("cloud: {provider: aws, instances: [{type: Standard_D2s_v5}]}", "set `provider: azure`"),
        ("cloud: {instances: [{type: ecs.g7.xlarge}]}", "set `provider: alibaba`"),
        ("story: [{add_instance: {id: i-1, type: m5.large}}]", "set `provider: aws`"),
        ("instances: [{id: i-1}]", '"instances" belongs under "cloud"'),
        ("instanceTypes: {}", '"instanceTypes" belongs under "cloud"'),
        ("capabilities: {}", '"capabilities" belongs under "driver"'),
        ("cloud: {instances: [{enis: 2}]}", 'did you mean "network_interfaces"?'),
        ("cloud: {instance_template: {ENIs: 2}}", 'did you mean "network_interfaces"?'),
        ("driver: {attachRequired: false}", "set driver.attach_on_stage: true, as in docs/deploy"),
        ("attach_required: false", "set driver.attach_on_stage"),
        ("cloud: {nodes: []}", 'did you mean "instances"?'),
        ("cloud: {volumes: []}", 'did you mean "disks"?'),
    ],
)
def test_scenario_error_has_a_hint(keys, hint):
    assert hint in scenario_error(keys)


def test_invented_instance_type_suggests_no_provider():
    error = scenario_error("cloud: {instances: [{type: small}]}")

    assert "`instance_types`" in error
    assert "provider" not in error


def test_synonym_is_suggested_only_where_it_is_a_key():
    assert "network_interfaces" not in scenario_error("driver: {enis: 2}")


def test_unknown_command_lists_every_command():
    listed = error_of("validate").partition("expected one of: ")[2].strip().split(", ")

    assert listed == [name for name, entry in COMMANDS.items() if entry.summary]


def test_file_argument_of_serve_suggests_the_option():
    assert "--scenario 'my cloud.yaml'" in error_of("serve", "my cloud.yaml")


@pytest.mark.parametrize(
    ("arguments", "hint"),
    [
        ("fail Probe RESOURCE_EXHAUSTED", "code=RESOURCE_EXHAUSTED"),
        ("fail Probe NotFound times=1", "code=NotFound"),
        ("call ControllerPublishVolume v i volume_capability=mount", "volume_capability='{"),
        ("call CreateVolume v volume_capabilities=rwo", "volume_capabilities='{"),
    ],
)
def test_ctl_error_has_a_hint(tmp_path, monkeypatch, arguments, hint):
    monkeypatch.chdir(tmp_path)

    assert hint in error_of("ctl", "--endpoint=unused.sock", *shlex.split(arguments))
